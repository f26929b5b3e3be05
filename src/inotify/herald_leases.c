/* herald_leases.c: see herald_leases.h. */
#include "herald_leases.h"

#include "base/log.h"
#include "herald_internal.h"

#include <inttypes.h>
#include <string.h>

#define CHANGED_MAX 65536u

struct changed_file {
        uint64_t ino;
        uint64_t first_seq, last_seq; /* a stream of changes must not put the break off */
};
struct herald_leases {
        struct herald *herald;
        GQueue files;      /* in the order in which they are due */
        GHashTable *index; /* the same, by inode number */
        _Atomic unsigned n;
};

struct herald_leases *herald_leases_new(struct herald *h) {
        struct herald_leases *l = NEW(struct herald_leases);

        l->herald = h;
        l->index = g_hash_table_new(g_direct_hash, g_direct_equal);
        return l;
}

void herald_leases_free(struct herald_leases *l) {
        g_queue_clear_full(&l->files, free);
        g_hash_table_destroy(l->index);
        free(l);
}

void herald_leases_add(struct herald_leases *l, uint64_t ino, uint64_t seq) {
        struct changed_file *f = g_hash_table_lookup(l->index, herald_key(ino));

        if (f) {
                f->last_seq = MAX_OF(f->last_seq, seq);
                return;
        }
        if (l->files.length >= CHANGED_MAX) {
                l->herald->lost = true;
                return;
        }
        f = NEW(struct changed_file);
        *f = (struct changed_file){.ino = ino, .first_seq = seq, .last_seq = seq};
        g_queue_push_tail(&l->files, f);
        (void)g_hash_table_insert(l->index, herald_key(ino), f);
        l->n = l->files.length;
}

/* A file that is not open yet counts too: until the kernel is told, it can be opened as it was. */
void herald_leases_add_changes(struct herald_leases *l, const struct change_set *changes,
                               uint64_t seq) {
        for (const struct change *c = changes->items; c < changes->items + changes->n; c++)
                if (c->ino != 0 && c->kind != CHANGE_INODE_NEW && !c->is_dir && !c->is_symlink &&
                    fuse_edge_knows(l->herald->config.edge, c->ino))
                        herald_leases_add(l, c->ino, seq);
}

void herald_leases_rebase(struct herald_leases *l) {
        for (const GList *at = l->files.head; at; at = at->next) {
                struct changed_file *f = at->data;
                f->first_seq = f->last_seq = 0;
        }
}

bool herald_leases_are_due(const struct herald_leases *l, uint64_t seq) {
        const GList *first = l->files.head;

        return first && ((const struct changed_file *)first->data)->first_seq <= seq;
}

bool herald_leases_are_pending(const struct herald_leases *l) {
        return l->n > 0;
}

/* 0: nothing is due. A file that has changed again since `seq` is also kept for later. */
static uint64_t take_due(struct herald_leases *l, uint64_t seq) {
        uint64_t ino = 0;

        (void)pthread_mutex_lock(&l->herald->lock);
        if (herald_leases_are_due(l, seq)) {
                cleanup_free struct changed_file *f = g_queue_pop_head(&l->files);
                ino = f->ino;
                (void)g_hash_table_remove(l->index, herald_key(ino));
                if (f->last_seq > seq)
                        herald_leases_add(l, ino, f->last_seq);
                l->n = l->files.length;
        }
        (void)pthread_mutex_unlock(&l->herald->lock);
        return ino;
}

/* If the process is lost, its successor begins with herald_leases_break_all. */
static void break_leases(void *ctx, uint64_t ino) {
        struct herald *h = ctx;

        if (atomic_load(&h->stop) || h->caller.pid == 0)
                return;
        const errint_t error = herald_break_leases(h, ino);
        if (error < 0)
                log_debug("cannot break the leases on inode %" PRIu64 ": %s", ino,
                          strerror(-error));
}

void herald_leases_break(struct herald_leases *l, uint64_t seq) {
        for (uint64_t ino; (ino = take_due(l, seq)) != 0;)
                if (fs_is_open_file(fuse_edge_fs(l->herald->config.edge), ino))
                        break_leases(l->herald, ino);
}

void herald_leases_break_all(struct herald_leases *l) {
        fs_each_open_file(fuse_edge_fs(l->herald->config.edge), break_leases, l->herald);
}
