/* restore.c: `coterie repo restore`. */
#include "archive/image.h"
#include "common/progress.h"
#include "config/options.h"
#include "config_restore.h"
#include "missing_services.h"
#include "repo/node_config.h"
#include "restore_exact.h"
#include "restore_files.h"

/* The database is complete without this, so a failure is only a warning. */
static void note_missing_services(struct repo_session *s, const struct backup *b,
                                  struct snapshot *snapshot, const char *database) {
        g_autoptr(GPtrArray) files = nullptr;
        errint_t r = snapshot_read_config(snapshot, &files);

        if (r < 0) {
                (void)cli_fail(s->cli, 0, "warning: the node's configuration in this backup cannot "
                                          "be read; see `coterie repo verify DIR`");
                return;
        }
        r = missing_services_note(database, files);
        if (r < 0)
                (void)cli_fail(s->cli, 0, "warning: the missing services cannot be noted: %s",
                               strerror(-r));
        g_autoptr(GPtrArray) missing = missing_services_load(database);
        if (missing->len > 0)
                (void)cli_fail(s->cli, 0,
                               "this machine lacks the definitions of %s that the backup has; "
                               "`coterie repo restore DIR %.8s --node-config` puts them back",
                               counted(missing->len, "service", "services").text, b->name);
}

/* So that `doctor` does not miss a service that is later removed on purpose. */
static void settle_missing_services(void) {
        CLEANUP(options_done) struct options options;

        options_init(&options);
        options.defers_group = true;
        if (config_read(&options, config_installed(), (char[OPTIONS_REASON]){}) == 0 &&
            options.db.text[0])
                missing_services_settle(options.db.text);
}

static int restore_config(struct repo_session *s, const struct backup *b,
                          const struct config_restore *config, bool dry_run) {
        json_auto_t *result = json_pack("{s:s}", "id", b->name);
        cleanup_free char *host = cli_shown(b->info.host);
        const bool installs = !dry_run && !arg_given(s->args, "--to");

        progress_end();
        if (config_restore_write(config, result) != 0)
                return CTL_FAILED;
        if (installs)
                settle_missing_services();
        session_print(s, stdout, json_incref(result),
                      "%s the configuration that %s had in backup %.8s%s",
                      dry_run ? "would restore" : "restored", host, b->name,
                      installs ? "; restart the daemon and the runner of services, if they run" : "");
        return 0;
}

/* `config` may be NULL. */
static int restore_state(struct repo_session *s, const struct backup *b, struct snapshot *snapshot,
                         const struct config_restore *config, bool dry_run) {
        const char *database = arg_text(s->args, "--db");
        struct state state;
        uint64_t adopted = 0;
        errint_t r = snapshot_to_state(snapshot, &state, &adopted);
        if (r == -ENODATA) {
                const struct index *x = snapshot_index(snapshot);
                for (size_t i = 0; index_nth(x, i); i++) /* so that all bad ones are named */
                        (void)chunks_is_sound(s->chunks, &index_nth(x, i)->id);
                json_t *unused = json_object();
                (void)session_report_damage(s, unused);
                json_decref(unused);
                return cli_fail(
                        s->cli, CTL_FAILED,
                        "no database was made, since it would be incomplete; --to restores every file that is not named above");
        }
        if (r < 0)
                return session_fail(s);
        int exit = dry_run ? 0 : restore_database(s->cli, database, &state, adopted);
        state_done(&state);
        if (exit != 0)
                return exit;
        cleanup_free char *shown = cli_shown(database);
        json_auto_t *result = backup_json(b);
        if (config && config_restore_write(config, result) != 0)
                return cli_fail(s->cli, CTL_FAILED,
                                "the database was restored; repeat the command without --db");
        if (!dry_run)
                note_missing_services(s, b, snapshot, database);
        (void)json_object_set_new(result, "database", json_escaped(database));
        session_print(s, stdout, json_incref(result), "%s backup %.8s to the database %s: %s",
                      dry_run ? "would restore" : "restored", b->name, shown,
                      counted(b->info.inodes, "inode", "inodes").text);
        return 0;
}

int repo_command_restore(struct repo_session *s) {
        CLEANUP(snapshot_freep) struct snapshot *snapshot = NULL;
        /* Faults found while looking for the latest backup are not this one's. */
        CLEANUP(chunks_freep) struct chunks *search = chunks_new(s->repo, REPO_SYNC_NONE);
        struct backup *b = NULL;
        const char *database = arg_text(s->args, "--db");
        int exit = database ? restore_check_absent(s->cli, database) : 0;
        if (exit != 0)
                return exit;
        progress_step(s->cli, "reading the backup", 0, PROGRESS_SHARE);
        if (session_list(s) < 0 || backups_find(search, s->backups, s->args->words[1], &b) < 0 ||
            snapshot_load(s->chunks, b, &snapshot) < 0)
                return session_fail(s);
        CLEANUP(config_restore_freep) struct config_restore *config = nullptr;
        if (arg_given(s->args, "--node-config"))
                exit = config_restore_prepare(s, b, snapshot, &config);
        if (exit != 0)
                return exit;
        progress_step(s->cli, "restoring", b->info.bytes, PROGRESS_BYTES);
        const bool dry_run = arg_given(s->args, "--dry-run");
        if (database)
                return restore_state(s, b, snapshot, config, dry_run);
        if (config)
                return restore_config(s, b, config, dry_run);
        if (arg_given(s->args, "--exact"))
                return restore_exact(s, b, snapshot, dry_run);
        return restore_files(s, b, snapshot, dry_run);
}
