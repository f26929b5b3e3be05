/* metrics.c: `coterie repo metrics`. It gives a time and not an age, so that a file which is no
 * longer rewritten still raises the alert. */
#include "session.h"

#include "common/output.h"

#include <inttypes.h>
#include <unistd.h>

#define METRIC "coterie_backup_last_good_timestamp_seconds"

static int64_t last_good(const struct repo_session *s) {
        for (guint i = s->backups->len; i-- > 0;) {
                const struct backup *b = backup_at(s->backups, i);
                if (b->marks == 0 && strcmp(b->info.host, g_get_host_name()) == 0 &&
                    backup_has_its_chunks(s->chunks, b))
                        return b->info.time.sec;
        }
        return 0;
}

int repo_command_metrics(struct repo_session *s) {
        CLEANUP(output_done) struct io_file f = {0};
        const char *file = arg_text(s->args, "--to");
        int failed = output_check_local(s->cli, s->args->words[0], OUTPUT_REPOSITORY);
        if (!failed && (repo_open(s->repo, false) < 0 || session_list(s) < 0))
                failed = session_fail(s);
        /* An earlier file keeps its time. Without any, the alert could never fire. */
        if (failed && (!file || access(file, F_OK) == 0))
                return failed;
        int64_t time = failed ? 0 : last_good(s);
        if (repo_check_interrupt(s->repo) < 0)
                return session_fail(s);
        g_autofree char *text = g_strdup_printf(
                "# HELP " METRIC " When this host made its last backup without a mark.\n"
                "# TYPE " METRIC " gauge\n" METRIC " %" PRId64,
                time);
        if (!file) {
                session_print(s, stdout, json_pack("{s:I}", METRIC, (json_int_t)time), "%s", text);
                return 0;
        }
        int exit = output_begin(s->cli, &f, file, (struct io_options){.mode = 0644}, "");
        if (exit == 0 && dprintf(f.fd, "%s\n", text) < 0)
                return cli_fail(s->cli, CTL_FAILED, "%s: %s", file, strerror(errno));
        return exit ?: output_commit(s->cli, &f, file) ?: failed;
}
