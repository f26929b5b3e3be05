/* commands.c: what `coterie` can ask of a running daemon. Each answers at once or keeps the call until the answer is there. */
#include "admin/commands.h"

#include "admin/caller.h"
#include "admin/owner_names.h"
#include "base/nearest.h"
#include "base/text.h"
#include "base/utc.h"
#include "core/changed_since.h"
#include "core/feed.h"
#include "config/settings_units.h"
#include "report/report_locks.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define RESTART_TIMEOUT_MIN_MS 1000u
#define RESTART_TIMEOUT_MAX_MS 3600000u

static const struct command_targets *targets_of(const struct ctl_call *c) {
        return ctl_call_ctx(c);
}

static void reply_text(struct ctl_call *c, char *body) {
        ctl_call_reply(c, CTL_OK, "", body, strlen(body));
        free(body);
}

/* For commands that would present the lack of a tree as an empty one. */
static bool needs_tree(struct ctl_call *c) {
        const struct cluster *cluster = targets_of(c)->cluster;
        struct engine_status s;
        char reason[512];

        if (engine_has_tree(cluster->engine))
                return true;
        engine_status(cluster->engine, &s);
        cluster_reason(cluster, &s, REASON_FULL, reason, sizeof(reason));
        if (s.store_damaged && !s.repl.damaged) /* it does not heal */
                ctl_call_fail(c, CTL_FAILED, "nothing could be rescued from the database (%s); use another node, or restore a backup", reason);
        else
                ctl_call_fail(c, s.store_failed ? CTL_FAILED : CTL_NO_QUORUM, "this node has no tree yet (%s); use another node, or try again later", reason);
        return false;
}

static void run_status(struct ctl_call *c) {
        reply_text(c, report_status(targets_of(c)->report, ctl_call_peer(c).reader));
}

static void run_locks(struct ctl_call *c) {
        const struct command_targets *t = targets_of(c);
        reply_text(c, report_locks(t->state, t->fs, t->cluster->net, atomic_load(t->report->edge), ctl_call_peer(c)));
}

static void run_usage(struct ctl_call *c) {
        if (needs_tree(c))
                reply_text(c, report_usage(targets_of(c)->state));
}

static void run_owners(struct ctl_call *c) {
        if (needs_tree(c))
                reply_text(c, owner_names_report(targets_of(c)->state));
}

static void run_acl_inodes(struct ctl_call *c) {
        if (needs_tree(c))
                acl_inodes_command(targets_of(c), c);
}

static void run_metrics(struct ctl_call *c) {
        reply_text(c, report_metrics(targets_of(c)->report));
}

/* --- sync */

static bool is_impatient(void *call) {
        return ctl_call_is_impatient(call);
}

static void checkpoint_done(void *ctx, errint_t error) {
        struct ctl_call *c = ctx;
        if (error == -EBUSY)
                ctl_call_fail(c, CTL_FAILED, "the changes are on disk, but not checkpointed: another program, such as sqlite3, is "
                              "reading the database; end it, or raise --timeout");
        else if (error < 0)
                cluster_fail_call(targets_of(c)->cluster, c, error, "checkpoint");
        else
                ctl_call_reply(c, CTL_OK, "", NULL, 0);
}

static void barrier_done(void *ctx, const struct op_result *result) {
        struct ctl_call *c = ctx;
        if (result->error < 0)
                cluster_fail_call(targets_of(c)->cluster, c, result->error, "");
        else if (fs_take_loss(targets_of(c)->fs, FS_WHOLE_TREE))
                ctl_call_fail(c, CTL_FAILED, "changes that were acknowledged locally are lost; see `coterie conflicts`");
        else if (ctl_call_count(c) > 0)
                engine_checkpoint_and_prune(targets_of(c)->cluster->engine, is_impatient, checkpoint_done, c);
        else
                ctl_call_reply(c, CTL_OK, "", NULL, 0);
}

static void flushed(void *ctx) {
        struct ctl_call *c = ctx;
        engine_barrier(targets_of(c)->cluster->engine, barrier_done, c);
}

static void run_sync(struct ctl_call *c) {
        if (ctl_call_count(c) > 0 && strcmp(ctl_call_word(c, 0), "checkpoint") != 0) {
                ctl_call_fail(c, CTL_USAGE, "usage: sync [checkpoint]");
                return;
        }
        fs_flush_all(targets_of(c)->fs, flushed, c); /* what was written and not closed yet counts as well */
}

/* For `coterie bench sizes`: does now what the profile's timer would do. It answers at once. */
static void run_refresh(struct ctl_call *c) {
        if (!targets_of(c)->is_profile) {
                ctl_call_fail(c, CTL_FAILED, "only the pmxcfs profile refreshes its database");
                return;
        }
        engine_refresh_database(targets_of(c)->cluster->engine, REFRESH_UNLESS_DISK_FULL);
        ctl_call_reply(c, CTL_OK, "", NULL, 0);
}

/* --- set and get */

static void set_done(void *ctx, errint_t error) {
        struct ctl_call *c = ctx;
        if (error == -EOPNOTSUPP && mount_setting_find(ctl_call_word(c, 0))) /* by the disk, not by the feature level */
                ctl_call_fail(c, CTL_FAILED, "%s: %s", ctl_call_word(c, 0), strerror(-error));
        else if (error < 0)
                cluster_fail_call(targets_of(c)->cluster, c, error, ctl_call_word(c, 0));
        else
                ctl_call_reply(c, CTL_OK, "", NULL, 0);
}

static void setting_done(void *ctx, const struct op_result *result) {
        if (result->error == 0)
                audit_then_reply(targets_of(ctx)->audit, ctx, "", "");
        else
                set_done(ctx, result->error);
}

static void set_of_mount(struct ctl_call *c, const char *name, const char *value) {
        const struct op_caller caller = caller_of(c);
        char reason[OPTIONS_REASON];

        if (mount_setting_set(targets_of(c)->settings, &caller, name, value, set_done, c, reason) < 0)
                ctl_call_fail(c, CTL_USAGE, "%s", reason);
}

static void set_replicated(struct ctl_call *c, const struct setting_info *info, const char *value) {
        struct op op = {.kind = OP_SETTING,
                        .caller = caller_of(c),
                        .setting = {.name = {.text = info->name, .len = strlen(info->name)}, .text = value, .len = strlen(value)}};

        env_system()->realtime(NULL, &op.time.sec, &op.time.nsec);
        engine_submit(targets_of(c)->cluster->engine, &op, setting_done, c, NULL);
}

static bool replicated_takes(struct ctl_call *c, const struct setting_info *info, const char *value) {
        struct settings tried;
        char quoted[96], number[SETTING_TEXT_MAX];
        const char *plain = settings_without_unit(info, value, number);

        settings_default(&tried);
        if (settings_set(&tried, info->name, strlen(info->name), plain, strlen(plain)) == 0)
                return true;
        if (info->fault) {
                ctl_call_fail(c, CTL_USAGE, "%s: bad value %s: %s", info->name, log_quote(value, strlen(value), quoted, sizeof(quoted)),
                              info->fault(value, strlen(value)));
                return false;
        }
        char unit[48];
        (void)snprintf(unit, sizeof(unit), "%s", info->unit);
        if (strcmp(info->unit, "bytes") == 0) {
                char high[32];
                format_bytes(info->max, high, sizeof(high));
                (void)snprintf(unit, sizeof(unit), "whole bytes (%s)", high);
        }
        ctl_call_fail(c, CTL_USAGE, "%s: bad value %s; valid: %llu to %llu%s%s, as %s, or nothing for the default", info->name,
                      log_quote(value, strlen(value), quoted, sizeof(quoted)), (unsigned long long)info->min, (unsigned long long)info->max,
                      unit[0] ? " " : "", unit,
                      info->max == 1 ? "yes or no" :
                      strcmp(info->unit, "seconds") == 0 ? AGE_SYNTAX : info->unit[0] ? BYTES_SYNTAX : "a number such as 5000 or 64K");
        return false;
}

static bool mount_takes(struct ctl_call *c, const char *name, const char *value) {
        char reason[OPTIONS_REASON];
        struct options tried;

        options_init(&tried);
        errint_t error = options_set(&tried, name, value, reason);
        options_done(&tried);
        if (error < 0)
                ctl_call_fail(c, CTL_USAGE, "%s", reason);
        return error == 0;
}

static void no_setting(struct ctl_call *c, const char *name) {
        struct nearest near;
        size_t n;
        const struct mount_setting *m = mount_settings(&n);
        char quoted[96];

        nearest_begin(&near, name);
        for (size_t i = 0; i < settings_count(); i++)
                nearest_offer(&near, name, settings_info(i)->name);
        for (size_t i = 0; i < n; i++)
                nearest_offer(&near, name, m[i].name);
        (void)log_quote(name, strlen(name), quoted, sizeof(quoted));
        if (options_find(name) && !mount_setting_find(options_find(name)->name))
                ctl_call_fail(c, CTL_USAGE, "%s is an option in this node's configuration file; changing it needs a restart", quoted);
        else if (near.name)
                ctl_call_fail(c, CTL_USAGE, "unknown setting %s; did you mean \"%s\"?", quoted, near.name);
        else
                ctl_call_fail(c, CTL_USAGE, "unknown setting %s; `coterie get` lists them", quoted);
}

/* With "check" nothing is set: whoever sets several asks for all of them first. */
static void run_set(struct ctl_call *c) {
        const char *name = ctl_call_word(c, 0), *value = ctl_call_word(c, 1);
        const struct setting_info *info = settings_find(name, strlen(name));
        char number[SETTING_TEXT_MAX];

        if (ctl_call_count(c) > 2 && strcmp(ctl_call_word(c, 2), "check") != 0)
                ctl_call_fail(c, CTL_USAGE, "usage: set NAME VALUE [check]");
        else if (!info && !mount_setting_find(name))
                no_setting(c, name);
        else if (strcmp(name, FEATURE_LEVEL_NAME) == 0)
                ctl_call_fail(c, CTL_USAGE, "%s cannot be set; `coterie cluster upgrade` raises it", name);
        else if (strcmp(name, HISTORY_FORGET_NAME) == 0)
                ctl_call_fail(c, CTL_USAGE, "%s cannot be set; use `coterie history forget PATH`", name);
        else if (info ? !replicated_takes(c, info, value) : !mount_takes(c, name, value))
                return; /* answered */
        else if (ctl_call_count(c) > 2)
                ctl_call_reply(c, CTL_OK, "", NULL, 0);
        else if (info)
                set_replicated(c, info, settings_without_unit(info, value, number));
        else
                set_of_mount(c, name, value);
}

static void set_text(json_t *o, const char *key, const char *value) {
        (void)json_object_set_new(o, key, json_string(value)); /* our own texts */
}

/* Who set it last: null if nobody did, or that is not known. */
static json_t *describe_change(struct net *net, const struct setting_change *change) {
        char name[256] = "-", when[UTC_TEXT];

        if (change->seq == 0)
                return json_null();
        json_t *o = json_object();
        (void)net->ops->node_name(net, change->node, name, sizeof(name)); /* unknown: "-" */
        (void)json_object_set_new(o, "node", json_integer(change->node));
        set_text(o, "name", name);
        (void)json_object_set_new(o, "uid", json_integer(change->uid));
        if (change->login.known)
                (void)json_object_set_new(o, "login_uid", json_integer(change->login.uid));
        (void)json_object_set_new(o, "pid", json_integer(change->pid));
        char program[4 * LIMIT_PROGRAM];
        size_t len = 0;
        (void)text_escape(change->program, strlen(change->program), program, sizeof(program), &len); /* fits */
        (void)json_object_set_new(o, "program", json_stringn(program, len));
        set_text(o, "time", utc_text(change->time.sec, when));
        (void)json_object_set_new(o, "sequence", json_integer((json_int_t)change->seq));
        return o;
}

static void describe_number(json_t *o, const struct settings *s, const struct setting_info *info) {
        char valid[64];

        (void)json_object_set_new(o, "value", json_integer((json_int_t)settings_get(s, info)));
        (void)json_object_set_new(o, "default", json_integer((json_int_t)info->def));
        (void)json_object_set_new(o, "min", json_integer((json_int_t)info->min));
        (void)json_object_set_new(o, "max", json_integer((json_int_t)info->max));
        set_text(o, "unit", info->unit);
        (void)snprintf(valid, sizeof(valid), "%llu to %llu", (unsigned long long)info->min, (unsigned long long)info->max);
        set_text(o, "valid", valid);
}

static void describe_text(json_t *o, const struct settings *s, const struct setting_info *info) {
        char value[SETTING_TEXT_MAX];

        settings_text(s, info, value);
        set_text(o, "value", value);
        set_text(o, "default", "");
        set_text(o, "unit", info->unit);
        set_text(o, "valid", info->valid);
}

static json_t *describe_replicated(struct net *net, const struct settings *s, const struct setting_change *change,
                                   const struct setting_info *info) {
        json_t *o = json_object();

        set_text(o, "name", info->name);
        (info->fault ? describe_text : describe_number)(o, s, info);
        set_text(o, "scope", "cluster");
        (void)json_object_set_new(o, "changed", describe_change(net, change));
        set_text(o, "help", info->help);
        return o;
}

static json_t *describe_mount(struct mount_settings *settings, const struct mount_setting *m) {
        const struct option_info *info = options_find(m->name);
        json_t *o = json_object();
        char value[OPTION_TEXT_MAX], valid[160];

        mount_setting_text(settings, m->name, value, sizeof(value));
        options_valid(info, valid, sizeof(valid));
        set_text(o, "name", m->name);
        set_text(o, "value", value);
        set_text(o, "default", info->def);
        if (info->choices)
                set_text(o, "choices", info->choices);
        set_text(o, "valid", valid);
        set_text(o, "scope", "mount");
        set_text(o, "help", m->help);
        return o;
}

/* Others are changed by commands of their own. */
static bool is_listed(const struct setting_info *info) {
        return strcmp(info->name, FEATURE_LEVEL_NAME) != 0 && strcmp(info->name, HISTORY_FORGET_NAME) != 0;
}

static void run_get(struct ctl_call *c) {
        const struct command_targets *t = targets_of(c);
        const char *wanted = ctl_call_count(c) > 0 ? ctl_call_word(c, 0) : NULL;
        json_t *list = json_array();
        struct settings now;
        cleanup_free struct setting_change *changes = xcalloc(settings_count(), sizeof(*changes));
        size_t n;
        const struct mount_setting *m = mount_settings(&n);

        const struct state *state = shared_state_read(t->state);
        now = *tree_settings(state->tree);
        for (size_t i = 0; i < settings_count(); i++) {
                const struct setting_change *change = tree_setting_change(state->tree, settings_info(i));
                if (change)
                        changes[i] = *change;
        }
        shared_state_done_read(t->state);
        for (size_t i = 0; i < settings_count(); i++)
                if (wanted ? strcmp(wanted, settings_info(i)->name) == 0 : is_listed(settings_info(i)))
                        (void)json_array_append_new(list, describe_replicated(t->cluster->net, &now, &changes[i], settings_info(i)));
        for (size_t i = 0; i < n; i++)
                if (!wanted || strcmp(wanted, m[i].name) == 0)
                        (void)json_array_append_new(list, describe_mount(t->settings, &m[i]));
        if (json_array_size(list) == 0)
                no_setting(c, wanted);
        else
                reply_text(c, json_dumps(list, JSON_INDENT(2)));
        json_decref(list);
}

/* --- trace and stop */

static void run_trace(struct ctl_call *c) {
        cleanup_fd int fd = memfd_create("trace", MFD_CLOEXEC);

        if (fd < 0) {
                ctl_call_fail(c, CTL_FAILED, "trace: %s", strerror(errno));
                return;
        }
        trace_dump(targets_of(c)->trace, fd);
        off_t n = lseek(fd, 0, SEEK_END);
        cleanup_free char *body = xmalloc((size_t)n + 1);
        ssize_t got = pread(fd, body, (size_t)n, 0);
        ctl_call_reply(c, CTL_OK, "", body, got > 0 ? (size_t)got : 0);
}

static void run_stop(struct ctl_call *c) {
        const struct command_targets *t = targets_of(c); /* the call is gone once it is taken */
        t->stop(t->stop_ctx, ctl_call_take(c));
}

static void run_restart(struct ctl_call *c) {
        const struct command_targets *t = targets_of(c);
        uint64_t timeout_ms = 0;

        if (parse_duration(ctl_call_word(c, 0), &timeout_ms) < 0 || timeout_ms < RESTART_TIMEOUT_MIN_MS || timeout_ms > RESTART_TIMEOUT_MAX_MS) {
                ctl_call_fail(c, CTL_USAGE, "the time limit of a restart is 1s to 1h");
                return;
        }
        t->restart(t->stop_ctx, ctl_call_take(c), timeout_ms);
}

/* --- commands of other modules */

static void run_log(struct ctl_call *c) {
        messages_command(targets_of(c)->messages, c);
}

static void run_changed_since(struct ctl_call *c) {
        struct shared_state *state = targets_of(c)->state;
        struct position since;
        char body[32];

        if (position_parse(ctl_call_word(c, 0), &since) < 0) {
                ctl_call_fail(c, CTL_USAGE, "usage: changed-since POSITION PATH");
                return;
        }
        const enum changed_since answer = changed_since(shared_state_read(state), ctl_call_word(c, 1), since);
        shared_state_done_read(state);
        const int n = snprintf(body, sizeof(body), "{\"answer\": %d}", (int)answer);
        ctl_call_reply(c, CTL_OK, "", body, (size_t)n);
}

static void run_conflicts(struct ctl_call *c) {
        if (conflict_alarm_is_clear(targets_of(c)->alarm))
                fs_forget_losses(targets_of(c)->fs);
        conflict_alarm_command(targets_of(c)->alarm, c);
}

static void run_node(struct ctl_call *c) {
        nodekeys_command(targets_of(c)->nodekeys, c);
}

static void run_watch(struct ctl_call *c) {
        feed_command(targets_of(c)->feed, c);
}

static void run_lease(struct ctl_call *c) {
        lease_command(targets_of(c)->leases, c);
}

static void run_cluster(struct ctl_call *c) {
        cluster_command(targets_of(c)->cluster, targets_of(c)->audit, c);
}

static void run_rule(struct ctl_call *c) {
        if (needs_tree(c))
                rules_command(targets_of(c), c);
}

static void run_history(struct ctl_call *c) {
        if (!ctl_call_peer(c).reader && eraser_command(targets_of(c)->eraser, c))
                return;
        if (needs_tree(c) && (ctl_call_peer(c).reader || !eraser_forget(targets_of(c)->eraser, c)))
                history_command(targets_of(c)->history, c);
}

static void run_txn(struct ctl_call *c) {
        if (needs_tree(c))
                txn_command(targets_of(c), c);
}

static void run_delegated_txn(struct ctl_call *c) {
        if (needs_tree(c))
                delegated_txn_command(targets_of(c), c);
}

static void run_delegation(struct ctl_call *c) {
        if (needs_tree(c))
                delegation_command(targets_of(c), c);
}

static void run_catch_up(struct ctl_call *c) {
        if (needs_tree(c))
                catch_up_command(targets_of(c), c);
}

static void run_events(struct ctl_call *c) {
        events_command(targets_of(c), c);
}

static void run_scrub(struct ctl_call *c) {
        scrubber_command(targets_of(c)->scrubber, c);
}

static void run_image(struct ctl_call *c) {
        bool begins = strcmp(ctl_call_word(c, 0), "begin") == 0 || strcmp(ctl_call_word(c, 0), "salvage") == 0;

        if (!begins || needs_tree(c))
                images_command(targets_of(c)->images, c);
}

/* What members of the control group may ask (the column after the function) tells no more than the virtual files that all users read, but for settings.
 * Not: what writes or makes the daemon work for long, what holds contents, names of files in directories that may be closed to the caller,
 * or the daemon's inner life. The next column is for the directories that were handed over to them. */
const struct ctl_command daemon_commands[] = {
        {"status", 0, 0, "status", run_status, ""},
        {"metrics", 0, 0, "metrics", run_metrics, ""},
        {"locks", 0, 0, "locks", run_locks, ""},
        {"usage", 0, 0, "usage", run_usage, NULL},
        {"owners", 0, 0, "owners", run_owners, NULL},
        {"acl-inodes", 0, 0, "acl-inodes", run_acl_inodes, NULL},
        {"sync", 0, 1, "sync [checkpoint]", run_sync, NULL},
        {"refresh", 0, 0, "refresh", run_refresh, NULL},
        {"scrub", 0, 0, "scrub", run_scrub, NULL},
        {"set", 2, 3, "set NAME VALUE [check]", run_set, NULL},
        {"get", 0, 1, "get [NAME]", run_get, ""},
        {"rule", 1, 6, RULE_USAGE, run_rule, NULL, "list"},
        {"log", 1, 5, "log append SEVERITY TAG TEXT | read AFTER COUNT SEVERITY SINCE", run_log, "read"},
        {"node", 1, 3, "node set KEY VALUE | unset KEY | get [NODE [KEY]]", run_node, "get"},
        {"changed-since", 2, 2, "changed-since POSITION PATH", run_changed_since, NULL},
        {"conflicts", 1, 2, "conflicts recount | forget NODE", run_conflicts, NULL},
        {"txn", 1, 2, "txn TABLE-LENGTH [dry-run]", run_txn, NULL},
        {"delegated-txn", 1, 2, "delegated-txn TABLE-LENGTH [dry-run]", run_delegated_txn, NULL, "", true},
        {"delegation", 2, 3, "delegation PATH DIRECTORY [or-above]", run_delegation, NULL, ""},
        {"catch-up", 0, 0, "catch-up", run_catch_up, NULL, ""},
        {"events", 0, 1, "events [EPOCH.SEQUENCE]", run_events, NULL, ""},
        {"trace", 0, 0, "trace", run_trace, NULL},
        {"stop", 0, 0, "stop", run_stop, NULL},
        {"restart", 1, 1, "restart TIME-LIMIT", run_restart, NULL},
        {"history", 1, 7, "history REQUEST ...", run_history, NULL, ""},
        {"watch", 1, FEED_FILTERS_MAX + 1, "watch now|EPOCH.SEQUENCE [PATH...]", run_watch, NULL},
        {"lease", 3, 3, "lease NAME TTL_MS forever|WAIT_MS", run_lease, NULL, ""},
        {"cluster", 1, 2, "cluster init [NAME] | upgrade | force-quorum", run_cluster, NULL},
        {"image", 1, 4, "image begin | damage | id | salvage | next[-sparse] TOKEN | lend TOKEN | files TOKEN OFFSET INODES | end TOKEN", run_image, NULL},
};
const size_t daemon_commands_n = ARRAY_LEN(daemon_commands);
