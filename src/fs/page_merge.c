/* page_merge.c: see page_merge.h. */
#include "page_merge.h"

#include "internal.h"

uint8_t *page_merge(struct node *n, uint64_t offset, const void *pages, size_t len) {
        struct fs *fs = n->fs;
        CLEANUP(blob_unrefp) struct blob *current = NULL;
        const struct state *s = shared_state_read(fs->config.state);
        CLEANUP(blob_unrefp) struct blob *cached = past_cached(fs, n->ino);
        bool pending = cached && tree_content(s->tree, n->ino, &current) == 0;
        shared_state_done_read(fs->config.state);
        if (!pending)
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
