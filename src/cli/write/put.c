/* put.c: `coterie put`: replaces one file, optionally as a compare-and-swap. */
#include "base/io.h"
#include "commands.h"
#include "forewarn.h"
#include "mounted/mounted.h"
#include "plan/plan.h"
#include "plan/put_entry.h"
#include "receipt.h"
#include "txn/delegated.h"
#include "txn/message.h"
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
static bool is_unchanged(const struct review *review, const struct txn_entry *e) {
        CLEANUP(mounted_state_done) struct mounted_state now = {};

        if (mounted_read(review_top(review), e->path, &now) < 0 || !S_ISREG(now.node.mode))
                return false;
        struct txn_node wanted = now.node;
        wanted.content = e->node.content;
        if (e->set & TXN_SET_MODE)
                wanted.mode = e->node.mode;
        if (e->set & TXN_SET_UID)
                wanted.uid = e->node.uid;
        if (e->set & TXN_SET_GID)
                wanted.gid = e->node.gid;
        return rule_shape(review_rules(review), e->path, &wanted) == 0 &&
               hash128_equal(txn_node_state(&wanted), txn_node_state(&now.node));
}

/* A caller who is told that nothing has changed must not find a new mtime. Without --json, the file
 * is always written, and so its watchers always wake up. */
static struct cli_problem submit(const struct cli *cli, int root, struct txn_entry *e,
                                 bool *ret_changed, char **position) {
        const struct review_options options = {
                .command = PLAN_PUT, .given = e->path, .warn = forewarn};
        CLEANUP(review_freep) struct review *review = nullptr;
        struct cli_problem p = CLI_NO_PROBLEM;
        const bool compares = cli->json || cli->message;

        if (compares || e->set & TXN_SET_MODE) /* the file or the rules must be up to date */
                p = submit_try_catch_up(cli);
        if (p.exit == 0)
                p = review_open(cli, root, options, &review);
        if (p.exit == 0)
                p = put_entry_review(review, e);
        if (p.exit == 0)
                p = put_entry_inherit(review, e);
        if (p.exit != 0)
                return p;
        *ret_changed = !compares || !is_unchanged(review, e);
        if (!*ret_changed && cli->json) /* the condition may still fail */
                return submit_entries(cli, e, 1, true, nullptr);
        CLEANUP(plan_freep)
        struct plan *plan = plan_new(review, (struct plan_options){.is_step = true});
        plan_add(plan, e);
        if (!cli->json && !isatty(STDOUT_FILENO)) /* cron would mail the position */
                return plan_submit(plan);
        return receipt_submit(cli, plan, (struct receipt_place){root, e->path}, position);
}

static int cli_put(struct cli *cli) {
        struct txn_entry e = put_entry_new();
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        cleanup_free char *path = NULL;
        cleanup_fd int root = -1;
        const char *argument = cli->args.words[0];
        g_autofree char *position = nullptr;
        bool changed = false;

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
        if (exit == 0)
                exit = read_input(cli, &content);
        if (exit != 0)
                return exit;
        e.node.content = content;
        exit = cli_tell(cli, submit(cli, root, &e, &changed, &position));
        if (exit != 0)
                return exit;
        json_auto_t *report = json_pack("{s:b}", "changed", changed);
        (void)json_object_update_new(report, receipt_json(position));
        if (cli->json)
                cli_print_json(report);
        receipt_print(cli, position, !changed);
        return 0;
}

const struct cli_command command_put = COMMAND(
        "put", "PATH", cli_put, "replace a file atomically with standard input",
        .help = "Readers on all nodes see the old file or the new one. An existing file keeps "
                "its mode, owner and xattrs. If the condition fails, nothing changes and the "
                "exit status is 5. On a terminal and with --json, it prints the ID of its "
                "change, for undo --change.",
        .examples = "coterie put /etc/cluster.d/motd <motd\n"
                    "echo node1 | coterie put /etc/cluster.d/leader --if-absent --mode 0644",
        .options = OPTIONS(
                OPTION("--if-sha256 HEX", "only if the file's content has this SHA-256"),
                OPTION("--if-absent", "only if PATH does not exist"),
                OPTION_MODE("permissions, in octal"),
                OPTION("--owner USER[:GROUP]", "names or numbers; :GROUP alone keeps the user"),
                OPTION_MESSAGE, OPTION_EXPOSE, OPTION_NO_CHECK,
                OPTION("--json", "write only if the file differs, and print whether it did")));
