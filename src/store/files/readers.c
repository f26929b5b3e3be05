/* readers.c: see readers.h. */
#include "readers.h"

#include "base/failpoint.h"
#include "base/hold.h"
#include "base/log.h"
#include "disk/disk_readers.h"
#include "home/home_readers.h"
#include "scrub/file_watch.h"
#include "store/files.h"
#include "store/whole.h"
#include "store_private.h"

/* A program that has just opened the file takes its lock within this time, or is idle. */
#define OPENER_WAIT_MS 20u

/* False: somebody is reading. A file that an idle program has open cannot be barred. */
static bool bar_openers(struct disk_file *file) {
        for (unsigned waited_ms = 0; !disk_is_being_read(file); waited_ms++) {
                if (disk_bar_openers(file, true) || waited_ms == OPENER_WAIT_MS)
                        return true;
                g_usleep(1000);
        }
        return false;
}

/* --- old files */

struct old_file {
        struct disk_file *file;
        bool outdated;
};

void readers_keep(struct readers *readers, struct disk_file *old) {
        if (!readers->left)
                readers->left = g_array_new(FALSE, FALSE, sizeof(struct old_file));
        g_array_append_vals(readers->left, &(struct old_file){old, true}, 1);
        atomic_store(&readers->has_left, true);
}

/* `.backup` lets go of its lock between steps, so the file must have been idle for a while. */
static void update(struct sqlite_store *s, struct old_file *old) {
        struct disk_file *present = home_file(s->home);

        if (!present || s->home_doubtful || !bar_openers(old->file))
                return;
        const errint_t r = disk_update(old->file, present);
        disk_bar_openers(old->file, false);
        if (r == -EBUSY)
                return;
        old->outdated = false; /* after a failure, the next change tries again */
        if (r < 0)
                disk_invalidate(old->file);
}

static void tend_old_files(struct sqlite_store *s, bool changed) {
        GArray *left = s->readers.left;

        for (guint i = left ? left->len : 0; i-- > 0;) {
                struct old_file *old = &g_array_index(left, struct old_file, i);
                old->outdated |= changed;
                /* Not before: without our lock on it, a connection would take the journal for that
                 * of a crash, and remove it. */
                if (!disk_may_be_cached(old->file)) {
                        disk_close(old->file);
                        g_array_remove_index_fast(left, i);
                } else if (old->outdated) {
                        update(s, old);
                }
        }
        atomic_store(&s->readers.has_left, left && left->len > 0);
}

void readers_update(struct sqlite_store *s) {
        tend_old_files(s, true);
}

bool whole_has_old_files(struct store *store) {
        return atomic_load(&STORE_OF(store)->readers.has_left);
}

void whole_tend_old_files(struct store *store) {
        struct sqlite_store *s = STORE_OF(store);

        HOLD(&s->home_lock);
        tend_old_files(s, false);
}

void readers_done(struct readers *readers) {
        for (guint i = 0; readers->left && i < readers->left->len; i++) {
                struct disk_file *old = g_array_index(readers->left, struct old_file, i).file;
                disk_invalidate(old); /* nobody will keep it current */
                disk_close(old);
        }
        g_clear_pointer(&readers->left, g_array_unref);
        atomic_store(&readers->has_left, false);
}

/* --- commits */

/* The commit needs room too, for pages and for their journal. */
static bool has_room(struct sqlite_store *s, struct disk_file *file, const char *path) {
        struct disk_info info = {};
        uint64_t size = 0;

        return file->ops->size(file, &size) == 0 && s->disk->ops->info(s->disk, path, &info) == 0 &&
               info.fs_free >= size + store_ballast_room(s);
}

/* A start would take the copy for a file that was put in place (origin.h). The next checkpoint
 * names the files again. */
static errint_t forget_identities(struct sqlite_store *s) {
        (void)pthread_rwlock_rdlock(&s->log_use);
        errint_t r = oplog_forget_identities(s->log);
        if (r == 0)
                r = oplog_flush(s->log, nullptr);
        (void)pthread_rwlock_unlock(&s->log_use);
        return r;
}

static errint_t switch_to(struct sqlite_store *s, struct disk_file *file, const char *path,
                          struct disk_file *copy, const char *copy_path) {
        struct file_watch *watch = s->scrub ? s->scrub->watch : nullptr;

        if (watch)
                file_watch_pause(watch);
        errint_t r = disk_switch(file, path, copy, copy_path);
        if (watch)
                file_watch_resume(watch, r == 0);
        return r;
}

/* Nothing has changed after an error. */
static errint_t go_on_in_copy(struct sqlite_store *s, struct disk_file *file, const char *path) {
        cleanup_free char *copy_path = home_path_with(path, NEXT_SUFFIX);
        CLEANUP(disk_closep) struct disk_file *copy = nullptr;

        if (!has_room(s, file, path) || failpoint("store.readers.room") < 0)
                return -ENOSPC;
        errint_t r = forget_identities(s);
        if (r == 0)
                r = disk_copy(file, copy_path, &copy);
        failpoint_kill("store.readers.kill");
        if (r == 0)
                r = switch_to(s, file, path, copy, copy_path);
        if (r < 0) {
                (void)s->disk->ops->unlink(s->disk, copy_path); /* it may not have been made */
                return r;
        }
        readers_keep(&s->readers, steal_pointer(&copy)); /* which is the old file now */
        return 0;
}

/* `yields`: the caller does not write while somebody is reading. After true, openers wait, and
 * flush_name is due. */
static bool leave(struct sqlite_store *s, struct disk_file *file, bool yields) {
        cleanup_free char *path = disk_real_path(s->path);
        const errint_t r = go_on_in_copy(s, file, path);

        if (r < 0 && !yields)
                log_warning("store: %s: cannot keep the file unchanged for the program that is "
                            "reading it: %s; run `coterie check` on the copy that it makes",
                            s->path, strerror(-r));
        if (r < 0)
                return false;
        failpoint_kill("store.readers.kill");
        s->readers.name_unflushed = true;
        return true;
}

/* A commit writes its pages first, so that openers need not wait for this flush.
 * Until the journal is cleared, a power cut rolls back whichever file it leaves. */
static errint_t flush_name(void *store) {
        struct sqlite_store *s = store;

        if (!s->readers.name_unflushed)
                return 0;
        s->readers.name_unflushed = false;
        cleanup_free char *path = disk_real_path(s->path);
        const errint_t r = s->disk->ops->sync_dir(s->disk, path);
        if (r < 0 && s->scrub) /* a power cut could bring the old file back */
                store_set_damaged(s, "%s: cannot flush its directory: %s", s->path, strerror(-r));
        if (r == 0)
                log_info(
                        "store: %s: going on in a new file; another program is reading the old one",
                        s->path);
        return r;
}

errint_t readers_leave(struct sqlite_store *s) {
        struct disk_file *file = home_file(s->home);

        if (!file || !disk_is_being_read(file))
                return 0;
        tally_suspend(s);
        if (!leave(s, file, false))
                return 0;
        disk_bar_openers(file, false);
        return flush_name(s) ?: 1;
}

static errint_t before_commit(void *store, struct disk_file *file, bool yields) {
        struct sqlite_store *s = store;

        tally_withdraw(s);
        if (bar_openers(file)) {
                failpoint_pause("store.readers.in_place");
                return 0;
        }
        if (yields && !tail_needs_checkpoint(s))
                return -EBUSY;
        const bool has_left = leave(s, file, yields);
        return yields && !has_left ? -EBUSY : 0;
}

void readers_guard(struct sqlite_store *s) {
        home_guard(s->home, &(struct vfs_guard){before_commit, flush_name, s});
}
