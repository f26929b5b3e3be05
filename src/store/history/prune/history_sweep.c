/* history_sweep.c: the pass over all paths, for the work that cannot start from a version.
 *
 * A sweep thins the paths that exceed a lowered history_versions_max, and removes the bare rows
 * whose floors have expired. When bare rows take more than their allowance, it also merges them
 * (history_merge.c), and is repeated at higher levels until it has left less than half of that. So
 * each such series frees a fixed part of what it reads.
 *
 * Each call handles the next few rows, and history_usage.h stores the cursor. */
#include "history_contents.h"

#define BARE_PARTS       16u                   /* of the limit */
#define CHUNK_EFFORT_MIN (64 * EFFORT_REMOVAL) /* rows are merged only within a chunk */

/* The rows that need work, in the order of their paths. */
struct sweep_chunk {
        struct pruning *pruning;
        GPtrArray *expired, *too_long; /* paths */
        GArray *bare;                  /* struct bare_row */
        GStringChunk *paths;
        uint64_t effort, effort_max;
};

uint64_t sweep_bare_allowance(const struct pruning *p) {
        return p->limits.bytes / BARE_PARTS;
}

static bool see_entry(void *chunk, const char *path, const struct history_entry *x) {
        struct sweep_chunk *c = chunk;
        struct pruning *p = c->pruning;
        struct history_sweep *s = &p->usage.sweep;

        c->effort += EFFORT_ROW;
        if (s->counts)
                prune_count_entry(p, path, x);
        if (x->n > 0) {
                if (prune_exceeds(x, p->limits.versions) && !history_path_is_held(path)) {
                        g_ptr_array_add(c->too_long, g_string_chunk_insert(c->paths, path));
                        c->effort += x->n * EFFORT_BLOCK;
                }
        } else if (position_cmp(x->floor.pos, p->meta.span.begin.pos) <= 0 ||
                   history_path_is_held(path)) {
                g_ptr_array_add(c->expired, g_string_chunk_insert(c->paths, path));
                c->effort += EFFORT_REMOVAL;
        } else if (s->merge_level > 0) {
                const struct bare_row row = {g_string_chunk_insert(c->paths, path), x->floor,
                                             x->deleted};
                g_array_append_val(c->bare, row);
                s->kept_bytes += history_entry_bytes(path);
                c->effort += EFFORT_REMOVAL;
        }
        return c->effort < c->effort_max;
}

static errint_t work_on(struct pruning *p, const struct sweep_chunk *c) {
        struct history_sweep *s = &p->usage.sweep;
        const uint64_t removed = p->removed, bytes = p->meta.bytes;
        errint_t r = prune_merge_rows(p, c->bare, s->merge_level);

        s->kept_bytes -= MIN_OF(s->kept_bytes, bytes - MIN_OF(bytes, p->meta.bytes));
        for (guint i = 0; r == 0 && i < c->too_long->len; i++) {
                r = history_db_get_entry(p->home, c->too_long->pdata[i], &p->entry);
                if (r == 0)
                        r = prune_to_count(p, c->too_long->pdata[i], p->limits.versions);
        }
        if (r == 0)
                r = contents_flush(p);
        p->early->by_count += p->removed - removed;
        return r == -ENOENT ? -EBADMSG : r;
}

static void finish(struct pruning *p) {
        struct history_sweep *s = &p->usage.sweep;
        const unsigned level = s->merge_level;
        const uint64_t kept_bytes = s->kept_bytes;

        p->meta.versions_max = MIN_OF(p->meta.versions_max, s->versions_max);
        *s = (struct history_sweep){0};
        if (level < MERGE_LEVEL_MAX && kept_bytes > sweep_bare_allowance(p) / 2) {
                *s = (struct history_sweep){.active = true, .merge_level = level + 1};
        } else if (level > 0 && p->usage.bare_bytes > sweep_bare_allowance(p)) {
                /* Either many came meanwhile, or damage has taken rows that are in the sum. */
                *s = (struct history_sweep){.active = true, .counts = true};
                p->usage.bare_bytes = 0;
        }
}

bool sweep_is_due(const struct pruning *p) {
        return p->usage.sweep.active || p->limits.versions < p->meta.versions_max ||
               p->usage.bare_bytes > sweep_bare_allowance(p);
}

/* Between the calls of a sweep, the limit may have been higher. */
void sweep_note_limit(struct pruning *p) {
        struct history_sweep *s = &p->usage.sweep;

        if (s->active)
                s->versions_max = MAX_OF(s->versions_max, p->limits.versions);
}

errint_t sweep_continue(struct pruning *p, uint64_t step_effort) {
        struct history_sweep *s = &p->usage.sweep;
        g_autoptr(GPtrArray) expired = g_ptr_array_new();
        g_autoptr(GPtrArray) too_long = g_ptr_array_new();
        g_autoptr(GArray) bare = g_array_new(FALSE, FALSE, sizeof(struct bare_row));
        g_autoptr(GStringChunk) paths = g_string_chunk_new(16 * KIB);
        const uint64_t effort_max = MAX_OF(step_effort / 2, CHUNK_EFFORT_MIN);
        struct sweep_chunk c = {p, expired, too_long, bare, paths, 0, effort_max};

        if (!s->active && p->usage.bare_bytes > sweep_bare_allowance(p))
                s->merge_level = 1;
        s->active = true;
        sweep_note_limit(p);
        errint_t r = history_db_each_entry(p->home, s->cursor, &p->entry, see_entry, &c);
        const bool at_end = r == -ENOENT;
        if (at_end) {
                s->counts = false;
                r = 0;
        }
        p->rows.effort += EFFORT_BLOCK + c.effort;
        for (guint i = 0; r == 0 && i < expired->len; i++)
                r = prune_remove_bare(p, expired->pdata[i]);
        if (r == 0)
                r = work_on(p, &c);
        if (r == 0 && at_end)
                finish(p);
        history_usage_check(&p->usage);
        return r;
}
