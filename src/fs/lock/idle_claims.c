/* idle_claims.c: see idle_claims.h. */
#include "idle_claims.h"

#include <glib.h>
#include <pthread.h>

struct idle_claims {
        pthread_mutex_t lock;
        GArray *inos; /* oldest first; protected by lock */
};

struct idle_claims *idle_claims_new(void) {
        struct idle_claims *c = NEW(struct idle_claims);
        (void)pthread_mutex_init(&c->lock, NULL);
        c->inos = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        return c;
}

void idle_claims_free(struct idle_claims *c) {
        if (!c)
                return;
        g_array_unref(c->inos);
        (void)pthread_mutex_destroy(&c->lock);
        free(c);
}

void idle_claims_add(struct idle_claims *c, uint64_t ino) {
        (void)pthread_mutex_lock(&c->lock);
        (void)g_array_append_vals(c->inos, &ino, 1);
        (void)pthread_mutex_unlock(&c->lock);
}

bool idle_claims_take(struct idle_claims *c, uint64_t ino) {
        guint i = 0;
        (void)pthread_mutex_lock(&c->lock);
        while (i < c->inos->len && g_array_index(c->inos, uint64_t, i) != ino)
                i++;
        bool found = i < c->inos->len;
        if (found)
                (void)g_array_remove_index(c->inos, i);
        (void)pthread_mutex_unlock(&c->lock);
        return found;
}

uint64_t idle_claims_surplus(struct idle_claims *c, size_t keep) {
        (void)pthread_mutex_lock(&c->lock);
        uint64_t ino = c->inos->len > keep ? g_array_index(c->inos, uint64_t, 0) : 0;
        (void)pthread_mutex_unlock(&c->lock);
        return ino;
}
