/* ranking.c: see repo/ranking.h. */
#include "repo/ranking.h"

#include <inttypes.h>

static const struct {
        const char *name, *meaning;
} marks[BACKUP_MARKS] = {
        [MARK_STALE] = {"stale", "its node was not synced with a quorum"},
        [MARK_BEHIND] = {"behind", "a backup with an earlier date has a later position"},
        [MARK_EMPTY] = {"empty", "its tree has no files"},
        [MARK_FUTURE] = {"future", "it is dated in the future"},
};

const char *backup_mark_name(enum backup_mark mark) {
        return marks[mark].name;
}

const char *backup_mark_meaning(enum backup_mark mark) {
        return marks[mark].meaning;
}

char *backup_series(const struct backup *b) {
        return g_strdup_printf("%" PRIx64 " %s", b->info.tree, b->info.host);
}

/* The adopted epoch counts even if nothing was written in it: operations that a node has from
 * before it, and that the epoch began without, are discarded when the node returns. */
static struct position progress(const struct backup *b) {
        return (struct position){MAX_OF(b->info.adopted, b->info.pos.epoch), b->info.pos.seq};
}

bool backup_may_follow(const struct backup *b, const struct backup *earlier) {
        return position_cmp(progress(b), progress(earlier)) >= 0 &&
               b->info.pos.seq >= earlier->info.pos.seq &&
               (b->info.pos.seq > earlier->info.pos.seq ||
                hash128_equal(b->info.digest, earlier->info.digest));
}

/* --- marks --- */

struct marker {
        GHashTable *furthest;     /* series -> its synced backup with the latest position so far */
        GHashTable *filled;       /* trees that had files */
        struct position of_named; /* the latest position so far in any tree that has a name */
};

/* One host's backups are compared, so that small differences between clocks mark nothing. One that
 * 0.2.0 made tells neither its tree nor whether its node was synced, so it is compared with all
 * newer ones. */
static bool is_behind(struct marker *m, struct backup *b) {
        if (b->info.tree == 0)
                return position_cmp(b->info.pos, m->of_named) < 0;
        g_autofree char *series = backup_series(b);
        const struct backup *furthest = g_hash_table_lookup(m->furthest, series);
        if (furthest && position_cmp(progress(b), progress(furthest)) < 0)
                return true;
        if (!b->info.stale) {
                (void)g_hash_table_insert(m->furthest, steal_pointer(&series), b);
                if (position_cmp(b->info.pos, m->of_named) > 0)
                        m->of_named = b->info.pos;
        }
        return false;
}

/* A tree whose files were deleted is a state like any other. One that never had any is not. */
static bool is_empty(struct marker *m, struct backup *b) {
        if (b->info.inodes != 1)
                (void)g_hash_table_add(m->filled, &b->info.tree);
        return b->info.inodes == 1 &&
               (b->info.tree == 0 || !g_hash_table_contains(m->filled, &b->info.tree));
}

void backups_mark(GArray *backups, int64_t now) {
        g_autoptr(GHashTable) furthest =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        g_autoptr(GHashTable) filled = g_hash_table_new(g_int64_hash, g_int64_equal);
        struct marker m = {.furthest = furthest, .filled = filled};

        for (guint i = 0; i < backups->len; i++) {
                struct backup *b = backup_at(backups, i);
                b->marks = 0;
                if (b->error < 0)
                        continue;
                if (b->info.stale)
                        b->marks |= 1u << MARK_STALE;
                if (b->info.time.sec > now + FUTURE_TOLERANCE_S)
                        b->marks |= 1u << MARK_FUTURE;
                else if (is_behind(&m, b))
                        b->marks |= 1u << MARK_BEHIND;
                if (is_empty(&m, b))
                        b->marks |= 1u << MARK_EMPTY;
        }
}

/* --- order --- */

/* Without positions: the fewer doubts the better, and then the newer. */
static int by_clock(const struct backup *a, const struct backup *b) {
        static const unsigned doubts[] = {1u << MARK_EMPTY, 1u << MARK_FUTURE,
                                          1u << MARK_STALE | 1u << MARK_BEHIND};
        if ((a->error < 0) != (b->error < 0))
                return a->error < 0 ? 1 : -1;
        for (size_t i = 0; i < ARRAY_LEN(doubts); i++)
                if (!(a->marks & doubts[i]) != !(b->marks & doubts[i]))
                        return a->marks & doubts[i] ? 1 : -1;
        return a == b ? 0 : a > b ? -1 : 1;
}

bool backup_contests(const struct backup *b, const struct backup *better) {
        if (b->info.tree != 0)
                return b > better || !backup_may_follow(better, b);
        return b->info.pos.seq > better->info.pos.seq && b->info.inodes > 2 * better->info.inodes;
}

struct ranked {
        const struct backup *backup;
        const struct backup *leader; /* of its tree, by the clock */
};

static int by_rank(const void *x, const void *y) {
        const struct ranked *a = x;
        const struct ranked *b = y;
        if (a->leader != b->leader)
                return by_clock(a->leader, b->leader);
        int order = position_cmp(progress(b->backup), progress(a->backup));
        return order != 0 && a->backup->info.tree != 0 ? order : by_clock(a->backup, b->backup);
}

size_t *backups_rank(GArray *backups) {
        g_autoptr(GHashTable) leaders = g_hash_table_new(g_int64_hash, g_int64_equal);
        cleanup_free struct ranked *all = xcalloc(backups->len + 1, sizeof(*all));
        size_t *places = xcalloc(backups->len + 1, sizeof(*places));

        for (guint i = 0; i < backups->len; i++) {
                struct backup *b = backup_at(backups, i);
                const struct backup *leader = g_hash_table_lookup(leaders, &b->info.tree);
                if (!leader || by_clock(b, leader) < 0)
                        (void)g_hash_table_insert(leaders, &b->info.tree, b);
        }
        for (guint i = 0; i < backups->len; i++) {
                const struct backup *b = backup_at(backups, i);
                all[i] = (struct ranked){b, g_hash_table_lookup(leaders, &b->info.tree)};
        }
        qsort(all, backups->len, sizeof(*all), by_rank);
        for (guint i = 0; i < backups->len; i++)
                places[i] = (size_t)(all[i].backup - backup_at(backups, 0));
        return places;
}
