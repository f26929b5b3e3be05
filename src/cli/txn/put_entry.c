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
