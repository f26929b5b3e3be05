/* history_prune.c: adds versions to their paths and keeps the tables within the limits.
 *
 * A path always loses its oldest version first, as that depends on the newer ones. Its row then
 * remembers the mark of what it lost. The row goes when the whole history begins after that. */
#include "history_private.h"

#define ENTRY_BYTES 40u /* what a path's row counts, besides the path */

/* What a sweep removes. Zeros remove nothing. */
struct criteria {
        uint64_t versions_max;
        uint64_t up_to_id;
        uint64_t share;  /* bytes that a path may keep, besides the last version of a deleted one */
        uint64_t target; /* with `share`: stop at this size of the history */
        const char *forget;
        uint64_t largest; /* result: the most that a path has left, counted as for `share` */
};

static errint_t remove_oldest(struct pruning *p, struct history_entry *x, size_t count) {
        CLEANUP(history_row_done) struct history_row newest = {0};

        if (count == 0)
                return 0;
        errint_t r = history_rows_get(&p->rows, x->refs[count - 1].id, &newest);
        if (r < 0)
                return r == -ENOENT ? -EBADMSG : r;
        x->floor = newest.version.at;
        for (size_t i = 0; i < count; i++) {
                history_rows_delete(&p->rows, x->refs[i].id);
                p->meta.bytes -= MIN_OF(p->meta.bytes, x->refs[i].bytes);
                p->meta.count--;
        }
        x->n -= count;
        memmove(x->refs, x->refs + count, x->n * sizeof(x->refs[0]));
        return 0;
}

errint_t prune_add(struct pruning *p, const char *path, struct pending *const *versions, size_t n,
                   const struct history_mark *floor, uint64_t versions_max) {
        struct history_entry *x = &p->entry;
        errint_t r = history_db_get_entry(p->home, path, x);

        if (r == -ENOENT) {
                x->floor = p->meta.lost; /* it may have had a row before */
                x->n = 0;
                p->meta.bytes += ENTRY_BYTES + strlen(path);
        } else if (r < 0) {
                return r;
        }
        for (size_t i = 0; i < n; i++) {
                x->refs[x->n++] = versions[i]->ref;
                x->deleted = (versions[i]->what & VERSION_DELETED) != 0;
                p->meta.bytes += versions[i]->ref.bytes;
                p->meta.count++;
        }
        r = remove_oldest(p, x, x->n - MIN_OF(x->n, versions_max));
        if (floor)
                x->floor = *floor;
        return r < 0 ? r : history_db_put_entry(p->home, path, x);
}

errint_t prune_restore(struct pruning *p, const char *path) {
        struct history_entry *x = &p->entry;

        p->meta.bytes += ENTRY_BYTES + strlen(path);
        p->meta.count += x->n;
        for (size_t i = 0; i < x->n; i++)
                p->meta.bytes += x->refs[i].bytes;
        errint_t r = remove_oldest(p, x, x->n - MIN_OF(x->n, (size_t)HISTORY_VERSIONS_MAX));
        return r < 0 ? r : history_db_put_entry(p->home, path, x);
}

static size_t count_to_remove(const struct pruning *p, const char *path,
                              struct criteria *criteria) {
        const struct history_entry *x = &p->entry;
        size_t count = criteria->versions_max > 0 ? x->n - MIN_OF(x->n, criteria->versions_max) : 0;
        size_t prunable = x->n - (x->deleted && x->n > 0);
        uint64_t bytes = 0, total = p->meta.bytes;

        if (criteria->forget && history_forget_covers(criteria->forget, path))
                return x->n;
        while (count < x->n && x->refs[count].id <= criteria->up_to_id)
                count++;
        for (size_t i = count; i < prunable; i++)
                bytes += x->refs[i].bytes;
        for (; criteria->target > 0 && bytes > criteria->share && total > criteria->target;
             count++) {
                bytes -= x->refs[count].bytes;
                total -= MIN_OF(total, x->refs[count].bytes);
        }
        criteria->largest = MAX_OF(criteria->largest, bytes);
        return count;
}

static errint_t sweep(struct pruning *p, struct criteria *criteria) {
        struct history_entry *x = &p->entry;
        char path[LIMIT_PATH + 1] = "";
        errint_t r = 0;

        criteria->largest = 0;
        while (r == 0 && (r = history_db_next_entry(p->home, path, path, x)) == 0) {
                size_t count = count_to_remove(p, path, criteria);
                r = remove_oldest(p, x, count);
                if (r < 0)
                        return r;
                if (x->n == 0 && position_cmp(x->floor.pos, p->meta.span.begin.pos) <= 0) {
                        p->meta.bytes -= MIN_OF(p->meta.bytes, ENTRY_BYTES + strlen(path));
                        r = history_db_delete_entry(p->home, path);
                } else if (count > 0) {
                        r = history_db_put_entry(p->home, path, x);
                }
        }
        return r == -ENOENT ? history_rows_flush(&p->rows, p->freed) : r;
}

errint_t prune_forget(struct pruning *p, const char *request) {
        return sweep(p, &(struct criteria){.forget = request});
}

/* The history begins at this version from now on. */
static errint_t prune_up_to(struct pruning *p, uint64_t id, struct history_mark mark) {
        history_span_begin_at(&p->meta.span, mark);
        return sweep(p, &(struct criteria){.up_to_id = id});
}

/* The paths that hold most lose first, so a busy file cannot push out the others' versions. When
 * only the last versions of deleted paths are left, the oldest of those go. */
errint_t prune_to_bytes(struct pruning *p, uint64_t target) {
        struct criteria criteria = {.share = UINT64_MAX, .target = MAX_OF(target, UINT64_C(1))};
        errint_t r = 0;

        while (r == 0 && p->meta.bytes > target && criteria.share > 0) {
                r = sweep(p, &criteria);
                criteria.share =
                        criteria.largest - MIN_OF(criteria.largest, criteria.largest / 4 + 1);
                if (r == 0 && criteria.share == 0 && p->meta.bytes > target)
                        r = sweep(p, &criteria);
        }
        while (r == 0 && p->meta.bytes > target) {
                struct history_mark mark = p->meta.span.end;
                uint64_t id = 0;
                for (uint64_t i = 0; r == 0 && i <= p->meta.count / 16; i++) {
                        CLEANUP(history_row_done) struct history_row row = {0};
                        r = history_rows_next(&p->rows, id, &row);
                        id = r == 0 ? row.id : UINT64_MAX;
                        mark = r == 0 ? row.version.at : p->meta.span.end;
                }
                if (r == -ENOENT)
                        return prune_up_to(p, id, mark);
                if (r == 0)
                        r = prune_up_to(p, id, mark);
        }
        return r;
}

struct expiry {
        struct pruning *pruning;
        uint64_t id; /* of the last version that has expired */
};

static errint_t find_expired(void *ctx, const struct history_moment *m, struct position *pos) {
        struct expiry *x = ctx;
        struct history_mark found = {0};
        errint_t r = history_rows_find_time(&x->pruning->rows, x->pruning->meta.next_id, m, &x->id,
                                            &found);

        if (position_cmp(found.pos, *pos) > 0)
                *pos = found.pos;
        return r;
}

/* A sweep reads every path, so it waits until a sixteenth of the age has piled up. Readers leave
 * out what is too old in the meantime. */
static errint_t prune_by_age(struct pruning *p, uint64_t age, const struct timeline *t) {
        const struct history_mark begin = p->meta.span.begin;
        struct history_span overdue = p->meta.span;
        struct expiry x = {.pruning = p};
        errint_t r = history_expire(t, age + age / 16, find_expired, &x, &overdue);

        if (r < 0 || (position_cmp(overdue.begin.pos, begin.pos) == 0 &&
                      timestamp_cmp(overdue.begin.time, begin.time) <= 0))
                return r;
        r = history_expire(t, age, find_expired, &x, &p->meta.span);
        return r < 0 ? r : sweep(p, &(struct criteria){.up_to_id = x.id});
}

errint_t prune_to_settings(struct pruning *p, const struct settings *s, const struct timeline *t) {
        errint_t r = prune_by_age(p, s->history_age_max, t);

        if (r == 0 && s->history_versions_max < p->meta.versions_max)
                r = sweep(p, &(struct criteria){.versions_max = s->history_versions_max});
        p->meta.versions_max = s->history_versions_max;
        if (r == 0 && p->meta.bytes > s->history_bytes_max)
                r = prune_to_bytes(p, s->history_bytes_max - s->history_bytes_max / 8);
        return r;
}
