/* settings.c: settings of this mount, changed while it is mounted. They hold until the configuration file is read again, and
 * survive a crash in the crash table. */
#include "admin/settings.h"

#include "base/hold.h"
#include "base/log.h"
#include <glib.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define CONTROL_GROUP "control_group" /* not settable with `coterie set`: who is let in is said in the file */

static const struct mount_setting settings[] = {
        {"sync_level", "durability of an acknowledged operation: none, filesystem, file"},
        {"sync_method", "how log writes are made durable"},
        {"direct", "use O_DIRECT for the log at sync level file"},
        {"padding", "pad log records to this size at sync level file"},
        {"commit_interval", "at sync level filesystem, flush at least this often"},
        {"commit_bytes", "at sync level filesystem, also flush after this many bytes"},
        {"lazy_paths", "comma-separated patterns of names or /paths whose changes may reach the disk late"},
        {"lazy_interval", "flush changes to lazy_paths at least this often"},
        {"gather_time", "commit writes to an open file after this long, or at close"},
        {"acknowledge", "which nodes an ordinary change waits for: all, local"},
        {"ack_timeout", "expel a member that makes no progress for this long"},
        {"forgetful_wait", "how long to wait for offline nodes if the quorum relies on a node that may have lost writes"},
        {"read_only_grace", "how long a request waits for the quorum to return"},
        {"stall_timeout", "fail calls when the corosync ring makes no progress for this long"},
        {"send_window", "limit on bytes sent but not yet acknowledged by all members"},
        {"log_level", "log verbosity: error, warning, notice, info, debug"},
};

const struct mount_setting *mount_settings(size_t *ret_n) {
        *ret_n = ARRAY_LEN(settings);
        return settings;
}

const struct mount_setting *mount_setting_find(const char *name) {
        for (size_t i = 0; i < ARRAY_LEN(settings); i++)
                if (strcmp(settings[i].name, name) == 0)
                        return &settings[i];
        return NULL;
}

struct mount_settings {
        struct mount_settings_config config;
        pthread_mutex_t lock; /* protects the options in settings[], control_group, and records */
        struct crash_record *records[ARRAY_LEN(settings)];
        _Atomic uint64_t failover_ms; /* corosync's token and consensus time-outs; 0: unknown */
};

static struct option_value *value_of(struct options *o, const char *name) {
        return G_STRUCT_MEMBER_P(o, options_find(name)->offset);
}

/* The new record comes first, so that a crash finds at least one. */
static void record_all(struct mount_settings *s) {
        HOLD(&s->lock);
        for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
                struct crash_record *old = steal_pointer(&s->records[i]);
                char value[OPTION_TEXT_MAX];
                options_text(s->config.options, options_find(settings[i].name), value, sizeof(value));
                g_autofree char *text = g_strconcat(settings[i].name, "=", value, NULL);
                if (value_of(s->config.options, settings[i].name)->by_command)
                        s->records[i] = crash_add(s->config.crash_table, CRASH_OPTION, 0, &(struct crash_item){.text = text, .len = strlen(text)});
                crash_remove(s->config.crash_table, old);
        }
}

void mount_settings_inherit(const struct crash_view *table, struct options *options) {
        struct crash_item item;

        for (size_t at = 0; crash_next(table, CRASH_OPTION, &at, &item);) {
                g_autofree char *name = g_strndup(item.text, item.len);
                char *value = name ? strchr(name, '=') : NULL, reason[OPTIONS_REASON];
                if (value)
                        *value++ = '\0';
                if (!value || !mount_setting_find(name) || options_set(options, name, value, reason) < 0)
                        continue; /* of a newer version */
                value_of(options, name)->by_command = true;
                log_notice("configuration: %s stays %s, as set before the crash", name, value);
        }
        log_set_level((enum log_level)(LOG_LEVEL_ERROR + options->log_level.number));
}

struct mount_settings *mount_settings_new(const struct mount_settings_config *config) {
        struct mount_settings *s = NEW(struct mount_settings);

        s->config = *config;
        (void)pthread_mutex_init(&s->lock, NULL);
        record_all(s);
        return s;
}

void mount_settings_free(struct mount_settings *s) {
        if (!s)
                return;
        (void)pthread_mutex_destroy(&s->lock);
        free(s);
}

void mount_setting_text(struct mount_settings *s, const char *name, char *buf, size_t size) {
        (void)pthread_mutex_lock(&s->lock);
        options_text(s->config.options, options_find(name), buf, size);
        (void)pthread_mutex_unlock(&s->lock);
}

/* Corosync needs failover_ms to drop a dead node, and as long again if another one dies meanwhile. */
static void follow_ring(struct options *o, uint64_t failover_ms) {
        if (!o->stall_timeout.set)
                o->stall_timeout.number = MAX_OF((uint64_t)REPL_STALL_TIMEOUT_MS, 2 * failover_ms);
        if (!o->forgetful_wait.set)
                o->forgetful_wait.number = MAX_OF((uint64_t)REPL_FORGETFUL_WAIT_MS, 2 * failover_ms);
}

static void apply_bounds(struct mount_settings *s) {
        struct options *o = s->config.options;

        HOLD(&s->lock);
        follow_ring(o, s->failover_ms);
        engine_set_bounds(s->config.engine, &(struct repl_bounds){.ack_timeout_ms = o->ack_timeout.number,
                                                                  .forgetful_wait_ms = o->forgetful_wait.number,
                                                                  .read_only_grace_ms = o->read_only_grace.number,
                                                                  .grace_follows_ring = !o->read_only_grace.set,
                                                                  .stall_timeout_ms = options_stall_timeout_ms(o),
                                                                  .acknowledge_local = options_acknowledge_local(o),
                                                                  .window_bytes = o->send_window.number});
}

void mount_settings_follow_ring(struct mount_settings *s, const struct cluster *cluster) {
        struct net_cluster_info ring;

        if (!cluster_info(cluster, &ring) || ring.token_ms == 0)
                return;
        uint64_t failover_ms = (uint64_t)ring.token_ms + ring.consensus_ms;
        if (atomic_exchange(&s->failover_ms, failover_ms) != failover_ms)
                apply_bounds(s);
}

static uint32_t padding_bytes(uint64_t choice) {
        return choice == 0 ? 0 : choice == 1 ? 512u : 4096u;
}

static bool concerns_level(const char *name) {
        return strcmp(name, "sync_level") == 0 || strcmp(name, "sync_method") == 0 || strcmp(name, "direct") == 0 ||
               strcmp(name, "padding") == 0;
}

struct option_change {
        struct mount_settings *s;
        struct option_value before[4];
        struct op_caller caller;
        const char *name;
        char old_text[OPTION_TEXT_MAX], new_text[OPTION_TEXT_MAX];
        void (*done)(void *ctx, errint_t error);
        void *ctx;
};

static void finish_change(struct option_change *c, errint_t error) {
        record_all(c->s);
        if (error == 0)
                audit_node_setting(c->s->config.audit, &c->caller, c->name, c->old_text, c->new_text);
        c->done(c->ctx, error);
        free(c);
}

static void level_changed(void *ctx, errint_t error) {
        struct option_change *c = ctx;
        struct options *o = c->s->config.options;

        if (error < 0) {
                (void)pthread_mutex_lock(&c->s->lock);
                o->sync_level = c->before[0];
                o->sync_method = c->before[1];
                o->direct = c->before[2];
                o->padding = c->before[3];
                (void)pthread_mutex_unlock(&c->s->lock);
        }
        apply_bounds(c->s);
        finish_change(c, error);
}

errint_t mount_setting_set(struct mount_settings *s, const struct op_caller *caller, const char *name, const char *value,
                           void (*done)(void *ctx, errint_t error), void *ctx, char reason[OPTIONS_REASON]) {
        const struct option_info *info = options_find(name);
        struct options *o = s->config.options;
        struct option_change *c = NEW(struct option_change);

        (void)pthread_mutex_lock(&s->lock);
        *c = (struct option_change){.s = s, .before = {o->sync_level, o->sync_method, o->direct, o->padding}, .done = done, .ctx = ctx};
        c->caller = *caller;
        c->name = info->name;
        options_text(o, info, c->old_text, sizeof(c->old_text));
        errint_t error = options_set(o, name, value, reason);
        options_text(o, info, c->new_text, sizeof(c->new_text));
        if (error == 0)
                value_of(o, name)->by_command = true;
        struct engine_level level = {.level = (enum sync_level)o->sync_level.number,
                                     .method = (enum sync_method)o->sync_method.number,
                                     .direct = o->direct.number != 0,
                                     .padding = padding_bytes(o->padding.number)};
        uint64_t ack_timeout_ms = o->ack_timeout.number;
        uint64_t interval = o->commit_interval.number, bytes = o->commit_bytes.number, log_level = o->log_level.number;
        uint64_t gather = o->gather_time.number;
        engine_set_lazy(s->config.engine, o->lazy_paths.text, o->mountpoint, o->lazy_interval.number);
        (void)pthread_mutex_unlock(&s->lock);
        if (error < 0) {
                free(c);
                return error;
        }
        if (concerns_level(name)) {
                engine_set_level(s->config.engine, &level, level_changed, c);
                return 0;
        }
        engine_set_commit_interval(s->config.engine, interval);
        apply_bounds(s);
        s->config.set_ack_timeout(s->config.ctx, ack_timeout_ms);
        fs_set_gather(s->config.fs, gather);
        struct store *store = engine_store(s->config.engine);
        store->ops->set_barrier_bytes(store, bytes);
        log_set_level((enum log_level)(LOG_LEVEL_ERROR + log_level));
        finish_change(c, 0);
        return 0;
}

static void reloaded(void *ctx, errint_t error) {
        if (error < 0)
                log_error("configuration: %s could not be changed: %s", (const char *)ctx, strerror(-error));
}

/* Paths were made absolute when the daemon began; in the file they may be relative. */
static bool same_value(const struct option_info *info, const char *now, const char *fresh) {
        size_t n = strlen(now), m = strlen(fresh);

        return strcmp(now, fresh) == 0 ||
               (info->type == OPTION_TEXT && now[0] == '/' && m > 0 && m < n && now[n - m - 1] == '/' && strcmp(now + n - m, fresh) == 0);
}

/* The others hold as long as the daemon runs. */
static void tell_of_the_rest(struct mount_settings *s, const struct options *fresh) {
        for (size_t i = 0; i < options_count(); i++) {
                const struct option_info *info = options_info(i);
                char now[OPTION_TEXT_MAX], after[OPTION_TEXT_MAX];
                if (mount_setting_find(info->name) || strcmp(info->name, CONTROL_GROUP) == 0)
                        continue;
                options_text(s->config.options, info, now, sizeof(now));
                options_text(fresh, info, after, sizeof(after));
                if (!same_value(info, now, after))
                        log_notice("configuration: %s is %s and will be %s after the next start", info->name, now, after);
        }
}

static void reload_control_group(struct mount_settings *s, const struct op_caller *caller, struct options *fresh) {
        struct option_value *now = &s->config.options->control_group;
        const bool changed = strcmp(now->text, fresh->control_group.text) != 0;

        if (changed)
                log_notice("configuration: %s changed from %s to %s", CONTROL_GROUP, now->text[0] ? now->text : "nobody",
                           fresh->control_group.text[0] ? fresh->control_group.text : "nobody");
        (void)pthread_mutex_lock(&s->lock);
        struct option_value before = *now;
        *now = fresh->control_group;
        fresh->control_group = before;
        (void)pthread_mutex_unlock(&s->lock);
        s->config.control_group_reloaded(s->config.ctx, changed);
        audit_node_setting(s->config.audit, caller, CONTROL_GROUP, before.text, now->text);
}

/* A mistyped name must not lock out the group that has access now. */
static errint_t check_control_group(const struct mount_settings *s, struct options *fresh, char reason[OPTIONS_REASON]) {
        cleanup_free char *name = xstrdup(fresh->control_group.text);

        fresh->defers_group = strcmp(name, s->config.options->control_group.text) == 0;
        return options_set(fresh, CONTROL_GROUP, name, reason);
}

static void forget_commands(struct mount_settings *s, struct options *fresh) {
        (void)pthread_mutex_lock(&s->lock);
        for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
                value_of(s->config.options, settings[i].name)->by_command = false;
                value_of(s->config.options, settings[i].name)->set = value_of(fresh, settings[i].name)->set;
        }
        (void)pthread_mutex_unlock(&s->lock);
        record_all(s);
}

void mount_settings_reload(struct mount_settings *s, const struct op_caller *caller) {
        struct options fresh;
        char reason[OPTIONS_REASON];

        errint_t error = options_reload(s->config.options, &fresh, reason);
        if (error == 0)
                error = check_control_group(s, &fresh, reason);
        if (error < 0)
                log_error("configuration not reloaded: %s", reason);
        follow_ring(&fresh, s->failover_ms);
        for (size_t i = 0; error == 0 && i < ARRAY_LEN(settings); i++) {
                char before[OPTION_TEXT_MAX], after[OPTION_TEXT_MAX];
                mount_setting_text(s, settings[i].name, before, sizeof(before));
                options_text(&fresh, options_find(settings[i].name), after, sizeof(after));
                if (strcmp(before, after) == 0)
                        continue;
                log_notice("configuration: %s changed from %s to %s", settings[i].name, before, after);
                error = mount_setting_set(s, caller, settings[i].name, after, reloaded, (void *)(uintptr_t)settings[i].name, reason);
                if (error < 0)
                        log_error("configuration: %s", reason);
        }
        if (error == 0) {
                forget_commands(s, &fresh);
                apply_bounds(s);
                reload_control_group(s, caller, &fresh);
                tell_of_the_rest(s, &fresh);
        }
        options_done(&fresh);
}
