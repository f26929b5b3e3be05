/* import.c: `coterie import pmxcfs`: a new database from a config.db or a backup of one. */
#include "archive/image.h"
#include "convert.h"
#include "source.h"
#include "summary.h"

#include <string.h>

static errint_t read_source(const struct cli *cli, const char *file, const char *db,
                            struct problems *problems, GPtrArray **ret, char fault[SQL_FAULT_MAX]) {
        CLEANUP(sql_closep) sqlite3 *source = NULL;
        g_autofree char *scratch_dir = g_path_get_dirname(db);
        const char *damage = NULL;
        errint_t r = source_open(file, scratch_dir, &source, &damage, fault);

        if (damage)
                (void)cli_fail(
                        cli, 0,
                        "warning: the write-ahead log of %s %s, so the latest changes may be "
                        "missing; check the result, or import another node's database",
                        file, damage);
        return r < 0 ? r : rows_read(source, problems, ret, fault);
}

static int import(struct cli *cli, const char *file, const char *db, bool with_rule) {
        struct problems problems = {.out = stderr};
        g_autoptr(GPtrArray) rows = NULL;
        CLEANUP(state_done) struct state state = {0};
        struct summary summary = {0};
        char fault[SQL_FAULT_MAX];

        if (read_source(cli, file, db, &problems, &rows, fault) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s; nothing was imported", file, fault);
        if (problems.count == 0)
                convert_rows(rows, with_rule, &problems, &state);
        if (problems.count > 0)
                return cli_fail(cli, CTL_FAILED,
                                "%s: %zu problem%s, see above; nothing was imported: correct %s "
                                "in pmxcfs, or in a copy of the database with sqlite3",
                                file, problems.count, problems.count == 1 ? "" : "s",
                                problems.count == 1 ? "it" : "them");
        for (unsigned i = 0; i < rows->len; i++) {
                const struct row *r = rows->pdata[i];
                summary_add(&summary, r->is_dir, g_bytes_get_size(r->data));
        }
        g_clear_pointer(&rows, g_ptr_array_unref);
        int exit = restore_database(cli, db, &state, state.pos.epoch);
        if (exit == 0)
                summary_print(cli, db, &summary);
        return exit;
}

int cli_import(struct cli *cli, int argc, char **argv) {
        struct restore_arguments a = {0};

        if (argc == 0 || strcmp(argv[0], "pmxcfs") != 0)
                return argc == 0 ? cli_missing(cli, "the format (pmxcfs)") : cli_usage(cli);
        int exit = restore_arguments(cli, argc - 1, argv + 1, "--no-rules", &a);
        return exit != 0 ? exit : import(cli, a.file, a.db, !a.flag);
}
