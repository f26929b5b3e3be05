/* temp_rename.c: rename, link, unlink and rmdir where a temporary name is involved.
 *
 * Only an unlink is done locally. The others wait until the file is published, and the request then
 * starts again as an ordinary request. */
#include "temp_table.h"

#include <stdio.h>

struct temp_rename_request {
        enum op_kind kind;
        struct fs_caller who;
        uint64_t ino; /* of a link */
        uint64_t parent, new_parent;
        char name[LIMIT_NAME + 1], new_name[LIMIT_NAME + 1];
        unsigned flags;
        bool publishes; /* the operation that it waits for is its own, so its failure is too */
        uint64_t epoch; /* in which it began to wait */
};

enum verdict {
        VERDICT_ORDINARY,
        VERDICT_ANSWER,     /* with `error` */
        VERDICT_WAIT,       /* for `gate` */
        VERDICT_TRANSLATED, /* ordinary, with the name that the file has in the tree */
};

struct temp_rename_attempt {
        struct fs *fs;
        struct state *state;
        struct temp_rename_request request;
        struct fs_reply *reply;
        struct timestamp now;
        errint_t error;
        struct gate *gate;
};

static struct op_name name_of(const char *text) {
        return (struct op_name){text, strlen(text)};
}

static void start_again(struct fs *fs, const struct temp_rename_request *q, struct fs_reply *r) {
        if (q->kind == OP_RENAME)
                fs_rename(fs, &q->who, q->parent, q->name, q->new_parent, q->new_name, q->flags, r);
        else if (q->kind == OP_LINK)
                fs_link(fs, &q->who, q->ino, q->new_parent, q->new_name, r);
        else
                fs_unlink(fs, &q->who, q->parent, q->name, r);
}

static void waited(struct gate *g, errint_t error) {
        cleanup_free struct temp_rename_request *q = g->ctx;
        struct fs_reply *r = gate_take_reply(g);

        if (r && error < 0 && q->publishes)
                r->ops->err(r, error == -EIO ? -EROFS : error); /* the request has not happened */
        else if (r && fs_standing(g->fs).epoch != q->epoch)
                r->ops->err(r, -ESTALE); /* its path may have changed, so the kernel looks again */
        else if (r)
                start_again(g->fs, q, r);
}

/* --- verdicts; the state's write lock is held */

static enum verdict answer(struct temp_rename_attempt *a, errint_t error) {
        a->error = error;
        return VERDICT_ANSWER;
}

static enum verdict publish_first(struct temp_rename_attempt *a, struct temp *e) {
        struct temp_rename_request *q = NEW(struct temp_rename_request);

        *q = a->request;
        q->publishes = !e->busy;
        q->epoch = fs_standing(a->fs).epoch;
        a->gate = gate_new(a->fs, a->reply, waited);
        a->gate->ctx = q;
        temp_settle(a->fs, a->state, e, a->gate, a->now);
        return VERDICT_WAIT;
}

static enum verdict translate(struct temp_rename_attempt *a, const struct temp *e) {
        (void)temp_names_aside(e->key.name, e->node->ino, a->request.name);
        return VERDICT_TRANSLATED;
}

static struct temp *find(struct temp_rename_attempt *a, uint64_t dir, const char *name) {
        return temp_review(a->fs, a->state->tree, temp_by_name(a->fs, dir, name_of(name)));
}

static bool is_unpublished(const struct temp *e) {
        return e && (e->busy || e->state == TEMP_LOCAL);
}

static bool holds_temporary_files(struct temp_rename_attempt *a, uint64_t dir) {
        bool found = false;

        temp_readdir(a->fs, a->state->tree, dir, 0, temp_note_entry, &found);
        return found;
}

static void touch_ctime(struct temp_rename_attempt *a, const struct temp *e) {
        struct op op = {.kind = OP_SETATTR, .time = a->now, .setattr.ino = e->node->ino};
        struct op_result result;

        (void)tree_apply_orphan(a->state->tree, &op, &result); /* allocates nothing */
}

static enum verdict decide_remove(struct temp_rename_attempt *a) {
        const struct temp_rename_request *q = &a->request;
        struct temp *e = find(a, q->parent, q->name);

        if (q->kind == OP_RMDIR && e && e->state != TEMP_DONE)
                return answer(a, -ENOTDIR);
        if (q->kind == OP_RMDIR)
                return holds_temporary_files(
                               a, temp_in_tree(a->state->tree, q->parent, name_of(q->name)))
                               ? answer(a, -ENOTEMPTY)
                               : VERDICT_ORDINARY;
        if (!e)
                return VERDICT_ORDINARY;
        if (e->busy || atomic_load(&e->node->temp.in_doubt))
                return publish_first(a, e);
        if (e->state == TEMP_ASIDE)
                return translate(a, e);
        touch_ctime(a, e);
        temp_drop(a->fs, a->state->tree, e);
        return answer(a, 0);
}

static enum verdict decide_link(struct temp_rename_attempt *a) {
        struct temp *e = temp_review(a->fs, a->state->tree, temp_by_ino(a->fs, a->request.ino));

        return is_unpublished(e) ? publish_first(a, e) : VERDICT_ORDINARY;
}

static enum verdict rename_in_tree(struct temp_rename_attempt *a, uint64_t target) {
        const struct temp_rename_request *q = &a->request;
        uint64_t source = temp_in_tree(a->state->tree, q->parent, name_of(q->name));
        bool replaces = !(q->flags & (RENAME_EXCHANGE | RENAME_NOREPLACE)) && source != target;

        if (!replaces || source == 0 || !holds_temporary_files(a, target))
                return VERDICT_ORDINARY;
        return answer(a, temp_dir_exists(a->state->tree, source) ? -ENOTEMPTY : -EISDIR);
}

static enum verdict decide_rename(struct temp_rename_attempt *a) {
        const struct temp_rename_request *q = &a->request;
        struct temp *from = find(a, q->parent, q->name), *to = find(a, q->new_parent, q->new_name);
        uint64_t target = temp_in_tree(a->state->tree, q->new_parent, name_of(q->new_name));
        bool plain = (q->flags & ~(unsigned)RENAME_NOREPLACE) == 0;

        if (!from && !to)
                return rename_in_tree(a, target);
        if (is_unpublished(from) || is_unpublished(to))
                return publish_first(a, is_unpublished(from) ? from : to);
        /* What is left was set aside. */
        if (to && (q->flags & RENAME_NOREPLACE))
                return answer(a, -EEXIST);
        if (from == to)
                return answer(a, 0);
        if (to || !plain)
                return answer(a, -EBUSY); /* it would hit the other node's file */
        return translate(a, from);
}

/* --- requests */

static bool run(struct temp_rename_attempt *a, const char *name, const char *new_name,
                enum verdict (*decide)(struct temp_rename_attempt *a)) {
        struct temp_rename_request *q = &a->request;

        if (g_strlcpy(q->name, name, sizeof(q->name)) > LIMIT_NAME ||
            g_strlcpy(q->new_name, new_name, sizeof(q->new_name)) > LIMIT_NAME)
                return false;
        a->now = fs_now(a->fs);
        a->state = temp_lock(a->fs);
        enum verdict verdict = decide(a);
        temp_unlock(a->fs);
        if (verdict == VERDICT_ANSWER)
                reply_err(a->reply, a->error);
        else if (verdict == VERDICT_WAIT)
                gate_pass(a->gate);
        else if (verdict == VERDICT_TRANSLATED)
                start_again(a->fs, q, a->reply);
        return verdict != VERDICT_ORDINARY;
}

bool temp_rename(struct fs *fs, const struct fs_caller *c, uint64_t parent, const char *name,
                 uint64_t new_parent, const char *new_name, unsigned flags, struct fs_reply *r) {
        if (!temp_any(fs))
                return false;
        struct temp_rename_attempt a = {.fs = fs,
                                        .reply = r,
                                        .request = {.kind = OP_RENAME,
                                                    .who = *c,
                                                    .parent = parent,
                                                    .new_parent = new_parent,
                                                    .flags = flags}};
        return run(&a, name, new_name, decide_rename);
}

bool temp_link(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t parent,
               const char *name, struct fs_reply *r) {
        if (!temp_any(fs))
                return false;
        struct temp_rename_attempt a = {
                .fs = fs,
                .reply = r,
                .request = {.kind = OP_LINK, .who = *c, .ino = ino, .new_parent = parent}};
        return run(&a, "", name, decide_link);
}

bool temp_remove(struct fs *fs, const struct fs_caller *c, enum op_kind kind, uint64_t parent,
                 const char *name, struct fs_reply *r) {
        if (!temp_any(fs))
                return false;
        struct temp_rename_attempt a = {
                .fs = fs, .reply = r, .request = {.kind = kind, .who = *c, .parent = parent}};
        return run(&a, name, "", decide_remove);
}
