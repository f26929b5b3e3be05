/* put.c: `coterie put`: replaces one file, optionally as a compare-and-swap. */
#include "base/io.h"
#include "commands.h"
#include "forewarn.h"
#include "mounted/mounted.h"
#include "service/check.h"
#include "txn/delegated.h"
#include "txn/plan.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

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

/* Whether the file already has all that the entry would give it, as far as the rules allow. */
static int compare(const struct cli *cli, int root, const struct txn_entry *e, bool *ret_same) {
        CLEANUP(rule_shaper_freep) struct rule_shaper *rules = rule_shaper_new();
        CLEANUP(mounted_state_done) struct mounted_state now = {0};
        int exit = submit_catch_up(cli) ?: submit_load_rules(cli, rules);

        if (exit != 0 || mounted_read(root, e->path, &now) < 0 || !S_ISREG(now.node.mode))
                return exit;
        struct txn_node wanted = now.node;
        wanted.content = e->node.content;
        if (e->set & TXN_SET_MODE)
                wanted.mode = e->node.mode;
        if (e->set & TXN_SET_UID)
                wanted.uid = e->node.uid;
        if (e->set & TXN_SET_GID)
                wanted.gid = e->node.gid;
        *ret_same = rule_shape(rules, e->path, &wanted) == 0 &&
                    hash128_equal(txn_node_state(&wanted), txn_node_state(&now.node));
        return 0;
}

/* A caller who is told that nothing has changed must not find a new mtime. Without --json, the file
 * is always written, and so its watchers always wake up. */
static int submit(const struct cli *cli, int root, const struct txn_entry *e,
                  struct txn_builder *b) {
        bool same = false;
        int exit = cli->json ? compare(cli, root, e, &same) : 0;

        if (exit == 0 && !same)
                forewarn(cli, root, e, 1);
        if (exit == 0 && same)
                exit = submit_dry_run(cli, b); /* the condition may still fail */
        else if (exit == 0)
                exit = check_services(cli, e, 1) ?: submit_txn(cli, b);
        return exit ?: cli_changed(cli, !same);
}

static int cli_put(struct cli *cli) {
        struct txn_entry e = plan_put_entry();
        CLEANUP(txn_builder_done) struct txn_builder b;
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        cleanup_free char *path = NULL;
        cleanup_fd int root = -1;
        const char *argument = cli->args.words[0];

        txn_builder_init(&b);
        int exit = take_options(cli, &e);
        const bool follow = e.condition != TXN_IF_ABSENT; /* like O_EXCL */
        const struct tree_path_options options = {.follow = follow, .writes = true};
        /* The transaction fails at a symlink that this node has missed, but one that it follows may
         * be outdated. */
        if (exit == 0 && !tree_path_open_direct(cli, argument, follow, &root, &path))
                exit = submit_catch_up(cli)
                               ?: delegated_open_path(cli, argument, options, &root, &path);
        if (exit != 0 || !path)
                return exit;
        if (!path[1] || g_str_has_suffix(argument, "/"))
                return submit_fail_path(cli, CTL_FAILED, argument, strerror(EISDIR));
        e.path = path;
        exit = delegated_check_path(cli, root, path, DELEGATED_FILE);
        exit = exit ?: read_input(cli, &content) ?: plan_protect(cli, root, &e);
        exit = exit ?: plan_put_mode(cli, root, &e);
        if (exit != 0)
                return exit;
        e.node.content = content;
        errint_t r = txn_builder_add(&b, &e);
        return r < 0 ? submit_fail_path(cli, CTL_FAILED, argument, strerror(-r))
                     : submit(cli, root, &e, &b);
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
                OPTION_NO_CHECK,
                OPTION("--json", "write only if the file differs, and print whether it did")));
