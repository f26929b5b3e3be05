/* check.c: `coterie check DB`: offline, through the store's own checker; the daemon is not asked. */
#include "commands.h"
#include "image.h"
#include "common/progress.h"
#include "common/times.h"

#include "base/resolve.h"
#include <inttypes.h>
#include <string.h>

struct faults {
        const struct cli *cli;
        json_t *list;
};

static void fault(void *ctx, const char *text) {
        struct faults *f = ctx;
        char quoted[1024];

        if (!f->cli->json) {
                progress_pause();
                (void)printf("%s\n", text);
                (void)fflush(stdout);
                progress_resume();
                return;
        }
        json_t *j = json_string(text);
        if (!j)
                j = json_string(log_quote(text, strlen(text), quoted, sizeof(quoted)));
        (void)json_array_append_new(f->list, j); /* an array of our own */
}

static const char *const steps[STORE_CHECK_STEPS] = {
        [STORE_CHECK_INODES] = "reading files",        [STORE_CHECK_ENTRIES] = "reading names",
        [STORE_CHECK_LOG] = "replaying the log",       [STORE_CHECK_TREE] = "checking the tree",
        [STORE_CHECK_DIGEST] = "computing the digest", [STORE_CHECK_SQLITE] = "running SQLite's integrity check"};

struct shown {
        const struct cli *cli;
        enum store_check_step step;
        bool begun;
};

static void show(void *ctx, enum store_check_step step, uint64_t done, uint64_t total) {
        struct shown *s = ctx;

        if (!s->begun || s->step != step) {
                char doing[64];
                (void)snprintf(doing, sizeof(doing), "%s (%d of %d)", steps[step], (int)step + 1, STORE_CHECK_STEPS); /* fits */
                progress_step(s->cli, doing, total, PROGRESS_SHARE);
                s->step = step;
                s->begun = true;
        }
        progress_done(done);
}

errint_t check_database(const struct cli *cli, const char *path, void (*tell)(void *ctx, const char *line), void *ctx,
                        struct store_check_result *ret) {
        struct shown shown = {.cli = cli};
        const struct store_progress progress = {.show = show, .ctx = &shown};
        return store_check(path, disk_system(), tell, ctx, &progress, ret);
}

static void print_result(const struct cli *cli, const char *path, const struct store_check_result *r, json_t *faults) {
        char digest[HASH128_TEXT];

        hash128_text(r->digest, digest);
        if (cli->json) {
                json_t *o =
                        json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:s, s:I, s:O}", "database", path, "inodes", (json_int_t)r->inodes,
                                  "entries", (json_int_t)r->entries, "content_bytes", (json_int_t)r->content_bytes, "log_records",
                                  (json_int_t)r->log_records, "epoch", (json_int_t)r->pos.epoch, "sequence", (json_int_t)r->pos.seq,
                                  "digest", digest, "faults", (json_int_t)r->faults, "lines", faults);
                cli_print_json(o);
                json_decref(o);
                return;
        }
        char position[LISTED_POSITION_TEXT];
        (void)printf("%s: %s, %s, %s of content, %s, position %s, digest %s: ",
                     path, counted(r->inodes, "inode", "inodes").text, counted(r->entries, "entry", "entries").text,
                     counted(r->content_bytes, "byte", "bytes").text, counted(r->log_records, "log record", "log records").text,
                     listed_position(r->pos, POSITION_AS_PAIR, position), digest);
        if (r->faults == 0)
                (void)printf("no errors\n");
        else
                (void)printf("%" PRIu64 " error%s\n", r->faults, r->faults == 1 ? "" : "s");
}

static int cli_check(struct cli *cli) {
        struct store_check_result r = {0};
        struct faults f = {.cli = cli};
        const char *db = cli->args.words[0];

        cleanup_free char *real = NULL;
        char why[RESOLVE_WHY];
        if (resolve_path(db, (struct resolve_options){0}, &real, why) == -EACCES) /* the store refuses too, but gives no reason */
                return cli_fail(cli, CTL_FAILED, "%s: %s", db, why);
        f.list = json_array();
        errint_t error = check_database(cli, db, fault, &f, &r);
        progress_end();
        if (error == 0)
                print_result(cli, db, &r, f.list);
        json_decref(f.list);
        if (error == -ENOENT)
                return cli_fail(cli, CTL_FAILED, "%s: no such database", db);
        if (error == -EBUSY)
                return cli_fail(cli, CTL_FAILED, "%s is in use by a running coteried; verify it with `coterie scrub`, or stop it first", db);
        if (error < 0)
                return cli_fail(cli, CTL_FAILED, "%s", r.reason); /* it names the file */
        return r.faults == 0 ? 0 : CTL_FAILED;
}

const struct cli_command command_check = COMMAND(
        "check", "DATABASE", cli_check, "check a database that is not in use",
        .help = "Checks the tree, the log, the content file and the history, and prints one line per error. The exit status is 1 if there are errors or the database cannot be checked.",
        .examples = "coterie check /var/lib/coterie/tree.db",
        .options = OPTIONS(OPTION_JSON));
