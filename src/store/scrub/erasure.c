/* erasure.c: writes a store again from memory, so that its files lack what was forgotten.
 *
 * It takes the steps of a repair (repair.c), but the old files are sound. So it needs no mark, and
 * operations can go on during the long steps:
 * 1. A *draft* copies the history, writes the state as it is then, and reads the new files back.
 *    No checkpoint runs meanwhile, so the running store still knows all that changes.
 * 2. While nothing changes, the store takes over the new files, adds those changes in a checkpoint,
 *    and exchanges the files.
 *
 * The second half of the new database id is a hash of the request to forget, so the commit that
 * removes the old files also records that they are gone.
 *
 * What can fail:
 * - A failure in step 1 does no harm. One in step 2 makes the store damaged.
 * - If the old database was written to after the copy, as on a full disk, or if the changes may not
 *   fit, the draft is made again after a checkpoint, while nothing changes. */
#include "base/failpoint.h"
#include "base/hold.h"
#include "base/log.h"
#include "home/home_move.h"
#include "home/home_readers.h"
#include "repair.h"
#include "store/exchange.h"
#include "store/files.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

struct erasure_draft {
        struct sqlite_store *staged;
        struct history_copy copied;
        struct home_meta meta; /* of the old database */
};

void erasure_draft_free(struct erasure_draft *d) {
        if (d)
                staged_free(d->staged);
        free(d);
}

static uint64_t tag_of(const char *request) {
        return hash128_of(request, strlen(request)).lo;
}

bool store_is_erased(struct store *base, const char *request) {
        return atomic_load(&STORE_OF(base)->id_tag) == tag_of(request);
}

void store_erase_discard(struct store *base) {
        struct sqlite_store *s = STORE_OF(base);

        if (!s->scrub->draft)
                return;
        erasure_draft_free(steal_pointer(&s->scrub->draft));
        exchange_discard(s->disk, s->path);
        history_copy_abandon(s->history);
}

/* --- the draft */

/* They are copies of the log and of unused content. The exchange flushes their directory. */
static errint_t remove_cut_files(struct sqlite_store *s) {
        static const char *const suffixes[] = {CUT_SUFFIX OPLOG_SUFFIX, CUT_SUFFIX CONTENT_SUFFIX};

        for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
                g_autofree char *path = g_strconcat(s->path, suffixes[i], NULL);
                errint_t r = s->disk->ops->unlink(s->disk, path);
                if (r < 0 && r != -ENOENT)
                        return r;
        }
        return 0;
}

/* A rename would replace a symlink and leave the secret in its target, or fail for a mount. */
static errint_t check_replaceable(const struct sqlite_store *s) {
        const char *const paths[] = {s->path, s->log_path, s->content_path};
        struct statx st;

        for (size_t i = 0; i < ARRAY_LEN(paths); i++)
                if (statx(AT_FDCWD, paths[i], AT_SYMLINK_NOFOLLOW, STATX_TYPE, &st) == 0 &&
                    (S_ISLNK(st.stx_mode) || st.stx_attributes & STATX_ATTR_MOUNT_ROOT))
                        return -EXDEV;
        return 0;
}

static errint_t check_room(const struct sqlite_store *s, uint64_t needed) {
        struct disk_info info = {};
        const errint_t r = s->disk->ops->info(s->disk, s->path, &info);

        return r == 0 && info.fs_free < needed ? -ENOSPC : r;
}

/* Unlike a repair, an erasure can wait, so it leaves the ballast to those that cannot. */
static errint_t prepare(struct sqlite_store *s) {
        if (store_is_damaged(&s->base, nullptr))
                return -ESTALE;
        exchange_discard(s->disk, s->path);
        errint_t r = check_replaceable(s);
        if (r == 0)
                r = store_check_files(s);
        if (r == 0 && !store_hold_ballast(s))
                r = -ENOSPC;
        if (r < 0)
                return r;
        HOLD(&s->home_lock);
        r = check_room(s, s->log_size + content_live_bytes(s->content) + home_used_bytes(s->home));
        return r < 0 ? r : remove_cut_files(s);
}

static errint_t copy_history(struct sqlite_store *s, uint64_t tag, struct erasure_draft *d) {
        HOLD(&s->home_lock);
        const errint_t r = repair_step(staged_create(s, &tag, &d->staged));

        d->meta = s->meta;
        return r < 0 ? r : repair_step(staged_copy_history(s, d->staged, false, &d->copied));
}

static errint_t read_back(struct sqlite_store *s, const struct sqlite_store *staged,
                          struct hash128 digest) {
        const struct scrub_expectation expected = {digest, &s->scrub->memory};
        struct scrub_findings findings = {};
        const errint_t r = store_read_back(s->disk, staged->path, &expected, &findings);

        if (r < 0 || !findings.damage[0])
                return r;
        log_warning("store: the files that were written after `history forget` are not used: %s",
                    findings.damage);
        return -EIO;
}

errint_t store_erase_draft(struct store *base, const char *request) {
        struct sqlite_store *s = STORE_OF(base);
        struct hash128 digest = {};
        errint_t r = prepare(s);

        if (r < 0)
                return r;
        PRE(!s->scrub->draft);
        HOLD(&s->scrub->erasing); /* a scrub would take these writes for those of a checkpoint */
        struct erasure_draft *d = s->scrub->draft = NEW(struct erasure_draft);
        r = copy_history(s, tag_of(request), d);
        failpoint_pause("store.erase.copied");
        if (r == 0)
                r = repair_step(staged_write_state(s, d->staged, &digest));
        if (r == 0)
                r = read_back(s, d->staged, digest);
        failpoint_pause("store.erase.drafted");
        if (r == 0 && !ballast_is_held(s->ballast))
                r = -ENOSPC; /* the last checkpoint might have to prune the history */
        if (r < 0)
                store_erase_discard(base);
        return r;
}

/* --- the exchange */

/* About what the next checkpoint writes, if it can refer to nothing that was written before. */
static uint64_t changed_bytes(struct sqlite_store *s) {
        const struct store_memory_access *memory = &s->scrub->memory;
        const struct tree *tree = memory->hold(memory->ctx)->tree;
        uint64_t bytes = 0;

        (void)pthread_mutex_lock(&s->lock);
        for (size_t i = 0; i < s->dirty.inode_slots; i++) {
                const struct dirty_inode *in = &s->dirty.inodes[i];
                struct tree_inode_state now;
                if (in->ino != 0 && in->flags & DIRTY_CONTENT &&
                    tree_inode_state(tree, in->ino, &now) == 0)
                        bytes += blob_allocated(now.content);
        }
        bytes += 2 * oplog_used(s->log);
        (void)pthread_mutex_unlock(&s->lock);
        memory->release(memory->ctx);
        return bytes;
}

/* Under home_lock, which keeps a full disk from pruning the history. */
static bool fits(struct sqlite_store *s, const struct erasure_draft *d) {
        return d && home_meta_equal(&s->meta, &d->meta) &&
               history_copy_is_current(s->history, &d->copied) &&
               check_room(s, changed_bytes(s)) == 0;
}

static bool take_draft(struct sqlite_store *s, struct disk_file **ret_old) {
        struct erasure_draft *d = s->scrub->draft;

        HOLD(&s->home_lock);
        if (!fits(s, d))
                return false;
        s->scrub->repairing = true;
        staged_take_files(s, d->staged, false);
        *ret_old = home_close_but_file(steal_pointer(&d->staged->home));
        history_moved(s->history, &d->copied);
        if (d->copied.lost > 0)
                log_warning("store: old versions that were damaged, and are gone now: %ju",
                            (uintmax_t)d->copied.lost);
        erasure_draft_free(steal_pointer(&s->scrub->draft));
        return true;
}

/* As a checkpoint would. That also removes the lazy file, which the new log does not know. */
static errint_t flush_old_files(struct sqlite_store *s) {
        const errint_t r = store_flush_all(s, &(uint64_t){});

        return r < 0 ? store_trouble(s, r) : store_check_files(s);
}

/* A connection that stays open must not go on copying what was erased. */
static void retire(struct sqlite_store *s, struct disk_file *old) {
        HOLD(&s->home_lock);
        readers_keep(&s->readers, old);
        readers_update(s);
}

/* -EAGAIN: there is no draft that fits. */
static errint_t exchange(struct sqlite_store *s) {
        CLEANUP(disk_closep) struct disk_file *old = nullptr;
        errint_t r = s->scrub->draft ? flush_old_files(s) : -EAGAIN;

        if (r < 0)
                return r;
        HOLD(&s->scrub->erasing);
        if (!take_draft(s, &old))
                return -EAGAIN;
        r = repair_step(repair_checkpoint(s, CHECKPOINT_RESCUE));
        if (r == 0)
                r = staged_switch_names(s, nullptr, &(struct scrub_findings){});
        if (r == 0 && old)
                retire(s, steal_pointer(&old));
        s->scrub->staged = disk_is_full(r);
        s->scrub->repairing = false;
        if (r < 0)
                store_set_damaged(s, "%s: could not be replaced after `history forget`: %s",
                                  s->path, strerror(-r));
        return r;
}

errint_t store_erase(struct store *base, const char *request) {
        struct sqlite_store *s = STORE_OF(base);
        errint_t r = exchange(s);

        store_erase_discard(base);
        if (r != -EAGAIN || store_is_damaged(base, nullptr))
                return r;
        r = repair_checkpoint(s, CHECKPOINT_NORMAL);
        if (r == 0)
                r = store_erase_draft(base, request);
        if (r == 0)
                r = exchange(s);
        store_erase_discard(base);
        return r;
}
