/* page_merge.c: see page_merge.h. */
#include "page_merge.h"

#include "internal.h"

/* A malloc'ed copy of the pages with the change merged in; NULL if no change is pending. */
static uint8_t *merge(struct node *n, uint64_t offset, const void *pages, size_t len) {
        struct fs *fs = n->fs;
        CLEANUP(blob_unrefp) struct blob *current = NULL;
        const struct state *s = shared_state_read(fs->config.state);
        CLEANUP(blob_unrefp) struct blob *cached = past_cached(fs, n->ino);
        bool pending = cached && tree_content(s->tree, n->ino, &current) == 0;
        shared_state_done_read(fs->config.state);
        if (!pending || retry_is_repeating(n)) /* then the change came from these pages */
                return NULL;

        cleanup_free uint8_t *before = xcalloc(len, 1);
        cleanup_free uint8_t *after = xcalloc(len, 1);
        uint8_t *merged = memcpy(xmalloc(len), pages, len);
        (void)blob_read(cached, offset, before, len); /* beyond the end there are zeros */
        (void)blob_read(current, offset, after, len);
        for (size_t i = 0; i < len; i++)
                if (merged[i] == before[i])
                        merged[i] = after[i];
        return merged;
}

static errint_t write_merged(struct node *n, struct gather_args w) {
        cleanup_free uint8_t *merged = merge(n, w.offset, w.p, (size_t)w.length);
        if (merged)
                w.p = merged;
        return node_change(n, &w);
}

static struct gather_args part_of(struct gather_args w, const uint8_t *p, size_t from, size_t to) {
        w.p = p + from;
        w.offset += from;
        w.length = to - from;
        return w;
}

/* Stops when the announcement has ended. ret_done: the bytes that it has dealt with. */
static errint_t write_differences(struct node *n, const struct gather_args *w, size_t *ret_done) {
        /* Read before the merge: a change that arrives between the two is then written again, not
         * undone. */
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        errint_t r = node_content(n, &content);
        if (r < 0)
                return r;
        size_t len = (size_t)w->length;
        cleanup_free uint8_t *old = xcalloc(len, 1);
        cleanup_free uint8_t *merged = merge(n, w->offset, w->p, len);
        const uint8_t *p = merged ? merged : w->p;
        (void)blob_read(content, w->offset, old, len);

        size_t at = 0;
        while (at < len && mapping_is_announcing(n)) {
                while (at < len && p[at] == old[at])
                        at++;
                size_t from = at;
                while (at < len && p[at] != old[at])
                        at++;
                struct gather_args run = part_of(*w, p, from, at);
                r = from < at ? node_change(n, &run) : 0;
                if (r < 0)
                        return r;
        }
        *ret_done = at;
        return 0;
}

errint_t page_merge_write(struct node *n, const struct gather_args *pages) {
        size_t done = 0;
        errint_t r = mapping_is_announcing(n) ? write_differences(n, pages, &done) : 0;
        if (r < 0 || done == pages->length)
                return r;
        return write_merged(n, part_of(*pages, pages->p, done, (size_t)pages->length));
}
