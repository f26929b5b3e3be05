/* settings.h: the options that can change while the tree is mounted.
 *
 * Any thread may call, except where noted. The object borrows everything in its configuration.
 * It owns the lock that protects the changeable options, so read those with mount_setting_text. */
#pragma once

#include "admin/audit.h"
#include "admin/cluster.h"
#include "base/crash_table.h"
#include "config/options.h"
#include "engine/engine.h"

struct mount_setting {
        const char *name; /* of the option */
        const char *help;
};

const struct mount_setting *mount_settings(size_t *ret_n);
const struct mount_setting *mount_setting_find(const char *name);

struct mount_settings;
struct mount_settings_config {
        struct options *options;
        struct engine *engine;
        struct fs *fs;
        struct audit *audit;
        struct crash_table *crash_table;                         /* may be NULL */
        void (*set_ack_timeout)(void *ctx, uint64_t timeout_ms); /* from any thread */
        void (*control_group_reloaded)(void *ctx, bool changed); /* from mount_settings_reload */
        void *ctx;
};

/* Sets the options that `coterie set` had changed in a crashed daemon. */
void mount_settings_inherit(const struct crash_view *table, struct options *options);
struct mount_settings *mount_settings_new(const struct mount_settings_config *config);
/* Call after the engine has stopped. */
void mount_settings_free(struct mount_settings *s);
/* Returns -EINVAL with a reason, or returns 0 and calls done with the outcome from any thread. A
 * change leaves a line in the audit trail, with the caller as its author. */
errint_t mount_setting_set(struct mount_settings *s, const struct op_caller *caller,
                           const char *name, const char *value,
                           void (*done)(void *ctx, errint_t error), void *ctx,
                           char reason[OPTIONS_REASON]);
void mount_setting_text(struct mount_settings *s, const char *name, char *buf, size_t size);
/* Fits the time-outs that were not set to corosync's running ones. */
void mount_settings_follow_ring(struct mount_settings *s, const struct cluster *cluster);
/* Rereads the configuration file and logs what changed. Main thread only. */
void mount_settings_reload(struct mount_settings *s, const struct op_caller *caller);
