/* history_survey.c: see history_survey.h. */
#include "history_survey.h"

#include "history_contents.h"

#define SURVEY_BYTES (6 * MIB)

struct survey {
        uint64_t from, to; /* the ids whose paths it collects; `to` is not among them */
        GArray *names;     /* struct named_id; once complete, by id */
        GStringChunk *paths;
        size_t bytes; /* of both */
        bool complete;
        char cursor[LIMIT_PATH + 1];
        struct pruning *pruning; /* of the current call */
};

static struct survey *survey_new(uint64_t from, uint64_t to) {
        struct survey *s = NEW(struct survey);

        s->from = from;
        s->to = to;
        s->names = g_array_new(FALSE, FALSE, sizeof(struct named_id));
        s->paths = g_string_chunk_new(64 * KIB);
        return s;
}

void survey_free(struct survey *s) {
        if (!s)
                return;
        g_array_unref(s->names);
        g_string_chunk_free(s->paths);
        free(s);
}

/* --- collecting paths */

static void add_name(struct survey *s, uint64_t id, const char *path) {
        struct named_id name = {.id = id};

        if (id < s->from || id >= s->to)
                return;
        if (s->names->len > 0)
                name.path = g_array_index(s->names, struct named_id, s->names->len - 1).path;
        if (!name.path || strcmp(name.path, path) != 0) {
                name.path = g_string_chunk_insert(s->paths, path);
                s->bytes += strlen(path) + 1;
        }
        g_array_append_val(s->names, name);
        s->bytes += sizeof(name);
}

/* Leaves the last third of the ids to a later pass. */
static void narrow(struct survey *s) {
        g_autoptr(GArray) names = s->names;
        GStringChunk *paths = s->paths;

        s->to -= (s->to - s->from) / 3;
        s->names = g_array_new(FALSE, FALSE, sizeof(struct named_id));
        s->paths = g_string_chunk_new(64 * KIB);
        s->bytes = 0;
        for (guint i = 0; i < names->len; i++) {
                const struct named_id *name = &g_array_index(names, struct named_id, i);
                add_name(s, name->id, name->path);
        }
        g_string_chunk_free(paths);
        s->pruning->rows.effort += names->len / 8;
}

static bool see_entry(void *survey, const char *path, const struct history_entry *x) {
        struct survey *s = survey;

        for (size_t i = 0; i < x->n && !history_path_is_held(path); i++)
                add_name(s, x->refs[i].id, path);
        if (s->bytes > SURVEY_BYTES)
                narrow(s);
        s->pruning->rows.effort += EFFORT_ROW + x->n / 8;
        return prune_may_go_on(s->pruning);
}

static errint_t collect(struct pruning *p, struct survey *s) {
        s->pruning = p;
        errint_t r = history_db_each_entry(p->home, s->cursor, &p->entry, see_entry, s);
        if (r != -ENOENT)
                return r;
        g_array_sort(s->names, history_by_id);
        p->rows.effort += s->names->len / 2;
        s->complete = true;
        return 0;
}

/* --- counting */

/* A version that no path lists is a held content. */
static errint_t add_label(struct pruning *p, const struct survey *s, struct history_row *row) {
        guint at = 0;

        row->label.queue = queue_key_of(&row->version, row->place.stored_len);
        if (g_array_binary_search(s->names, &row->id, history_by_id, &at))
                row->label.path = g_array_index(s->names, struct named_id, at).path;
        p->rows.effort += EFFORT_LABEL;
        return history_rows_set_label(&p->rows, row);
}

/* -EAGAIN: the next version needs another pass over the paths. -ENOENT: there is none. */
static errint_t count_next(struct pruning *p, const struct survey *s) {
        CLEANUP(history_row_done) struct history_row row = {0};
        errint_t r = history_rows_next(&p->rows, p->usage.counted_to - 1, &row);

        if (r < 0)
                return r;
        p->usage.counted_to = row.id;
        if (row.label.queue.kind == QUEUE_NONE) {
                if (!s || row.id < s->from || row.id >= s->to)
                        return -EAGAIN;
                r = add_label(p, s, &row);
        }
        p->usage.counted_to++;
        history_usage_add(&p->usage, history_row_usage(&row));
        return r;
}

errint_t survey_continue(struct pruning *p, struct survey **survey) {
        errint_t r = 0;

        if (*survey && !(*survey)->complete)
                r = collect(p, *survey);
        while (r == 0 && prune_may_go_on(p))
                r = count_next(p, *survey);
        if (r < 0)
                survey_free(steal_pointer(survey));
        if (r == -EAGAIN)
                *survey = survey_new(p->usage.counted_to,
                                     MAX_OF(p->meta.next_id, p->usage.counted_to + 1));
        else if (r == -ENOENT)
                p->usage.counted_to = USAGE_ALL_COUNTED;
        else if (r < 0)
                return r;
        history_usage_check(&p->usage);
        return history_rows_flush(&p->rows);
}
