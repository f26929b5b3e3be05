/* put_entry.c: see put_entry.h. */
#include "put_entry.h"

#include "base/resolve.h"
#include "exposure/rights.h"
#include "mounted/mounted.h"
#include "txn/submit.h"

#include <sys/stat.h>
#include <unistd.h>

struct txn_entry put_entry_new(void) {
        const mode_t mask = umask(0);

        (void)umask(mask);
        return (struct txn_entry){
                .action = TXN_PUT,
                .set = TXN_SET_CONTENT,
                .node = {.mode = S_IFREG | (0666 & ~mask), .uid = geteuid(), .gid = getegid()}};
}

/* Leaves *ret_mode alone if the directory has no default ACL, or is missing. */
static bool mode_by_acl(int root, const char *path, uint32_t *ret_mode) {
        CLEANUP(mounted_state_done) struct mounted_state dir = {0};
        g_autofree char *parent = g_path_get_dirname(path);
        struct txn_node node = {.mode = S_IFREG | 0666};
        cleanup_free void *buffer = NULL;
        size_t len = 0;

        if (mounted_read(root, parent, &dir) < 0 || !txn_node_default_acl(&dir.node, &len) ||
            txn_node_inherit(&node, &dir.node, &buffer) < 0)
                return false;
        *ret_mode = node.mode;
        return true;
}

/* The transaction inherits the ACL itself, but can only narrow the mode. So an ACL that this node
 * sees only because it is behind must not widen it. */
struct cli_problem put_entry_inherit(const struct review *review, struct txn_entry *e) {
        const int root = review_top(review);
        uint32_t mode = 0;

        if (e->set & TXN_SET_MODE || !mode_by_acl(root, e->path, &mode))
                return CLI_NO_PROBLEM;
        const struct cli_problem p = submit_try_catch_up(review_cli(review));
        if (p.exit == 0 && mode_by_acl(root, e->path, &mode))
                e->node.mode |= mode & (e->node.mode & (S_IRGRP | S_IROTH)) >> 1;
        return p;
}

/* The mode asks for a secret, but a user who shares the directory would own it. */
static struct cli_problem refuse_teammates_file(struct review *review, const struct txn_entry *e) {
        g_autofree char *parent = g_path_get_dirname(e->path);

        if (!(e->set & TXN_SET_MODE) || e->set & TXN_SET_UID || e->node.mode & (S_IRGRP | S_IROTH))
                return CLI_NO_PROBLEM;
        const struct txn_node *directory = review_present(review, parent);
        const struct txn_node *now = review_present(review, e->path);
        if (!(directory->mode & (S_IWGRP | S_IWOTH)) || now->uid == 0 || now->uid == geteuid() ||
            now->uid == directory->uid)
                return CLI_NO_PROBLEM;
        g_autofree char *why = g_strdup_printf(
                "user %u owns it in a shared directory, and could read it despite that --mode; "
                "name the owner with --owner",
                now->uid);
        return submit_path_problem(CTL_FAILED, e->path, why);
}

/* The transaction reports a parent that is missing. */
static struct cli_problem refuse_planted(struct review *review, struct txn_entry *e) {
        g_autofree char *parent = g_path_get_dirname(e->path);

        if (e->condition != TXN_IF_ANY)
                return CLI_NO_PROBLEM;
        const struct txn_node *directory = review_present(review, parent);
        if (!resolve_is_shared(directory->mode))
                return CLI_NO_PROBLEM;
        const struct txn_node *now = review_present(review, e->path);
        if (now->mode == 0)
                e->condition = TXN_IF_ABSENT;
        if (!rights_are_planted(now, directory, geteuid(), e->node.uid))
                return CLI_NO_PROBLEM;
        g_autofree char *why =
                g_strdup_printf("user %u owns it in a sticky, world-writable "
                                "directory; remove it first, or confirm with --owner %u",
                                now->uid, now->uid);
        return submit_path_problem(CTL_FAILED, e->path, why);
}

/* Standard input has no rights of its own, but a mode that was typed says who may read it. The
 * group's bits are then meant for whichever group the place has. */
struct cli_problem put_entry_review(struct review *review, struct txn_entry *e) {
        struct txn_node typed = {.mode = e->node.mode, .uid = e->node.uid, .gid = e->node.gid};

        if (e->set & TXN_SET_MODE) {
                if (!(e->set & TXN_SET_GID))
                        typed.gid = review_shape(review, e->path, &typed).gid;
                (void)review_add(review, (struct wanted_path){.path = e->path,
                                                              .node = typed,
                                                              .brings_content = true});
        }
        const struct cli_problem p = refuse_planted(review, e);
        if (p.exit != 0)
                return p;
        return refuse_teammates_file(review, e);
}
