/* staged.c: see staged.h. */
#include "staged.h"

static size_t staged_slot(const struct staged *s, struct fingerprint digest, uint64_t size) {
        size_t i = (size_t)hash128_of(digest.bytes, sizeof(digest.bytes)).lo & (s->cap - 1);
        while (s->slots[i].blob && !(blob_size(s->slots[i].blob) == size && fingerprint_equal(s->slots[i].digest, digest)))
                i = (i + 1) & (s->cap - 1);
        return i;
}

struct blob *staged_find(const struct staged *s, struct fingerprint digest, uint64_t size) {
        return s->cap ? s->slots[staged_slot(s, digest, size)].blob : NULL;
}

static void staged_grow(struct staged *s) {
        struct staged grown = {.cap = s->cap ? 2 * s->cap : 64};
        grown.slots = xcalloc(grown.cap, sizeof(*grown.slots));
        for (size_t i = 0; i < s->cap; i++)
                if (s->slots[i].blob) {
                        grown.slots[staged_slot(&grown, s->slots[i].digest, blob_size(s->slots[i].blob))] = s->slots[i];
                        grown.n++;
                }
        free(s->slots);
        *s = grown;
}

void staged_put(struct staged *s, struct fingerprint digest, struct blob *b) {
        if (2 * (s->n + 1) > s->cap)
                staged_grow(s);
        size_t i = staged_slot(s, digest, blob_size(b));
        if (s->slots[i].blob)
                return;
        s->slots[i] = (struct staged_slot){digest, blob_ref(b)};
        s->n++;
}

void staged_done(struct staged *s) {
        for (size_t i = 0; i < s->cap; i++)
                blob_unref(s->slots[i].blob);
        free(s->slots);
        *s = (struct staged){0};
}
