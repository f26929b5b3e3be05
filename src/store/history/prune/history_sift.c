/* history_sift.c: see history_sift.h. A *life* is the series of a path's versions from its creation
 * to its deletion. A save that deletes the file and creates it again does not end it. */
#include "history_sift.h"

#include "history/history_segments.h"
#include "history_contents.h"
#include "history_gaps.h"

#define TEMPORARY_NS (3600 * INT64_C(1000000000))

/* The oldest versions of a queue. */
struct round {
        struct queue_key queue;
        uint64_t first_id, last_id;
        GPtrArray *paths; /* each once, in the order of the blocks */
        GStringChunk *texts;
};

/* --- one path, which is in p->entry */

/* A clock that was set back must not make a long life seem short. */
static bool is_soon(int64_t from_ns, int64_t to_ns) {
        return (uint64_t)MAX_OF(from_ns, to_ns) - (uint64_t)MIN_OF(from_ns, to_ns) < TEMPORARY_NS;
}

static errint_t outline_at(struct pruning *p, size_t i, struct history_outline *ret) {
        errint_t r = history_rows_outline(&p->rows, p->entry.refs[i].id, ret);

        return r == -ENOENT ? -EBADMSG : r;
}

static bool is_gap(const struct history_outline *v) {
        return v->what == VERSION_LOST && v->has_size;
}

static bool ends_save(const struct history_entry *x, size_t i) {
        return i + 1 == x->n || !x->refs[i + 1].continues;
}

static bool ends_life(const struct history_entry *x, size_t i, const struct history_outline *v) {
        return v->what != VERSION_LOST && v->what & VERSION_DELETED && ends_save(x, i);
}

/* Pruning may have taken the creation, and left a gap or a floor at its time. */
static bool begins_life(const struct history_entry *x, size_t i, const struct history_outline *v,
                        int64_t end_ns) {
        if (is_gap(v) || (!v->existed && !x->refs[i].continues))
                return true;
        return i == 0 && is_soon(timeline_ns(x->floor.time), end_ns);
}

/* The end of the life that has version i, or else a version that is too late to be that. */
static errint_t look_ahead(struct pruning *p, size_t i, size_t *ret) {
        struct history_outline from = {0};
        errint_t r = outline_at(p, i, &from);
        struct history_outline v = from;

        while (r == 0 && i + 1 < p->entry.n && !ends_life(&p->entry, i, &v) &&
               is_soon(from.ns, v.ns))
                r = outline_at(p, ++i, &v);
        if (r == 0)
                *ret = i;
        return r;
}

/* Marks the short lives among the first `count` versions as gone. Goes back from there, and stops
 * at the first version before the round that belongs to no such life.
 *
 * In this example the round has versions 3 to 5, so `first_id` is the id of 3, and `count` is 6:
 *
 *   version   0        1        2        3        4        5        6        7
 *   it is a   create   delete   create   write    delete   create   delete   create
 *   time      7:00:00  9:30:00  9:40:00  9:40:05  9:40:10  9:50:00  9:50:20  9:55:00
 *   life      [--- long ----]   [------- short --------]   [--- short ---]   [-------
 *   round                                [----------------------]
 *   fate      kept     kept     gone     gone     gone     gone     kept     kept
 *
 * The walk begins at 6, as only that tells whether the life of 5 is short. A deletion sets `end`,
 * and a creation within an hour before it marks the life. So 2 goes although it is before the
 * round, but 6 is left to a later round. Version 0 is too early for the deletion at 1, and is
 * before the round, so the walk stops there. */
static errint_t mark_short_lives(struct pruning *p, uint64_t first_id, size_t count,
                                 struct thin_step *steps, bool *was_gap) {
        const struct history_entry *x = &p->entry;
        size_t top = 0, end = 0; /* `end`: one past a life that is short so far; 0: there is none */
        int64_t end_ns = 0;
        errint_t r = look_ahead(p, count - 1, &top);

        for (size_t i = top + 1; r == 0 && i-- > 0;) {
                struct history_outline v = {0};
                r = outline_at(p, i, &v);
                was_gap[i] = is_gap(&v);
                const bool precedes_gone = i + 1 < x->n && steps[i + 1].fate == THIN_GONE;
                if (ends_life(x, i, &v) || (was_gap[i] && precedes_gone)) {
                        end = i + 1;
                        end_ns = v.ns;
                }
                if (!is_soon(v.ns, end_ns) || (v.what & VERSION_TOO_DEEP && !was_gap[i]))
                        end = 0;
                if (end == 0 && x->refs[i].id < first_id)
                        break;
                if (end == 0 || !begins_life(x, i, &v, end_ns))
                        continue;
                for (size_t k = i; k < MIN_OF(end, count); k++)
                        steps[k].fate = THIN_GONE;
                end = 0;
        }
        return r;
}

/* The versions before `from` go without a gap. A gap ends with a save, and a version follows it. */
static void end_gaps(const struct history_entry *x, size_t from, struct thin_step *steps) {
        for (size_t i = 0; i < from; i++)
                steps[i].fate = THIN_KEPT;
        steps[x->n - 1].fate = THIN_KEPT;
        for (size_t i = x->n - 1; i-- > from;) {
                if (steps[i].fate != THIN_GONE || steps[i + 1].fate != THIN_KEPT)
                        continue;
                steps[i].fate = ends_save(x, i) ? THIN_ENDS_GAP : THIN_KEPT;
        }
}

static errint_t sift_path(struct pruning *p, const struct round *round, const char *path) {
        const struct history_entry *x = &p->entry;
        size_t count = 0, oldest = 0;
        errint_t r = history_db_get_entry(p->home, path, &p->entry);

        if (r < 0)
                return r == -ENOENT ? 0 : r; /* its versions here are held contents */
        while (count < x->n && x->refs[count].id <= round->last_id)
                count++;
        if (count == 0)
                return 0;
        const size_t n = x->n;
        cleanup_free struct thin_step *steps = xcalloc(n, sizeof(*steps));
        cleanup_free bool *was_gap = xcalloc(n, sizeof(*was_gap));
        r = mark_short_lives(p, round->first_id, count, steps, was_gap);
        while (oldest < n && steps[oldest].fate == THIN_GONE)
                oldest++;
        end_gaps(x, oldest, steps);
        bool has_gaps = false;
        for (size_t i = oldest; i < n; i++)
                has_gaps |= steps[i].fate != THIN_KEPT;
        if (r == 0 && has_gaps)
                r = gaps_make(p, steps, was_gap);
        if (r == 0 && (has_gaps || oldest > 0))
                r = prune_oldest(p, path, oldest);
        return r;
}

/* --- a round */

/* The first version of the queue above *id, to which it advances that. -ENOENT: the round has no
 * further one. `ret` stays empty if the next version is of another queue. */
static errint_t next_row(struct pruning *p, const struct round *round, uint64_t *id,
                         struct history_row *ret) {
        struct history_label label;
        errint_t r = history_rows_next_label(&p->rows, *id, id, &label);

        if (r == 0 && *id > round->last_id)
                return -ENOENT;
        if (r == 0 && queue_key_equal(label.queue, round->queue))
                r = history_rows_get(&p->rows, *id, ret);
        return r;
}

/* Raises *end above the number of the path's segment, if it is in one. */
static errint_t note_segment(struct pruning *p, const char *path, uint32_t *end) {
        uint32_t number = 0;
        const errint_t r = segments_find(p->home, path, &number);

        if (r == 0)
                *end = MAX_OF(*end, number + 1);
        return r == -ENOENT ? 0 : r;
}

static errint_t collect(struct pruning *p, struct round *round, uint64_t bytes,
                        uint64_t bytes_max) {
        g_autoptr(GHashTable) seen = g_hash_table_new(NULL, NULL);
        uint64_t id = round->first_id - 1, last_id = id, found = 0;
        uint32_t segments_end = 0; /* 0: none of its paths is in a segment */

        do {
                CLEANUP(history_row_done) struct history_row row = {0};
                errint_t r = next_row(p, round, &id, &row);
                if (r == -ENOENT && found >= bytes)
                        break;
                if (r < 0)
                        return r == -ENOENT ? -EBADMSG : r; /* the queue has more bytes */
                if (row.id == 0) {
                        last_id = id;
                        continue;
                }
                char *path = g_string_chunk_insert_const(round->texts, row.label.path);
                if (path[0] && g_hash_table_add(seen, path)) {
                        const uint32_t before = segments_end;
                        r = note_segment(p, path, &segments_end);
                        if (r < 0)
                                return r;
                        if (found >= bytes && segments_end > before)
                                break;
                        g_ptr_array_add(round->paths, path);
                }
                last_id = id;
                found += history_row_usage(&row).bytes;
                p->rows.effort += EFFORT_REMOVAL;
        } while (found < (segments_end == 0 ? bytes : bytes_max) && prune_may_go_on(p));
        round->last_id = last_id;
        return 0;
}

static errint_t promote_the_rest(struct pruning *p, const struct round *round) {
        for (uint64_t id = round->first_id - 1;;) {
                CLEANUP(history_row_done) struct history_row row = {0};
                errint_t r = next_row(p, round, &id, &row);
                if (r < 0)
                        return r == -ENOENT ? 0 : r;
                if (row.id != 0)
                        history_usage_promote(&p->usage, history_row_usage(&row));
        }
}

errint_t sift_oldest(struct pruning *p, struct history_queue *q, uint64_t bytes,
                     uint64_t bytes_max) {
        g_autoptr(GPtrArray) paths = g_ptr_array_new();
        g_autoptr(GStringChunk) texts = g_string_chunk_new(16 * KIB);
        struct round round = {q->key, q->oldest, UINT64_MAX, paths, texts};
        errint_t r = collect(p, &round, bytes, bytes_max);

        if (r < 0)
                return r;
        q->oldest = round.last_id + 1; /* the steps below may free `q` */
        for (guint i = 0; r == 0 && i < paths->len; i++)
                r = sift_path(p, &round, paths->pdata[i]);
        if (r == 0)
                r = contents_flush(p);
        if (r == 0)
                r = promote_the_rest(p, &round);
        return r;
}
