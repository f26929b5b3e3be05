/* restore.c: `coterie repo restore`. */
#include "archive/image.h"
#include "common/progress.h"
#include "restore_files.h"

static int restore_state(struct repo_session *s, const struct backup *b, struct snapshot *snapshot,
                         bool dry_run) {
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
        json_t *result = backup_json(b);
        (void)json_object_set_new(result, "database", json_escaped(database));
        session_print(s, stdout, result, "%s backup %.8s to the database %s: %s",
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
        progress_step(s->cli, "restoring", b->info.bytes, PROGRESS_BYTES);
        const bool dry_run = arg_given(s->args, "--dry-run");
        if (database)
                return restore_state(s, b, snapshot, dry_run);
        return restore_files(s, b, snapshot, dry_run);
}
