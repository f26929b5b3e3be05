/* virtual_version.c: .coterie/version: the position of the last change anywhere in the tree, "EPOCH SEQUENCE". Two equal ones: nothing
 * has changed in between. Of a part of the tree: the attribute FS_VERSION_XATTR. */
#include "internal.h"

#include <stdio.h>

/* The epoch tells histories apart: sequences of one that was left may come again. */
errint_t virtual_version_of(struct fs *fs, uint64_t ino, struct enc *e) {
        char line[64];
        uint64_t seq = 0;
        const struct state *s = shared_state_read(fs->config.state);
        struct position base = fs->base;
        errint_t r = tree_changed_below(s->tree, ino, &seq);
        shared_state_done_read(fs->config.state);
        if (r < 0)
                return -ESTALE;
        int len = snprintf(line, sizeof(line), "%llu %llu", (unsigned long long)base.epoch, (unsigned long long)(seq > 0 ? seq : base.seq));
        enc_raw(e, line, (size_t)len);
        return e->err;
}

static errint_t generate(struct fs *fs, struct enc *e) {
        char line[64];
        const struct state *s = shared_state_read(fs->config.state);
        struct position pos = s->pos;
        shared_state_done_read(fs->config.state);
        int len = snprintf(line, sizeof(line), "%llu %llu\n", (unsigned long long)pos.epoch, (unsigned long long)pos.seq);
        enc_raw(e, line, (size_t)len);
        return e->err;
}

const struct virtual_file virtual_version = {"version", 0444, generate};
