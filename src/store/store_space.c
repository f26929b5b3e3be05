/* store_space.c: gives out room on a full disk, and makes more, as far as space.h allows.
 *
 * - A small write needs only the log, which has its place from the start. It is refused when
 *   checkpoints fail and the log is nearly used up, or when the database itself has taken its part
 *   of the ballast's room. The rest of both is for deletions, which are refused in turn when the
 *   log has no more room for them.
 * - A large write needs free units of the content file. Old versions go for those, and the units
 *   stay in the file, where no other program can take them.
 * - A checkpoint needs room for pages and for their journal. It gets the ballast, then the free
 *   units, then old versions. Another program may take what the filesystem gets, so nothing more
 *   is returned until the last of it has appeared.
 *
 * The ballast is made again when there is room for it. Nothing is pruned for that. */
#include "base/hold.h"
#include "home/home_move.h"
#include "oplog/oplog_holes.h"
#include "store/files.h"
#include "store_private.h"

static_assert(STORE_RESERVE_UNIT == CONTENT_UNIT, "reservations count units of the content file");
static_assert(STORE_RESERVE_UNIT == CONTENT_THRESHOLD, "smaller operations go to the log");

#define HEADROOM (1 * MIB)

static uint64_t excess(uint64_t bytes, uint64_t limit) {
        return bytes - MIN_OF(bytes, limit);
}

static struct disk_info disk_of(const struct sqlite_store *s) {
        struct disk_info info = {.fs_free = INT64_MAX}; /* unknown, as after a lost directory */

        (void)s->disk->ops->info(s->disk, s->path, &info); /* then the next write tells */
        return info;
}

static bool is_zfs(struct disk_info info) {
        return strcmp(info.fs_type, "zfs") == 0;
}

bool store_is_on_zfs(const struct sqlite_store *s) {
        return is_zfs(disk_of(s));
}

/* Where the filesystem copies on write, even the log and pruning need free space. */
static uint64_t headroom(struct disk_info info) {
        return info.extent_max > 0 || is_zfs(info) ? HEADROOM : 0;
}

struct space_gauges store_gauges(const struct sqlite_store *s) {
        if (s->read_only) /* it may have no log */
                return (struct space_gauges){.other_half_free = true};
        return (struct space_gauges){.has_ballast = ballast_is_held(s->ballast),
                                     .other_half_free = s->other_free,
                                     .log_used = oplog_used(s->log),
                                     .half_size = oplog_half_size(s->log),
                                     .record_max = s->record_max,
                                     .dirty_entries = s->dirty.n_entries};
}

struct space_verdict store_verdict(const struct sqlite_store *s) {
        const struct space_gauges gauges = store_gauges(s);

        return space_judge(&s->space, &gauges);
}

static struct space_verdict verdict_on(struct sqlite_store *s, struct disk_info info) {
        HOLD(&s->lock);
        struct space_gauges gauges = store_gauges(s);

        gauges.fs_free = info.fs_free;
        gauges.headroom = headroom(info);
        return space_judge(&s->space, &gauges);
}

static bool refuses(struct sqlite_store *s, struct disk_info info) {
        return verdict_on(s, info).admits < ADMIT_WRITES;
}

/* Only a checkpoint helps then, so the ballast must not take its room. */
static bool log_is_spent(struct sqlite_store *s) {
        HOLD(&s->lock);
        return store_verdict(s).admits == ADMIT_BEGUN;
}

enum store_room store_room(struct store *store) {
        struct sqlite_store *s = STORE_OF(store);

        if (s->read_only || ballast_is_held(s->ballast))
                return STORE_HAS_ROOM;
        if (log_is_spent(s))
                return STORE_REFUSES_DELETIONS;
        const struct disk_info info = disk_of(s);
        if (ballast_may_fit(s->ballast, info.fs_free))
                return STORE_HAS_ROOM;
        return refuses(s, info) ? STORE_REFUSES_WRITES : STORE_LACKS_RESERVE;
}

/* Pruning needs a journal, and so does a checkpoint whose ballast another program has taken. */
static void extend_journal(const struct sqlite_store *s) {
        cleanup_free char *path = home_path_with(s->path, JOURNAL_SUFFIX);
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        const uint64_t wanted = s->log_size / 32;
        uint64_t bytes = 0;

        /* Allocating the same blocks again would cost a commit of the filesystem. */
        if (disk_open(s->disk, path, 0, &f) == 0 && f->ops->allocated(f, &bytes) == 0 &&
            bytes < wanted)
                (void)f->ops->allocate(f, 0, wanted); /* else it grows when it must */
}

static void complete_log(struct sqlite_store *s) {
        const struct disk_info info = disk_of(s);

        (void)pthread_rwlock_rdlock(&s->log_use);
        oplog_allocate_holes(s->log, &info);
        (void)pthread_rwlock_unlock(&s->log_use);
}

uint64_t store_ballast_room(const struct sqlite_store *s) {
        return s->log_size + headroom(disk_of(s));
}

bool store_hold_ballast(struct sqlite_store *s) {
        if (ballast_is_held(s->ballast))
                return true;
        if (log_is_spent(s))
                return false;
        const struct disk_info info = disk_of(s);
        const uint64_t needed = store_ballast_room(s);
        if (info.fs_free < needed && info.fs_free + content_free_bytes(s->content, false) >= needed)
                (void)content_shrink(s->content); /* the attempt tells whether that was enough */
        else if (info.fs_free < needed && info.fs_free >= s->log_size)
                return false;
        if (!ballast_make(s->ballast))
                return false;
        if (headroom(info) == 0) {
                extend_journal(s);
                complete_log(s);
        }
        HOLD(&s->lock);
        space_ballast_made(&s->space);
        return true;
}

void store_start_space(struct sqlite_store *s) {
        if (store_hold_ballast(s))
                return;
        HOLD(&s->lock);
        if (!s->other_free)
                space_checkpoint_is_owed(&s->space);
}

/* --- checkpoints */

/* Free, or in the files that grow and shrink. Moving room between those does not change it. */
static uint64_t own_room(const struct sqlite_store *s) {
        static const char *const suffixes[] = {"", JOURNAL_SUFFIX, CONTENT_SUFFIX, BALLAST_SUFFIX,
                                               OPLOG_SUFFIX};
        uint64_t sum = disk_of(s).fs_free;

        for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
                cleanup_free char *path = home_path_with(s->path, suffixes[i]);
                CLEANUP(disk_closep) struct disk_file *f = NULL;
                uint64_t bytes = 0;
                if (disk_open(s->disk, path, DISK_READ_ONLY, &f) == 0 &&
                    f->ops->allocated(f, &bytes) == 0)
                        sum += bytes;
        }
        return sum;
}

static bool room_has_appeared(struct sqlite_store *s) {
        const uint64_t room = own_room(s);

        HOLD(&s->lock);
        struct space_gauges gauges = store_gauges(s);
        gauges.own_room = room;
        return space_judge(&s->space, &gauges).may_prune;
}

/* The filesystem has got `bytes`, which were part of `room`. */
static bool expect(struct sqlite_store *s, uint64_t room, uint64_t bytes) {
        if (bytes == 0)
                return false;
        HOLD(&s->lock);
        s->space.shortage.expected = excess(room, bytes / 2);
        s->space.shortage.log_was_short = store_verdict(s).log_is_short;
        return true;
}

static bool return_units(struct sqlite_store *s) {
        const uint64_t room = own_room(s);

        return room_has_appeared(s) && expect(s, room, content_shrink(s->content));
}

/* What the database may take of the ballast's room. With copy on write, its size does not tell how
 * much it has taken, least of all on btrfs. */
static uint64_t database_share(const struct sqlite_store *s, struct disk_info info) {
        if (info.extent_max > 0)
                return 0;
        return is_zfs(info) ? s->log_size / 8 : s->log_size / 2;
}

/* On ZFS, a checkpoint can succeed while another program has most of the ballast's room, and would
 * get the next headroom too. On btrfs, own_room also falls by the store's own overwritten extents.
 */
static void expect_lastingly(struct sqlite_store *s, struct disk_info info, uint64_t room) {
        HOLD(&s->lock);
        s->space.shortage.expected_min = is_zfs(info) ? excess(room, (s->log_size + HEADROOM) / 4 * 3) : 0;
}

bool store_make_room(struct sqlite_store *s) {
        const uint64_t room = own_room(s);

        if (!ballast_give_up(s->ballast))
                return return_units(s);
        const struct disk_info info = disk_of(s);
        atomic_store(&s->space.shortage.database_max, home_known_size(s->home) + database_share(s, info));
        expect_lastingly(s, info, room);
        return expect(s, room, s->log_size);
}

bool store_prune_for_checkpoint(struct sqlite_store *s, struct history_need *need, uint64_t bytes) {
        if (!room_has_appeared(s))
                return false;
        if (need->had_room) { /* else it may have come just after the last try */
                need->missing = excess(bytes, content_room_bytes(s->content));
                if (!store_shed_history(s, need))
                        return false;
                (void)return_units(s); /* tiny versions leave nothing to return */
        }
        need->had_room = room_has_appeared(s);
        return true;
}

bool store_needs_checkpoint(struct sqlite_store *s, uint64_t cost) {
        HOLD(&s->lock);
        const uint64_t gain = content_dead_bytes(s->content) + history_backlog(s->history).kept;

        return s->capture.kind == CHECKPOINT_RESCUE || store_verdict(s).log_is_short ||
               (s->space.refused && gain > cost);
}

/* That a checkpoint could use. Under home_lock. */
static uint64_t spare_room(struct sqlite_store *s) {
        return disk_of(s).fs_free + content_free_bytes(s->content, false) +
               home_unused_bytes(s->home);
}

/* The part of the ballast's room that the database leaves for a checkpoint of deletions. btrfs
 * keeps an extent until all of it is overwritten, which can double what the database occupies. */
static uint64_t room_for_deletions(const struct sqlite_store *s, uint64_t room) {
        return disk_of(s).extent_max > 0 ? room / 4 * 3 : room / 2;
}

/* What the database has taken of the room for deletions. Under home_lock. */
static uint64_t overdraft(struct sqlite_store *s) {
        const uint64_t spare = spare_room(s), size = home_known_size(s->home);
        const uint64_t used = excess(size, home_unused_bytes(s->home));

        if (s->space.shortage.database_max == 0) { /* the ballast was missing at the start */
                const uint64_t room = CLAMP(spare, s->log_size / 8, s->log_size);
                s->space.shortage.database_max = size + room - room_for_deletions(s, room);
        }
        return MIN_OF(excess(used, s->space.shortage.database_max),
                      excess(room_for_deletions(s, s->log_size), spare));
}

bool store_commit_would_crowd(struct sqlite_store *s) {
        const uint64_t max = s->space.shortage.database_max;

        if (ballast_is_held(s->ballast) || max == 0)
                return false;
        const uint64_t used = home_used_bytes(s->home);
        const uint64_t growth = excess(used, home_known_size(s->home));
        return used > max && excess(spare_room(s), growth) < room_for_deletions(s, s->log_size);
}

/* An old version takes no units that are reserved for others, and none of the room for deletions.
 */
errint_t store_reserve_for_version(struct sqlite_store *s, uint64_t bytes) {
        const uint64_t max = s->space.shortage.database_max;

        if (ballast_is_held(s->ballast) || ballast_may_fit(s->ballast, disk_of(s).fs_free))
                return content_reserve(s->content, bytes);
        if (max > 0 && home_known_size(s->home) > max)
                return -ENOSPC;
        return content_try_reserve(s->content, bytes) ? 0 : -ENOSPC;
}

/* New versions must not pile up meanwhile, or the next checkpoint takes the room for deletions. */
static void begin_settling(struct sqlite_store *s) {
        HOLD(&s->lock);
        s->space.shortage.settling = !ballast_is_held(s->ballast);
}

/* Prunes until the database has left the room for deletions, or else it is crowded. */
static void repay_overdraft(struct sqlite_store *s) {
        struct history_need need = {.pages = true};
        uint64_t least_free = UINT64_MAX;

        while (!store_hold_ballast(s) && store_fresh_home(s) == 0) {
                least_free = disk_of(s).fs_free;
                need.missing = overdraft(s);
                if (need.missing == 0 || !store_shed_history(s, &need))
                        break;
        }
        const bool crowded = need.missing > 0 && !ballast_is_held(s->ballast);
        const uint64_t free_now = crowded ? disk_of(s).fs_free : 0;
        HOLD(&s->lock);
        s->space.shortage.crowded = crowded;
        s->space.shortage.crowded_free = MIN_OF(least_free, free_now);
}

void store_settle_space(struct sqlite_store *s) {
        begin_settling(s);
        if (!ballast_is_held(s->ballast) && store_fresh_home(s) == 0) {
                const uint64_t wanted = excess(s->log_size, content_free_bytes(s->content, false));
                s->home_doubtful = home_shrink(s->home, wanted) < 0;
        }
        repay_overdraft(s);
        HOLD(&s->lock);
        s->space.shortage.expected = s->space.shortage.expected_min;
        s->space.shortage.settling = false;
}

/* --- writes */

/* Under home_lock. */
static void keep_headroom(struct sqlite_store *s) {
        const struct disk_info info = disk_of(s);
        struct history_need need = {0};

        if (info.fs_free >= headroom(info) || !room_has_appeared(s))
                return;
        do
                need.missing =
                        excess(HEADROOM - info.fs_free, content_free_bytes(s->content, false));
        while (need.missing > 0 && store_shed_history(s, &need));
        (void)return_units(s); /* there may be none */
}

/* By how much the content file may grow for a write. Without the ballast, it leaves most of that
 * room to checkpoints. Under home_lock. */
static uint64_t growth_max(struct sqlite_store *s, bool frees) {
        const bool held = store_hold_ballast(s);
        const struct disk_info info = disk_of(s);

        if (frees || held)
                return excess(info.fs_free, headroom(info));
        const uint64_t spare = store_fresh_home(s) == 0 ? spare_room(s) : 0;
        return MIN_OF(excess(spare, s->log_size / 4 * 3), excess(info.fs_free, s->log_size / 8));
}

static errint_t reserve_units(struct sqlite_store *s, uint64_t bytes, bool frees) {
        struct history_need need = {.bytes = bytes};
        errint_t r = 0;

        if (content_try_reserve(s->content, bytes))
                return 0;
        const struct disk_info info = disk_of(s);
        if (ballast_is_held(s->ballast) && info.fs_free >= bytes + headroom(info) &&
            content_reserve(s->content, bytes) == 0)
                return 0; /* without waiting for a checkpoint */
        HOLD(&s->home_lock);
        keep_headroom(s);
        const uint64_t growth = growth_max(s, frees);
        do {
                need.missing = excess(excess(bytes, growth), content_free_bytes(s->content, false));
                r = need.missing == 0 ? content_reserve(s->content, bytes) : -ENOSPC;
        } while (disk_is_full(r) && store_shed_history(s, &need));
        return r;
}

static bool admits_writes(struct sqlite_store *s) {
        if (ballast_is_held(s->ballast))
                return true;
        const struct disk_info info = disk_of(s);
        const struct space_verdict verdict = verdict_on(s, info);
        if (verdict.admits == ADMIT_WRITES && !verdict.may_settle_again &&
            !ballast_may_fit(s->ballast, info.fs_free))
                return true;
        HOLD(&s->home_lock); /* a running checkpoint may need the ballast's room */
        keep_headroom(s);
        if (verdict_on(s, disk_of(s)).may_settle_again)
                repay_overdraft(s);
        return store_hold_ballast(s) || !refuses(s, disk_of(s));
}

static errint_t begin_reserving(struct sqlite_store *s, uint64_t bytes, bool frees) {
        const enum space_admission needed = bytes == 0 ? ADMIT_BEGUN : ADMIT_DELETIONS;

        HOLD(&s->lock);
        if (!frees)
                space_write_begins(&s->space);
        if (s->failed[0] || s->read_only || s->stopped)
                return -EROFS;
        return store_verdict(s).admits < needed ? -ENOSPC : 0;
}

bool store_try_reserve(struct store *base, uint64_t bytes, bool frees) {
        struct sqlite_store *s = STORE_OF(base);
        return begin_reserving(s, bytes, frees) == 0 && (frees || ballast_is_held(s->ballast)) &&
               (bytes < CONTENT_THRESHOLD || content_try_reserve(s->content, bytes));
}

errint_t store_reserve(struct store *base, uint64_t bytes, bool frees) {
        struct sqlite_store *s = STORE_OF(base);
        errint_t r = begin_reserving(s, bytes, frees);
        if (r < 0)
                return r;
        if (!frees && !admits_writes(s))
                r = -ENOSPC;
        else if (bytes >= CONTENT_THRESHOLD)
                r = reserve_units(s, bytes, frees);
        if (disk_is_full(r)) {
                (void)pthread_mutex_lock(&s->lock);
                space_reservation_refused(&s->space);
                (void)pthread_mutex_unlock(&s->lock);
                store_request_compaction(s);
                return -ENOSPC;
        }
        return r;
}

void store_release(struct store *base, uint64_t bytes) {
        struct sqlite_store *s = STORE_OF(base);
        if (bytes >= CONTENT_THRESHOLD && s->content)
                content_release(s->content, bytes);
}
