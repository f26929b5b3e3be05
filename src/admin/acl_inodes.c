/* acl_inodes.c: the control command `acl-inodes`; see admin/commands.h. */
#include "admin/commands.h"

#include "base/acl.h"

#include <jansson.h>
#include <string.h>

constexpr unsigned SLICE_INODES = 4096; /* read under one hold of the tree's lock */
constexpr size_t LISTED_MAX = 262144;

struct acl_scan {
        struct shared_state *state;
        struct ctl_call *call;
        const struct tree *tree;
        json_t *inodes;
        uint64_t next_ino;
        unsigned left; /* of this slice */
};

static bool has_xattr(const struct tree *t, uint64_t ino, const char *name) {
        return tree_xattr_get(t, ino, name, strlen(name), &(const uint8_t *){}, &(size_t){}) == 0;
}

static bool visit(void *scan, const struct tree_inode_state *inode) {
        struct acl_scan *s = scan;
        const uint64_t ino = inode->attr.ino;

        if (has_xattr(s->tree, ino, ACL_ACCESS) || has_xattr(s->tree, ino, ACL_DEFAULT))
                (void)json_array_append_new(s->inodes, json_integer((json_int_t)ino));
        s->next_ino = ino + 1;
        return --s->left > 0;
}

static void answer(void *scan) {
        cleanup_free struct acl_scan *s = scan;
        json_auto_t *inodes = s->inodes = json_array();

        while (s->left == 0 && json_array_size(inodes) <= LISTED_MAX) {
                s->left = SLICE_INODES;
                s->tree = shared_state_read(s->state)->tree;
                tree_each_inode(s->tree, s->next_ino, visit, s);
                shared_state_done_read(s->state);
        }
        if (json_array_size(inodes) > LISTED_MAX) {
                ctl_call_fail(s->call, CTL_FAILED, "too many files have an ACL");
                return;
        }
        cleanup_free char *body = json_dumps(inodes, JSON_COMPACT);
        ctl_call_reply(s->call, CTL_OK, "", body, strlen(body));
}

void acl_inodes_command(const struct command_targets *t, struct ctl_call *c) {
        struct acl_scan *s = NEW(struct acl_scan);

        *s = (struct acl_scan){.state = t->state, .call = c};
        fs_flush_all(t->fs, answer, s); /* so that files under temporary names count too */
}
