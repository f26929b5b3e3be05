/* guard.c: see guard.h. */
#include "guard.h"

#include "core/mapping_claim.h"
#include "internal.h"
#include "prior_holders.h"
#include "reclaim.h"

struct fs_guard {
        struct fs *fs;
        uint64_t ino;  /* whose content is changed; 0: it is another kind of change */
        GArray *locks; /* struct lock_id */
        struct fence *fence;
        uint64_t mark; /* see grants_mark */
        bool unlocked; /* see guards_unlocked */
        bool answered;
        GList link; /* in fs->guards */
};

/* handles_lock is held. */
static void update_suspension(const struct fs_guard *g) {
        bool pending = false;

        for (guint i = 0; i < g->locks->len && !pending; i++)
                pending = reclaims_have(g->fs, g_array_index(g->locks, struct lock_id, i));
        if (pending && g->unlocked)
                fence_close(g->fence);
        fence_suspend(g->fence, pending);
}

/* Takes the array. handles_lock is held. */
static struct fs_guard *guard_add(struct fs *fs, uint64_t ino, GArray *locks) {
        struct fs_guard *g = NEW(struct fs_guard);

        *g = (struct fs_guard){.fs = fs,
                               .ino = ino,
                               .locks = locks,
                               .fence = fence_new(),
                               .mark = grants_mark(fs),
                               .link.data = g};
        g_queue_push_tail_link(&fs->guards, &g->link);
        update_suspension(g);
        return g;
}

/* The state's lock keeps a claim from being lost before the guard is listed. */
static struct fs_guard *guard_new(struct fs *fs, uint64_t ino, const struct handle *h, int32_t pid,
                                  bool mapped) {
        struct lock_id claim = {.ino = ino, .owner = MAPPING_OWNER};
        struct fs_guard *g = NULL;
        struct ancestry caller;
        bool may_claim = mapped && fs->config.clustered;

        if (!may_claim && !grants_any(fs))
                return NULL;
        ancestry_of(fs, grants_any(fs) ? pid : 0, &caller);
        prior_holders_review(fs, &caller);
        GArray *locks = g_array_new(FALSE, FALSE, sizeof(struct lock_id));
        const struct state *s = shared_state_read(fs->config.state);
        (void)pthread_mutex_lock(&fs->handles_lock);
        bool lost = grants_covering(fs, &caller, h, mapped, locks);
        if (may_claim && (lock_is_held(fs, s, claim) || reclaims_have(fs, claim)))
                (void)g_array_append_vals(locks, &claim, 1);
        if (lost || locks->len > 0)
                g = guard_add(fs, ino, locks);
        else
                g_array_unref(locks);
        (void)pthread_mutex_unlock(&fs->handles_lock);
        shared_state_done_read(fs->config.state);
        if (lost)
                fence_close(g->fence);
        return g;
}

struct fs_guard *fs_guard_new(struct fs *fs, int32_t pid) {
        return guard_new(fs, 0, NULL, pid, false);
}

struct fs_guard *guard_for_write(struct node *n, const struct handle *h, int32_t pid, bool mapped) {
        return guard_new(n->fs, n->ino, h, pid, mapped);
}

bool guard_applies(struct fs *fs, const struct handle *h, int32_t pid) {
        CLEANUP(fs_guard_freep) struct fs_guard *g = guard_new(fs, 0, h, pid, false);

        return g && !guard_is_fenced(g);
}

void fs_guard_free(struct fs_guard *g) {
        if (!g)
                return;
        (void)pthread_mutex_lock(&g->fs->handles_lock);
        g_queue_unlink(&g->fs->guards, &g->link);
        (void)pthread_mutex_unlock(&g->fs->handles_lock);
        g_array_unref(g->locks);
        fence_unref(g->fence);
        free(g);
}

struct fence *fs_guard_fence(const struct fs_guard *g) {
        return g ? g->fence : NULL;
}

struct fence *guard_fence_ref(const struct fs_guard *g) {
        return g ? fence_ref(g->fence) : fence_new();
}

bool guard_is_fenced(const struct fs_guard *g) {
        return fence_is_closed(fs_guard_fence(g));
}

bool guard_is_suspended(const struct fs_guard *g) {
        return fence_refuses(fs_guard_fence(g)) && !guard_is_fenced(g);
}

void guard_answered(struct fs_guard *g, bool lost) {
        if (!g)
                return;
        (void)pthread_mutex_lock(&g->fs->handles_lock);
        g->answered = true;
        for (guint i = 0; i < g->locks->len; i++) {
                const struct lock_id id = g_array_index(g->locks, struct lock_id, i);
                if (lost)
                        grants_doubt(g->fs, id);
                else
                        grants_confirm(g->fs, id, g->mark);
        }
        (void)pthread_mutex_unlock(&g->fs->handles_lock);
}

bool guard_locks_file(const struct fs_guard *g) {
        for (guint i = 0; g && i < g->locks->len; i++)
                if (g_array_index(g->locks, struct lock_id, i).ino == g->ino)
                        return true;
        return false;
}

static bool guard_has(const struct fs_guard *g, struct lock_id id) {
        return lock_ids_have(g->locks, id);
}

bool guard_has_stores(const struct fs_guard *g) {
        return g && guard_has(g, (struct lock_id){.ino = g->ino, .owner = MAPPING_OWNER});
}

/* Successive writes are mostly made under the same locks, which are then listed in the same order.
 */
static void add_missing(GArray *into, const GArray *from) {
        guint i = 0;

        while (i < into->len && i < from->len &&
               lock_id_equal(g_array_index(into, struct lock_id, i),
                             g_array_index(from, struct lock_id, i)))
                i++;
        if (i == from->len)
                return;
        g_autoptr(GHashTable) missing = g_hash_table_new(lock_id_hash, lock_ids_equal);
        for (guint k = i; k < from->len; k++)
                (void)g_hash_table_add(missing, &g_array_index(from, struct lock_id, k));
        for (guint k = i; k < into->len; k++)
                (void)g_hash_table_remove(missing, &g_array_index(into, struct lock_id, k));
        for (; i < from->len; i++)
                if (g_hash_table_contains(missing, &g_array_index(from, struct lock_id, i)))
                        (void)g_array_append_vals(into, &g_array_index(from, struct lock_id, i), 1);
}

void guard_merge(struct fs_guard **into, const struct fs_guard *from) {
        if (!from)
                return;
        (void)pthread_mutex_lock(&from->fs->handles_lock);
        if (!*into)
                *into = guard_add(from->fs, from->ino, g_array_copy(from->locks));
        add_missing((*into)->locks, from->locks);
        if (guard_is_fenced(from))
                fence_close((*into)->fence);
        (*into)->unlocked |= from->unlocked;
        update_suspension(*into);
        (void)pthread_mutex_unlock(&from->fs->handles_lock);
}

GArray *guards_files(struct fs *fs, struct lock_id id) {
        GArray *inos = NULL;

        (void)pthread_mutex_lock(&fs->handles_lock);
        for (const GList *l = fs->guards.head; l; l = l->next) {
                const struct fs_guard *g = l->data;
                const bool may_overlap = g->answered || guard_has_stores(g) || !fs_can_lag(fs);
                if (g->ino == 0 || (g->ino == id.ino && may_overlap) || !guard_has(g, id))
                        continue;
                if (!inos)
                        inos = g_array_new(FALSE, FALSE, sizeof(uint64_t));
                (void)g_array_append_vals(inos, &g->ino, 1);
        }
        (void)pthread_mutex_unlock(&fs->handles_lock);
        return inos;
}

void guards_suspend(struct fs *fs, struct lock_id id) {
        for (const GList *l = fs->guards.head; l; l = l->next)
                if (guard_has(l->data, id))
                        update_suspension(l->data);
}

void guards_unlocked(struct fs *fs, struct lock_id id) {
        for (const GList *l = fs->guards.head; l; l = l->next) {
                struct fs_guard *g = l->data;
                /* The claim keeps other nodes from the record locks of a mapped file. */
                if (!guard_has(g, id) || (guard_has_stores(g) && id.ino == g->ino && !id.flock))
                        continue;
                g->unlocked = true;
                update_suspension(g);
        }
}

bool guards_lose_write(struct fs *fs, struct lock_id id) {
        for (const GList *l = fs->guards.head; l; l = l->next) {
                const struct fs_guard *g = l->data;
                if (g->ino != 0 && !g->answered && guard_is_fenced(g) && guard_has(g, id))
                        return true;
        }
        return false;
}

void guards_lost(struct fs *fs, struct lock_id id) {
        for (const GList *l = fs->guards.head; l; l = l->next)
                if (guard_has(l->data, id))
                        fence_close(fs_guard_fence(l->data));
}

void guards_replaced(struct fs *fs, const struct state *s) {
        for (const GList *l = fs->guards.head; l; l = l->next) {
                const struct fs_guard *g = l->data;
                for (guint i = 0; i < g->locks->len; i++)
                        if (!lock_is_held(fs, s, g_array_index(g->locks, struct lock_id, i)))
                                fence_close(g->fence);
        }
}
