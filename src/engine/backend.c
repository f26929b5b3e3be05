/* backend.c: the engine as the request layer's fs_backend.
 *
 * Any thread may call these functions. Those that make a request only fill it in, and pass it to
 * submit.h. */
#include "engine_internal.h"

static void backend_submit(void *ctx, struct op *op, struct fence *fence, unsigned flags,
                           uint64_t reserved, void (*done)(void *, const struct op_result *),
                           void *done_ctx, uint64_t *ret_token) {
        struct engine_request *q = submit_new_request(ctx, REQUEST_OPERATION, done, done_ctx);

        q->from_backend = true;
        q->accepted = reserved > 0;
        q->reserved = reserved;
        q->flags = flags;
        q->fence = fence_ref(fence);
        if (ret_token)
                *ret_token = q->token;
        submit_operation(ctx, q, op);
}

static void backend_barrier(void *ctx, struct position upto, bool ordered,
                            void (*done)(void *, const struct op_result *), void *done_ctx) {
        struct engine_request *q = submit_new_request(ctx, REQUEST_BARRIER, done, done_ctx);

        q->from_backend = true;
        q->flags = SUBMIT_PATIENT;
        q->upto = upto;
        q->ordered = ordered;
        submit_barrier(ctx, q);
}

static void backend_echo(void *ctx, bool is_member, unsigned flags,
                         void (*done)(void *, const struct op_result *), void *done_ctx) {
        struct engine_request *q = submit_new_request(ctx, REQUEST_ECHO, done, done_ctx);
        const struct engine *e = ctx;
        /* The machine stands still on a full disk. */
        errint_t error = e->waits_for_room ? -ENOSPC : submit_reserve(ctx, 0, true);

        q->is_member = is_member;
        q->flags = flags;
        if (error < 0)
                engine_finish(ctx, q, &(struct op_result){.error = error});
        else
                submit_barrier(ctx, q);
}

static void backend_withdraw(void *ctx, uint64_t token) {
        engine_withdraw(ctx, token);
}

static errint_t backend_reserve(void *ctx, uint64_t bytes, bool frees) {
        struct engine *e = ctx;
        errint_t error = engine_writable(e);
        return error < 0 ? error : submit_reserve(e, bytes, frees);
}

static void backend_release(void *ctx, uint64_t bytes) {
        struct engine *e = ctx;
        e->config.store->ops->release(e->config.store, bytes);
}

static errint_t backend_writable(void *ctx) {
        return engine_writable(ctx);
}

static struct fs_standing backend_standing(void *ctx) {
        const struct engine *e = ctx;
        return (struct fs_standing){engine_primary_epoch(e), atomic_load(&e->early_answers),
                                    atomic_load(&e->patient), atomic_load(&e->hides_adoptions)};
}

static void backend_arm(void *ctx, uint64_t at_ms) {
        struct engine *e = ctx;
        engine_lock(e);
        if (e->tick_at == 0 || at_ms < e->tick_at) {
                e->tick_at = MAX_OF(at_ms, 1u);
                (void)pthread_cond_signal(&e->engine_cond);
        }
        engine_unlock(e);
}

static void backend_realtime(void *ctx, struct timestamp *ret) {
        struct engine *e = ctx;
        e->config.env->realtime(e->config.env->ctx, &ret->sec, &ret->nsec);
}

static uint64_t backend_monotonic_ms(void *ctx) {
        return engine_now_ms(ctx);
}

static void backend_self(void *ctx, uint32_t *ret_node, uint64_t *ret_incarnation) {
        const struct engine *e = ctx;
        *ret_node = e->node;
        *ret_incarnation = e->config.repl.incarnation;
}

static bool backend_is_lazy(void *ctx, const struct op *op) {
        struct engine *e = ctx;

        return e->level != LEVEL_FILE && lazy_paths_expect(e->lazy.paths, e->config.state, op);
}

struct fs_backend engine_backend(struct engine *e) {
        return (struct fs_backend){
                .submit = backend_submit,
                .barrier = backend_barrier,
                .echo = backend_echo,
                .keep_lost = engine_keep_lost,
                .is_lazy = backend_is_lazy,
                .withdraw = backend_withdraw,
                .reserve = backend_reserve,
                .release = backend_release,
                .writable = backend_writable,
                .standing = backend_standing,
                .arm = backend_arm,
                .realtime = backend_realtime,
                .monotonic_ms = backend_monotonic_ms,
                .self = backend_self,
                .ctx = e,
        };
}
