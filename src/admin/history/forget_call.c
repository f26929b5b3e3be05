/* forget_call.c: see forget_call.h. The steps are the setting, its link (forget_links.h), a barrier
 * and a checkpoint. */
#include "forget_call.h"

#include "admin/audit.h"
#include "admin/caller.h"
#include "ctl/history_protocol.h"
#include "engine/scrub.h"
#include "forget_links.h"

#include <string.h>

#define SEVERITY_INFO 6u

struct forget_call {
        struct eraser *eraser;
        const struct eraser_config *config;
        struct ctl_call *call;
        struct op_caller caller;
        char request[HISTORY_FORGET_TEXT];
        bool is_linked;
};

static void finish(void *ctx, errint_t error) {
        cleanup_free struct forget_call *f = ctx;

        if (error < 0)
                cluster_fail_call(f->config->cluster, f->call, error, "");
        else
                audit_then_reply(f->config->audit, f->call, "", "");
}

static uint64_t seq_of_last_request(struct shared_state *state) {
        const struct setting_info *info =
                settings_find(HISTORY_FORGET_NAME, strlen(HISTORY_FORGET_NAME));
        const struct setting_change *change =
                tree_setting_change(shared_state_read(state)->tree, info);
        const uint64_t seq = change ? change->seq : UINT64_MAX;

        shared_state_done_read(state);
        return seq;
}

/* The request itself has made a checkpoint due, and that one is enough. */
static void on_flushed(void *ctx, const struct op_result *result) {
        struct forget_call *f = ctx;

        if (result->error < 0)
                finish(f, result->error);
        else
                engine_checkpoint_up_to(f->config->cluster->engine,
                                        seq_of_last_request(f->config->state), finish, f);
}

/* The barrier makes sure that no power cut brings the versions back on any member. A request for an
 * earlier name is followed by one for the present name, which waits for both. */
static void on_linked(void *ctx, const struct op_result *result) {
        struct forget_call *f = ctx;

        if (result->error < 0 || history_forget_until(f->request) != 0)
                finish(f, result->error);
        else
                engine_barrier(f->config->cluster->engine, on_flushed, f);
}

static void submit(struct forget_call *f, struct op op,
                   void (*done)(void *ctx, const struct op_result *result)) {
        op.caller = f->caller;
        env_system()->realtime(NULL, &op.time.sec, &op.time.nsec);
        engine_submit(f->config->cluster->engine, &op, done, f, NULL);
}

static void on_applied(void *ctx, const struct op_result *result) {
        struct forget_call *f = ctx;
        char previous[HISTORY_FORGET_TEXT];
        uint8_t id[CLUSTER_ID_SIZE];

        if (result->error < 0 || !f->is_linked ||
            !eraser_previous(f->eraser, f->request, previous)) {
                on_linked(f, result);
                return;
        }
        engine_cluster_id(f->config->cluster->engine, id);
        g_autofree char *text = forget_link_text(id, f->request, previous);
        submit(f,
               (struct op){.kind = OP_LOG,
                           .log = {.severity = SEVERITY_INFO,
                                   .tag = FORGET_LINK_TAG,
                                   .tag_len = strlen(FORGET_LINK_TAG),
                                   .text = text,
                                   .text_len = strlen(text)}},
               on_linked);
}

void forget_call_run(struct eraser *x, const struct eraser_config *config, struct ctl_call *c) {
        const char *path = ctl_call_word(c, 1);
        const char *extent = ctl_call_count(c) > 2 ? ctl_call_word(c, 2) : nullptr;
        const bool is_partial = g_strcmp0(extent, FORGET_PARTIAL) == 0;
        guint64 until = 0;

        if (extent && !is_partial &&
            !g_ascii_string_to_unsigned(extent, 10, 1, UINT64_MAX, &until, nullptr)) {
                ctl_call_fail(c, CTL_USAGE,
                              "usage: history forget PATH [SEQUENCE|" FORGET_PARTIAL "]");
                return;
        }
        struct forget_call *f = NEW(struct forget_call);
        *f = (struct forget_call){.eraser = x,
                                  .config = config,
                                  .call = c,
                                  .caller = caller_of(c),
                                  .is_linked = !config->cluster->standalone && !is_partial};
        if (until > 0)
                history_forget_text_until(until, path, f->request);
        else
                history_forget_text(env_random64(env_system()), path, f->request);
        submit(f,
               (struct op){.kind = OP_SETTING,
                           .setting = {.name = {HISTORY_FORGET_NAME, strlen(HISTORY_FORGET_NAME)},
                                       .text = f->request,
                                       .len = HISTORY_FORGET_TEXT - 1}},
               on_applied);
}
