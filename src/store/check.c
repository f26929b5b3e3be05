/* check.c: the offline check: a database, its log and its content file are opened as for reading only (a hot journal is rolled back in
 * memory), loaded and replayed as a start would, and everything that a start would notice is told, and some that it would not: SQLite's
 * own integrity, the tree's invariants, the rolling digest against one computed from scratch. */
#include "store_private.h"

#include <stdio.h>
#include <string.h>

struct checking {
        void (*fault)(void *ctx, const char *line);
        void *ctx;
        struct store_check_result *out;
};

static void tell(void *ctx, const char *line) {
        struct checking *c = ctx;
        c->out->faults++;
        c->fault(c->ctx, line);
}

static bool add_content(void *ctx, const struct tree_inode_state *in) {
        struct store_check_result *out = ctx;
        out->content_bytes += blob_size(in->content);
        out->inodes++;
        return true;
}
static bool add_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino, uint32_t mode) {
        (void)cookie;
        (void)name;
        (void)len;
        (void)ino;
        (void)mode;
        ++*(uint64_t *)ctx;
        return true;
}
struct counting_entries {
        const struct tree *tree;
        uint64_t n;
};
static bool add_entries(void *ctx, const struct tree_inode_state *in) {
        struct counting_entries *e = ctx;
        (void)tree_readdir(e->tree, in->attr.ino, 2, add_entry, &e->n); /* -ENOTDIR: none */
        return true;
}

static void check_tree(struct checking *c, const struct store_progress *progress, const struct state *state) {
        char fault[256] = "";
        struct counting_entries entries = {.tree = state->tree};
        store_show(progress, STORE_CHECK_TREE, 0, 0);
        if (tree_check(state->tree, fault, sizeof(fault)) < 0)
                tell(c, fault);
        store_show(progress, STORE_CHECK_DIGEST, 0, 0);
        struct hash128 rolling = tree_digest(state->tree);
        if (!hash128_equal(rolling, tree_digest_recompute(state->tree)))
                tell(c, "the tree's rolling digest differs from the recomputed one");
        tree_each_inode(state->tree, 0, add_content, c->out);
        tree_each_inode(state->tree, 0, add_entries, &entries);
        c->out->entries = entries.n;
        c->out->pos = state->pos;
        c->out->digest = state_digest(state);
}

void store_check_state(const struct state *state, void (*fault)(void *ctx, const char *line), void *ctx,
                       struct store_check_result *result) {
        check_tree(&(struct checking){.fault = fault, .ctx = ctx, .out = result}, NULL, state);
}

errint_t store_check(const char *path, struct disk *disk, void (*fault)(void *ctx, const char *line), void *ctx,
                     const struct store_progress *progress, struct store_check_result *ret) {
        struct store_check_result out = {0};
        struct checking c = {.fault = fault, .ctx = ctx, .out = &out};
        struct store_config config = {.path = path, .level = LEVEL_FILESYSTEM, .read_only = true, .disk = disk, .progress = progress};
        struct state state;
        state_init(&state);
        errint_t r = store_inspect(&config, &state, tell, &c, &out, out.reason, sizeof(out.reason));
        if (r == -EBADMSG)
                tell(&c, out.reason);
        else if (r == 0)
                check_tree(&c, progress, &state);
        state_done(&state);
        *ret = out;
        return r == -EBADMSG ? 0 : r;
}
