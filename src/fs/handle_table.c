/* handle_table.c: see handle_table.h. */
#include "handle_table.h"

#include <glib.h>
#include <pthread.h>

#define FH_FIRST 2u /* 0 means no handle; the kernel edge uses 1 for its replays */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards the rest */
static GHashTable *handles;
static uint64_t next_fh = FH_FIRST;

struct handle_table_entry {
        uint64_t fh;
        struct handle *handle;
};

struct handle *handle_table_find(uint64_t fh) {
        (void)pthread_mutex_lock(&lock);
        const struct handle_table_entry *entry = handles ? g_hash_table_lookup(handles, &fh) : NULL;
        struct handle *h = entry ? entry->handle : NULL;
        (void)pthread_mutex_unlock(&lock);
        return h;
}

uint64_t handle_table_add(struct handle *h, uint64_t fh) {
        struct handle_table_entry *entry = NEW(struct handle_table_entry);

        (void)pthread_mutex_lock(&lock);
        if (!handles)
                handles = g_hash_table_new_full(g_int64_hash, g_int64_equal, free, NULL);
        if (fh == 0)
                fh = next_fh;
        next_fh = MAX_OF(next_fh, fh + 1);
        *entry = (struct handle_table_entry){.fh = fh, .handle = h};
        bool added = g_hash_table_add(handles, entry);
        (void)pthread_mutex_unlock(&lock);
        PRE(added);
        return fh;
}

void handle_table_remove(uint64_t fh) {
        (void)pthread_mutex_lock(&lock);
        bool removed = g_hash_table_remove(handles, &fh);
        (void)pthread_mutex_unlock(&lock);
        PRE(removed);
}

bool handle_table_is_free(uint64_t fh) {
        return fh >= FH_FIRST && fh < INT64_MAX && !handle_table_find(fh);
}

struct handle *handle_of(uint64_t fh) {
        struct handle *h = handle_table_find(fh);

        PRE(h != NULL);
        return h;
}
