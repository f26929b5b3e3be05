/* plan_patch.c: see plan_patch.h. */
#include "plan_patch.h"

#include "common/diff_queue.h"
#include "common/patch.h"
#include "mounted/mounted.h"
#include "txn/submit.h"

#include <string.h>

int plan_patch_check_options(const struct cli *cli) {
        if (!arg_given(&cli->args, "-p"))
                return 0;
        if (!arg_given(&cli->args, "--dry-run"))
                return cli_usage(cli, "-p needs --dry-run; after a change, use `coterie diff`");
        if (cli->json)
                return cli_usage(cli, "-p has no JSON form; give only one of -p and --json");
        return 0;
}

static struct path_state state_of(const struct txn_node *node) {
        return (struct path_state){.mode = node->mode,
                                   .uid = node->uid,
                                   .gid = node->gid,
                                   .size = blob_size(node->content),
                                   .xattrs = node->xattrs,
                                   .xattrs_len = node->xattrs_len};
}

/* A plan keeps only a digest of what it has read. Where it has read nothing, the path may lie below
 * a file that a directory replaces. */
static struct cli_problem read_old(struct mounted_cursor *cursor, const struct txn_entry *e,
                                   struct mounted_state *ret) {
        if (e->condition == TXN_IF_ABSENT)
                return CLI_NO_PROBLEM;
        const errint_t r = mounted_cursor_read(cursor, e->path, ret);
        if (r < 0)
                return submit_path_problem(CTL_FAILED, e->path, strerror(-r));
        if (!hash128_equal(txn_node_state(&ret->node), e->state))
                return submit_path_problem(CTL_CONDITION, e->path,
                                           "it was changed in the meantime; run the command again");
        return CLI_NO_PROBLEM;
}

static int print_entry(const struct cli *cli, struct patch *patch, struct mounted_cursor *cursor,
                       const struct txn_entry *e) {
        CLEANUP(mounted_state_done) struct mounted_state old = {};
        const int exit = cli_tell(cli, read_old(cursor, e, &old));
        struct txn_node new = e->node;

        if (exit != 0)
                return exit;
        if (S_ISREG(new.mode) && !(e->set & TXN_SET_CONTENT))
                new.content = old.node.content;
        if (mounted_same(&old.node, &new)) /* only its time changes */
                return 0;
        const struct path_state a = state_of(&old.node), b = state_of(&new);
        return patch_add(patch, (struct patch_side){e->path, &a, old.node.content},
                         (struct patch_side){e->path, &b, new.content},
                         blob_equal(old.node.content, new.content));
}

int plan_patch_print(struct cli *cli, int root, struct plan *plan) {
        if (!arg_given(&cli->args, "-p"))
                return 0;
        CLEANUP(mounted_cursor_done) struct mounted_cursor cursor = {.root = root};
        g_autoptr(GArray) entries = plan_entries(plan);
        struct patch *patch = patch_begin(cli);
        int exit = 0;

        diff_queue_begin(cli);
        for (guint i = 0; exit == 0 && i < entries->len; i++)
                exit = print_entry(cli, patch, &cursor,
                                   &g_array_index(entries, struct txn_entry, i));
        patch_end(patch);
        return diff_queue_end(exit);
}
