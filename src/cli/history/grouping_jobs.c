/* grouping_jobs.c: joins the pieces that one job has made between two pauses. */
#include "grouper.h"

#include <sys/stat.h>

static guint job_hash(gconstpointer row) {
        return (guint)facts_of(row)->job;
}

/* A file server works for several people in one job. */
static gboolean same_command(gconstpointer a, gconstpointer b) {
        return same_job(a, b) && same_person(a, b);
}

static gint by_row(gconstpointer a, gconstpointer b) {
        return position_cmp((*(struct row *const *)a)->version.at.pos,
                            (*(struct row *const *)b)->version.at.pos);
}

static gint by_first_row(gconstpointer a, gconstpointer b) {
        return by_row((*(struct piece *const *)a)->rows->pdata,
                      (*(struct piece *const *)b)->rows->pdata);
}

/* `saves`: path -> the row of the command that last gave it a content. */
static int64_t pause_allowed(GHashTable *saves, const struct piece *next) {
        for (guint i = 0; i < next->rows->len; i++) {
                const struct row *row = next->rows->pdata[i];
                const struct row *save = g_hash_table_lookup(saves, row->path);
                if (save && same_program(save, row))
                        return same_process(save, row) ? SHORT_PAUSE_NS : STEP_PAUSE_NS;
        }
        return LONG_PAUSE_NS;
}

/* Joins the job's pieces from `begin` to its next pause, and returns the index after them. If they
 * add up to nothing they stay apart, so that what the job wrote and deleted can be brought back. */
static guint join_command(struct grouper *g, const GPtrArray *job, guint begin) {
        g_autoptr(GHashTable) saves = g_hash_table_new(g_str_hash, g_str_equal);
        g_autoptr(GHashTable) pids = g_hash_table_new(g_int_hash, g_int_equal);
        g_autoptr(GPtrArray) rows = g_ptr_array_new();
        const struct row *last = NULL;
        guint end = begin;

        for (; end < job->len; end++) {
                const struct piece *p = job->pdata[end];
                /* Pruning has taken the steps before such a row, so that time was no pause. */
                const bool bridged = history_follows_gap(&first_of(p)->version);
                if (last && !bridged && ns_between(last, first_of(p)) > pause_allowed(saves, p))
                        break;
                last = is_later(last_of(p), last) ? last_of(p) : last;
                for (guint i = 0; i < p->rows->len; i++) {
                        struct row *row = p->rows->pdata[i];
                        g_ptr_array_add(rows, row);
                        g_hash_table_add(pids, &row->version.caller.pid);
                        if (g_hash_table_contains(p->saved, row->path))
                                g_hash_table_insert(saves, (char *)row->path, row);
                }
        }
        if (end == begin + 1)
                return end;
        struct piece *whole = piece_new(g, ((struct piece *)job->pdata[begin])->previous_end);
        whole->more_processes = g_hash_table_size(pids) - 1;
        g_ptr_array_sort(rows, by_row);
        for (guint i = 0; i < rows->len; i++)
                piece_add(g, whole, rows->pdata[i]);
        for (guint i = piece_has_result(g, whole) ? begin : end; i < end; i++)
                g_ptr_array_set_size(((struct piece *)job->pdata[i])->rows, 0);
        return end;
}

static struct row *take_parent(GHashTable *directories, const char *path) {
        g_autofree char *parent = g_path_get_dirname(path);
        struct row *row = g_hash_table_lookup(directories, parent);

        g_hash_table_remove(directories, parent);
        return row;
}

void grouper_release_directories(const GPtrArray *rows) {
        g_autoptr(GHashTable) made = g_hash_table_new(g_str_hash, g_str_equal);

        for (guint i = 0; i < rows->len; i++) {
                struct row *row = rows->pdata[i];
                if (row->by_own_job) {
                        if (row->version.what == VERSION_CREATED && S_ISDIR(row->after.mode))
                                g_hash_table_insert(made, (char *)row->path, row);
                        continue;
                }
                while (g_hash_table_size(made) > 0 && (row = take_parent(made, row->path))) {
                        row->by_own_job = false;
                        row->by_caller = true; /* so that it is not joined to the job */
                }
        }
}

void grouper_join_jobs(struct grouper *g) {
        g_autoptr(GHashTable) jobs = g_hash_table_new_full(job_hash, same_command, NULL,
                                                           (GDestroyNotify)g_ptr_array_unref);
        GHashTableIter all;

        for (guint i = 0; i < g->pieces->len; i++) {
                struct piece *p = g->pieces->pdata[i];
                if (p->rows->len == 0 || !has_command(first_of(p)))
                        continue;
                if (!g_hash_table_contains(jobs, first_of(p)))
                        g_hash_table_insert(jobs, p->rows->pdata[0], g_ptr_array_new());
                g_ptr_array_add(g_hash_table_lookup(jobs, first_of(p)), p);
        }
        g_hash_table_iter_init(&all, jobs);
        for (void *job; g_hash_table_iter_next(&all, NULL, &job);) {
                g_ptr_array_sort(job, by_first_row);
                for (guint i = 0; i < ((GPtrArray *)job)->len;)
                        i = join_command(g, job, i);
        }
}
