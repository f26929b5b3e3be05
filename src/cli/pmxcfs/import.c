/* import.c: `coterie import pmxcfs`: a new database from a config.db or a backup of one. */
#include "import.h"

#include "archive/image.h"
#include "commands.h"
#include "common/command_line.h"
#include "common/consent.h"
#include "ctl/import_status.h"
#include "source.h"
#include "summary.h"

#include <stdlib.h>
#include <string.h>

#define LOG_DAMAGE                                                                                 \
        "the write-ahead log of %s %s, so the latest changes may be missing; check the result, "   \
        "or import another node's database"

void import_source_done(struct import_source *s) {
        g_clear_pointer(&s->rows, g_ptr_array_unref);
}

errint_t import_read(const char *file, const char *scratch_dir, struct problems *problems,
                     struct import_source *ret, char fault[SQL_FAULT_MAX]) {
        CLEANUP(sql_closep) sqlite3 *db = NULL;
        errint_t r = source_open(file, scratch_dir, &db, &ret->log_damage, fault);

        if (r == 0)
                r = rows_read(db, problems, &ret->rows, fault);
        if (r == 0)
                ret->version = rows_version(db);
        return r;
}

void import_warn_of_log(const struct cli *cli, const char *file, const struct import_source *s) {
        if (s->log_damage)
                (void)cli_fail(cli, 0, "warning: " LOG_DAMAGE, file, s->log_damage);
}

static int confirm_log(const struct cli *cli, const char *file, const struct import_source *s) {
        const struct consent consent = {.option = "--force"};

        if (s->log_damage && !arg_given(&cli->args, consent.option))
                return consent_ask(cli, consent, LOG_DAMAGE, file, s->log_damage);
        import_warn_of_log(cli, file, s);
        return 0;
}

static int failure_status(errint_t cause) {
        if (cause == -ENOSPC && getenv(IMPORT_BY_PROFILE_VARIABLE))
                return IMPORT_EXIT_DISK_FULL;
        return CTL_FAILED;
}

static int refer_to_export(const struct cli *cli, const char *file) {
        g_autofree char *command =
                cli_command_line(cli, "export", "pmxcfs", "exported.db", "--from", file, NULL);

        return cli_fail(cli, CTL_FAILED,
                        "%s: " ROWS_FAULT_COTERIE "; nothing was imported; to convert it for "
                        "pmxcfs, run: %s",
                        file, command);
}

static int cli_import(struct cli *cli) {
        const char *file = cli->args.words[0], *db = arg_text(&cli->args, "--db");
        struct problems problems = {.out = stderr};
        CLEANUP(import_source_done) struct import_source source = {0};
        CLEANUP(state_done) struct state state = {0};
        struct summary summary = {0};
        char fault[SQL_FAULT_MAX];

        if (restore_check_absent(cli, db) != 0)
                return CTL_FAILED;
        g_autofree char *scratch_dir = g_path_get_dirname(db);
        errint_t cause = import_read(file, scratch_dir, &problems, &source, fault);
        if (cause < 0 || problems.count > 0) /* it may be the reason */
                import_warn_of_log(cli, file, &source);
        if (cause < 0 && strcmp(fault, ROWS_FAULT_COTERIE) == 0)
                return refer_to_export(cli, file);
        if (cause < 0)
                return cli_fail(cli, failure_status(cause), "%s: %s; nothing was imported", file,
                                fault);
        if (problems.count == 0)
                convert_rows(source.rows, source.version, !arg_given(&cli->args, "--no-rules"),
                             &problems, &state);
        if (problems.count > 0)
                return cli_fail(cli, CTL_FAILED,
                                "%s: %zu problem%s, see above; nothing was imported: correct %s "
                                "in pmxcfs, or in a copy of the database with sqlite3",
                                file, problems.count, problems.count == 1 ? "" : "s",
                                problems.count == 1 ? "it" : "them");
        if (confirm_log(cli, file, &source) != 0)
                return CTL_FAILED;
        for (unsigned i = 0; i < source.rows->len; i++) {
                const struct pmxcfs_row *r = source.rows->pdata[i];
                summary_add(&summary, r->is_dir, g_bytes_get_size(r->data));
        }
        import_source_done(&source);
        if (restore_database_with_cause(cli, db, &state, state.pos.epoch, &cause) != 0)
                return failure_status(cause);
        summary_print(cli, db, &summary);
        return 0;
}

const struct cli_command command_import = COMMAND(
        "import", NULL, NULL, "create a database from a pmxcfs database",
        .help = "FILE is a config.db, with its config.db-wal if there is one, or its SQL dump, "
                "plain or compressed with gzip, xz, zstd or bzip2. It is never changed. The new database has the "
                "contents, names, times, modes and owners that pmxcfs showed, and belongs to "
                "no cluster, as after restore.",
        .examples = "coterie import pmxcfs config.db --db /var/lib/coterie/tree.db",
        .options = OPTIONS(OPTION_JSON),
        .subcommands = SUBCOMMANDS(COMMAND(
                "pmxcfs", "FILE", cli_import, "convert FILE",
                .options = OPTIONS(
                        OPTION("--db DATABASE", "the database to create", .required = true),
                        OPTION("--force", "even if the write-ahead log of FILE is damaged"),
                        OPTION("--no-rules",
                               "leave out the path rule named pmxcfs, which keeps enforcing its modes, guest ids and locks")))));
