/* repair.c: writes a store again from memory, if it is damaged.
 *
 * There is one repair for every kind of damage, and it trusts none of the old files:
 * 1. It leaves a mark, so that a start after a crash does not vouch for the old files.
 * 2. It creates a second store beside them, with a new database id, and copies the history there.
 *    Old versions keep their offsets in the content file, so their rows need no change.
 * 3. It writes the whole state to that store, as a takeover does.
 * 4. The running store takes over the new files. A checkpoint adds the pending old versions.
 * 5. It verifies and exchanges the files (store/exchange.h), and removes the mark.
 *
 * What can fail:
 * - Up to step 3, the new files are removed, and the store keeps the old ones open.
 * - After that, the store keeps the new ones open, and the next attempt copies the history from
 *   them, or goes on with them if only space was short. In all cases it stays damaged.
 * - A crash leaves either the old files with the mark, or a repair that the next start completes.
 * - Rows of the history that cannot be read are left out.
 *
 * Files that have taken the store's names are kept in step 5 (displaced.h), or that step fails.
 *
 * erasure.c takes the same steps. */
#include "repair.h"

#include "base/hold.h"
#include "content/content_move.h"
#include "displaced.h"
#include "file_watch.h"
#include "home/home_move.h"
#include "oplog/oplog_move.h"
#include "store/exchange.h"
#include "store/files.h"
#include "swap.h"

#include "base/env.h"
#include "base/failpoint.h"
#include "base/log.h"

#include <signal.h>
#include <string.h>

#define ID_TAG_AT 8u

errint_t repair_step(errint_t r) {
        if (failpoint("store.repair.kill") < 0)
                (void)raise(SIGKILL);
        return r < 0 ? r : failpoint("store.repair.step");
}

/* After the directory was renamed, another daemon may have been started at the path. */
static errint_t check_path(struct sqlite_store *s) {
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        uint64_t size = 0;

        if (s->scrub->watch && file_watch_unmounted(s->scrub->watch))
                return -ENOMEDIUM;
        if (!s->scrub->watch || file_watch_check(s->scrub->watch, WATCH_DATABASE, &size) != -ESTALE)
                return 0;
        if (s->scrub->committed || disk_open(s->disk, s->path, DISK_READ_ONLY, &f) < 0)
                return 0;
        return f->ops->lock(f) == -EBUSY ? -EBUSY : 0;
}

/* So that an attempt which cannot succeed does not fill the disk. */
static errint_t check_room(struct sqlite_store *s) {
        const uint64_t needed = s->log_size + content_live_bytes(s->content);
        struct disk_info info = {0};
        errint_t r = s->disk->ops->info(s->disk, s->path, &info);

        if (r == 0 && info.fs_free < needed && store_make_room(s))
                r = s->disk->ops->info(s->disk, s->path, &info);
        return r == 0 && info.fs_free < needed ? -ENOSPC : r;
}

/* After the commit, the watch does not know the new files that are in place already. */
static bool is_displaced(struct sqlite_store *s, enum watched_file file, const char *suffix) {
        struct file_watch *w = s->scrub->watch;

        if (!w || file_watch_check(w, file, &(uint64_t){}) != -ESTALE)
                return false;
        cleanup_free char *located = exchange_locate(s->disk, s->path, suffix);
        return !s->scrub->committed || strcmp(located, file_watch_path(w, file)) != 0;
}

static errint_t keep_displaced(struct sqlite_store *s) {
        static const char *const suffixes[] = {[WATCH_DATABASE] = "",
                                               [WATCH_LOG] = OPLOG_SUFFIX,
                                               [WATCH_CONTENT] = CONTENT_SUFFIX};
        const char *displaced[ARRAY_LEN(suffixes) + 1] = {};
        size_t n = 0;

        for (enum watched_file file = 0; file < ARRAY_LEN(suffixes); file++)
                if (is_displaced(s, file, suffixes[file]))
                        displaced[n++] = suffixes[file];
        return n > 0 ? displaced_keep(s->path, displaced) : 0;
}

/* The files of the last commit are at their names. */
static void watch_new_files(struct sqlite_store *s) {
        if (s->scrub->watch)
                file_watch_reset(s->scrub->watch);
        s->scrub->committed = false;
}

static errint_t prepare(struct sqlite_store *s) {
        errint_t r = s->scrub->committed ? keep_displaced(s) : 0;

        if (r == 0)
                r = exchange_begin(s->disk, s->path, EXCHANGE_REPAIR);
        if (r < 0)
                return r;
        if (s->scrub->committed) /* exchange_begin has completed that exchange */
                watch_new_files(s);
        store_check_ballast(s);
        return check_room(s);
}

/* New files that the store has open cannot be freed, so another set would need room beside them. */
static bool may_resume(const struct sqlite_store *s) {
        g_autofree char *path = exchange_staged_path(s->path, EXCHANGE_REPAIR);
        bool there = false;

        return s->scrub->staged && s->disk->ops->exists(s->disk, path, &there) == 0 && there;
}

void staged_free(struct sqlite_store *staged) {
        if (staged)
                staged->ballast = NULL;
        sqlite_store_free(staged);
}

void store_note_id(struct sqlite_store *s) {
        struct dec d;

        dec_init(&d, s->meta.database_id + ID_TAG_AT, sizeof(uint64_t));
        atomic_store(&s->id_tag, dec_u64(&d));
}

errint_t staged_create(struct sqlite_store *s, const uint64_t *erased, struct sqlite_store **ret) {
        g_autofree char *path = exchange_staged_path(s->path, EXCHANGE_REPAIR);
        const struct store_config config = {.path = path,
                                            .level = s->level,
                                            .direct = s->direct,
                                            .log_size = s->log_size,
                                            .disk = s->disk,
                                            .metrics = s->metrics};
        CLEANUP(staged_freep) struct sqlite_store *n = sqlite_store_new(&config);
        char reason[STORE_REASON];
        bool fresh = false;

        n->ballast = s->ballast;
        n->record_max = s->record_max;
        n->meta.log_size = s->log_size;
        env_random_bytes(n->meta.database_id, sizeof(n->meta.database_id));
        if (erased) {
                le_put(n->meta.database_id + ID_TAG_AT, *erased, sizeof(*erased));
                HOLD(&s->lock);
                n->copy.wanted = s->copy.wanted; /* so that step 4 needs next to no room */
        }
        errint_t r = home_open(&config, &n->home, &n->meta, &fresh, reason, sizeof(reason));
        if (r == 0 && !fresh)
                r = -EEXIST;
        if (r == 0)
                r = content_open(n->disk, n->content_path, n->meta.database_id, true, false,
                                 n->metrics, &n->content);
        if (r == 0)
                r = oplog_create_like(s->log, n->log_path, n->meta.database_id, &n->log);
        if (r < 0)
                return r;
        memcpy(n->meta.cluster_id, s->meta.cluster_id, CLUSTER_ID_SIZE);
        *ret = steal_pointer(&n);
        return 0;
}

errint_t staged_copy_history(struct sqlite_store *s, struct sqlite_store *n, bool suspect,
                             struct history_copy *ret) {
        const struct home_meta meta = s->meta;

        home_recall_first_page(s->home, true);
        (void)store_fresh_home(s); /* else little of it can be read */
        s->meta = meta;            /* what the file says may be of another copy */
        home_allow_spill(n->home);
        errint_t r = home_begin(n->home);
        if (r == 0)
                r = history_copy(s->history, meta.pos, suspect, n->home, n->content, ret);
        home_recall_first_page(s->home, false);
        if (r < 0) {
                home_rollback(n->home);
                return r;
        }
        n->content_new = true;
        return home_commit(n->home, &n->meta);
}

errint_t staged_write_state(struct sqlite_store *s, struct sqlite_store *n,
                            struct hash128 *ret_digest) {
        const struct store_memory_access *memory = &s->scrub->memory;

        (void)pthread_mutex_lock(&s->lock);
        n->tick = s->tick;
        n->promised = s->promised;
        const uint64_t adopted = s->adopted;
        (void)pthread_mutex_unlock(&s->lock);
        const struct state *state = memory->hold(memory->ctx);
        *ret_digest = state_digest(state);
        return store_replace(&n->base, state, adopted, memory->release, memory->ctx);
}

/* Under lock. The new files may be of an earlier state. What the old database lacks includes all
 * that they lack, but the places of those contents are in the old files. */
static void rewrite_changed_contents(struct sqlite_store *s) {
        for (size_t i = 0; i < s->dirty.inode_slots; i++) {
                struct dirty_inode *in = &s->dirty.inodes[i];
                if (in->ino != 0 && in->flags & (DIRTY_CONTENT | DIRTY_GONE)) {
                        in->log_len = 0;
                        file_forget(s, in->ino);
                }
        }
}

/* Other threads know the home and the content by their addresses, so those stay. */
void staged_take_files(struct sqlite_store *s, struct sqlite_store *n, bool is_current) {
        tally_withdraw(s);
        home_swap(s->home, n->home);
        readers_guard(s);
        content_swap(s->content, n->content);
        s->meta = n->meta;
        s->pairing = n->pairing;
        s->home_doubtful = n->home_doubtful;
        s->space.rescue_bytes = 0;
        reuse_done(&s->reuse);
        (void)pthread_rwlock_wrlock(&s->log_use);
        (void)pthread_mutex_lock(&s->lock);
        SWAP(s->log, n->log);
        SWAP(s->files, n->files);
        content_release(s->content, s->compaction.reserved + s->later);
        s->later = s->capture.later = 0;
        s->compaction = (struct compaction){0};
        s->half = n->half;
        s->tick = MAX_OF(s->tick, n->tick);
        if (is_current)
                dirty_done(&s->dirty);
        else
                rewrite_changed_contents(s);
        s->content_lost = 0;
        s->replacing = false;
        (void)pthread_mutex_unlock(&s->lock);
        (void)pthread_rwlock_unlock(&s->log_use);
}

/* Steps 2 and 3, and the first half of 4. The lock keeps a full disk from pruning the history. */
static errint_t move_to_new_files(struct sqlite_store *s, uint64_t *ret_lost) {
        CLEANUP(staged_freep) struct sqlite_store *n = NULL;
        struct history_copy copied = {0};

        HOLD(&s->home_lock);
        errint_t r = repair_step(staged_create(s, NULL, &n));
        if (r == 0)
                r = repair_step(staged_copy_history(s, n, true, &copied));
        if (r == 0)
                r = repair_step(staged_write_state(s, n, &(struct hash128){}));
        if (r < 0) {
                history_copy_abandon(s->history);
                exchange_discard(s->disk, s->path);
                return r;
        }
        staged_take_files(s, n, true);
        history_moved(s->history, &copied);
        *ret_lost += copied.lost;
        return 0;
}

errint_t repair_checkpoint(struct sqlite_store *s, enum store_checkpoint_kind kind) {
        const struct store_memory_access *memory = &s->scrub->memory;
        errint_t r = store_prepare(&s->base, memory->hold(memory->ctx), kind);

        memory->release(memory->ctx);
        return r < 0 ? r : store_checkpoint_run(&s->base);
}

errint_t staged_switch_names(struct sqlite_store *s, const struct scrub_expectation *expected,
                             struct scrub_findings *ret_findings) {
        HOLD(&s->home_lock);
        errint_t r = keep_displaced(s); /* now, since a start would complete the commit */
        if (r == 0)
                r = exchange_commit(s->disk, s->path, EXCHANGE_REPAIR, expected, ret_findings);
        cleanup_free char *located =
                exchange_locate(s->disk, s->path, ""); /* even after an error */
        s->scrub->committed = s->scrub->committed || strcmp(located, s->path) != 0;
        if (r == 0) /* again, since reading the new files back may have taken long */
                r = keep_displaced(s);
        r = repair_step(r);
        if (r == 0)
                r = exchange_finish(s->disk, s->path, false);
        if (r < 0)
                return r;
        store_note_id(s);
        oplog_renamed(s->log, s->log_path);
        content_renamed(s->content, s->content_path);
        home_renamed(s->home, s->path);
        s->home_doubtful = true; /* SQLite knows the journal by its old name */
        r = repair_step(store_fresh_home(s));
        watch_new_files(s);
        return r < 0 ? r : exchange_unmark(s->disk, s->path, EXCHANGE_REPAIR);
}

static errint_t verify_and_switch(struct sqlite_store *s, struct scrub_findings *ret_findings) {
        struct store_memory_access *memory = &s->scrub->memory;
        const struct scrub_expectation expected = {state_digest(memory->hold(memory->ctx)), memory};

        memory->release(memory->ctx);
        return staged_switch_names(s, &expected, ret_findings);
}

errint_t store_repair(struct store *base, uint64_t *ret_lost, struct scrub_findings *ret_findings) {
        struct sqlite_store *s = STORE_OF(base);

        PRE(store_is_damaged(base, NULL));
        s->scrub->repairing = true;
        (void)pthread_mutex_lock(&s->lock);
        s->stopped = false; /* a clean stop has found the damage */
        (void)pthread_mutex_unlock(&s->lock);
        errint_t r = check_path(s);
        if (r == 0 && !may_resume(s) && (r = repair_step(prepare(s))) == 0)
                r = move_to_new_files(s, ret_lost);
        const bool staged = r == 0;
        if (r == 0)
                r = repair_step(repair_checkpoint(s, CHECKPOINT_RESCUE));
        if (r == 0)
                r = verify_and_switch(s, ret_findings);
        s->scrub->staged = staged && disk_is_full(r);
        s->scrub->repairing = false;
        HOLD(&s->lock);
        s->trouble = r;
        if (r == 0)
                s->scrub->damage[0] = '\0';
        return r;
}
