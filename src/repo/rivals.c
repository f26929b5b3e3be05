/* rivals.c: see rivals.h. The list is sorted by date, so comparing pointers compares dates. */
#include "rivals.h"

#include "repo/ranking.h"
#include "repo/snapshot.h"

#define IMAGE_DELAY_S 10         /* from a backup's date to the moment that it captures */
#define SOURCES_MAX   4          /* backups of a tree that are tried as the source of a restore */
#define LEAP_MIN      (1u << 24) /* a gap in positions that suggests a newly founded cluster */

/* The newest ctime; zero if the backup cannot be read. */
static struct timestamp last_change(struct chunks *c, const struct backup *b) {
        CLEANUP(snapshot_freep) struct snapshot *s = NULL;
        struct timestamp last = {0};
        for (size_t i = snapshot_load(c, b, &s) < 0 ? 0 : snapshot_paths(s); i-- > 0;) {
                const struct snapshot_inode *inode = snapshot_path(s, i)->inode;
                if (inode && timestamp_cmp(inode->image.attr.ctime, last) > 0)
                        last = inode->image.attr.ctime;
        }
        return last;
}

/* Whether a wrong clock explains that b has a later date than best, but an earlier position. */
static bool is_misdated(struct chunks *c, const struct backup *b, const struct backup *best) {
        const int64_t date = best->info.time.sec, later = b->info.time.sec;
        const bool two_clocks =
                !(b->marks & 1u << MARK_BEHIND) && strcmp(b->info.host, best->info.host) != 0;
        const int64_t now = g_get_real_time() / G_USEC_PER_SEC;
        if (!backup_may_follow(best, b))
                return false;
        if (two_clocks && later <= date + FUTURE_TOLERANCE_S)
                return true;
        const struct timestamp changed = last_change(c, best);
        if (changed.sec > date + FUTURE_TOLERANCE_S && changed.sec <= later)
                return true;
        const int order = timestamp_cmp(changed, last_change(c, b));
        return two_clocks ? order >= 0
                          : order > 0 && (changed.sec > date + IMAGE_DELAY_S ||
                                          (later > now && date <= now));
}

static bool same_time(struct timestamp a, struct timestamp b) {
        return a.sec != 0 && timestamp_cmp(a, b) == 0;
}

/* Only a restored database keeps a ctime. Restored files keep their other times, but so do copies
 * from elsewhere. They count if they are most of the source, and b has at least `inodes_min`. */
static bool descends(struct chunks *c, const struct backup *b, const struct backup *source,
                     uint64_t inodes_min) {
        g_autoptr(GHashTable) inodes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        CLEANUP(snapshot_freep) struct snapshot *old = NULL, *new = NULL;
        size_t kept = 0;
        if (snapshot_load(c, source, &old) < 0 || snapshot_load(c, b, &new) < 0)
                return false;
        for (size_t i = 0; i < snapshot_paths(old); i++)
                g_hash_table_insert(inodes, snapshot_path_text(old, i),
                                    (void *)(uintptr_t)snapshot_path(old, i)->inode);
        for (size_t i = 0; i < snapshot_paths(new); i++) {
                g_autofree char *path = snapshot_path_text(new, i);
                const struct snapshot_inode *was = g_hash_table_lookup(inodes, path),
                                            *is = snapshot_path(new, i)->inode;
                if (!was || !is)
                        continue;
                const struct attr *x = &was->image.attr, *y = &is->image.attr;
                if (x->ino == y->ino && same_time(x->ctime, y->ctime))
                        return true;
                kept += i > 0 && (same_time(x->mtime, y->mtime) || same_time(x->atime, y->atime));
        }
        return 2 * kept >= snapshot_paths(old) && b->info.inodes >= inodes_min;
}

/* The first backup without a mark of the same tree from `from` on; b if there is none before it. */
static const struct backup *first_of(const struct backup *b, const struct backup *from) {
        for (; from < b; from++)
                if (from->error == 0 && from->marks == 0 && backup_same_tree(from, b))
                        return from;
        return b;
}

/* The backup of b's tree, up to b, that `first` was restored from; else NULL. */
static const struct backup *source_of(struct chunks *c, const struct backup *all,
                                      const struct backup *first, const struct backup *b) {
        unsigned tried = 0;
        if (backup_same_tree(b, first))
                return NULL;
        for (size_t i = (size_t)(b - all) + 1; i-- > 0 && tried < SOURCES_MAX;) {
                if (all[i].error < 0 || !backup_same_tree(&all[i], b) ||
                    all[i].info.pos.seq > first->info.pos.seq)
                        continue;
                if (descends(c, first, &all[i], b->info.inodes))
                        return &all[i];
                /* After a leap, positions do not tell which backups are too new. */
                tried += first->info.pos.seq - all[i].info.pos.seq < LEAP_MIN;
        }
        /* Only a restored database continues the positions. Restored files begin anew. */
        if (b->info.pos.seq > first->info.pos.seq && descends(c, first, b, b->info.inodes))
                return b;
        return NULL;
}

/* Whether best's tree was restored from b's, which has had no good backup since. The backups of
 * 0.2.0 name no tree, and may lie between newer ones. */
static bool succeeds(struct chunks *c, const struct backup *all, const struct backup *best,
                     const struct backup *b, bool *evidence) {
        const struct backup *first = first_of(best, all);
        if (b > first && b->marks == 0 && b->info.tree != 0 && best->info.tree != 0)
                return false;
        const bool resembles = descends(c, best, b, b->info.inodes);
        /* Later backups may not resemble b, so the evidence is needed even while best does. */
        const struct backup *source = resembles && !evidence ? NULL : source_of(c, all, first, b);
        if (source && evidence)
                evidence[first - all] = evidence[source - all] = true;
        return resembles || source;
}

/* Whether b's tree only ran between the loss of best's data, first saved in origin, and its return.
 */
static bool was_interim(const struct backup *all, const struct backup *origin,
                        const struct backup *best, const struct backup *b) {
        const struct backup *begin = first_of(b, all);
        return origin < begin && b < first_of(best, begin) && b->info.inodes < best->info.inodes &&
               (b < first_of(best, all) || strcmp(b->info.host, best->info.host) == 0);
}

GPtrArray *rivals_find(struct repo *r, GArray *backups, const struct backup *best, bool *evidence) {
        CLEANUP(chunks_freep) struct chunks *c = chunks_new(r, REPO_SYNC_NONE);
        cleanup_free size_t *places = backups_rank(backups);
        const unsigned doubts = (1u << MARK_STALE | 1u << MARK_FUTURE) & ~best->marks;
        const struct backup *all = backup_at(backups, 0), *origin = first_of(best, all),
                            *last = best;
        GPtrArray *rivals = g_ptr_array_new();

        for (guint i = 0; i < backups->len; i++) {
                struct backup *b = backup_at(backups, places[i]);
                if (b->marks & 1u << MARK_EMPTY ||
                    (backup_same_tree(b, last) &&
                     (b->marks & doubts || !backup_contests(b, last))) ||
                    !backup_is_whole(c, b))
                        continue;
                last = b;
                const bool own = b->info.tree != 0 && backup_same_tree(b, best);
                if (hash128_equal(b->info.digest, best->info.digest) ||
                    (own ? is_misdated(c, b, best) : succeeds(c, all, best, b, evidence)))
                        origin = b < origin ? b : origin;
                else
                        g_ptr_array_add(rivals, b);
        }
        for (guint i = rivals->len; i-- > 0;) {
                if (!was_interim(all, origin, best, rivals->pdata[i]))
                        continue;
                g_ptr_array_remove_index(rivals, i);
                if (evidence)
                        evidence[origin - all] = true;
        }
        return rivals;
}
