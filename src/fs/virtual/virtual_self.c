/* virtual_self.c: symlinks that lead to another place on each node. .coterie/self: what this node says of itself. .coterie/local: the
 * directory nodes/NAME of the tree, for what shall differ from node to node and be kept: a symlink "motd -> .coterie/local/motd" is another
 * file on each. */
#include "internal.h"

#include <stdio.h>

static errint_t target(struct fs *fs, const char *before, struct enc *e) {
        struct fs_member list[FS_MEMBERS_MAX];
        char text[128];
        if (virtual_members_of(fs, list) == 0)
                return -EAGAIN; /* corosync has not said yet who we are */
        int n = snprintf(text, sizeof(text), "%s%s", before, list[0].name);
        enc_raw(e, text, (size_t)n);
        return e->err;
}

static errint_t generate_self(struct fs *fs, struct enc *e) {
        return target(fs, NODES_DIR "/", e);
}
static errint_t generate_local(struct fs *fs, struct enc *e) {
        return target(fs, "../nodes/", e);
}

const struct virtual_file virtual_self = {.name = "self", .generate = generate_self, .symlink = true};
const struct virtual_file virtual_local = {.name = "local", .generate = generate_local, .symlink = true};
