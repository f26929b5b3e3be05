/* temp_rename.c: rename, link, unlink and rmdir where a temporary name is involved.
 *
 * What cannot be done locally or with one OP_ADOPT waits until the file is published, and then
 * starts again as an ordinary request. */
#include "temp_table.h"

#include "base/temp_match.h"
#include "core/rule.h"
#include "write/path_use.h"

#include <stdio.h>

struct temp_rename_request {
        enum op_kind kind;
        struct fs_caller who;
        uint64_t ino; /* of a link */
        uint64_t parent, new_parent;
        char name[LIMIT_NAME + 1], new_name[LIMIT_NAME + 1];
        unsigned flags;
        bool publishes; /* the operation that it waits for is its own, so its failure is too */
};

enum verdict {
        VERDICT_ORDINARY,
        VERDICT_ANSWER,     /* with `error` */
        VERDICT_SENT,       /* the operation answers */
        VERDICT_WAIT,       /* for `gate` */
        VERDICT_TRANSLATED, /* ordinary, with the name that the file has in the tree */
};

struct temp_rename_attempt {
        struct fs *fs;
        struct state *state;
        struct temp_rename_request request;
        struct fs_reply *reply;
        struct op_caller caller;
        struct fs_guard *guard;
        struct path_use *use;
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
        a->gate = gate_new(a->fs, a->reply, waited);
        a->gate->ctx = q;
        temp_settle(a->fs, a->state, e, a->gate, a->now);
        return VERDICT_WAIT;
}

static enum verdict adopt(struct temp_rename_attempt *a, struct temp *e, enum adopt_how how) {
        struct fs_guard *guard = steal_pointer(&a->guard);
        struct path_use *use = steal_pointer(&a->use);

        temp_adopt(a->fs, a->state, e,
                   &(struct temp_target){.how = how,
                                         .dir = a->request.new_parent,
                                         .name = name_of(a->request.new_name),
                                         .caller = a->caller,
                                         .time = a->now,
                                         .reply = a->reply,
                                         .guard = guard,
                                         .use = use});
        return VERDICT_SENT;
}

static enum verdict translate(struct temp_rename_attempt *a, const struct temp *e) {
        (void)temp_names_aside(e->key.name, e->node->ino, a->request.name);
        return VERDICT_TRANSLATED;
}

static struct temp *find(struct temp_rename_attempt *a, uint64_t dir, const char *name) {
        return temp_review(a->fs, a->state->tree, temp_by_name(a->fs, dir, name_of(name)));
}

static bool is_unsettled(const struct temp *e) {
        return e && (e->busy || atomic_load(&e->node->temp.in_doubt));
}

static bool record_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                         uint32_t mode) {
        (void)cookie, (void)name, (void)len, (void)ino, (void)mode;
        *(bool *)ctx = true;
        return false;
}

static bool holds_temporary_files(struct temp_rename_attempt *a, uint64_t dir) {
        bool found = false;

        temp_readdir(a->fs, a->state->tree, dir, 0, record_entry, &found);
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
        if (is_unsettled(e))
                return publish_first(a, e);
        if (e->state == TEMP_ASIDE)
                return translate(a, e);
        touch_ctime(a, e);
        temp_drop(a->fs, a->state->tree, e);
        return answer(a, 0);
}

static enum verdict decide_link(struct temp_rename_attempt *a) {
        struct temp *e = temp_review(a->fs, a->state->tree, temp_by_ino(a->fs, a->request.ino));

        if (is_unsettled(e))
                return publish_first(a, e);
        return e && e->state == TEMP_LOCAL ? adopt(a, e, ADOPT_LINK) : VERDICT_ORDINARY;
}

static enum verdict rename_in_tree(struct temp_rename_attempt *a, uint64_t target) {
        const struct temp_rename_request *q = &a->request;
        uint64_t source = temp_in_tree(a->state->tree, q->parent, name_of(q->name));
        bool replaces = !(q->flags & (RENAME_EXCHANGE | RENAME_NOREPLACE)) && source != target;

        if (!replaces || source == 0 || !holds_temporary_files(a, target))
                return VERDICT_ORDINARY;
        return answer(a, temp_dir_exists(a->state->tree, source) ? -ENOTEMPTY : -EISDIR);
}

/* `from` is local and idle, and so is `to` if there is one. */
static enum verdict rename_local(struct temp_rename_attempt *a, struct temp *from, struct temp *to,
                                 uint64_t target) {
        const struct temp_rename_request *q = &a->request;
        struct tree *t = a->state->tree;
        bool stays =
                to || (target == 0 && temp_dir_exists(t, q->new_parent) &&
                       temp_match(tree_settings(t)->temp_names, q->new_name, a->caller.program));

        if (!stays)
                return adopt(a, from, q->flags ? ADOPT_RENAME_NOREPLACE : ADOPT_RENAME);
        if (!rule_fits_orphan(t, from->node->ino, q->new_parent, name_of(q->new_name)))
                return publish_first(a, from);
        if (to)
                temp_drop(a->fs, t, to);
        touch_ctime(a, from);
        temp_move(a->fs, from, q->new_parent, name_of(q->new_name));
        return answer(a, 0);
}

static enum verdict decide_rename(struct temp_rename_attempt *a) {
        const struct temp_rename_request *q = &a->request;
        struct temp *from = find(a, q->parent, q->name), *to = find(a, q->new_parent, q->new_name);
        uint64_t target = temp_in_tree(a->state->tree, q->new_parent, name_of(q->new_name));
        bool plain = (q->flags & ~(unsigned)RENAME_NOREPLACE) == 0;

        if (!from && !to)
                return rename_in_tree(a, target);
        if (is_unsettled(from) || is_unsettled(to))
                return publish_first(a, is_unsettled(from) ? from : to);
        if (to && (q->flags & RENAME_NOREPLACE))
                return answer(a, -EEXIST);
        if (from == to)
                return answer(a, 0);
        bool from_aside = from && from->state == TEMP_ASIDE;
        if ((to && (to->state == TEMP_ASIDE || target != 0)) || (from_aside && !plain))
                return answer(a, -EBUSY); /* it would hit the other node's file */
        if (from_aside)
                return translate(a, from);
        if (!from || !plain)
                return publish_first(a, from ? from : to);
        return rename_local(a, from, to, target);
}

/* --- requests */

static bool run(struct temp_rename_attempt *a, const char *name, const char *new_name,
                enum verdict (*decide)(struct temp_rename_attempt *a)) {
        struct temp_rename_request *q = &a->request;

        if (g_strlcpy(q->name, name, sizeof(q->name)) > LIMIT_NAME ||
            g_strlcpy(q->new_name, new_name, sizeof(q->new_name)) > LIMIT_NAME)
                return false;
        a->now = fs_now(a->fs);
        a->guard = fs_guard_new(a->fs, q->who.pid);
        if (q->new_parent != 0)
                a->use = path_use_of_call(a->fs, q->new_parent, q->parent, q->who.uid);
        a->state = temp_lock(a->fs);
        enum verdict verdict = decide(a);
        temp_unlock(a->fs);
        fs_guard_free(a->guard);
        path_use_free(a->use);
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
        fill_caller(fs, c, &a.caller);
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
        fill_caller(fs, c, &a.caller);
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
