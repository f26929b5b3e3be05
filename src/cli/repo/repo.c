/* repo.c: `coterie repo`: opens the repository and runs a subcommand. */
#include "commands.h"
#include "session.h"

#include "archive/config_restore.h"
#include "archive/owner_options.h"
#include "common/interrupt.h"
#include "common/output.h"
#include "common/progress.h"
#include "plan/review.h"
#include "txn/message.h"
#include "write/exclude_options.h"

#include <linux/magic.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/vfs.h>

static int repo_command_init(struct repo_session *s) {
        cleanup_free char *shown = cli_shown(s->args->words[0]);
        const errint_t r = repo_init(s->repo);
        if (r == -ECANCELED)
                return CTL_FAILED;
        if (r < 0)
                return session_fail(s);
        session_print(s, stdout,
                      json_pack("{s:o, s:i}", "repository", json_escaped(s->args->words[0]),
                                "format", REPO_VERSION),
                      "created the repository %s", shown);
        return 0;
}

static void warn(void *ctx, const char *text) {
        (void)cli_fail(ctx, 0, "%s", text);
}

/* Backups hold every secret of the tree, and count on a private directory. */
static bool accepts_open(void *ctx, int directory) {
        const struct cli *cli = ctx;
        const struct review_options options = {.command = PLAN_REPOSITORY,
                                               .shown_top = cli->repository};
        CLEANUP(review_freep) struct review *review = nullptr;

        if (cli_tell(cli, review_open(cli, directory, options, &review)) != 0)
                return false;
        review_skip_top(review, &(struct txn_node){.mode = S_IFDIR | S_IRWXU});
        review_add_any_file(review);
        return cli_tell(cli, review_check(review, nullptr, 0)) == 0;
}

/* FUSE filesystems, such as sshfs, ignore syncfs(2). */
static enum repo_sync sync_level(const struct arguments *a) {
        struct statfs fs;

        if (!arg_given(a, "--sync-level") && statfs(a->words[0], &fs) == 0 &&
            (uint32_t)fs.f_type == FUSE_SUPER_MAGIC)
                return REPO_SYNC_FILE;
        return (enum repo_sync)arg_number(a, "--sync-level");
}

static bool changes_repository(int (*command)(struct repo_session *s)) {
        return command == repo_command_init || command == repo_command_backup ||
               command == repo_command_import || command == repo_command_prune ||
               command == repo_command_forget;
}

static int run(struct repo_session *s, int (*command)(struct repo_session *s)) {
        struct repo_hooks hooks = {.interrupted = interrupted,
                                   .warn = warn,
                                   .progress = progress_done,
                                   .accepts_open = accepts_open,
                                   .ctx = s->cli};

        if (changes_repository(command))
                hooks.guard = s->cli->write_guard;
        CLEANUP(repo_freep) struct repo *repo = repo_new(s->args->words[0], &hooks);
        CLEANUP(chunks_freep) struct chunks *chunks = chunks_new(repo, sync_level(s->args));
        s->repo = repo;
        s->chunks = chunks;

        interrupt_catch();
        ctl_gives_up = NULL; /* an interrupted backup still has to release the daemon's image */
        (void)signal(SIGXFSZ, SIG_IGN);
        bool exclusive = command == repo_command_forget ||
                         (command == repo_command_prune && !arg_given(s->args, "--dry-run"));
        bool opens = command != repo_command_init && command != repo_command_metrics;
        int exit = opens && repo_open(repo, exclusive) < 0 ? session_fail(s) : command(s);
        if (s->backups)
                g_array_unref(steal_pointer(&s->backups));
        s->repo = NULL;
        s->chunks = NULL;
        return exit;
}

enum verb {
        INIT,
        BACKUP,
        LIST,
        DIFF,
        RESTORE,
        VERIFY,
        PRUNE,
        EXPORT,
        IMPORT,
        LS,
        CAT,
        FORGET,
        METRICS
};

static const char *restore_mistake(const struct arguments *a) {
        const bool database = arg_given(a, "--db");
        const bool exact = arg_given(a, "--exact");
        const bool config = arg_given(a, "--node-config");

        if (exact && (database || config))
                return "--exact restores into the running tree; leave out --db and --node-config";
        if (exact && a->n != 3)
                return "--exact needs one PATH; / is the whole tree";
        if (!exact && (arg_given(a, "--exclude") || arg_given(a, "--exclude-from")))
                return "only --exact can exclude paths";
        if (!exact && arg_given(a, "-m"))
                return "only --exact can record a message";
        if (database && arg_given(a, "--to") && !config)
                return "give either --to or --db";
        if (!database && !exact && !config && !arg_given(a, "--to"))
                return "give either --to or --db, or --exact or --node-config";
        if (database && (a->n > 2 || (arg_given(a, "--overwrite") && !config)))
                return "--db restores the whole tree into a new database";
        if (database && arg_given(a, "--owner-names"))
                return "--db keeps the ids of owners; --owner-names needs --to";
        if (config && arg_given(a, "--owner-names"))
                return "--node-config restores no owners; leave out --owner-names";
        return nullptr;
}

static int check_name(const struct cli *cli) {
        const char *name = arg_text(&cli->args, "--name");
        const char *mistake = name ? index_name_mistake(name) : nullptr;

        if (!mistake)
                return 0;
        cleanup_free char *shown = cli_shown(name);
        return cli_fail(cli, CTL_USAGE, "a backup cannot be named %s: %s", shown, mistake);
}

static int cli_repo(struct cli *cli) {
        static int (*const commands[])(struct repo_session *s) = {
                repo_command_init,    repo_command_backup, repo_command_list,  repo_command_diff,
                repo_command_restore, repo_command_verify, repo_command_prune, repo_command_export,
                repo_command_import,  repo_command_ls,     repo_command_cat,   repo_command_forget,
                repo_command_metrics};
        const struct arguments *a = &cli->args;

        if (a->command->id == RESTORE && restore_mistake(a))
                return cli_usage(cli, restore_mistake(a));
        if (a->command->id == DIFF && arg_given(a, "--live") && a->n > 2)
                return cli_usage(cli, "--live compares one backup with the running tree");
        if (owner_options_check(cli) != 0 || check_name(cli) != 0)
                return CTL_USAGE;
        const char *const paths[] = {a->words[0], arg_text(a, "--to"), arg_text(a, "--db"),
                                     a->command->id == EXPORT ? a->words[1] : NULL};
        /* A timer with a remote name for its repository must still get its metric. */
        for (size_t i = a->command->id == METRICS; i < ARRAY_LEN(paths); i++)
                if (output_check_local(cli, paths[i], OUTPUT_REPOSITORY) != 0)
                        return CTL_FAILED;
        cli->repository = a->words[0];
        return run(&(struct repo_session){.cli = cli, .args = a}, commands[a->command->id]);
}

#define SYNC_LEVEL                                                                                 \
        OPTION("--sync-level LEVEL",                                                               \
               "none, filesystem for one syncfs, or file for an fsync of every chunk and "         \
               "directory, the default on FUSE",                                                   \
               .fallback = "filesystem", .valid = "none, filesystem, file")
#define KEEP(name, text) OPTION("--keep-" name " N", text, POSITIVE_COUNT, .max = UINT32_MAX)

const struct cli_command command_repo = COMMAND(
        "repo", NULL, NULL, "manage incremental backups in a repository",
        .help = "A repository is a directory that only its owner can read. Several nodes may "
                "share it. Only backup, diff --live and restore --exact need the daemon. An ID is "
                "a prefix of an id that list shows, a backup's name, or latest.",
        .examples = "coterie repo init /var/backups/coterie\n"
                    "coterie repo backup /var/backups/coterie\n"
                    "coterie repo restore /var/backups/coterie latest --to /var/backups/restored\n"
                    "coterie repo prune /var/backups/coterie --keep-hourly 24 --keep-daily 7",
        .options = OPTIONS(OPTION_JSON),
        .subcommands = SUBCOMMANDS(
                COMMAND("init", "DIR", cli_repo, "create a repository in a new or empty directory",
                        .options = OPTIONS(OPTION(
                                "--expose", "go on even if other users can read the directory")),
                        .id = INIT),
                COMMAND("backup", "DIR", cli_repo,
                        "save the tree and this node's configuration; only new chunks are written",
                        .options = OPTIONS(
                                OPTION("--name NAME",
                                       "give it a name, which serves as its ID; prune keeps it"),
                                SYNC_LEVEL),
                        .id = BACKUP),
                COMMAND("list", "DIR", cli_repo, "list the backups, oldest first", .id = LIST),
                COMMAND("diff", "DIR [[ID] ID]", cli_repo,
                        "paths added (+), removed (-), or changed in content (M), type (T) or metadata (U); by default, what the latest backup changed",
                        .options = OPTIONS(
                                OPTION("--live", "compare the backup with the running tree")),
                        .id = DIFF),
                COMMAND("ls", "DIR ID [PATH]", cli_repo,
                        "list a backup's files, or those below PATH", .id = LS),
                COMMAND("cat", "DIR ID PATH", cli_repo, "print a file of a backup", .id = CAT),
                COMMAND("restore", "DIR ID [PATH…]", cli_repo, "restore a backup",
                        .options = OPTIONS(
                                OPTION("--to DIRECTORY",
                                       "as files: these paths of the tree, or all"),
                                OPTION("--overwrite",
                                       "replace existing files in DIRECTORY, or of --node-config"),
                                OPTION("--exact",
                                       "make one PATH of the running tree as it was, and delete "
                                       "newer files; undo takes it back"),
                                EXCLUDE_OPTIONS, OPTION_MESSAGE,
                                OPTION_YES(
                                        "with --exact, also delete in the whole tree, and replace "
                                        "paths that have no history; with --node-config, trust "
                                        "another user's repository"),
                                OPTION_EXPOSE,
                                OPTION("--dry-run", "only show what would be restored"),
                                OPTION("--numeric-owner", "restore owners by id (the default)"),
                                OPTION("--owner-names",
                                       "restore owners by name, where the name exists here"),
                                OPTION("--db FILE", "as a new database, like coterie restore"),
                                OPTION_NODE_CONFIG),
                        .id = RESTORE),
                COMMAND("verify", "DIR", cli_repo, "read and check every chunk of every backup",
                        .options = OPTIONS(
                                OPTION("--order ORDER",
                                       "index, inode, or auto, which times a sample of each",
                                       .fallback = "auto", .valid = "index, inode, auto"),
                                OPTION("--verbose", "name each chunk on standard error")),
                        .id = VERIFY),
                COMMAND("prune", "DIR", cli_repo,
                        "remove unused chunks, and the unnamed backups of each tree and host that no --keep option keeps, if any is given",
                        .options = OPTIONS(
                                KEEP("last", "the newest N"),
                                KEEP("hourly",
                                     "the newest of each of the last N hours that have one"),
                                KEEP("daily", "likewise for days"), KEEP("weekly", "for weeks"),
                                KEEP("monthly", "for months"), KEEP("yearly", "for years"),
                                OPTION("--dry-run", "only show what would be removed")),
                        .id = PRUNE),
                COMMAND("forget", "DIR ID", cli_repo, "remove one backup; prune frees its chunks",
                        .options = OPTIONS(
                                OPTION_YES("also remove a named backup that is given by its id")),
                        .id = FORGET),
                COMMAND("metrics", "DIR", cli_repo,
                        "print the time of this host's last good backup, for Prometheus",
                        .options = OPTIONS(OPTION("--to FILE", "replace FILE with it instead")),
                        .id = METRICS),
                COMMAND("export", "DIR TARGET", cli_repo,
                        "write all backups as one stream to a new file, a device, or - for standard output",
                        .options = OPTIONS(OPTION_COMMIT_BYTES, OPTION_OVERWRITE_DEVICE),
                        .id = EXPORT),
                COMMAND("import", "DIR SOURCE", cli_repo,
                        "add the complete backups of an exported stream, even if it is truncated",
                        .options = OPTIONS(SYNC_LEVEL), .id = IMPORT)),
        .hint = {"ID", .words = "latest"}, .syntax = SYNTAX_DASH | SYNTAX_NO_DASH_VALUES);
