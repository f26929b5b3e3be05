/* readers.c: see readers.h. */
#include "readers.h"

#include "base/failpoint.h"
#include "base/hold.h"
#include "base/log.h"
#include "disk/disk_readers.h"
#include "home/home_readers.h"
#include "scrub/file_watch.h"
#include "store/files.h"
#include "store_private.h"

/* A program that has just opened the file takes its lock within this time, or is idle. */
#define OPENER_WAIT_MS 20u

void readers_keep(struct readers *readers, struct disk_file *old) {
        if (!readers->left)
                readers->left = g_ptr_array_new();
        g_ptr_array_add(readers->left, old);
}

void readers_retire(struct readers *readers) {
        for (guint i = readers->left ? readers->left->len : 0; i-- > 0;) {
                struct disk_file *old = readers->left->pdata[i];
                /* Without our lock on it, a connection would take the journal for that of a crash,
                 * and remove it. */
                if (disk_may_be_cached(old))
                        disk_invalidate(old);
                else
                        disk_close(g_ptr_array_steal_index_fast(readers->left, i));
        }
}

void readers_done(struct readers *readers) {
        readers_retire(readers);
        for (guint i = 0; readers->left && i < readers->left->len; i++)
                disk_close(readers->left->pdata[i]);
        g_clear_pointer(&readers->left, g_ptr_array_unref);
}

/* The commit needs room too, for pages and for their journal. */
static bool has_room(struct sqlite_store *s, struct disk_file *file) {
        struct disk_info info = {};
        uint64_t size = 0;

        return file->ops->size(file, &size) == 0 &&
               s->disk->ops->info(s->disk, s->path, &info) == 0 &&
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

static errint_t switch_to(struct sqlite_store *s, struct disk_file *file, struct disk_file *copy,
                          const char *copy_path) {
        struct file_watch *watch = s->scrub ? s->scrub->watch : nullptr;

        if (watch)
                file_watch_pause(watch);
        errint_t r = disk_switch(file, s->path, copy, copy_path);
        if (watch)
                file_watch_resume(watch, r == 0);
        return r;
}

/* Nothing has changed after an error. */
static errint_t go_on_in_copy(struct sqlite_store *s, struct disk_file *file) {
        cleanup_free char *copy_path = home_path_with(s->path, NEXT_SUFFIX);
        CLEANUP(disk_closep) struct disk_file *copy = nullptr;

        if (!has_room(s, file) || failpoint("store.readers.room") < 0)
                return -ENOSPC;
        errint_t r = forget_identities(s);
        if (r == 0)
                r = disk_copy(file, copy_path, &copy);
        failpoint_kill("store.readers.kill");
        if (r == 0)
                r = switch_to(s, file, copy, copy_path);
        if (r < 0) {
                (void)s->disk->ops->unlink(s->disk, copy_path); /* it may not have been made */
                return r;
        }
        readers_keep(&s->readers, steal_pointer(&copy)); /* which is the old file now */
        return 0;
}

/* After 1, openers wait. `yields`: the caller does not write while somebody is reading. */
static errint_t leave(struct sqlite_store *s, struct disk_file *file, bool yields) {
        errint_t r = go_on_in_copy(s, file);

        if (r < 0 && !yields)
                log_warning("store: %s: cannot keep the file unchanged for the program that is "
                            "reading it: %s; run `coterie check` on the copy that it makes",
                            s->path, strerror(-r));
        if (r < 0)
                return 0;
        failpoint_kill("store.readers.kill");
        r = s->disk->ops->sync_dir(s->disk, s->path);
        if (r < 0 && s->scrub) /* a power cut could bring the old file back */
                store_set_damaged(s, "%s: cannot flush its directory: %s", s->path, strerror(-r));
        if (r < 0)
                return r;
        log_info("store: %s: going on in a new file; another program is reading the old one",
                 s->path);
        return 1;
}

errint_t readers_leave(struct sqlite_store *s) {
        struct disk_file *file = home_file(s->home);

        if (!file || !disk_is_being_read(file))
                return 0;
        tally_suspend(s);
        const errint_t r = leave(s, file, false);
        disk_bar_openers(file, false);
        return r;
}

/* False: somebody is reading. */
static bool bar_openers(struct disk_file *file) {
        for (unsigned waited_ms = 0; !disk_is_being_read(file); waited_ms++) {
                if (disk_bar_openers(file, true) || waited_ms == OPENER_WAIT_MS)
                        return true;
                g_usleep(1000);
        }
        return false;
}

static errint_t before_commit(void *ctx, struct disk_file *file, bool yields) {
        struct sqlite_store *s = ctx;

        tally_withdraw(s);
        if (bar_openers(file))
                return 0;
        if (yields && !tail_needs_checkpoint(s))
                return -EBUSY;
        const errint_t r = leave(s, file, yields);
        return r == 0 && yields ? -EBUSY : MIN_OF(r, 0);
}

void readers_guard(struct sqlite_store *s) {
        home_guard(s->home, before_commit, s);
}
