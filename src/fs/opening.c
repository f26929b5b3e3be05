/* opening.c: see opening.h. */
#include "opening.h"

#include "internal.h"

void opening_begin(struct handle *h) {
        struct node *n = h->node;
        if (!handle_writes(h))
                return;
        (void)pthread_mutex_lock(&n->lock);
        n->opening = g_slist_prepend(n->opening, h);
        (void)pthread_mutex_unlock(&n->lock);
}

void opening_end(struct handle *h) {
        struct node *n = h->node;
        if (!handle_writes(h))
                return;
        (void)pthread_mutex_lock(&n->lock);
        n->opening = g_slist_remove(n->opening, h);
        (void)pthread_mutex_unlock(&n->lock);
}

const struct handle *opening_take(struct node *n, int32_t pid) {
        (void)pthread_mutex_lock(&n->lock);
        GSList *link = n->opening;
        while (link && ((const struct handle *)link->data)->opener.pid != pid)
                link = link->next;
        const struct handle *found = link ? link->data : NULL;
        if (found)
                n->opening = g_slist_delete_link(n->opening, link);
        (void)pthread_mutex_unlock(&n->lock);
        return found;
}
