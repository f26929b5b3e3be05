/* select.c: see select.h. */
#include "select.h"

#include "folding.h"
#include "mounted/mounted.h"
#include "txn/tree_path.h"

GPtrArray *rows_new(const struct conflict_dir *dir, const GPtrArray *foldings) {
        GPtrArray *rows = g_ptr_array_new_with_free_func(free);

        for (size_t i = 0; i < dir->records->len; i++) {
                struct conflict_row *row = NEW(struct conflict_row);
                row->stored = dir->records->pdata[i];
                row->record = &row->stored->record;
                (void)conflict_id(row->record, row->id); /* returns the buffer */
                g_ptr_array_add(rows, row);
        }
        for (size_t i = 0; foldings && i < foldings->len; i++) {
                const struct folding *l = foldings->pdata[i];
                for (size_t j = 0; j < l->listed->len; j++) {
                        struct conflict_row *row = NEW(struct conflict_row);
                        row->folded = l->listed->pdata[j];
                        row->record = &row->folded->summary;
                        (void)snprintf(row->id, sizeof(row->id), "%s", row->folded->id);
                        g_ptr_array_add(rows, row);
                }
        }
        return rows;
}

/* The first of the space-separated ids that `word` is or abbreviates. */
static const char *find_id(const char *ids, const char *word) {
        size_t n = strlen(word);

        for (const char *id = ids; id && *id; id += strcspn(id, " "), id += *id == ' ')
                if (strncmp(id, word, n) == 0 && (id[n] == '\0' || id[n] == ' ' || id[n] == '-'))
                        return id;
        return NULL;
}

/* Returns false if the word abbreviates several ids. */
static bool select_id(const GPtrArray *rows, const struct conflict_selection *s, const char *word,
                      GPtrArray *found) {
        g_autofree char *first = NULL;

        for (size_t i = 0; i < rows->len; i++) {
                struct conflict_row *row = rows->pdata[i];
                const char *id =
                        s->implied || row->folded ? find_id(row->record->sources, word) : NULL;
                if (!id && !(id = find_id(row->id, word)))
                        continue;
                if (!first)
                        first = g_strndup(id, strcspn(id, " "));
                else if (find_id(id, first) != id)
                        return false;
                g_ptr_array_add(found, row);
        }
        return true;
}

static bool covers(const struct conflict_selection *s, const char *wanted, const char *path) {
        return path && (strcmp(path, wanted) == 0 || (s->subtrees && path_is_below(path, wanted)));
}

/* NULL means every path. Returns whether any row matched. */
static bool select_path(const GPtrArray *rows, const struct conflict_selection *s, const char *path,
                        GPtrArray *found) {
        const char *previous = NULL;

        for (size_t i = 0; i < rows->len; i++) {
                struct conflict_row *row = rows->pdata[i];
                const char *own = row->record->item.path;
                if ((row->record->status != CONFLICT_OPEN) != s->kept ||
                    (path && !covers(s, path, own) &&
                     !(row->folded && covers(s, path, row->folded->renamed_from))))
                        continue;
                if (s->kept && s->newest && previous && strcmp(previous, own) == 0)
                        g_ptr_array_remove_index(found, found->len - 1);
                g_ptr_array_add(found, row);
                previous = own;
        }
        return previous != NULL;
}

struct select_path_search {
        const GPtrArray *rows;
        const struct conflict_selection *selection;
        GPtrArray *found;
};

static bool take_path(void *search, const char *path) {
        const struct select_path_search *x = search;

        return select_path(x->rows, x->selection, path, x->found);
}

/* A setting or a path as the list prints it, or any other form of a path. */
static bool select_name(const GPtrArray *rows, const struct conflict_selection *s, const char *word,
                        GPtrArray *found) {
        return select_path(rows, s, word, found) ||
               tree_path_find(s->mount, word, take_path,
                              &(struct select_path_search){rows, s, found});
}

int rows_select(const struct cli *cli, const GPtrArray *rows, const struct conflict_selection *s,
                GPtrArray *found) {
        if (s->n == 0)
                (void)select_path(rows, s, NULL, found); /* none is fine */
        for (size_t i = 0; i < s->n; i++) {
                cleanup_free char *shown = cli_shown(s->words[i]);
                size_t before = found->len;

                if (!select_id(rows, s, s->words[i], found))
                        return cli_fail(
                                cli, CTL_FAILED,
                                "%s: matches several records; give the whole id or the path",
                                shown);
                if (found->len > before ||
                    (s->words[i][0] && select_name(rows, s, s->words[i], found)) || s->optional)
                        continue;
                g_autofree char *hint = tree_path_hint(s->words[i]);
                return cli_fail(cli, CTL_FAILED, "%s: no such record%s", shown,
                                hint[0] ? hint : "; see `coterie conflicts`, or add --kept");
        }
        return 0;
}
