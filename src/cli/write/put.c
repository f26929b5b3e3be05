/* put.c: `coterie put`: replaces one file, optionally as a compare-and-swap. */
#include "base/io.h"
#include "commands.h"
#include "mounted/mounted.h"
#include "service/check.h"
#include "txn/plan.h"
#include "txn/submit.h"

#include <glib.h>
#include <unistd.h>

static bool parse_sha256(const char *text, uint8_t ret[SHA256_SIZE]) {
        size_t n = strspn(text, "0123456789abcdefABCDEF");

        if (n != (size_t)2 * SHA256_SIZE || text[n])
                return false;
        for (size_t i = 0; i < SHA256_SIZE; i++)
                ret[i] = (uint8_t)(g_ascii_xdigit_value(text[2 * i]) * 16 +
                                   g_ascii_xdigit_value(text[2 * i + 1]));
        return true;
}

static int take_options(const struct cli *cli, struct txn_entry *e) {
        const struct arguments *a = &cli->args;
        const char *sha256 = arg_text(a, "--if-sha256");

        if (arg_count(a, "--if-sha256") + arg_count(a, "--if-absent") > 1)
                return cli_usage(cli, "give only one condition, --if-absent or --if-sha256");
        if (sha256 || arg_given(a, "--if-absent"))
                e->condition = sha256 ? TXN_IF_SHA256 : TXN_IF_ABSENT;
        if (sha256 && !parse_sha256(sha256, e->sha256))
                return cli_bad_value(cli, "--if-sha256", sha256,
                                     "64 hexadecimal digits, as sha256sum prints them");
        return submit_take_attributes(cli, e);
}

static int read_input(const struct cli *cli, struct blob **ret) {
        cleanup_free char *input = NULL;
        size_t len = 0;
        errint_t r = io_read_fd(STDIN_FILENO, LIMIT_TXN_CONTENT, &input, &len);

        if (r == 0)
                r = blob_from_bytes(input, len, ret);
        if (r == -EFBIG)
                return cli_fail(cli, CTL_FAILED,
                                "standard input is larger than the %u MiB that a transaction can "
                                "hold; nothing was changed",
                                (unsigned)(LIMIT_TXN_CONTENT / MIB));
        return r < 0 ? cli_fail(cli, CTL_FAILED, "standard input: %s", strerror(-r)) : 0;
}

struct put {
        const struct cli *cli;
        struct txn_entry wanted; /* owns its content */
        bool has_content;
};

/* Makes the entry hold only if the path is as this node shows it, and so is no symlink. */
static bool expect_same_state(int root, struct txn_entry *e) {
        CLEANUP(mounted_state_done) struct mounted_state now = {0};

        if (mounted_read(root, e->path, &now) < 0 || S_ISLNK(now.node.mode))
                return false;
        e->condition = now.node.mode ? TXN_IF_STATE : TXN_IF_ABSENT;
        e->state = txn_node_state(&now.node);
        return true;
}

/* With ret_outdated, this node may be behind, and that is set instead of failing for it. */
static int put_at(struct put *p, int root, const char *path, bool *ret_outdated) {
        const struct cli *cli = p->cli;
        const char *argument = cli->args.words[0];
        CLEANUP(txn_builder_done) struct txn_builder b;

        txn_builder_init(&b);
        if (!path[1] || g_str_has_suffix(argument, "/"))
                return submit_fail_path(cli, CTL_FAILED, argument, strerror(EISDIR));
        int exit = p->has_content ? 0 : read_input(cli, &p->wanted.node.content);
        struct txn_entry e = p->wanted;
        p->has_content = true;
        e.path = path;
        if (exit != 0 || (exit = plan_protect(cli, root, &e)) != 0)
                return exit;
        const bool guesses = ret_outdated && e.condition == TXN_IF_ANY;
        if (guesses && (*ret_outdated = !expect_same_state(root, &e)))
                return 0;
        errint_t r = txn_builder_add(&b, &e);
        if (r < 0)
                return submit_fail_path(cli, CTL_FAILED, argument, strerror(-r));
        return check_services(cli, &e, 1)
                       ?: submit_txn_if_current(cli, &b, guesses ? ret_outdated : NULL);
}

/* Usually one transaction suffices. If a symlink is involved, or the file is not as it looked, this
 * node catches up before it resolves the path. */
static int put(struct put *p) {
        const char *argument = p->cli->args.words[0];
        const bool follow = p->wanted.condition != TXN_IF_ABSENT; /* like O_EXCL */
        cleanup_free char *guessed = NULL, *path = NULL;
        cleanup_fd int first_root = -1, root = -1;
        bool outdated = !plan_locate_direct(p->cli, argument, follow, &first_root, &guessed);
        int exit = outdated ? 0 : put_at(p, first_root, guessed, &outdated);

        if (exit != 0 || !outdated)
                return exit;
        exit = submit_catch_up(p->cli) ?: plan_locate(p->cli, argument, follow, &root, &path);
        return exit != 0 || !path ? exit : put_at(p, root, path, NULL);
}

static int cli_put(struct cli *cli) {
        struct put p = {.cli = cli, .wanted = plan_put_entry()};
        const int exit = take_options(cli, &p.wanted) ?: put(&p);

        blob_unref(p.wanted.node.content);
        return exit;
}

const struct cli_command command_put = COMMAND(
        "put", "PATH", cli_put, "replace a file atomically with standard input",
        .help = "Readers on all nodes see the old file or the new one. An existing file keeps "
                "its mode, owner and xattrs. If the condition fails, nothing changes and the "
                "exit status is 5.",
        .examples = "coterie put /etc/cluster.d/motd <motd\n"
                    "echo node1 | coterie put /etc/cluster.d/leader --if-absent --mode 0644",
        .options = OPTIONS(
                OPTION("--if-sha256 HEX", "only if the file's content has this SHA-256"),
                OPTION("--if-absent", "only if PATH does not exist"),
                OPTION_MODE("permissions, in octal"),
                OPTION("--owner USER[:GROUP]", "names or numbers; :GROUP alone keeps the user"),
                OPTION_NO_CHECK));
