/* eraser.c: see admin/eraser.h. */
#include "admin/eraser.h"

#include "base/hold.h"
#include "base/log.h"
#include "base/waker.h"
#include "common/lock_probe.h"
#include "common/report_text.h"
#include "core/history_settings.h"
#include "ctl/history_protocol.h"
#include "ctl/service_report.h"
#include "engine/scrub.h"
#include "forget_call.h"
#include "forget_links.h"
#include "old_copies.h"

#include <fcntl.h>
#include <glib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define STATUS_KEY   "coteried.erased"
#define RETRY_MIN_MS 10000u /* after a failure; it doubles */
#define RETRY_MAX_MS (3600u * 1000u)
#define RUNNER_MS    250   /* between checks that the awaited runner still runs */
#define REQUESTS_MAX 1024u /* that wait for a runner */
#define TEXT_MAX     1000u

struct eraser_request {
        char text[HISTORY_FORGET_TEXT];
        uint64_t seq;
        struct timestamp time;
        bool fresh; /* see ctl/history_protocol.h */
        bool has_previous;
        char previous[HISTORY_FORGET_TEXT];
};

/* What is known about the last request. */
struct eraser_outcome {
        struct eraser_request request;
        errint_t error;    /* of the last attempt to erase the store */
        uint64_t retry_ms; /* the pause after it */
        uint64_t due_ms;
        bool runner_woken, runner_answered;
        char runner_failure[TEXT_MAX], installed[TEXT_MAX];
};

struct eraser {
        struct eraser_config config;
        char *runner_bell, *runner_records;

        pthread_mutex_t lock; /* guards what follows; taken after the state's lock */
        GArray *requests;     /* for the runner, oldest first */
        struct eraser_outcome last;
        bool busy;                           /* the engine erases */
        bool follows;                        /* `last` has the request that the state has */
        char attempted[HISTORY_FORGET_TEXT]; /* for this request */
        bool settled;                        /* the published outcome is final */
};

/* Under lock. */
static void remember(struct eraser *x, const struct eraser_request *q) {
        if (x->requests->len == REQUESTS_MAX)
                g_array_remove_index(x->requests, 0);
        g_array_append_val(x->requests, *q);
        x->last = (struct eraser_outcome){.request = *q};
        x->settled = false;
        x->follows = true;
}

static void on_forget(void *ctx, const struct op *op) {
        struct eraser *x = ctx;
        struct eraser_request q = {.time = op->time, .fresh = true};

        memcpy(q.text, op->setting.text, MIN_OF(op->setting.len, sizeof(q.text) - 1));
        HOLD(&x->lock);
        q.has_previous = x->follows && strcmp(q.text, x->last.request.text) != 0;
        memcpy(q.previous, x->last.request.text, sizeof(q.previous));
        remember(x, &q);
        waker_wake(x->config.wake);
}

struct eraser *eraser_new(const struct eraser_config *config) {
        struct eraser *x = NEW(struct eraser);

        x->config = *config;
        x->runner_bell = g_build_filename(config->run_dir, RUNNER_BELL, NULL);
        x->runner_records = g_strconcat(config->cluster->db, SERVICE_RECORDS, NULL);
        (void)pthread_mutex_init(&x->lock, NULL); /* default attributes: cannot fail */
        x->requests = g_array_new(FALSE, FALSE, sizeof(struct eraser_request));
        engine_watch_forgets(config->cluster->engine, on_forget, x);
        return x;
}

void eraser_free(struct eraser *x) {
        if (!x)
                return;
        g_array_unref(x->requests);
        (void)pthread_mutex_destroy(&x->lock); /* nobody holds it */
        g_free(x->runner_records);
        g_free(x->runner_bell);
        free(x);
}

/* Under the state's lock. A start and a state transfer bring a request without its operation. */
static struct eraser_request follow_tree(struct eraser *x, const struct tree *tree) {
        const struct setting_info *info =
                settings_find(HISTORY_FORGET_NAME, strlen(HISTORY_FORGET_NAME));
        const struct setting_change *change = tree_setting_change(tree, info);
        struct eraser_request q = {.seq = UINT64_MAX};

        (void)g_strlcpy(q.text, tree_settings(tree)->history_forget, sizeof(q.text));
        if (change) {
                q.seq = change->seq;
                q.time = change->time;
        }
        HOLD(&x->lock);
        if (strcmp(q.text, x->last.request.text) != 0)
                remember(x, &q);
        x->follows = true;
        return q;
}

static struct eraser_request follow_state(struct eraser *x) {
        const struct eraser_request q = follow_tree(x, shared_state_read(x->config.state)->tree);

        shared_state_done_read(x->config.state);
        return q;
}

GArray *eraser_replaced(struct eraser *x, const struct tree *old, const struct tree *now) {
        uint8_t id[CLUSTER_ID_SIZE];

        engine_cluster_id(x->config.cluster->engine, id);
        GArray *missed = forget_links_between(tree_log(now), id, tree_settings(old)->history_forget,
                                              tree_settings(now)->history_forget);
        for (guint i = 0; i + 1 < missed->len; i++) {
                const struct forget_request *m = &g_array_index(missed, struct forget_request, i);
                struct eraser_request q = {.time = m->time};
                memcpy(q.text, m->text, sizeof(q.text));
                HOLD(&x->lock);
                remember(x, &q);
        }
        (void)follow_tree(x, now);
        waker_wake(x->config.wake);
        return missed;
}

bool eraser_previous(struct eraser *x, const char *request, char ret[HISTORY_FORGET_TEXT]) {
        HOLD(&x->lock);
        for (guint i = x->requests->len; i-- > 0;) {
                const struct eraser_request *q =
                        &g_array_index(x->requests, struct eraser_request, i);
                if (strcmp(q->text, request) != 0)
                        continue;
                memcpy(ret, q->previous, HISTORY_FORGET_TEXT);
                return q->has_previous;
        }
        return false;
}

/* --- the store */

static void on_erased(void *ctx, errint_t error) {
        struct eraser *x = ctx;
        struct eraser_outcome *o = &x->last;

        HOLD(&x->lock);
        x->busy = false;
        waker_wake(x->config.wake);
        if (error == 0 || strcmp(x->attempted, o->request.text) != 0)
                return;
        if (error != o->error && error != -EROFS) /* that has been reported */
                log_warning("store: cannot erase what was forgotten: %s; it is tried again",
                            strerror(-error));
        o->error = error;
        o->retry_ms = CLAMP(2 * o->retry_ms, RETRY_MIN_MS, RETRY_MAX_MS);
        o->due_ms = env_now_ms() + o->retry_ms;
}

static bool claim_attempt(struct eraser *x, const struct eraser_request *q) {
        HOLD(&x->lock);
        if (x->busy || env_now_ms() < x->last.due_ms)
                return false;
        x->busy = true;
        memcpy(x->attempted, q->text, sizeof(x->attempted));
        return true;
}

/* --- the runner */

enum runner { RUNNER_NONE, RUNNER_STOPPED, RUNNER_LISTENS };

static enum runner find_runner(const struct eraser *x) {
        if (lock_probe(x->runner_bell, LOCK_EX) == LOCK_IS_HELD)
                return RUNNER_LISTENS;
        return access(x->runner_records, F_OK) == 0 ? RUNNER_STOPPED : RUNNER_NONE;
}

/* Under lock. */
static void end_freshness(struct eraser *x) {
        for (guint i = 0; i < x->requests->len; i++)
                g_array_index(x->requests, struct eraser_request, i).fresh = false;
}

/* --- the outcome */

static void put(json_t *o, const char *key, const char *text) {
        (void)json_object_set_new(o, key, report_text(text)); /* fails only without memory */
}

static void put_failure(json_t *status, const char *reason) {
        put(status, "state", ERASURE_FAILED);
        put(status, "reason", reason);
}

/* The store is erased. Returns false while the runner is awaited. */
static bool describe_runner(const struct eraser_outcome *o, enum runner runner, json_t *status) {
        if (!o->runner_answered && runner == RUNNER_LISTENS)
                return false;
        put(status, "state", ERASURE_DONE);
        if (o->runner_failure[0])
                put_failure(status, o->runner_failure);
        else if (o->runner_answered)
                put(status, "installed", o->installed);
        else if (runner == RUNNER_STOPPED)
                (void)json_object_set_new(status, "runner_stopped", json_true());
        return true;
}

/* Every user can read a node's status, so it has only the random part of the request. */
static bool publish(struct eraser *x, const struct eraser_request *q, json_t *status) {
        g_autofree char *id = g_strndup(q->text, HISTORY_FORGET_NONCE);
        struct nodekeys *keys = x->config.nodekeys;

        put(status, "request", id);
        cleanup_free char *text = json_dumps(status, JSON_COMPACT);
        g_autofree char *published = nodekeys_value(keys, nodekeys_self(keys), STATUS_KEY);
        return strcmp(text, published) == 0 ||
               nodekeys_set(keys, STATUS_KEY, text, strlen(text)) == 0;
}

static int report_store(struct eraser *x, const struct eraser_request *q) {
        json_auto_t *status = json_pack("{ss}", "state", ERASURE_RUNNING);

        (void)pthread_mutex_lock(&x->lock);
        const errint_t error = x->last.error;
        const uint64_t now_ms = env_now_ms(), due_ms = x->last.due_ms;
        const bool busy = x->busy;
        (void)pthread_mutex_unlock(&x->lock);
        g_autofree char *reason = g_strconcat(strerror(-error), "; see the log there", NULL);
        if (disk_is_full(error))
                put_failure(status, "its disk has no room for a second copy of the database; "
                                    "free some space");
        else if (error == -EXDEV)
                put_failure(status, "a file of its database is a symlink or a mount point, and so "
                                    "cannot be replaced; move the files into one directory");
        else if (error < 0)
                put_failure(status, reason);
        (void)publish(x, q, status); /* the next tick tries again */
        return busy ? -1 : (int)(due_ms - MIN_OF(now_ms, due_ms));
}

static int report_runner(struct eraser *x, const struct eraser_request *q) {
        const enum runner runner = find_runner(x);
        json_auto_t *status = json_pack("{ss}", "state", ERASURE_RUNNING);

        old_copies_report(x->config.cluster->db, x->config.old_copies, status);
        (void)pthread_mutex_lock(&x->lock);
        const bool current = strcmp(x->last.request.text, q->text) == 0;
        const bool wakes = current && runner == RUNNER_LISTENS && !x->last.runner_woken;
        const bool ended = current && describe_runner(&x->last, runner, status);
        x->last.runner_woken |= wakes;
        x->settled = ended;
        if (ended)
                end_freshness(x);
        (void)pthread_mutex_unlock(&x->lock);
        if (wakes)
                (void)utimensat(AT_FDCWD, x->runner_bell, NULL, 0); /* it was there just now */
        if (publish(x, q, status) && ended)
                return -1;
        HOLD(&x->lock);
        x->settled = false;
        return RUNNER_MS;
}

static bool is_settled(struct eraser *x) {
        HOLD(&x->lock);
        return x->settled;
}

int eraser_tick(struct eraser *x) {
        struct engine *engine = x->config.cluster->engine;
        const struct eraser_request q = follow_state(x);

        if (!q.text[0])
                return -1;
        if (store_is_erased(engine_store(engine), q.text))
                return is_settled(x) ? -1 : report_runner(x, &q);
        if (claim_attempt(x, &q))
                engine_erase(engine, q.text, q.seq, on_erased, x);
        (void)pthread_mutex_lock(&x->lock);
        x->settled = false;
        (void)pthread_mutex_unlock(&x->lock);
        return report_store(x, &q);
}

/* --- commands */

static void reply(struct ctl_call *c, const json_t *answer) {
        cleanup_free char *body = json_dumps(answer, JSON_COMPACT);

        ctl_call_reply(c, CTL_OK, "", body, strlen(body));
}

static json_t *member_status(struct eraser *x, uint32_t node, const char *request) {
        g_autofree char *text = nodekeys_value(x->config.nodekeys, node, STATUS_KEY);
        json_auto_t *status = json_loads(text, 0, NULL);
        const char *id = json_string_value(json_object_get(status, "request"));

        if (id && strncmp(id, request, HISTORY_FORGET_NONCE) == 0)
                return json_incref(status);
        return json_pack("{ss}", "state", ERASURE_RUNNING);
}

static void answer_erasure(struct eraser *x, struct ctl_call *c) {
        const struct eraser_request q = follow_state(x);
        json_t *nodes = json_array();
        struct engine_status s;

        engine_status(x->config.cluster->engine, &s);
        for (size_t i = 0; i < s.repl.n_members; i++) {
                const uint32_t node = s.repl.members[i].node;
                json_t *status = s.repl.members[i].synced
                                         ? member_status(x, node, q.text)
                                         : json_pack("{ss}", "state", ERASURE_AWAY);
                (void)json_object_set_new(status, "node", json_integer(node));
                (void)json_object_set_new(status, "self",
                                          json_boolean(node == nodekeys_self(x->config.nodekeys)));
                (void)json_array_append_new(nodes, status);
        }
        json_auto_t *answer = json_pack("{sssbso}", "request", q.text, "writable",
                                        s.repl.primary && !s.store_reason[0], "nodes", nodes);
        reply(c, answer);
}

static void answer_forgotten(struct eraser *x, struct ctl_call *c) {
        json_auto_t *list = json_array();

        (void)follow_state(x);
        (void)pthread_mutex_lock(&x->lock);
        for (guint i = 0; i < x->requests->len; i++) {
                const struct eraser_request *q =
                        &g_array_index(x->requests, struct eraser_request, i);
                const json_int_t time_us =
                        CLAMP(q->time.sec, 0, INT64_MAX / 2000000) * 1000000 + q->time.nsec / 1000;
                if (q->text[0])
                        (void)json_array_append_new(list, json_pack("{sssIsb}", "request", q->text,
                                                                    "time_us", time_us, "fresh",
                                                                    q->fresh));
        }
        (void)pthread_mutex_unlock(&x->lock);
        reply(c, list);
}

/* The last request stays, for a runner that starts later. */
static void take_answer(struct eraser *x, const char *request, const char *failure,
                        const char *installed) {
        HOLD(&x->lock);
        if (!request[0] || strcmp(request, x->last.request.text) != 0)
                return;
        x->last.runner_answered = true;
        (void)g_strlcpy(x->last.runner_failure, failure, TEXT_MAX);
        (void)g_strlcpy(x->last.installed, installed, TEXT_MAX);
        if (!failure[0])
                g_array_remove_range(x->requests, 0, x->requests->len - 1);
        end_freshness(x);
        x->settled = false;
        waker_wake(x->config.wake);
}

bool eraser_command(struct eraser *x, struct ctl_call *c) {
        const char *name = ctl_call_word(c, 0);

        if (strcmp(name, "erasure") == 0 && ctl_call_count(c) == 1) {
                answer_erasure(x, c);
        } else if (strcmp(name, "forgotten") == 0 && ctl_call_count(c) == 1) {
                answer_forgotten(x, c);
        } else if (strcmp(name, "erased") == 0 && ctl_call_count(c) == 4) {
                take_answer(x, ctl_call_word(c, 1), ctl_call_word(c, 2), ctl_call_word(c, 3));
                ctl_call_reply(c, CTL_OK, "", NULL, 0);
        } else {
                return false;
        }
        return true;
}

bool eraser_forget(struct eraser *x, struct ctl_call *c) {
        if (strcmp(ctl_call_word(c, 0), "forget") != 0 || ctl_call_count(c) < 2 ||
            ctl_call_count(c) > 3)
                return false;
        (void)follow_state(x);
        forget_call_run(x, &x->config, c);
        return true;
}
