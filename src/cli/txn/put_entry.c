/* put_entry.c: the entry of a transaction that replaces one file; see plan.h. */
#include "base/resolve.h"
#include "mounted/mounted.h"
#include "plan.h"
#include "submit.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

struct txn_entry plan_put_entry(void) {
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
int plan_put_mode(const struct cli *cli, int root, struct txn_entry *e) {
        uint32_t mode = 0;

        if (e->set & TXN_SET_MODE || !mode_by_acl(root, e->path, &mode))
                return 0;
        int exit = submit_catch_up(cli);
        if (exit == 0 && mode_by_acl(root, e->path, &mode))
                e->node.mode |= mode & (e->node.mode & (S_IRGRP | S_IROTH)) >> 1;
        return exit;
}

int plan_protect(const struct cli *cli, int root, struct txn_entry *e) {
        cleanup_fd int parent = -1;
        const char *name = "";
        struct stat dir;
        struct stat st;

        /* The transaction reports a parent that is missing. */
        if (e->condition != TXN_IF_ANY || mounted_parent(root, e->path, &parent, &name) < 0 ||
            fstat(parent, &dir) < 0 || !resolve_is_shared(dir.st_mode))
                return 0;
        if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) < 0) {
                e->condition = TXN_IF_ABSENT;
                return 0;
        }
        if (st.st_uid == dir.st_uid || st.st_uid == geteuid() || st.st_uid == e->node.uid)
                return 0;
        g_autofree char *why = g_strdup_printf(
                "user %u owns it in a sticky, world-writable directory; remove it first, or confirm with --owner %u",
                st.st_uid, st.st_uid);
        return submit_fail_path(cli, CTL_FAILED, e->path, why);
}
