/* change.c: see core/change.h. Names lie in blocks that never move, so that items may point into them while more are added. */
#include "core/change.h"
#include "base/array.h"

#include <string.h>

struct name_block {
        struct name_block *next;
        size_t used, cap;
        char text[];
};

void change_set_init(struct change_set *s) {
        *s = (struct change_set){0};
}

static void name_blocks_free(struct name_block *b) {
        while (b) {
                struct name_block *next = b->next;
                free(b);
                b = next;
        }
}

static void steps_free(struct change_set *s) {
        for (size_t i = 0; i < s->n_steps; i++) {
                blob_unref(s->steps[i].old_content);
                free(s->steps[i].old_xattrs);
        }
        free(steal_pointer(&s->steps));
        s->n_steps = s->cap_steps_ = 0;
}

void change_set_done(struct change_set *s) {
        steps_free(s);
        name_blocks_free(s->names_);
        free(s->items);
        free(s->locks);
        version_list_done(&s->versions);
        *s = (struct change_set){0};
}

void change_set_reset(struct change_set *s) {
        struct name_block *b = s->names_;
        if (b) {
                name_blocks_free(b->next);
                b->next = NULL;
                b->used = 0;
        }
        if (s->n_steps > 0) { /* a transaction's items may take megabytes */
                steps_free(s);
                free(steal_pointer(&s->items));
                s->cap_ = 0;
        }
        s->n = s->n_locks = 0;
        s->only_lock_directories = false;
        s->limit = NULL;
        s->locked = s->refused_claim = 0;
        version_list_done(&s->versions);
}

size_t change_set_parts(const struct change_set *s) {
        return MAX_OF(s->n_steps, (size_t)1);
}

struct change_set change_set_part(const struct change_set *s, size_t i) {
        PRE(i < change_set_parts(s));
        if (s->n_steps == 0)
                return *s;
        return (struct change_set){
                .items = s->items + s->steps[i].first, .n = s->steps[i].n, .steps = &s->steps[i], .n_steps = 1, .origin = s->origin};
}

void change_set_lock(struct change_set *s, const struct lock_event *event) {
        ARRAY_GROW(s->locks, s->n_locks, s->cap_locks_, 4);
        s->locks[s->n_locks++] = *event;
}

struct change *change_set_add(struct change_set *s, enum change_kind kind, uint64_t ino) {
        ARRAY_GROW(s->items, s->n, s->cap_, 8);
        struct change *c = &s->items[s->n++];
        *c = (struct change){.kind = kind, .ino = ino};
        return c;
}

static const char *keep_text(struct change_set *s, const char *name, size_t len) {
        struct name_block *b = s->names_;
        if (!b || b->cap - b->used < len + 1) {
                size_t cap = MAX_OF(len + 1, (size_t)1000);
                struct name_block *fresh = xmalloc(sizeof(struct name_block) + cap);
                *fresh = (struct name_block){.next = b, .cap = cap};
                s->names_ = b = fresh;
        }
        char *text = b->text + b->used;
        memcpy(text, name, len);
        text[len] = '\0';
        b->used += len + 1;
        return text;
}

void change_set_name(struct change_set *s, struct change *c, const char *name, size_t len) {
        PRE(len <= UINT16_MAX);
        c->name = keep_text(s, name, len);
        c->name_len = (uint16_t)len;
}

void change_set_step(struct change_set *s, const struct change_step *step) {
        ARRAY_GROW(s->steps, s->n_steps, s->cap_steps_, 1);
        s->steps[s->n_steps] = *step;
        s->steps[s->n_steps++].path = keep_text(s, step->path, strlen(step->path));
}
