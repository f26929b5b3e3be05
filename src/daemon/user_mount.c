/* user_mount.c: see user_mount.h. */
#include "user_mount.h"

#include "base/fusermount.h"
#include "base/log.h"
#include <string.h>
#include <unistd.h>

#define OWN_TREE_WAIT_MS 10000u

errint_t user_mount_check(const struct options *o, struct fault *f) {
        if (!fusermount_is_needed())
                return 0;
        if (!o->standalone.number)
                return fault_set(f, 1, -EPERM,
                                 "only root can mount a cluster's tree; run as root, or add "
                                 "--standalone");
        if (o->dev.number || o->suid.number)
                return fault_set(f, 1, -EPERM,
                                 "only root can mount with dev or suid; remove these options");
        if (!fusermount_is_installed())
                return fault_set(f, 1, -ENOENT,
                                 "fusermount3 is not in PATH; install the package fuse3, or run "
                                 "as root");
        return 0;
}

static bool is_empty_and_roots(struct shared_state *shared) {
        const struct state *state = shared_state_read(shared);
        struct tree_usage usage;
        struct attr root;

        tree_usage(state->tree, &usage);
        bool result = usage.inodes == 1 && tree_getattr(state->tree, INO_ROOT, &root) == 0 &&
                      root.uid == 0;
        shared_state_done_read(shared);
        return result;
}

static void owner_changed(void *ctx, const struct op_result *result) {
        (void)ctx;
        if (result->error < 0)
                log_warning("cannot set the owner of the new tree: %s; restart coteried",
                            strerror(-result->error));
}

void user_mount_own_tree(struct engine *engine, struct shared_state *shared) {
        struct op op = {.kind = OP_SETATTR,
                        .caller = {.uid = geteuid(), .gid = getegid(), .pid = getpid()},
                        .setattr = {.ino = INO_ROOT,
                                    .mask = SETATTR_UID | SETATTR_GID,
                                    .uid = geteuid(),
                                    .gid = getegid()}};

        if (!fusermount_is_needed() || engine_writable(engine) < 0 || !is_empty_and_roots(shared))
                return;
        env_system()->realtime(NULL, &op.time.sec, &op.time.nsec);
        engine_submit(engine, &op, owner_changed, NULL, NULL);
        /* The mount must begin with the new owner. */
        if (!engine_quiesce(engine, OWN_TREE_WAIT_MS))
                owner_changed(NULL, &(struct op_result){.error = -ETIMEDOUT});
}
