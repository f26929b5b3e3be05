/* request_table.c: see request_table.h. */
#include "request_table.h"

#include "base/hold.h"
#include "engine_internal.h"

struct request_table {
        pthread_mutex_t lock; /* guards the rest */
        GHashTable *by_token;
        uint64_t answered_early; /* and not yet by the machine */
};

struct request_table *request_table_new(void) {
        struct request_table *t = NEW(struct request_table);

        (void)pthread_mutex_init(&t->lock, NULL);
        t->by_token = g_hash_table_new(g_int64_hash, g_int64_equal);
        return t;
}

void request_table_free(struct request_table *t) {
        g_hash_table_destroy(t->by_token);
        (void)pthread_mutex_destroy(&t->lock);
        free(t);
}

void request_table_add(struct request_table *t, struct engine_request *q) {
        HOLD(&t->lock);
        (void)g_hash_table_insert(t->by_token, &q->token, q); /* tokens are unique */
}

struct engine_request *request_table_take(struct request_table *t, uint64_t token) {
        void *q = NULL;

        HOLD(&t->lock);
        if (!g_hash_table_steal_extended(t->by_token, &token, NULL, &q)) {
                POST(t->answered_early > 0); /* one reply per request */
                t->answered_early--;
        }
        return q;
}

struct engine_request *request_table_take_early(struct request_table *t, bool only_withdrawn) {
        GHashTableIter i;
        void *value = NULL;

        HOLD(&t->lock);
        g_hash_table_iter_init(&i, t->by_token);
        while (g_hash_table_iter_next(&i, NULL, &value)) {
                struct engine_request *q = value;
                if (only_withdrawn && !q->withdrawn)
                        continue;
                g_hash_table_iter_steal(&i);
                t->answered_early++;
                return q;
        }
        return NULL;
}

bool request_table_visit(struct request_table *t, uint64_t token,
                         void (*visit)(struct engine_request *q, void *ctx), void *ctx) {
        HOLD(&t->lock);
        struct engine_request *q = g_hash_table_lookup(t->by_token, &token);

        if (q && visit)
                visit(q, ctx);
        return q != NULL;
}
