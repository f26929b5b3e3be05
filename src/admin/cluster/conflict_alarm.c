/* conflict_alarm.c: see admin/conflict_alarm.h. */
#include "admin/conflict_alarm.h"

#include "base/log.h"
#include "core/clusterlog.h"
#include "core/nodestatus.h"
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#define TAG     "coteried-conflicts"
#define TICK_MS 1000
#define IDLE_MS                                                                                    \
        5000 /* while no node holds records; a node status or a change of role ends the wait */
/* Also of the entry that ends an alarm: within one severity the log drops older entries first. */
#define SEVERITY LOG_LEVEL_WARNING
/* In the node status while saving fails: the number of records, saved or not. */
#define UNSAVED_KEY  "coteried.unsaved-conflicts"
#define UNSAVED_WORD "unsaved "
#define LINE_SIZE    400u

static_assert(sizeof(TAG) - 1 > LIMIT_PROGRAM, "users of .coterie/log cannot get this tag");

struct conflict_alarm {
        const struct cluster *cluster;
        struct shared_state *state;
        struct conflicts *conflicts;
        struct nodekeys *nodekeys;
        _Atomic size_t unsaved;
        _Atomic unsigned in_flight;    /* entries that a tick has submitted */
        pthread_mutex_t lock;          /* taken after the state's lock */
        struct conflict_holders known; /* protected by lock */
        /* The main thread's own: the holders at the last tick at which this node was primary. */
        struct conflict_holders raised;
        bool has_raised;
};

struct conflict_alarm *conflict_alarm_new(const struct cluster *cluster, struct shared_state *state,
                                          struct conflicts *conflicts, struct nodekeys *nodekeys) {
        struct conflict_alarm *a = NEW(struct conflict_alarm);

        a->cluster = cluster;
        a->state = state;
        a->conflicts = conflicts;
        a->nodekeys = nodekeys;
        (void)pthread_mutex_init(&a->lock, NULL);
        return a;
}

void conflict_alarm_free(struct conflict_alarm *a) {
        if (!a)
                return;
        (void)pthread_mutex_destroy(&a->lock);
        free(a);
}

void conflict_alarm_set_unsaved(struct conflict_alarm *a, size_t records) {
        atomic_store(&a->unsaved, records);
}

bool conflict_alarm_save_failed(const struct conflict_alarm *a) {
        return atomic_load(&a->unsaved) > 0;
}

bool conflict_alarm_is_clear(const struct conflict_alarm *a) {
        struct conflicts_count count;

        conflicts_count(a->conflicts, &count);
        return !count.unknown && count.records == 0;
}

static struct conflict_holder holder_of(const struct conflict_holders *list, uint32_t node) {
        for (size_t i = 0; i < list->n; i++)
                if (list->items[i].node == node)
                        return list->items[i];
        return (struct conflict_holder){.node = node};
}

static bool is_listed(const struct conflict_holders *list, struct conflict_holder h) {
        struct conflict_holder listed = holder_of(list, h.node);

        return listed.records == h.records && listed.save_failed == h.save_failed;
}

static void update(struct conflict_holders *list, struct conflict_holder h) {
        size_t i = 0;

        while (i < list->n && list->items[i].node != h.node)
                i++;
        if (h.records == 0 && i < list->n) {
                list->items[i] = list->items[--list->n];
        } else if (h.records > 0 && i < CONFLICT_HOLDERS_MAX) {
                list->items[i] = h;
                list->n = MAX_OF(list->n, i + 1);
        }
}

/* The text begins "node NODE holds RECORDS ", then UNSAVED_WORD if saving failed. */
static bool parse(const struct clusterlog_entry *e, struct conflict_holder *ret) {
        guint64 node, records;

        if (e->uid != 0 || e->tag_len != strlen(TAG) || memcmp(e->tag, TAG, e->tag_len) != 0)
                return false;
        g_autofree char *text = g_strndup(e->text, e->text_len);
        g_auto(GStrv) words = g_strsplit(text, " ", 5);
        if (g_strv_length(words) < 5 ||
            !g_ascii_string_to_unsigned(words[1], 10, 1, UINT32_MAX, &node, NULL) ||
            !g_ascii_string_to_unsigned(words[3], 10, 0, UINT32_MAX, &records, NULL))
                return false;
        *ret = (struct conflict_holder){.node = (uint32_t)node,
                                        .records = records,
                                        .save_failed = g_str_has_prefix(words[4], UNSAVED_WORD)};
        return true;
}

static void read_log(struct conflict_alarm *a, struct conflict_holders *ret_logged,
                     struct conflict_holders *ret_known) {
        struct conflict_holder h;

        ret_logged->n = ret_known->n = 0;
        if (a->cluster->standalone)
                return;
        const struct clusterlog *log = tree_log(shared_state_read(a->state)->tree);
        (void)pthread_mutex_lock(&a->lock);
        for (size_t i = 0; i < clusterlog_count(log); i++)
                if (parse(clusterlog_at(log, i), &h)) {
                        update(ret_logged, h);
                        update(&a->known, h);
                }
        *ret_known = a->known;
        (void)pthread_mutex_unlock(&a->lock);
        shared_state_done_read(a->state);
}

static uint32_t own_node(const struct conflict_alarm *a) {
        return a->cluster->net->ops->node_id(a->cluster->net);
}

static uint64_t published_unsaved(const struct conflict_alarm *a, uint32_t node) {
        g_autofree char *text = nodekeys_value(a->nodekeys, node, UNSAVED_KEY);
        guint64 records;

        return g_ascii_string_to_unsigned(text, 10, 0, UINT32_MAX, &records, NULL) ? records : 0;
}

static void publish_unsaved(const struct conflict_alarm *a, struct conflict_holder own) {
        uint64_t records = own.save_failed ? own.records : 0;

        if (published_unsaved(a, own.node) == records)
                return;
        g_autofree char *text = g_strdup_printf("%" PRIu64, records);
        (void)nodekeys_set(a->nodekeys, UNSAVED_KEY, records > 0 ? text : NULL,
                           strlen(text)); /* the next tick retries */
}

static void add_failing_members(const struct conflict_alarm *a, struct conflict_holders *list) {
        struct engine_status s;

        engine_status(a->cluster->engine, &s);
        for (size_t i = 0; i < s.repl.n_members; i++) {
                uint32_t node = s.repl.members[i].node;
                if (s.repl.members[i].synced || node == own_node(a))
                        continue;
                uint64_t records = published_unsaved(a, node);
                if (records > 0)
                        update(list, (struct conflict_holder){node, records, true});
        }
}

/* What the log says, and what it should say. */
static void compare_with_log(struct conflict_alarm *a, struct conflict_holders *ret_logged,
                             struct conflict_holders *ret_actual) {
        struct conflicts_count count;
        size_t unsaved = atomic_load(&a->unsaved);

        conflicts_count(a->conflicts, &count);
        read_log(a, ret_logged, ret_actual);
        add_failing_members(a, ret_actual);
        if ((!count.unknown || unsaved > 0) && own_node(a) != 0)
                update(ret_actual, (struct conflict_holder){own_node(a),
                                                            count.records + count.waiting + unsaved,
                                                            unsaved > 0});
}

void conflict_alarm_holders(struct conflict_alarm *a, struct conflict_holders *ret) {
        struct conflict_holders logged;

        compare_with_log(a, &logged, ret);
}

static void describe(const struct conflict_alarm *a, struct conflict_holder h,
                     char line[LINE_SIZE]) {
        char name[200];

        if (a->cluster->net->ops->node_name(a->cluster->net, h.node, name, sizeof(name)) < 0)
                (void)snprintf(name, sizeof(name), "that node");
        const char *why = h.node == own_node(a) ? "all were applied or dropped"
                                                : "an administrator declared the node gone";
        if (h.save_failed)
                why = "it cannot save them and stays read-only; run `coterie status` on ";
        else if (h.records > 0)
                why = "changes were discarded; run `coterie conflicts` on ";
        (void)snprintf(line, LINE_SIZE, "node %u holds %" PRIu64 " %sconflict record%s: %s%s",
                       h.node, h.records, h.save_failed ? UNSAVED_WORD : "",
                       h.records == 1 ? "" : "s", why, h.records > 0 ? name : "");
}

static void announce(struct conflict_alarm *a, struct conflict_holder h,
                     void (*done)(void *ctx, const struct op_result *result), void *ctx) {
        char line[LINE_SIZE], text[LIMIT_LOG_TEXT];
        struct op op = {
                .kind = OP_LOG,
                .caller = {.pid = (int32_t)getpid(), .program = "coteried"},
                .log = {.severity = SEVERITY, .tag = TAG, .tag_len = strlen(TAG), .text = text}};

        describe(a, h, line);
        (void)clusterlog_make_text(line, strlen(line), text, &op.log.text_len); /* fits */
        env_system()->realtime(NULL, &op.time.sec, &op.time.nsec);
        engine_submit(a->cluster->engine, &op, done, ctx, NULL);
}

static void tick_done(void *ctx, const struct op_result *result) {
        (void)result; /* the next tick sees whether the entry is there */
        atomic_fetch_sub(&((struct conflict_alarm *)ctx)->in_flight, 1);
}

static void correct(struct conflict_alarm *a, const struct conflict_holders *logged,
                    struct conflict_holder h) {
        if (is_listed(logged, h))
                return;
        atomic_fetch_add(&a->in_flight, 1);
        announce(a, h, tick_done, a);
}

static uint32_t reporter_of(const struct conflict_alarm *a, struct conflict_holder h) {
        struct engine_status s;

        if (!h.save_failed)
                return h.node;
        engine_status(a->cluster->engine, &s);
        for (size_t i = 0; i < s.repl.n_members; i++) /* sorted by id */
                if (s.repl.members[i].synced)
                        return s.repl.members[i].node;
        return 0;
}

static void raise_new(struct conflict_alarm *a, const struct conflict_holders *logged,
                      const struct conflict_holders *actual,
                      const struct conflict_listener *listener) {
        char line[LINE_SIZE];

        if (!a->has_raised)
                a->raised = *logged;
        for (size_t i = 0; i < actual->n; i++) {
                const struct conflict_holder now = actual->items[i];
                const struct conflict_holder before = holder_of(&a->raised, now.node);
                const bool saved = before.save_failed && !now.save_failed;
                if ((now.records > before.records || saved) && reporter_of(a, now) == own_node(a)) {
                        describe(a, now, line);
                        listener->raised(listener->ctx, line);
                }
        }
        a->raised = *actual;
        a->has_raised = true;
}

int conflict_alarm_tick(struct conflict_alarm *a, const struct conflict_listener *listener) {
        struct conflict_holders logged, actual;
        bool idle = atomic_load(&a->in_flight) == 0;

        if (a->cluster->standalone)
                return -1;
        /* Read before the log: until the node is primary, its log may be an old one. */
        const bool primary = engine_primary_epoch(a->cluster->engine) != 0;
        compare_with_log(a, &logged, &actual);
        struct conflict_holder own = holder_of(&actual, own_node(a));
        publish_unsaved(a, own);
        if (!primary) /* an entry from now would count as an alarm that was already raised */
                return TICK_MS;
        raise_new(a, &logged, &actual, listener);
        if (!idle || engine_writable(a->cluster->engine) < 0)
                return TICK_MS;
        for (size_t i = 0; i < actual.n; i++)
                correct(a, &logged, actual.items[i]);
        if (own.records == 0)
                correct(a, &logged, own);
        return logged.n > 0 || actual.n > 0 ? TICK_MS : IDLE_MS;
}

/* --- the command */

static void command_done(void *ctx, const struct op_result *result) {
        if (result->error < 0)
                ctl_call_fail(ctx, result->error == -EROFS ? CTL_NO_QUORUM : CTL_FAILED,
                              "cannot write to the cluster log: %s; see `coterie status`",
                              strerror(-result->error));
        else
                ctl_call_reply(ctx, CTL_OK, "", NULL, 0);
}

static void recount(struct conflict_alarm *a, struct ctl_call *c) {
        struct conflict_holders logged, actual;

        compare_with_log(a, &logged, &actual);
        struct conflict_holder own = holder_of(&actual, own_node(a));
        if (a->cluster->standalone || is_listed(&logged, own))
                ctl_call_reply(c, CTL_OK, "", NULL, 0);
        else
                announce(a, own, command_done, c);
}

static void forget(struct conflict_alarm *a, struct ctl_call *c, uint32_t node) {
        struct conflict_holders holders;

        conflict_alarm_holders(a, &holders);
        if (holder_of(&holders, node).records == 0)
                ctl_call_fail(c, CTL_FAILED,
                              "node %u holds no conflict records; see `coterie status`", node);
        else if (node == own_node(a))
                ctl_call_fail(c, CTL_FAILED, "node %u is this node; apply or drop its records",
                              node);
        else
                announce(a, (struct conflict_holder){.node = node}, command_done, c);
}

void conflict_alarm_command(struct conflict_alarm *a, struct ctl_call *c) {
        guint64 node;

        if (ctl_call_count(c) == 1 && strcmp(ctl_call_word(c, 0), "recount") == 0)
                recount(a, c);
        else if (ctl_call_count(c) == 2 && strcmp(ctl_call_word(c, 0), "forget") == 0 &&
                 g_ascii_string_to_unsigned(ctl_call_word(c, 1), 10, 1, UINT32_MAX, &node, NULL))
                forget(a, c, (uint32_t)node);
        else
                ctl_call_fail(c, CTL_USAGE,
                              "usage: conflicts forget NODE, where NODE is a node id");
}
