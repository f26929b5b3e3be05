/* history_server.c: see admin/history.h. */
#include "history_query.h"

#include "admin/caller.h"
#include "base/thread.h"

#include <glib.h>
#include <pthread.h>

struct history_server {
        const struct cluster *cluster;
        struct history_sources sources;
        pthread_t thread;
        bool started; /* the control thread's */

        pthread_mutex_t answering; /* held while sources are in use */
        pthread_mutex_t lock;
        pthread_cond_t changed;
        GQueue calls; /* protected by lock; at most one per client */
        bool ending;  /* protected by lock */
};

static void answer_hold(const struct history_sources *s, struct ctl_call *c) {
        const bool held = strcmp(ctl_call_word(c, 0), "hold") == 0;
        const char *reply = history_hold(s->history, ctl_call_word(c, 1), held)
                                    ? "{\"changed\": true}"
                                    : "{\"changed\": false}";

        ctl_call_reply(c, CTL_OK, "", reply, strlen(reply));
}

static void answer_size(const struct history_sources *s, struct ctl_call *c) {
        g_autofree char *reply =
                g_strdup_printf("{\"bytes\": %ju}", (uintmax_t)history_size(s->history));

        ctl_call_reply(c, CTL_OK, "", reply, strlen(reply));
}

static const struct query_kind {
        const char *name;
        size_t words;
        void (*answer)(const struct history_sources *s, struct ctl_call *c);
} kinds[] = {
        {"list", 4, history_answer_list},   {"compare", 5, history_answer_compare},
        {"state", 3, history_answer_state}, {"arrivals", 4, history_answer_arrivals},
        {"known", 2, history_answer_known}, {"content", 6, history_answer_content},
        {"hold", 2, answer_hold},           {"release", 2, answer_hold},
        {"size", 1, answer_size},
};

static const struct query_kind *kind_of(const struct ctl_call *c) {
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
                if (strcmp(ctl_call_word(c, 0), kinds[i].name) == 0 &&
                    ctl_call_count(c) == kinds[i].words)
                        return &kinds[i];
        return NULL;
}

struct history_server *history_server_new(const struct cluster *cluster, struct shared_state *state,
                                          struct history *history) {
        struct history_server *s = NEW(struct history_server);

        s->cluster = cluster;
        s->sources = (struct history_sources){.state = state, .history = history};
        (void)pthread_mutex_init(&s->answering, NULL);
        (void)pthread_mutex_init(&s->lock, NULL);
        (void)pthread_cond_init(&s->changed, NULL);
        return s;
}

void history_server_set(struct history_server *s, struct history *history) {
        (void)pthread_mutex_lock(&s->answering);
        s->sources.history = history;
        (void)pthread_mutex_unlock(&s->answering);
}

/* NULL: the server ends. */
static struct ctl_call *next_call(struct history_server *s) {
        (void)pthread_mutex_lock(&s->lock);
        while (g_queue_is_empty(&s->calls) && !s->ending)
                (void)pthread_cond_wait(&s->changed, &s->lock);
        GList *link = g_queue_pop_head_link(&s->calls);
        (void)pthread_mutex_unlock(&s->lock);
        struct ctl_call *c = link ? link->data : NULL;
        free(link);
        return c;
}

static void *serve(void *server) {
        struct history_server *s = server;

        for (struct ctl_call *c; (c = next_call(s));) {
                (void)pthread_mutex_lock(&s->answering);
                kind_of(c)->answer(&s->sources, c);
                (void)pthread_mutex_unlock(&s->answering);
        }
        return NULL;
}

/* NULL ends the thread once nothing waits. */
static void post(struct history_server *s, struct ctl_call *c) {
        (void)pthread_mutex_lock(&s->lock);
        if (c) {
                GList *link = NEW(GList);
                link->data = c;
                g_queue_push_tail_link(&s->calls, link);
        }
        s->ending = !c;
        (void)pthread_cond_signal(&s->changed);
        (void)pthread_mutex_unlock(&s->lock);
}

void history_server_free(struct history_server *s) {
        if (!s)
                return;
        post(s, NULL);
        if (s->started)
                (void)pthread_join(s->thread, NULL);
        (void)pthread_cond_destroy(&s->changed);
        (void)pthread_mutex_destroy(&s->lock);
        (void)pthread_mutex_destroy(&s->answering);
        free(s);
}

/* --- forget */

struct forgetting {
        const struct cluster *cluster;
        struct ctl_call *call;
};

static void forget_done(void *ctx, errint_t error) {
        cleanup_free struct forgetting *f = ctx;

        if (error < 0)
                cluster_fail_call(f->cluster, f->call, error, "");
        else
                ctl_call_reply(f->call, CTL_OK, "", NULL, 0);
}

static void forget_flushed(void *ctx, const struct op_result *result) {
        struct forgetting *f = ctx;

        if (result->error < 0)
                forget_done(f, result->error);
        else
                engine_checkpoint(f->cluster->engine, forget_done, f);
}

/* The barrier makes sure that no power cut brings the versions back on any member. */
static void forget_applied(void *ctx, const struct op_result *result) {
        struct forgetting *f = ctx;

        if (result->error < 0)
                forget_done(f, result->error);
        else
                engine_barrier(f->cluster->engine, forget_flushed, f);
}

static void forget(const struct history_server *s, struct ctl_call *c) {
        char text[HISTORY_FORGET_TEXT];
        struct forgetting *f = NEW(struct forgetting);
        struct op op = {.kind = OP_SETTING,
                        .caller = caller_of(c),
                        .setting = {.name = {HISTORY_FORGET_NAME, strlen(HISTORY_FORGET_NAME)},
                                    .text = text,
                                    .len = sizeof(text) - 1}};

        *f = (struct forgetting){s->cluster, c};
        history_forget_text(env_random64(env_system()), ctl_call_word(c, 1), text);
        env_system()->realtime(NULL, &op.time.sec, &op.time.nsec);
        engine_submit(s->cluster->engine, &op, forget_applied, f, NULL);
}

void history_command(struct history_server *s, struct ctl_call *c) {
        if (strcmp(ctl_call_word(c, 0), "forget") == 0 && ctl_call_count(c) == 2) {
                forget(s, c);
                return;
        }
        if (!kind_of(c)) {
                ctl_call_fail(
                        c, CTL_USAGE,
                        "usage: history list|compare|state|arrivals|known|content|hold|release|"
                        "size|forget ...");
                return;
        }
        int error = s->started ? 0 : thread_start("history", serve, s, &s->thread);
        s->started = error == 0;
        if (s->started)
                post(s, c);
        else
                ctl_call_fail(c, CTL_FAILED, "the history cannot be read: %s", strerror(-error));
}
