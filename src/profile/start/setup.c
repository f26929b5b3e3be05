/* setup.c: see setup.h. */
#include "setup.h"

#include "base/env.h"
#include "base/waker.h"
#include "core/rule.h"
#include "pmxcfs_rules.h"
#include "site.h"
#include "stored.h"

#include <glib.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#define UNDER_WAY    1 /* in place of a result */
#define RULE_STEP    0u
#define RETRY_MS     250
#define PATHS_LOGGED 20u

static const char rule_text[] = PMXCFS_RULE_TEXT;

struct setup {
        const struct extension_host *host;
        char *corosync; /* the host's file; NULL: there is none, or the node is standalone */
        gsize corosync_len;
        size_t step;
        bool submitted, founding;
        _Atomic int result;
        _Atomic bool done; /* every step has had its turn; only the rule is looked after since */
        _Atomic bool has_rule, lost_rule, blocked;
        /* While the rule is refused: */
        int64_t retry_at_ms;
        struct position violated_at; /* the tree need not be searched again until it changes */
        char *logged;                /* the cause */
        /* What an operation points to: */
        char xattr[RULE_XATTR_MAX];
        struct extent extent;
};

static struct op_name name_of(const char *text) {
        return (struct op_name){text, strlen(text)};
}

/* Each step returns whether it is needed, and its operation. */

static bool add_rule(struct setup *s, const struct tree *t, struct op *op) {
        *op = rule_op(PMXCFS_RULE_NAME, s->xattr, rule_text, strlen(rule_text),
                      RULE_REPLACE | RULE_FIX);
        return !rule_exists(t, PMXCFS_RULE_NAME);
}

static bool set_once(const struct tree *t, const char *name, const char *value, struct op *op) {
        *op = (struct op){.kind = OP_SETTING, .setting = {name_of(name), value, strlen(value)}};
        return !tree_setting_change(t, settings_find(name, strlen(name)));
}

static bool set_temp_names(struct setup *s, const struct tree *t, struct op *op) {
        (void)s;
        return set_once(t, "temp_names", "common", op);
}

static bool set_file_size(struct setup *s, const struct tree *t, struct op *op) {
        (void)s;
        return set_once(t, "file_size_max", "1M", op);
}

static bool create_corosync(struct setup *s, const struct tree *t, struct op *op) {
        *op = (struct op){.kind = OP_CREATE,
                          .create = {.parent = INO_ROOT,
                                     .name = name_of(TREE_COROSYNC),
                                     .mode = S_IFREG | 0640,
                                     .gid = SITE_GROUP,
                                     .or_open = true}};
        return s->corosync_len > 0 && !stored_find(t, TREE_COROSYNC, &(struct attr){0});
}

static bool fill_corosync(struct setup *s, const struct tree *t, struct op *op) {
        size_t len = s->corosync_len;
        struct attr a;

        if (len == 0 || !stored_find(t, TREE_COROSYNC, &a) || a.size > 0)
                return false;
        s->extent = (struct extent){.length = len, .kind = EXTENT_DATA};
        *op = (struct op){
                .kind = OP_WRITE,
                .write = {.ino = a.ino, .size = len, .extents = &s->extent, .n_extents = 1},
                .payload = {.raw_len = len, .data = (const uint8_t *)s->corosync, .len = len}};
        return true;
}

static const struct {
        const char *what;
        bool (*plan)(struct setup *s, const struct tree *t, struct op *op);
} steps[] = {
        {"add its path rule", add_rule},         {"set temp_names", set_temp_names},
        {"set file_size_max", set_file_size},    {"import corosync.conf", create_corosync},
        {"import corosync.conf", fill_corosync},
};

/* Returns the first needed step from s->step on. */
static size_t next_step(struct setup *s, struct op *op) {
        const struct tree *t = shared_state_read(s->host->state)->tree;
        size_t i = s->step, end = atomic_load(&s->done) ? RULE_STEP + 1 : ARRAY_LEN(steps);

        while (i < end && !steps[i].plan(s, t, op))
                i++;
        shared_state_done_read(s->host->state);
        return i < end ? i : ARRAY_LEN(steps);
}

struct setup *setup_new(const struct extension_host *host) {
        struct setup *s = NEW(struct setup);
        struct op op;

        s->host = host;
        if (!host->cluster->standalone) /* it may be absent */
                (void)g_file_get_contents(SITE_COROSYNC, &s->corosync, &s->corosync_len, NULL);
        size_t first = next_step(s, &op);
        s->has_rule = first != RULE_STEP;
        s->done = first == ARRAY_LEN(steps);
        return s;
}

void setup_tree_changed(struct setup *s, const struct tree *t) {
        bool has_rule = rule_exists(t, PMXCFS_RULE_NAME);

        if (atomic_exchange(&s->has_rule, has_rule) == has_rule)
                return;
        if (!has_rule)
                atomic_store(&s->lost_rule, true);
        waker_wake(s->host->wake);
}

void setup_free(struct setup *s) {
        g_free(s->corosync);
        g_free(s->logged);
        free(s);
}

static void on_result(void *setup, const struct op_result *result) {
        struct setup *s = setup;

        atomic_store(&s->result, result->error);
        waker_wake(s->host->wake);
}

static const char *refusal(errint_t error) {
        if (error == -E2BIG)
                return "the other rules leave no room; remove one with coterie rule remove";
        return strerror(-error);
}

/* --- while the rule is refused */

/* Returns whether the cause is new. */
static bool block(struct setup *s, const char *cause) {
        atomic_store(&s->blocked, true);
        s->retry_at_ms = (int64_t)env_now_ms() + RETRY_MS;
        if (g_strcmp0(cause, s->logged) == 0)
                return false;
        g_free(s->logged);
        s->logged = g_strdup(cause);
        return true;
}

static void unblock(struct setup *s) {
        if (atomic_exchange(&s->blocked, false))
                log_notice("the rule pmxcfs is in place; writes are allowed again");
        g_free(steal_pointer(&s->logged));
}

static void block_for_error(struct setup *s, errint_t error) {
        if (block(s, refusal(error)))
                log_error("only removals are allowed until the pmxcfs profile can add its path "
                          "rule: %s",
                          refusal(error));
}

struct setup_violations {
        GString *lines;
        size_t count;
};

static void add_violation(void *ctx, const char *path, const char *problem, bool fixable) {
        struct setup_violations *v = ctx;
        char quoted[LIMIT_PATH];

        if (fixable || v->count++ >= PATHS_LOGGED)
                return;
        g_autofree char *full = g_strconcat(SITE_MOUNT, path, NULL);
        g_string_append_printf(v->lines, "%s %s\n",
                               log_quote(full, strlen(full), quoted, sizeof(quoted)), problem);
}

static void log_violations(const struct setup_violations *v) {
        g_auto(GStrv) lines = g_strsplit(v->lines->str, "\n", -1);

        for (char **line = lines; *line && (*line)[0]; line++)
                log_error("violates the rule pmxcfs: %s", *line);
        log_error(
                "only removals are allowed until the pmxcfs profile can add its path rule: "
                "the tree violates it in %zu place%s; remove the paths above with rm PATH "
                "(keep one of each duplicate or hard link), or an extended attribute with setfattr -x NAME PATH",
                v->count, v->count == 1 ? "" : "s");
}

/* Asks the local tree first, so that retries send nothing to the cluster. */
static bool rule_fits(struct setup *s, const struct op *op) {
        g_autoptr(GString) lines = g_string_new("");
        struct setup_violations v = {.lines = lines};
        const struct state *state = shared_state_read(s->host->state);
        struct position pos = state->pos;
        bool unchanged = s->logged && position_cmp(pos, s->violated_at) == 0;
        errint_t r = unchanged ? -EUCLEAN : rule_violations(state->tree, op, add_violation, &v);
        /* The rule would make it root's, and so have it installed. */
        const char *doubt = stored_corosync_doubt(state->tree);

        shared_state_done_read(s->host->state);
        if (doubt) {
                g_autofree char *problem = g_strconcat("is not trusted: ", doubt, NULL);
                add_violation(&v, "/" TREE_COROSYNC, problem, false);
        }
        if (r == 0 && v.count == 0)
                return true;
        s->violated_at = pos;
        if (unchanged)
                s->retry_at_ms = (int64_t)env_now_ms() + RETRY_MS;
        else if (v.count == 0)
                block_for_error(s, r);
        else if (block(s, lines->str))
                log_violations(&v);
        return false;
}

/* --- the steps in turn */

static void take_result(struct setup *s, errint_t error) {
        s->submitted = false;
        if (error == -EROFS || error == -EIO || error == -ESTALE)
                return; /* the quorum was lost: plan this step again */
        if (error < 0 && s->step == RULE_STEP) {
                if (error != -EUCLEAN) /* else the tree has changed, and rule_fits will say how */
                        block_for_error(s, error);
                return;
        }
        if (error < 0)
                log_error("the pmxcfs profile cannot %s: %s", steps[s->step].what, refusal(error));
        s->step++;
}

static void on_founded(void *setup, errint_t error) {
        (void)setup;
        if (error < 0 && error != -EEXIST)
                log_error("the pmxcfs profile cannot %s: %s", "found a cluster", strerror(-error));
}

/* An empty node waits for the tree of the others. If corosync knows no others, none can come. */
static void found_if_alone(struct setup *s) {
        const struct cluster *cluster = s->host->cluster;
        cleanup_free struct nodelist *nodes = NEW(struct nodelist);
        struct engine_status status;
        uint8_t id[CLUSTER_ID_SIZE];

        if (s->founding || cluster->standalone ||
            cluster->net->ops->nodelist(cluster->net, nodes) < 0 || nodes->n != 1)
                return;
        engine_status(cluster->engine, &status);
        if (status.repl.founded || status.repl.n_members != 1)
                return;
        s->founding = true;
        env_random_bytes(id, CLUSTER_ID_SIZE);
        engine_found(cluster->engine, id, on_founded, s);
}

int setup_advance(struct setup *s) {
        struct engine *engine = s->host->cluster->engine;
        int result = atomic_load(&s->result);
        struct op op;

        if (atomic_exchange(&s->lost_rule, false))
                log_warning("the rule pmxcfs is missing; writes are refused until the profile has "
                            "added it again");
        if (setup_is_done(s) || result == UNDER_WAY)
                return -1;
        if (s->submitted)
                take_result(s, result);
        if (!atomic_load(&s->has_rule))
                s->step = RULE_STEP;
        if (engine_primary_epoch(engine) == 0) {
                found_if_alone(s);
                return -1;
        }
        int64_t wait_ms = s->retry_at_ms - (int64_t)env_now_ms();
        if (wait_ms > 0)
                return (int)wait_ms;
        s->step = next_step(s, &op);
        if (s->step == RULE_STEP && !rule_fits(s, &op))
                return RETRY_MS;
        if (s->step != RULE_STEP)
                unblock(s);
        if (s->step == ARRAY_LEN(steps)) {
                atomic_store(&s->done, true);
                return -1;
        }
        op.caller = (struct op_caller){.pid = (int32_t)getpid(), .program = "coteried-pmxcfs"};
        env_system()->realtime(NULL, &op.time.sec, &op.time.nsec);
        s->submitted = true;
        atomic_store(&s->result, UNDER_WAY);
        engine_submit(engine, &op, on_result, s, NULL);
        return -1;
}

bool setup_is_done(const struct setup *s) {
        return atomic_load(&s->done) && atomic_load(&s->has_rule) && !setup_is_blocked(s);
}

bool setup_is_blocked(const struct setup *s) {
        return atomic_load(&s->blocked);
}
