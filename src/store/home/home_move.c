/* home_move.c: see home_move.h. */
#include "home_move.h"

#include "home_private.h"
#include "swap.h"

bool home_meta_equal(const struct home_meta *a, const struct home_meta *b) {
        return home_meta_crc(a) == home_meta_crc(b);
}

uint64_t home_known_size(const struct home *h) {
        return vfs_database_size(h->vfs);
}

void home_recall_first_page(struct home *h, bool on) {
        vfs_recall_first_page(h->vfs, on);
}

void home_swap(struct home *a, struct home *b) {
        PRE(!a->in_transaction && !b->in_transaction);
        SWAP(*a, *b);
}

void home_renamed(struct home *h, const char *path) {
        free(h->path);
        h->path = xstrdup(path);
}
