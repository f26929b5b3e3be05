/* moved_paths.c: see core/moved_paths.h. */
#include "core/moved_paths.h"

#include "core/limits.h"

#include <sys/stat.h>

/* One growing buffer would leave its smaller copies behind in the heap. */
#define CHUNK_BYTES (32 * KIB)

/* Whole entries: the length shared with the previous path, the rest of the path, the state. */
struct moved_paths_chunk {
        struct moved_paths_chunk *next;
        struct enc entries;
};

struct moved_paths {
        char *from, *to;
        size_t below_max; /* that fits after both */
        size_t count;
        struct moved_paths_chunk first, *last;
        size_t previous_len;
        char previous[LIMIT_PATH];
};

struct moved_paths *moved_paths_new(const char *from, const char *to) {
        const size_t longer = MAX_OF(strlen(from), strlen(to));
        struct moved_paths *m = NEW(struct moved_paths);

        PRE(longer <= LIMIT_PATH);
        m->from = xstrdup(from);
        m->to = xstrdup(to);
        m->below_max = LIMIT_PATH - longer;
        m->last = &m->first;
        enc_init(&m->first.entries, SIZE_MAX);
        return m;
}

void moved_paths_free(struct moved_paths *m) {
        if (!m)
                return;
        while (m->first.next) {
                struct moved_paths_chunk *c = m->first.next;
                m->first.next = c->next;
                enc_done(&c->entries);
                free(c);
        }
        enc_done(&m->first.entries);
        free(m->from);
        free(m->to);
        free(m);
}

static void begin_chunk(struct moved_paths *m) {
        struct enc *full = &m->last->entries;

        full->data = xrealloc(full->data, full->len);
        full->cap = full->len;
        m->last->next = NEW(struct moved_paths_chunk);
        m->last = m->last->next;
        enc_init(&m->last->entries, SIZE_MAX);
}

errint_t moved_paths_add(struct moved_paths *m, const char *below, size_t len,
                         const struct path_state *was) {
        size_t shared = 0;

        PRE(len <= m->below_max);
        if (m->last->entries.len >= CHUNK_BYTES)
                begin_chunk(m);
        while (shared < MIN_OF(len, m->previous_len) && below[shared] == m->previous[shared])
                shared++;
        struct enc *e = &m->last->entries;
        enc_varint(e, shared);
        enc_bytes(e, below + shared, len - shared);
        history_state_encode(was, 0, e);
        memcpy(m->previous, below, len);
        m->previous_len = len;
        m->count++;
        return e->err;
}

size_t moved_paths_below_max(const struct moved_paths *m) {
        return m->below_max;
}

size_t moved_paths_count(const struct moved_paths *m) {
        return m->count;
}

size_t moved_paths_memory(const struct moved_paths *m) {
        size_t bytes = sizeof(*m);

        for (const struct moved_paths_chunk *c = &m->first; c; c = c->next)
                bytes += sizeof(*c) + c->entries.cap;
        return bytes;
}

static errint_t each_of_side(const struct moved_paths *m, bool old, moved_item_fn fn, void *ctx) {
        char from[LIMIT_PATH + 1], to[LIMIT_PATH + 1];
        const size_t from_len = strlen(m->from), to_len = strlen(m->to);
        struct version_item n = {.path = old ? from : to,
                                 .other = old ? to : from,
                                 .what = old ? VERSION_DELETED | VERSION_MOVED_OUT
                                             : VERSION_CREATED | VERSION_MOVED_IN};
        errint_t r = 0;

        memcpy(from, m->from, from_len + 1);
        memcpy(to, m->to, to_len + 1);
        for (const struct moved_paths_chunk *c = &m->first; r == 0 && c && c->entries.len > 0;
             c = c->next) {
                struct dec d;
                for (dec_init(&d, c->entries.data, c->entries.len); r == 0 && dec_left(&d) > 0;) {
                        size_t shared = (size_t)dec_varint(&d), len = 0;
                        const uint8_t *rest = dec_bytes(&d, LIMIT_PATH, &len);
                        const struct path_state was = history_state_decode(&d, 0);
                        POST(d.err == 0 && shared + len <= m->below_max);
                        memcpy(from + from_len + shared, rest, len);
                        memcpy(to + to_len + shared, rest, len);
                        from[from_len + shared + len] = to[to_len + shared + len] = '\0';
                        n.of_directory = S_ISDIR(was.mode);
                        if (old)
                                n.was = was;
                        r = fn(ctx, &n);
                }
        }
        return r;
}

errint_t moved_paths_each(const struct moved_paths *m, moved_item_fn fn, void *ctx) {
        const bool old_first = strcmp(m->from, m->to) < 0;
        errint_t r = each_of_side(m, old_first, fn, ctx);

        return r < 0 ? r : each_of_side(m, !old_first, fn, ctx);
}
