/* edit.c: `coterie edit`: an editor on a private copy, the services' checks, a compare-and-swap.
 * The copy is removed only when the tree has its content, or when it was not changed. */
#include "base/child.h"
#include "base/io.h"
#include "commands.h"
#include "common/command_line.h"
#include "forewarn.h"
#include "mounted/mounted.h"
#include "plan/plan.h"
#include "plan/put_entry.h"
#include "txn/delegated.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

struct edit {
        const struct cli *cli;
        const char *argument;
        struct review *review;
        struct txn_entry entry; /* owns its content */
        char *original;         /* what the tree had */
        size_t original_len;
        char *mountpoint, *directory, *copy;
};

static void edit_done(struct edit *e) {
        review_free(e->review);
        blob_unref(e->entry.node.content);
        free(e->original);
        g_free(e->mountpoint);
        g_free(e->directory);
        g_free(e->copy);
}

static int fail_file(const struct edit *e, const char *path, errint_t error) {
        return submit_fail_path(e->cli, CTL_FAILED, path, strerror(-error));
}

static int read_original(struct edit *e, int root) {
        CLEANUP(mounted_state_done) struct mounted_state item = {0};
        errint_t r = mounted_read(root, e->entry.path, &item);
        struct sha256 h;

        if (r < 0)
                return fail_file(e, e->argument, r);
        if (item.node.mode && !S_ISREG(item.node.mode))
                return submit_fail_path(e->cli, CTL_FAILED, e->argument, "not a regular file");
        e->original = xmalloc((size_t)blob_size(item.node.content) + 1);
        if (item.node.content)
                e->original_len =
                        blob_read(item.node.content, 0, e->original, blob_size(item.node.content));
        e->entry.condition = item.node.mode ? TXN_IF_SHA256 : TXN_IF_ABSENT;
        if (item.node.mode)
                e->entry.set &= ~(unsigned)(TXN_SET_MODE | TXN_SET_UID | TXN_SET_GID);
        sha256_begin(&h);
        sha256_add(&h, e->original, e->original_len);
        sha256_end(&h, e->entry.sha256);
        return 0;
}

/* In /var/tmp, a copy that could not be saved survives a reboot. It keeps the file's name, by
 * which editors choose their mode. */
static int make_copy(struct edit *e) {
        const char *base = getenv("TMPDIR");

        base = base && base[0] == '/' ? base : "/var/tmp";
        e->directory = g_build_filename(base, "coterie-edit.XXXXXX", NULL);
        if (!mkdtemp(e->directory))
                return fail_file(e, base, -errno);
        e->copy = g_strconcat(e->directory, strrchr(e->entry.path, '/'), NULL);
        cleanup_fd int fd = open(e->copy, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        errint_t r = fd < 0 ? -errno : io_write_all(fd, e->original, e->original_len);
        return r < 0 ? fail_file(e, e->copy, r) : 0;
}

/* With the editor's backup files, which may hold secrets too. */
static void remove_copy(const struct edit *e) {
        g_autoptr(GDir) directory = g_dir_open(e->directory, 0, NULL);

        for (const char *name; directory && (name = g_dir_read_name(directory));) {
                g_autofree char *path = g_build_filename(e->directory, name, NULL);
                (void)unlink(path);
        }
        (void)rmdir(e->directory);
}

/* The editor may have options, so the shell splits it. The file's name stays one argument. The
 * terminal's signals are for the editor alone. */
static bool run_editor(const struct edit *e) {
        const char *visual = getenv("VISUAL"), *editor = getenv("EDITOR");
        const char *chosen = visual && visual[0] ? visual : editor && editor[0] ? editor : "vi";
        g_autofree char *script = g_strconcat("trap : INT QUIT; ", chosen, " \"$1\"", NULL);
        const struct child c = {.argv = CHILD_ARGV("sh", "-c", script, "sh", e->copy),
                                .program = "/bin/sh"};
        pid_t pid = 0;

        errint_t r = child_start(&c, &pid);
        const sighandler_t interrupt = signal(SIGINT, SIG_IGN), quit = signal(SIGQUIT, SIG_IGN);
        const int status = r < 0 ? -1 : child_wait(pid);
        (void)signal(SIGINT, interrupt);
        (void)signal(SIGQUIT, quit);
        if (status != 0)
                (void)submit_fail_path(e->cli, 0, chosen,
                                       "the editor failed; $VISUAL or $EDITOR chooses it");
        return status == 0;
}

static errint_t read_copy(struct edit *e, bool *ret_changed) {
        cleanup_free char *text = NULL;
        size_t len = 0;
        errint_t r = io_read_file(AT_FDCWD, e->copy, LIMIT_TXN_CONTENT, &text, &len);

        *ret_changed = r < 0 || len != e->original_len || memcmp(text, e->original, len) != 0;
        g_clear_pointer(&e->entry.node.content, blob_unref);
        return r ?: blob_from_bytes(text, len, &e->entry.node.content);
}

static int send(const struct edit *e, bool dry_run) {
        CLEANUP(plan_freep)
        struct plan *plan = plan_new(e->review, (struct plan_options){.is_step = true});

        plan_add(plan, &e->entry);
        const struct cli_problem p = dry_run ? plan_dry_run(plan) : plan_submit(plan);
        if (p.exit != CTL_CONDITION)
                return cli_tell(e->cli, p);
        return submit_fail_path(
                e->cli, cli_drop(p), e->argument,
                "somebody else changed it while you were editing; their version stays");
}

static bool edits_again(const struct edit *e) {
        cleanup_free char *copy = cli_shown(e->copy);
        char answer[64];

        (void)fprintf(stderr, "Edit %s again? [Y/n] ", copy);
        const bool answered = fgets(answer, sizeof(answer), stdin);
        if (!answered || !isatty(STDIN_FILENO))
                (void)fputc('\n', stderr);
        return answered && (answer[0] == '\n' || g_ascii_tolower(answer[0]) == 'y');
}

static int keep_copy(const struct edit *e, int exit) {
        g_autofree char *base = g_build_filename(e->directory, ".coterie-original", NULL);
        cleanup_free char *copy = cli_shown(e->copy);

        if (exit != CTL_CONDITION ||
            io_replace(AT_FDCWD, base, e->original, e->original_len, (struct io_options){0}) < 0)
                return cli_fail(e->cli, exit, "your version is kept in %s", copy);
        g_autofree char *whole = g_strconcat(e->mountpoint, e->entry.path, NULL);
        g_autofree char *mine = shell_word(e->copy), *older = shell_word(base);
        g_autofree char *theirs = shell_word(whole);
        return cli_fail(e->cli, exit,
                        "your version is kept in %s; this prints both edits merged: diff3 -m %s %s "
                        "%s",
                        copy, mine, older, theirs);
}

/* An editor that dies leaves unsaved work beside the copy, in a swap or recovery file. */
static int give_up(const struct edit *e) {
        cleanup_free char *directory = cli_shown(e->directory);
        g_autoptr(GDir) files = g_dir_open(e->directory, 0, NULL);

        for (const char *name; files && (name = g_dir_read_name(files));)
                if (strcmp(name, strrchr(e->copy, '/') + 1) != 0)
                        return cli_fail(e->cli, CTL_FAILED, "the editor's files are kept in %s",
                                        directory);
        remove_copy(e);
        return CTL_FAILED;
}

static int edit(struct edit *e) {
        bool changed = false;
        int exit = 0;

        do {
                const bool succeeded = run_editor(e);
                errint_t r = read_copy(e, &changed);
                if (r < 0)
                        (void)fail_file(e, e->copy, r);
                if (r == -ENOENT || (!changed && !succeeded))
                        return give_up(e);
                if (!changed) {
                        remove_copy(e);
                        return cli_done(e->cli, "No changes.");
                }
                if (r < 0 || !succeeded)
                        return keep_copy(e, CTL_FAILED);
                exit = cli_tell(e->cli, review_check(e->review, &e->entry, 1));
        } while (exit == CTL_FAILED && edits_again(e));
        if (exit == 0)
                exit = cli_tell(e->cli, put_entry_inherit(e->review, &e->entry));
        if (exit == 0)
                exit = send(e, false);
        if (exit != 0)
                return keep_copy(e, exit);
        remove_copy(e);
        return 0;
}

/* Asks before the editor, so that nobody types a change that cannot be saved. */
static int prepare(struct edit *e, int root) {
        const struct review_options options = {
                .command = PLAN_PUT, .given = e->entry.path, .warn = forewarn};
        const struct txn_entry unknown = {.path = e->entry.path, .action = TXN_CHECK};
        struct cli_problem p = review_open(e->cli, root, options, &e->review);

        if (p.exit != 0)
                return cli_tell(e->cli, p);
        if (review_present(e->review, e->entry.path)->mode != 0) /* the options are for a new one */
                e->entry.set = TXN_SET_CONTENT;
        int exit = cli_tell(e->cli, put_entry_review(e->review, &e->entry));
        if (exit == 0)
                exit = read_original(e, root);
        if (exit == 0) /* it needs a quorum */
                exit = cli_tell(e->cli, submit_entries(e->cli, nullptr, 0, false, nullptr));
        if (exit == 0)
                exit = cli_tell(e->cli, review_check(e->review, &unknown, 1));
        return exit ?: send(e, true);
}

static int cli_edit(struct cli *cli) {
        CLEANUP(edit_done)
        struct edit e = {.cli = cli, .argument = cli->args.words[0], .entry = put_entry_new()};
        cleanup_free char *path = NULL;
        cleanup_fd int root = -1;
        const struct tree_path_options options = {.follow = true, .writes = true};
        int exit = submit_take_attributes(cli, &e.entry) ?: submit_catch_up(cli);

        if (exit == 0)
                exit = delegated_open_path(cli, e.argument, options, &root, &path);
        if (exit != 0 || !path)
                return exit;
        e.mountpoint = tree_mount_path(root);
        e.entry.path = path;
        return prepare(&e, root) ?: make_copy(&e) ?: edit(&e);
}

const struct cli_command command_edit = COMMAND(
        "edit", "PATH", cli_edit, "edit a copy of a file, check it, and save it",
        .help = "Runs $VISUAL or $EDITOR on a private copy. If the check of a service that uses "
                "the file fails, it offers to edit again. If somebody else has changed the file "
                "meanwhile, their version stays, yours is kept in the copy, and the exit status "
                "is 5.",
        .examples = "coterie edit /etc/cluster.d/nginx/nginx.conf",
        .options = OPTIONS(OPTION_MODE("permissions of a new file, in octal"),
                           OPTION("--owner USER[:GROUP]", "the owner of a new file"), OPTION_EXPOSE,
                           OPTION_NO_CHECK));
