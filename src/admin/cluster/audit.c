/* audit.c: see admin/audit.h.
 *
 * Operations are seen under the state's write lock, where nothing may be submitted or written. So a
 * line is queued there, and written by whoever comes first: the command that is about to answer, or
 * the main thread. */
#include "admin/audit.h"

#include "audit_text.h"
#include "base/env.h"
#include "base/hold.h"
#include "base/log.h"
#include "base/waker.h"
#include "core/clusterlog.h"

#include <sys/stat.h>
#include <unistd.h>

#define SEVERITY_NOTICE 5u
#define WAITING_MAX     256u /* lines that only the daemon's log has so far */
#define RETRY_MS        1000
#define CONF_NAME       "corosync.conf"
#define FORCED          "forced a quorum without "

struct audit_line {
        struct audit *audit;
        struct op_caller caller;
        struct timestamp time;
        char *deed;
        char text[LIMIT_LOG_TEXT + 1]; /* with the author; empty until the daemon's log has it */
};

struct audit_reply {
        struct ctl_call *call;
        char *message, *body;
};

struct audit {
        const struct cluster *cluster;
        int wake;

        /* protected by the state's write lock: */
        struct settings settings;
        struct attr conf;   /* the tree's corosync.conf; zeros: it has none */
        GPtrArray *members; /* as audit_text_nodes gave them last; may be NULL */

        pthread_mutex_t lock;
        /* protected by lock: */
        GQueue lines;    /* struct audit_line that are not submitted, oldest first */
        GQueue replies;  /* struct audit_reply, which wait until nothing is busy */
        unsigned busy;   /* submitted lines, and threads in write_lines */
        int32_t forcer;  /* the process that has forced a quorum, until the node is writable */
        bool is_forcing; /* so `forcer` is set */
};

static void line_free(void *line) {
        g_free(((struct audit_line *)line)->deed);
        free(line);
}

static void queue_line(struct audit *a, struct audit_line *x) {
        HOLD(&a->lock);

        x->audit = a;
        g_queue_push_tail(&a->lines, x);
        waker_wake(a->wake);
}

/* Takes `deed`, which may be NULL. */
static void add_line(struct audit *a, const struct op_caller *caller, char *deed) {
        if (!deed)
                return;
        struct audit_line *x = NEW(struct audit_line);
        x->caller = *caller;
        x->deed = deed;
        env_system()->realtime(nullptr, &x->time.sec, &x->time.nsec);
        queue_line(a, x);
}

static bool is_audit_tag(const char *tag, size_t len) {
        return len == strlen(AUDIT_TAG) && memcmp(tag, AUDIT_TAG, len) == 0;
}

/* --- operations */

static bool is_administrator(uint32_t uid) {
        return uid == 0 || uid == geteuid();
}

/* The nodes of the tree's corosync.conf, if that has changed and can be read; else NULL. */
static GPtrArray *read_changed_conf(struct audit *a, const struct tree *tree) {
        CLEANUP(blob_unrefp) struct blob *content = nullptr;
        const struct attr before = a->conf;
        uint64_t ino = 0;

        if (tree_lookup(tree, INO_ROOT, CONF_NAME, strlen(CONF_NAME), &ino) < 0 ||
            tree_getattr(tree, ino, &a->conf) < 0)
                a->conf = (struct attr){};
        if ((a->conf.ino == before.ino && a->conf.content_seq == before.content_seq) ||
            !S_ISREG(a->conf.mode) || !is_administrator(a->conf.uid) ||
            tree_content(tree, ino, &content) < 0)
                return nullptr;
        return audit_text_nodes(content);
}

static void read_tree(struct audit *a, const struct tree *tree) {
        a->settings = *tree_settings(tree);
        a->conf = (struct attr){};
        g_clear_pointer(&a->members, g_ptr_array_unref);
        a->members = read_changed_conf(a, tree);
}

static bool is_own_forced_quorum(const struct audit *a, const struct clusterlog_entry *e) {
        return e->node == a->cluster->net->ops->node_id(a->cluster->net) &&
               is_audit_tag(e->tag, e->tag_len) &&
               memmem(e->text, e->text_len, ": " FORCED, strlen(": " FORCED));
}

static bool has_line(const struct clusterlog *log, const struct clusterlog_entry *line) {
        for (size_t i = 0; i < clusterlog_count(log); i++) {
                const struct clusterlog_entry *e = clusterlog_at(log, i);
                if (e->node == line->node && is_audit_tag(e->tag, e->tag_len) &&
                    e->text_len == line->text_len && memcmp(e->text, line->text, e->text_len) == 0)
                        return true;
        }
        return false;
}

/* The other lines of a side that has lost tell of changes that were discarded with them. */
static void repeat_forced_quorums(struct audit *a, const struct clusterlog *old,
                                  const struct clusterlog *log) {
        for (size_t i = 0; i < clusterlog_count(old); i++) {
                const struct clusterlog_entry *e = clusterlog_at(old, i);
                if (!is_own_forced_quorum(a, e) || has_line(log, e))
                        continue;
                struct audit_line *x = NEW(struct audit_line);
                x->caller =
                        (struct op_caller){.uid = e->uid, .pid = e->pid, .facts.login = e->login};
                x->time = e->last;
                memcpy(x->text, e->text, MIN_OF(e->text_len, sizeof(x->text) - 1));
                queue_line(a, x);
        }
}

void audit_replaced(struct audit *a, const struct tree *old, const struct tree *tree) {
        read_tree(a, tree);
        repeat_forced_quorums(a, tree_log(old), tree_log(tree));
}

/* Whether a command has just made it on this node. The daemon itself sets up a new profile. */
static bool is_audited(const struct audit *a, const struct op *op) {
        return op->origin.node == a->cluster->net->ops->node_id(a->cluster->net) &&
               engine_primary_epoch(a->cluster->engine) != 0 && op->caller.pid != getpid() &&
               is_administrator(op->caller.uid);
}

void audit_applied(struct audit *a, const struct engine_operation *o) {
        const struct op *op = o->op;

        if (!o->changes || o->changes->n == 0)
                return;
        g_autoptr(GPtrArray) members = read_changed_conf(a, o->tree);
        g_autofree char *deed = audit_text_rule(op);
        if (op->kind == OP_SETTING) {
                deed = audit_text_setting(op, &a->settings, tree_settings(o->tree));
                a->settings = *tree_settings(o->tree);
        } else if (members && !deed && is_administrator(op->caller.uid)) {
                deed = audit_text_members(a->members, members);
                g_clear_pointer(&a->members, g_ptr_array_unref);
                a->members = g_steal_pointer(&members);
        }
        if (deed && is_audited(a, op))
                add_line(a, &op->caller, g_steal_pointer(&deed));
}

struct audit *audit_new(const struct cluster *cluster, struct shared_state *state, int wake) {
        struct audit *a = NEW(struct audit);

        a->cluster = cluster;
        a->wake = wake;
        (void)pthread_mutex_init(&a->lock, nullptr);
        read_tree(a, shared_state_read(state)->tree);
        shared_state_done_read(state);
        return a;
}

void audit_free(struct audit *a) {
        if (!a)
                return;
        g_queue_clear_full(&a->lines, line_free);
        g_clear_pointer(&a->members, g_ptr_array_unref);
        (void)pthread_mutex_destroy(&a->lock);
        free(a);
}

/* --- writing */

bool audit_is_line(const struct op *op) {
        return op->kind == OP_LOG && is_audit_tag(op->log.tag, op->log.tag_len);
}

static GQueue take_replies_if_last(struct audit *a) {
        HOLD(&a->lock);
        const GQueue due = a->replies;

        if (--a->busy > 0)
                return (GQueue)G_QUEUE_INIT;
        g_queue_init(&a->replies);
        return due;
}

static void end_work(struct audit *a) {
        GQueue due = take_replies_if_last(a);

        for (struct audit_reply *r; (r = g_queue_pop_head(&due));) {
                ctl_call_reply(r->call, CTL_OK, r->message, r->body, strlen(r->body));
                g_free(r->message);
                g_free(r->body);
                free(r);
        }
}

static void keep_for_later(struct audit *a, struct audit_line *x) {
        HOLD(&a->lock);

        if (a->lines.length < WAITING_MAX)
                g_queue_push_tail(&a->lines, x);
        else
                line_free(x);
}

/* If the outcome was unknown, the cluster log counts the same text again as a repetition. */
static void on_submitted(void *line, const struct op_result *result) {
        struct audit_line *x = line;
        struct audit *a = x->audit;

        if (result->error < 0)
                keep_for_later(a, x);
        else
                line_free(x);
        end_work(a);
}

static void write_to_own_log(struct audit_line *x) {
        g_autofree char *author = audit_text_author(&x->caller);
        g_autofree char *whole = g_strdup_printf("%s: %s", author, x->deed);
        size_t len = 0;

        (void)clusterlog_make_text(whole, strlen(whole), x->text, &len); /* a long one is cut */
        x->text[len] = '\0';
        log_always(LOG_LEVEL_NOTICE, "audit: %s", x->text);
}

static void submit_line(struct audit *a, struct audit_line *x) {
        const struct op op = {.kind = OP_LOG,
                              .caller = x->caller,
                              .time = x->time,
                              .log = {.severity = SEVERITY_NOTICE,
                                      .tag = AUDIT_TAG,
                                      .tag_len = strlen(AUDIT_TAG),
                                      .text = x->text,
                                      .text_len = strlen(x->text)}};

        (void)pthread_mutex_lock(&a->lock);
        a->busy++;
        (void)pthread_mutex_unlock(&a->lock);
        engine_submit(a->cluster->engine, &op, on_submitted, x, nullptr);
}

/* `reply` may be NULL. */
static void write_lines(struct audit *a, struct audit_reply *reply) {
        (void)pthread_mutex_lock(&a->lock);
        GQueue lines = a->lines;
        g_queue_init(&a->lines);
        a->busy++;
        if (reply)
                g_queue_push_tail(&a->replies, reply);
        (void)pthread_mutex_unlock(&a->lock);

        for (struct audit_line *x; (x = g_queue_pop_head(&lines));) {
                if (!x->text[0])
                        write_to_own_log(x);
                if (engine_can_write(a->cluster->engine))
                        submit_line(a, x);
                else
                        keep_for_later(a, x);
        }
        end_work(a);
}

void audit_then_reply(struct audit *a, struct ctl_call *c, const char *message, const char *body) {
        struct audit_reply *reply = NEW(struct audit_reply);

        *reply = (struct audit_reply){c, g_strdup(message), g_strdup(body)};
        write_lines(a, reply);
}

int audit_tick(struct audit *a) {
        write_lines(a, nullptr);
        const bool writable = engine_can_write(a->cluster->engine);
        HOLD(&a->lock);
        if (writable)
                a->is_forcing = false;
        return a->lines.length > 0 || a->busy > 0 ? RETRY_MS : -1;
}

/* --- what no operation does */

void audit_node_setting(struct audit *a, const struct op_caller *caller, const char *name,
                        const char *before, const char *after) {
        add_line(a, caller, audit_text_node_setting(name, before, after));
        write_lines(a, nullptr);
}

static bool begins_forcing(struct audit *a, int32_t pid) {
        HOLD(&a->lock);
        const bool is_repeated = a->is_forcing && a->forcer == pid;

        a->is_forcing = true;
        a->forcer = pid;
        return !is_repeated;
}

void audit_forced_quorum(struct audit *a, const struct op_caller *caller, const char *absent) {
        if (!begins_forcing(a, caller->pid))
                return;
        add_line(a, caller, g_strdup_printf(FORCED "%s", absent));
        write_lines(a, nullptr);
}
