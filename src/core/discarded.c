/* discarded.c: see core/discarded.h. */
#include "core/discarded.h"

struct discarded_item *discarded_add(struct discarded *d) {
        if (d->n == d->cap) {
                d->cap = d->cap ? 2 * d->cap : 16;
                d->items = xrealloc(d->items, d->cap * sizeof(*d->items));
        }
        d->items[d->n] = (struct discarded_item){0};
        return &d->items[d->n++];
}

void discarded_free(struct discarded *d) {
        if (!d)
                return;
        for (size_t i = 0; i < d->n; i++) {
                free(d->items[i].path);
                free(d->items[i].xattrs);
                free(d->items[i].hard_link);
                blob_unref(d->items[i].content);
        }
        free(d->items);
        free(d);
}
