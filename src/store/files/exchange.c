/* exchange.c: see store/exchange.h. Both kinds take the same steps. They use different names, under
 * which version 0.3.0 completes them too. */
#include "store/exchange.h"

#include "base/failpoint.h"
#include "store/files.h"

#include <glib.h>
#include <signal.h>

#define NEW_SET    ASIDE_SUFFIX "/new"
#define READY_SET  ASIDE_SUFFIX "/ready"
#define LATEST_SET ASIDE_SUFFIX "/latest"
#define OLDEST_SET ASIDE_SUFFIX "/oldest"

#define MARGIN_BYTES MIB /* for the journal, and for what the cluster has written since */

/* A place is appended to PATH. One below PATH-aside is a directory, which holds the files. */
static const struct places {
        const char *staged, *committed; /* renaming the first to the second commits */
        const char *companions;         /* where all but the database are after that */
        const char *kept;               /* where the old files go; NULL: nowhere */
        const char *mark;
} places[EXCHANGE_KINDS] = {
        [EXCHANGE_REPAIR] = {REPAIR_SUFFIX, REPAIRED_SUFFIX, REPAIR_SUFFIX, NULL, DAMAGED_SUFFIX},
        [EXCHANGE_HEALING] = {NEW_SET, READY_SET, READY_SET, LATEST_SET, READY_SET},
};

/* The journal is cold, and replaces one that may be hot. The database comes last: until it has
 * moved, the exchange is not complete. */
static const char *const exchanged[] = {JOURNAL_SUFFIX, OPLOG_SUFFIX, CONTENT_SUFFIX, ""};

static void kill_for_tests(const struct places *p) {
        if (p == &places[EXCHANGE_HEALING] && failpoint("heal.kill") < 0)
                (void)raise(SIGKILL);
}

/* The file with that suffix in a place; without a suffix, the place itself. */
static char *path_in_place(const char *db, const char *place, const char *suffix) {
        g_autofree char *name = g_path_get_basename(db);

        return suffix && strchr(place, '/') ? g_strconcat(db, place, "/", name, suffix, NULL)
                                            : g_strconcat(db, place, suffix, NULL);
}

/* Returns 1, 0 or an error. */
static int exists(struct disk *disk, const char *db, const char *place, const char *suffix) {
        g_autofree char *path = path_in_place(db, place, suffix);
        bool found = false;
        errint_t r = disk->ops->exists(disk, path, &found);

        return r < 0 && r != -ENOTDIR && r != -EACCES ? r : found;
}

static errint_t move(struct disk *disk, const char *db, const char *from, const char *to,
                     const char *suffix) {
        g_autofree char *source = path_in_place(db, from, suffix);
        g_autofree char *target = path_in_place(db, to, suffix);
        errint_t r = disk->ops->rename(disk, source, target);

        if (r == 0)
                r = disk->ops->sync_dir(disk, target);
        return r < 0 ? r : disk->ops->sync_dir(disk, source);
}

static errint_t make_set(struct disk *disk, const char *db, const char *place) {
        g_autofree char *path = path_in_place(db, place, NULL);

        return disk->ops->make_dir(disk, path);
}

static errint_t remove_set(struct disk *disk, const char *db, const char *place) {
        g_autofree char *path = path_in_place(db, place, NULL);

        return disk->ops->remove_dir(disk, path);
}

/* --- before the commit */

static uint64_t allocated(struct disk *disk, const char *db, const char *place,
                          const char *suffix) {
        g_autofree char *path = path_in_place(db, place, suffix);
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        uint64_t bytes = 0;

        if (disk_open(disk, path, DISK_READ_ONLY, &f) == 0)
                (void)f->ops->allocated(f, &bytes); /* else it does not count */
        return bytes;
}

bool exchange_healing_fits(struct disk *disk, const char *db, uint64_t log_size) {
        const bool drops_latest = exists(disk, db, OLDEST_SET, NULL) > 0;
        struct disk_info info = {0};

        if (disk->ops->info(disk, db, &info) < 0 || info.fs_size == 0)
                return true;
        uint64_t room = info.fs_free + allocated(disk, db, "", BALLAST_SUFFIX) +
                        allocated(disk, db, NEW_SET, BALLAST_SUFFIX);
        for (size_t i = 0; i < ARRAY_LEN(exchanged); i++)
                room += allocated(disk, db, NEW_SET, exchanged[i]) +
                        allocated(disk, db, REPAIR_SUFFIX, exchanged[i]) +
                        (drops_latest ? allocated(disk, db, LATEST_SET, exchanged[i]) : 0);
        return room >= allocated(disk, db, "", "") + allocated(disk, db, "", CONTENT_SUFFIX) +
                               log_size + MARGIN_BYTES;
}

/* What cannot be removed makes the creation of the new files fail. */
void exchange_discard(struct disk *disk, const char *db) {
        (void)remove_set(disk, db, NEW_SET);
        for (size_t i = 0; i < ARRAY_LEN(exchanged); i++) {
                g_autofree char *path = path_in_place(db, REPAIR_SUFFIX, exchanged[i]);
                (void)disk->ops->unlink(disk, path);
        }
}

static errint_t mark_damaged(struct disk *disk, const char *db) {
        g_autofree char *path = path_in_place(db, DAMAGED_SUFFIX, NULL);
        g_autofree char *directory = g_path_get_dirname(db);
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        errint_t r = disk_open(disk, path, DISK_CREATE, &f);

        if (r == -ENOENT && (r = disk->ops->make_dir(disk, directory)) == 0)
                r = disk_open(disk, path, DISK_CREATE, &f);
        return r < 0 ? r : disk->ops->sync_dir(disk, path);
}

/* The first set of old files stays: it is the likeliest to hold what no other node has. */
static errint_t prepare_sets(struct disk *disk, const char *db) {
        g_autofree char *ballast = path_in_place(db, "", BALLAST_SUFFIX);

        (void)disk->ops->unlink(disk, ballast); /* it holds no data, and may be missing */
        errint_t r = remove_set(disk, db, READY_SET);
        if (r == 0)
                r = exists(disk, db, OLDEST_SET, NULL) > 0
                            ? remove_set(disk, db, LATEST_SET)
                            : move(disk, db, LATEST_SET, OLDEST_SET, NULL);
        return r < 0 && r != -ENOENT ? r : make_set(disk, db, NEW_SET);
}

errint_t exchange_begin(struct disk *disk, const char *db, enum exchange_kind kind) {
        errint_t r = kind == EXCHANGE_REPAIR ? mark_damaged(disk, db) : 0;

        if (r == 0)
                r = exchange_finish(disk, db, false);
        if (r < 0)
                return r;
        exchange_discard(disk, db);
        r = kind == EXCHANGE_HEALING ? prepare_sets(disk, db) : 0;
        kill_for_tests(&places[kind]);
        return r;
}

char *exchange_staged_path(const char *db, enum exchange_kind kind) {
        return path_in_place(db, places[kind].staged, "");
}

errint_t exchange_commit(struct disk *disk, const char *db, enum exchange_kind kind,
                         const struct scrub_expectation *expected, struct scrub_findings *ret) {
        const struct places *p = &places[kind];
        g_autofree char *staged = path_in_place(db, p->staged, "");
        g_autofree char *ballast = path_in_place(db, p->staged, BALLAST_SUFFIX);

        (void)disk->ops->unlink(disk, ballast); /* if there is one; it is not exchanged */
        errint_t r = expected ? store_read_back(disk, staged, expected, ret) : 0;
        if (r == 0)
                r = ret->damage[0] ? -EIO : disk->ops->sync_dir(disk, staged);
        if (r < 0)
                return r;
        kill_for_tests(p);
        return move(disk, db, p->staged, p->committed, NULL);
}

/* --- after it */

static const char *source_of(const struct places *p, const char *suffix) {
        return suffix[0] ? p->companions : p->committed;
}

static errint_t exchange_file(struct disk *disk, const char *db, const struct places *p,
                              const char *suffix) {
        int r = exists(disk, db, source_of(p, suffix), suffix);

        if (r <= 0) /* an earlier attempt has moved it, and may not have flushed that */
                return r < 0 ? r : disk->ops->sync_dir(disk, db);
        kill_for_tests(p);
        r = p->kept ? move(disk, db, "", p->kept, suffix) : 0;
        kill_for_tests(p);
        return r < 0 && r != -ENOENT ? r : move(disk, db, source_of(p, suffix), "", suffix);
}

static errint_t finish(struct disk *disk, const char *db, const struct places *p, bool lock) {
        g_autofree char *commit = path_in_place(db, p->committed, NULL);
        g_autofree char *database = path_in_place(db, p->committed, "");
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        int r = exists(disk, db, p->committed, "");

        if (r <= 0)
                return r;
        r = disk->ops->sync_dir(disk, commit);
        if (r == 0 && lock && (r = disk_open(disk, database, 0, &f)) == 0)
                r = f->ops->lock(f);
        if (r == 0 && p->kept)
                r = make_set(disk, db, p->kept);
        for (size_t i = 0; r == 0 && i < ARRAY_LEN(exchanged); i++)
                r = exchange_file(disk, db, p, exchanged[i]);
        kill_for_tests(p);
        return r;
}

errint_t exchange_finish(struct disk *disk, const char *db, bool lock) {
        errint_t r = finish(disk, db, &places[EXCHANGE_HEALING], lock);

        return r < 0 ? r : finish(disk, db, &places[EXCHANGE_REPAIR], lock);
}

char *exchange_locate(struct disk *disk, const char *db, const char *suffix) {
        const char *place = "";

        for (const struct places *p = places; p < places + EXCHANGE_KINDS && !place[0]; p++)
                if (exists(disk, db, p->committed, "") > 0 &&
                    exists(disk, db, source_of(p, suffix), suffix) > 0)
                        place = source_of(p, suffix);
        g_autofree char *path = path_in_place(db, place, suffix);
        return xstrdup(path);
}

bool exchange_is_marked(struct disk *disk, const char *db, enum exchange_kind kind) {
        return exists(disk, db, places[kind].mark, NULL) > 0;
}

errint_t exchange_unmark(struct disk *disk, const char *db, enum exchange_kind kind) {
        g_autofree char *path = path_in_place(db, places[kind].mark, NULL);
        errint_t r = kind == EXCHANGE_HEALING ? disk->ops->remove_dir(disk, path)
                                              : disk->ops->unlink(disk, path);

        if (r == -ENOENT && kind == EXCHANGE_REPAIR) /* an erasure leaves none */
                return 0;
        return r < 0 ? r : disk->ops->sync_dir(disk, path);
}
