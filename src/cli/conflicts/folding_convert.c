/* folding_convert.c: stores folded version 1 records as version 2; see folding.h. */
#include "folding.h"

#include "print.h"
#include <unistd.h>

int folded_drop(const struct cli *cli, const struct conflict_dir *dir,
                const struct folded_path *p) {
        for (size_t i = 0; i < p->ops->len; i++) {
                const struct saved_op *o = p->ops->pdata[i];
                if (unlinkat(dir->fd, o->name, 0) < 0 && errno != ENOENT)
                        return print_failure(cli, &p->summary, strerror(errno));
        }
        return 0;
}

/* Two paths can imply records for the same name. An entry wins over a removal, and the record that
 * stays stands for the sources of both. */
static errint_t add_distinct(const struct conflict_dir *dir, GArray *records) {
        g_autoptr(GHashTable) by_path = g_hash_table_new(g_str_hash, g_str_equal);
        g_autoptr(GArray) distinct = g_array_new(false, false, sizeof(struct conflict_record));
        struct conflict_record *all = (void *)records->data;

        for (size_t i = 0; i < records->len; i++) {
                struct conflict_record *other = g_hash_table_lookup(by_path, all[i].item.path);
                bool wins = !other || (other->item.kind == DISCARDED_REMOVAL &&
                                       all[i].item.kind == DISCARDED_ENTRY);
                struct conflict_record *winner = wins ? &all[i] : other;
                if (other) {
                        char *both = g_strconcat(other->sources, " ", all[i].sources, NULL);
                        free(winner->sources);
                        winner->sources = both;
                }
                g_hash_table_insert(by_path, winner->item.path, winner);
        }
        for (size_t i = 0; i < records->len; i++)
                if (g_hash_table_lookup(by_path, all[i].item.path) == &all[i])
                        g_array_append_val(distinct, all[i]);
        return conflict_dir_add(dir, (void *)distinct->data, distinct->len);
}

int folding_convert(const struct cli *cli, const struct conflict_dir *dir, int root,
                    const struct folding *l, GHashTable *chosen, bool keep) {
        g_autoptr(GArray) records = conflict_records_new();
        g_autoptr(GPtrArray) without_effect = g_ptr_array_new();
        bool all = false;
        int exit = 0;

        for (size_t i = 0; i < l->listed->len && l->entangled; i++)
                all = all || g_hash_table_contains(chosen, l->listed->pdata[i]);
        for (size_t i = 0; i < l->listed->len; i++) {
                struct folded_path *p = l->listed->pdata[i];
                unsigned first = records->len;
                if (!all && !g_hash_table_contains(chosen, p))
                        continue;
                errint_t r = folded_states(p, dir, root, records);
                if (r == 0 && records->len == first) {
                        g_ptr_array_add(without_effect, p);
                } else if (r < 0 ||
                           (!all &&
                            g_array_index(records, struct conflict_record, first).incomplete)) {
                        exit = print_failure(cli, &p->summary,
                                             r < 0 ? error_text(r) : INCOMPLETE_TEXT);
                        if (all)
                                return exit;
                        g_array_set_size(records, first);
                }
        }
        errint_t r = add_distinct(dir, records);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", dir->path, strerror(-r));
        for (size_t i = 0; i < without_effect->len && (all || !keep); i++)
                if (folded_drop(cli, dir, without_effect->pdata[i]) != 0)
                        exit = CTL_FAILED;
        return exit;
}
