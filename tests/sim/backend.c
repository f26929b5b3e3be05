/* backend.c: what coteried gives its request layer, in virtual time. */
#include "cluster.h"
#include "history.h"
#include "variant.h"
#include "node.h"

#include <string.h>

static void submit_copy(struct node *x, struct request how, const struct op *op, void (*done)(void *, const struct op_result *), void *ctx,
                        uint64_t *ret_token) {
        struct request *q;
        struct pending_event *ev;

        if (x->dying) {
                done(ctx, &(struct op_result){.error = -EIO});
                return;
        }
        q = NEW(struct request);
        *q = how;
        q->token = ++x->next_token;
        q->done = done;
        q->ctx = ctx;
        q->fence = fence_ref(how.fence);
        q->begun = x->sim->now;
        q->frontier = history_frontier(x->sim);
        q->last_early = how.ordered ? NULL : x->sim->last_early; /* else its call began earlier */
        if (ret_token)
                *ret_token = q->token;
        if (op) {
                struct op plain = *op;
                CLEANUP(enc_done) struct enc e;

                enc_init(&e, OP_HEAD_MAX);
                plain.origin = (struct op_origin){0};
                POST(op_encode_head(&plain, &e) == 0);
                q->head_len = e.len;
                q->head = e.data;
                e.data = NULL;
                q->form = op->payload;
                q->payload = xmalloc(op->payload.len + 1);
                if (op->payload.len)
                        memcpy(q->payload, op->payload.data, op->payload.len);
        }
        ev = driver_event(REPL_REQUEST, 0);
        ev->request = q;
        driver_post(x, ev);
        driver_run(x);
}

void driver_submit(struct node *x, const struct op *op, void (*done)(void *ctx, const struct op_result *result), void *ctx,
                   uint64_t *ret_number) {
        submit_copy(x, (struct request){.kind = REQUEST_OPERATION, .ret_number = ret_number}, op, done, ctx, NULL);
}

void driver_barrier(struct node *x, void (*done)(void *ctx, const struct op_result *result), void *ctx) {
        submit_copy(x, (struct request){.kind = REQUEST_BARRIER}, NULL, done, ctx, NULL);
}

/* The request layer is linked as it ships, so its broken variants change what it submits. */
static void break_adoption(struct op *op) {
        if (repl_variant(VARIANT_TEMP_WITHOUT_BYTES))
                op->payload = (struct op_payload){0};
        if (repl_variant(VARIANT_TEMP_OVERWRITES) && op->adopt.how == ADOPT_PUBLISH) {
                op->adopt.how = ADOPT_RENAME;
                op->adopt.from_parent = op->adopt.parent;
                op->adopt.from = op->adopt.name;
        }
}

/* A write of the bytes that this node has already becomes one of the times alone. */
static void break_write(const struct node *x, struct op *op) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        uint8_t bytes[64];

        if (!repl_variant(VARIANT_SAME_BYTES_DROPPED) || op->payload.form != FORM_RAW ||
            op->payload.len == 0 || tree_content(x->state->tree, op->write.ino, &content) < 0 ||
            blob_read(content, 0, bytes, sizeof(bytes)) != op->payload.len ||
            memcmp(bytes, op->payload.data, op->payload.len) != 0)
                return;
        op->payload = (struct op_payload){0};
        op->write.n_extents = 0;
        op->write.keep = op->write.size = BLOB_KEEP_ALL;
}

static void backend_submit(void *ctx, struct op *op, struct fence *fence, unsigned flags, uint64_t reserved,
                           void (*done)(void *, const struct op_result *), void *done_ctx, uint64_t *ret_token) {
        struct node *x = ctx;

        if (reserved > 0)
                x->store->ops->release(x->store, reserved);
        if (op->kind == OP_ADOPT)
                break_adoption(op);
        if (op->kind == OP_WRITE)
                break_write(ctx, op);
        submit_copy(ctx, (struct request){.kind = REQUEST_OPERATION, .from_fs = true, .fence = fence, .flags = flags}, op, done, done_ctx,
                    ret_token);
}
static void backend_barrier(void *ctx, struct position upto, bool ordered, void (*done)(void *, const struct op_result *), void *done_ctx) {
        sim_probe(((struct node *)ctx)->sim, PROBE_BARRIER);
        submit_copy(ctx, (struct request){.kind = REQUEST_BARRIER, .from_fs = true, .flags = SUBMIT_PATIENT, .upto = upto, .ordered = ordered}, NULL, done, done_ctx, NULL);
}
static void backend_echo(void *ctx, bool is_member, unsigned flags, void (*done)(void *, const struct op_result *), void *done_ctx) {
        submit_copy(ctx, (struct request){.kind = REQUEST_ECHO, .is_member = is_member, .flags = flags}, NULL, done, done_ctx, NULL);
}
static void backend_withdraw(void *ctx, uint64_t token) {
        struct pending_event *ev = driver_event(REPL_WITHDRAW, 0);

        ev->ev.withdraw.token = token;
        driver_post(ctx, ev);
        driver_run(ctx);
}
static errint_t backend_writable(void *ctx) {
        const struct node *x = ctx;

        return (x->primary || x->settling) && !x->failed ? 0 : -EROFS;
}
static struct fs_standing backend_standing(void *ctx) {
        const struct node *x = ctx;

        return (struct fs_standing){x->primary ? x->primary_epoch : 0, x->repl ? repl_early_answers(x->repl) : 0, x->patient, false};
}
static errint_t backend_reserve(void *ctx, uint64_t bytes, bool frees) {
        struct node *x = ctx;
        errint_t e = backend_writable(x);

        return e < 0 ? e : x->store->ops->reserve(x->store, bytes, frees);
}
static void backend_release(void *ctx, uint64_t bytes) {
        struct node *x = ctx;

        x->store->ops->release(x->store, bytes);
}
static void backend_invalidate_inode(void *ctx, uint64_t ino) {
        struct node *x = ctx;

        g_hash_table_remove(x->cache, &ino);
}
static void tick(struct sim *s, void *object, uint64_t value) {
        uint64_t at;
        struct node *x = node_planned(object, &at);

        (void)value;
        if (!x || !x->up || x->tick_at != at)
                return;
        if (node_now_ms(x) < at) {
                sim_after_owned(s, 10 * SIM_MS, tick, node_plan(x, at), 0, free);
                return;
        }
        x->tick_at = 0;
        fs_tick(x->fs, node_now_ms(x));
}
static void backend_arm(void *ctx, uint64_t at_ms) {
        struct node *x = ctx;
        if (x->tick_at != 0 && x->tick_at <= at_ms)
                return;
        x->tick_at = at_ms;
        sim_after_owned(x->sim, MAX_OF(node_us_until(x, at_ms), UINT64_C(1)), tick, node_plan(x, at_ms), 0, free);
}
static void backend_realtime(void *ctx, struct timestamp *ret) {
        const struct node *x = ctx;
        int64_t ms = x->sim->cluster->clocks_agree ? (int64_t)(x->sim->now / SIM_MS) : (int64_t)node_now_ms(x) + x->clock_offset_ms;

        *ret = (struct timestamp){.sec = 1700000000 + ms / 1000, .nsec = (uint32_t)(ms % 1000 < 0 ? 0 : ms % 1000) * 1000000u};
}
static uint64_t backend_monotonic_ms(void *ctx) {
        return node_now_ms(ctx);
}
static void backend_self(void *ctx, uint32_t *ret_node, uint64_t *ret_incarnation) {
        const struct node *x = ctx;

        *ret_node = x->i + 1;
        *ret_incarnation = x->repl_config.incarnation;
}
static void backend_identify(struct op_caller *caller) {
        memcpy(caller->program, "client", 6);
}
static errint_t backend_text(void *ctx, const char *name, struct enc *e) {
        (void)ctx;
        (void)name;
        (void)e;
        return -ENOENT;
}

void driver_backend(struct node *x, struct fs_backend *ret) {
        *ret = (struct fs_backend){.submit = backend_submit,
                                   .barrier = backend_barrier,
                                   .echo = backend_echo,
                                   .withdraw = backend_withdraw,
                                   .reserve = backend_reserve,
                                   .release = backend_release,
                                   .writable = backend_writable,
                                   .standing = backend_standing,
                                   .invalidate_inode = backend_invalidate_inode,
                                   .arm = backend_arm,
                                   .realtime = backend_realtime,
                                   .monotonic_ms = backend_monotonic_ms,
                                   .self = backend_self,
                                   .identify = backend_identify,
                                   .virtual_text = backend_text,
                                   .ctx = x};
}
