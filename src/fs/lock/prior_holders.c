/* prior_holders.c: see prior_holders.h. */
#include "prior_holders.h"

#include "base/log.h"
#include "internal.h"

#define EXIT_CHECK_MS 1000u

void fs_inherit_holder(struct fs *fs, const struct fs_holder *holder) {
        const uint64_t ino = holder->ino != 0 ? holder->ino : FS_LEASE | FS_NO_CONNECTION;
        char name[FS_LOG_NAME] = "a lease";

        if (!grants_inherit(fs, ino, holder))
                return;
        const struct tree *t = shared_state_read(fs->config.state)->tree;
        const char *what = ino < FS_LEASE ? fs_log_name(t, ino, name) : name;
        shared_state_done_read(fs->config.state);
        log_warning("process %d had locked %s when the previous daemon ended: its changes are "
                    "refused until it closes the lock's descriptor",
                    (int)holder->locker, what);
        backend_of(fs)->arm(backend_of(fs)->ctx, backend_of(fs)->monotonic_ms(backend_of(fs)->ctx));
}

/* A thread that has exited may have belonged to any process. */
static bool may_be_opener(struct fs *fs, const struct lost_grant *g, int32_t thread) {
        const struct fs_process p = process_with(fs, thread);

        return g->who.opener == 0 || p.exited || p.id == g->who.opener;
}

static bool has_lost_handle(struct fs *fs, const struct lost_grant *g, const struct handle *but) {
        g_autoptr(GArray) openers = g_array_new(FALSE, FALSE, sizeof(int32_t));

        (void)pthread_mutex_lock(&fs->handles_lock);
        for (const struct handle *h = fs->handles; h; h = h->next)
                if (h != but && h->crash.error < 0 && h->node->ino == g->id.ino)
                        (void)g_array_append_vals(openers, &h->opener.pid, 1);
        (void)pthread_mutex_unlock(&fs->handles_lock);
        for (guint i = 0; i < openers->len; i++)
                if (may_be_opener(fs, g, g_array_index(openers, int32_t, i)))
                        return true;
        return false;
}

static void forget_if(struct fs *fs,
                      bool (*is_over)(struct fs *fs, const struct lost_grant *g, const void *ctx),
                      const void *ctx) {
        if (!grants_any_inherited(fs))
                return;
        g_autoptr(GArray) all = grants_list_lost(fs);
        for (guint i = 0; i < all->len; i++) {
                const struct lost_grant *g = &g_array_index(all, struct lost_grant, i);
                if (g->inherited && is_over(fs, g, ctx))
                        grants_unlocked(fs, g->id, 0, UINT64_MAX);
        }
}

/* A lost handle does not prove the opposite: its release may be under way, or lost in the crash. */
static bool has_closed(struct fs *fs, const struct lost_grant *g, const void *caller) {
        const struct fs_backend *b = backend_of(fs);

        return (!caller || grantees_cover(g->who, caller)) && b->holder_has_closed &&
               b->holder_has_closed(b->ctx, g->who.locker, g->id.ino, has_lost_handle(fs, g, NULL));
}

void prior_holders_review(struct fs *fs, const struct ancestry *caller) {
        forget_if(fs, has_closed, caller);
}

static bool was_last_handle(struct fs *fs, const struct lost_grant *g, const void *handle) {
        const struct handle *h = handle;

        return h->node->ino == g->id.ino && may_be_opener(fs, g, h->opener.pid) &&
               !has_lost_handle(fs, g, h);
}

void prior_holders_released(const struct handle *h) {
        if (h->crash.error < 0)
                forget_if(h->node->fs, was_last_handle, h);
}

static bool has_exited(struct fs *fs, const struct lost_grant *g, const void *unused) {
        (void)unused;
        return process_with(fs, g->who.locker).exited;
}

void prior_holders_tick(struct fs *fs, uint64_t now_ms) {
        forget_if(fs, has_exited, NULL);
        if (grants_any_inherited(fs))
                backend_of(fs)->arm(backend_of(fs)->ctx, now_ms + EXIT_CHECK_MS);
}
