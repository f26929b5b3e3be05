/* restore.c: `coterie repo restore`. */
#include "archive/config_restore.h"
#include "archive/image.h"
#include "common/progress.h"
#include "restore_exact.h"
#include "restore_files.h"

static void note_missing_services(const struct repo_session *s, const struct backup *b,
                                  struct snapshot *snapshot, const char *database) {
        g_autoptr(GPtrArray) files = nullptr;
        g_autofree char *command =
                g_strdup_printf("coterie repo restore DIR %.8s --node-config", b->name);

        (void)snapshot_read_config(snapshot, &files); /* without them, the next call warns */
        config_restore_note_missing(s->cli, files, database, command);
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

static int restore_with_config(struct repo_session *s, const struct backup *b,
                               struct snapshot *snapshot, bool dry_run) {
        g_autoptr(GPtrArray) files = nullptr;
        CLEANUP(config_restore_freep) struct config_restore *config = nullptr;
        json_auto_t *result = json_pack("{s:s}", "id", b->name);
        const errint_t error = snapshot_read_config(snapshot, &files);
        struct config_source source = {files, .selection = s->args->words + 2, .dry_run = dry_run};

        if (error == -ENODATA)
                return session_report_damage(s, result);
        if (error < 0)
                return session_fail(s);
        if (fstat(repo_fd(s->repo), &source.container) < 0)
                return cli_fail(s->cli, CTL_FAILED, "cannot examine the repository: %s",
                                strerror(errno));
        if (config_restore_prepare(s->cli, source, &config) != 0)
                return CTL_FAILED;
        if (arg_given(s->args, "--db"))
                return restore_state(s, b, snapshot, config, dry_run);
        if (config_restore_write(config, result) != 0)
                return CTL_FAILED;
        cleanup_free char *host = cli_shown(b->info.host);
        session_print(s, stdout, json_incref(result),
                      "%s the configuration that %s had in backup %.8s",
                      dry_run ? "would restore" : "restored", host, b->name);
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
        progress_step(s->cli, "restoring", b->info.bytes, PROGRESS_BYTES);
        const bool dry_run = arg_given(s->args, "--dry-run");
        if (arg_given(s->args, "--node-config"))
                return restore_with_config(s, b, snapshot, dry_run);
        if (database)
                return restore_state(s, b, snapshot, nullptr, dry_run);
        if (arg_given(s->args, "--exact"))
                return restore_exact(s, b, snapshot, dry_run);
        return restore_files(s, b, snapshot, dry_run);
}
