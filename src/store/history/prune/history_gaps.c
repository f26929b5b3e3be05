/* history_gaps.c: see history_gaps.h. */
#include "history_gaps.h"
#include "history_contents.h"

#include <sys/stat.h>

#define REWRITTEN_MAX 2048u /* rows that wait in memory */

struct history_version gaps_placeholder(const struct history_version *v) {
        return (struct history_version){
                .at = v->at,
                .node = v->node,
                .caller = v->caller,
                .what = VERSION_LOST,
                .was = {.mode = S_IFREG, .ino = v->was.ino, .size = MAX_OF(v->was.size, 1)}};
}

/* No earlier state of the path is known, and only this version says so. */
static bool hides_earlier(unsigned what) {
        return what != VERSION_LOST && what & VERSION_TOO_DEEP;
}

void gaps_choose_pending(struct pending *const *versions, size_t n, uint64_t versions_max) {
        cleanup_free struct thin_step *steps = xcalloc(n, sizeof(*steps));
        const struct thin_goal goal = {versions_max, .capacity = thin_intake(versions_max)};
        bool thins = n > goal.capacity && versions_max >= THIN_VERSIONS_MIN;

        for (size_t i = 0; thins && i < n; i++) {
                const struct history_version v = pending_version(versions[i]);
                steps[i].author = history_author(&v);
                steps[i].ns = timeline_ns(versions[i]->at.time);
                steps[i].continues = versions[i]->continues;
                thins = versions[i]->path_len > 0 && !hides_earlier(versions[i]->what);
        }
        if (thins)
                thin_choose(steps, n, goal);
        for (size_t i = 0; i < n; i++) {
                struct pending *v = versions[i];
                v->fate = (uint8_t)steps[i].fate;
                if (v->fate == THIN_KEPT && i + 1 < n && steps[i + 1].fate != THIN_KEPT)
                        v->borrows = !v->content && pending_version(v).was.size > 0;
        }
}

/* Whether a row that stays depends on the content of step i. */
static bool is_needed(struct pruning *p, const struct thin_step *steps, size_t i, uint64_t ino) {
        for (uint64_t id = p->entry.refs[i].id;;) {
                CLEANUP(history_row_done) struct history_row row = {0};
                errint_t r = contents_get_dependent(&p->rows, ino, id, &row);
                if (r < 0)
                        return r != -ENOENT;
                for (id = row.id; i > 0 && p->entry.refs[i].id > id;)
                        i--;
                if (p->entry.refs[i].id != id || steps[i].fate != THIN_GONE)
                        return true;
        }
}

/* Step i is the last before a gap, or the last in it. */
static errint_t rewrite_edge(struct pruning *p, const struct thin_step *steps, size_t i) {
        CLEANUP(history_row_done) struct history_row row = {0};
        struct history_ref *ref = &p->entry.refs[i];
        errint_t r = history_rows_get(&p->rows, ref->id, &row);
        struct history_row next = row;

        if (r < 0)
                return r;
        if (steps[i].fate == THIN_KEPT) {
                if (history_place_is_indexed(&row.place) || row.version.was.size == 0)
                        return 0;
                next.place.borrows = true;
        } else {
                const bool strips =
                        history_place_is_indexed(&row.place) &&
                        (row.place.borrows || !is_needed(p, steps, i, row.version.was.ino));
                if (gaps_is_placeholder(&row.version) && !strips)
                        return 0;
                if (strips) {
                        next = (struct history_row){0};
                        g_array_append_val(p->unneeded, row.version.was.ino);
                }
                next.version = gaps_placeholder(&row.version);
                p->removed += !gaps_is_placeholder(&row.version) && !ref->continues;
                ref->continues = false;
        }
        p->meta.bytes -= MIN_OF(p->meta.bytes, ref->bytes);
        r = history_rows_replace(&p->rows, &row, &next, p->freed);
        ref->bytes = history_row_ref(&next).bytes;
        p->meta.bytes += ref->bytes;
        return r;
}

errint_t gaps_make(struct pruning *p, const struct thin_step *steps, const bool *was_gap) {
        struct history_entry *x = &p->entry;
        errint_t r = 0;

        for (size_t i = 0; r == 0 && i + 1 < x->n; i++)
                if ((steps[i].fate == THIN_KEPT) != (steps[i + 1].fate == THIN_KEPT))
                        r = rewrite_edge(p, steps, i);
        for (size_t i = x->n; r == 0 && i-- > 0;) {
                if (steps[i].fate != THIN_GONE)
                        continue;
                prune_refs(p, x, i, 1);
                p->removed -= was_gap[i]; /* it was counted then */
        }
        if (r == 0 && p->rows.rewritten && p->rows.rewritten->len > REWRITTEN_MAX)
                r = history_rows_flush(&p->rows);
        return r;
}

errint_t gaps_thin(struct pruning *p, struct thin_goal goal, const uint64_t *bytes) {
        struct history_entry *x = &p->entry;
        cleanup_free struct thin_step *steps = xcalloc(x->n, sizeof(*steps));
        cleanup_free bool *was_gap = xcalloc(x->n, sizeof(*was_gap));
        int64_t since = MAX_OF(timeline_ns(x->floor.time), timeline_ns(p->meta.span.begin.time));

        for (size_t i = 0; i + 1 < x->n; i++) {
                struct history_outline row = {0};
                errint_t r = history_rows_outline(&p->rows, x->refs[i].id, &row);
                if (r < 0 || hides_earlier(row.what))
                        return r == -ENOENT ? -EBADMSG : r;
                was_gap[i] = row.what == VERSION_LOST && row.has_size;
                steps[i] = (struct thin_step){row.ns, bytes ? bytes[i] : 0, x->refs[i].continues,
                                              was_gap[i] ? THIN_ENDS_GAP : THIN_KEPT, row.author};
                if (i == (size_t)was_gap[0] && row.existed)
                        goal.oldest_ns = steps[i].ns - since;
                since = steps[i].ns;
        }
        steps[x->n - 1].continues = x->refs[x->n - 1].continues;
        thin_choose(steps, x->n, goal);
        return gaps_make(p, steps, was_gap);
}
