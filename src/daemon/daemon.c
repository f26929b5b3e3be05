/* daemon.c: a whole coteried: putting the parts together and taking them apart. */
#include "wiring.h"

#include "admin/holders.h"
#include "base/pattern.h"
#include "base/env.h"
#include "base/log.h"
#include "base/resolve.h"
#include "base/waker.h"
#include "completion.h"
#include "config/small_vm.h"
#include "engine/note.h"
#include "fuse/interim.h"
#include "guardian/crash.h"
#include "guardian/keeper.h"
#include "logging.h"
#include "mountpoint.h"
#include "rundir.h"
#include "service.h"
#include "store/set_aside.h"
#include "user_mount.h"
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define PRIMARY_WAIT_MS 5000u  /* standalone: the mount is announced when it can be written */
#define DYING_WAIT_US   5000u  /* for one that was killed and has not ended */
#define DYING_TRIES     1000u
#define DYING_SLOW_US   200000u /* after those tries, while its guardian keeps the mount */
#define SERVICE_HANG_KILL_MS 20000u
#define STOP_FLUSH_MS   5000u
#define STOP_QUIESCE_MS 2000u
#define STOP_BUSY_MS    300u /* while the mount is there, busy processes go on beginning operations: that never gets quiet */

void daemon_request_stop(struct daemon *d, int exit_status) {
        int zero = 0;
        (void)atomic_compare_exchange_strong(&d->exit_status, &zero, exit_status); /* the first reason counts */
        atomic_store(&d->stop, true);
        waker_wake(d->wake);
}

/* --- opening */

/* A new tree of one node alone has nothing behind it that somebody could miss. */
static bool may_have_forgotten(const struct daemon *d) {
        return d->loaded.forgetful && !(d->loaded.fresh && d->options->standalone.number);
}

static void make_engine(struct daemon *d, struct repl_continuation continuation) {
        const struct options *o = d->options;
        const struct repl_damage damage = {.incomplete = d->loaded.incomplete, .log_cut = d->loaded.cut};
        struct engine_config config = {
                .state = d->state,
                .store = d->store,
                .repl = {.node = o->standalone.number ? (uint32_t)o->node.number : 0 /* corosync knows */,
                         .incarnation = d->incarnation,
                         .boot = d->boot_id[0] ? hash128_of(d->boot_id, strlen(d->boot_id)).lo : 0,
                         .continuation = continuation,
                         .promised = d->loaded.promised,
                         .adopted = d->loaded.adopted,
                         .forgetful = may_have_forgotten(d),
                         .lacks_flushed = d->loaded.lacks_flushed,
                         .damage = daemon_heals(d) ? &damage : NULL,
                         .ack_timeout_ms = o->ack_timeout.number,
                         .forgetful_wait_ms = o->forgetful_wait.number,
                         .read_only_grace_ms = o->read_only_grace.number,
                         .stall_timeout_ms = options_stall_timeout_ms(o),
                         .acknowledge_local = options_acknowledge_local(o),
                         .direct_port = o->standalone.number ? 0 : (uint16_t)o->direct_port.number,
                         .window_bytes = o->send_window.number},
                .watermark = d->watermark ? d->watermark : d->crash.watermark,
                .read_only_reason = d->loaded.read_only ? d->loaded.reason : NULL,
                .only_looks = d->looks,
                .steps_out = !o->standalone.number,
                .waits_for_room = d->loaded.waits_for_room,
                .clean = !d->loaded.unclean && !d->loaded.fresh,
                .level = (enum sync_level)o->sync_level.number,
                .commit_interval_ms = o->commit_interval.number,
                .env = env_system(),
                .metrics = d->metrics,
                .trace = d->trace,
        };

        memcpy(config.repl.cluster_id, d->loaded.cluster_id, sizeof(config.repl.cluster_id));
        if (!o->standalone.number) {
                config.note_db = o->db.text;
                d->note_watch = note_watch_open(config.note_db);
                note_read(config.note_db, config.repl.note);
        }
        daemon_note_restore(d, &config.repl);
        d->engine = engine_new(&config);
        const char *mistake = pattern_mistake(o->lazy_paths.text, PATTERN_LIST);
        if (mistake)
                log_warning("lazy_paths: %s", mistake);
        engine_set_lazy(d->engine, o->lazy_paths.text, o->mountpoint, o->lazy_interval.number);
        daemon_set_hooks(d);
}

static void wake_main_loop(void *ctx) {
        waker_wake(((struct daemon *)ctx)->wake);
}

static struct net *cluster_net_new(struct daemon *d) {
        struct net_handler handler = engine_net_handler(d->engine);
        struct net_corosync_config config = {.group = d->options->group.text, .nodes_changed = wake_main_loop, .ctx = d};

        if (d->options->standalone.number)
                return net_loop_new((uint32_t)d->options->node.number, &handler);
        config.network = d->network < 0 ? -1 : fcntl(d->network, F_DUPFD_CLOEXEC, 0);
        config.direct_port = (uint16_t)d->options->direct_port.number;
        config.metrics = d->metrics;
        d->intake = intake_new(&handler);
        handler = intake_handler(d->intake);
        return net_corosync_new(&config, &handler);
}

static void make_fs(struct daemon *d) {
        d->incomplete = incomplete_file_open(rundir_path(d->rundir), d->boot_id);
        struct fs_config config = {.state = d->state,
                                   .backend = daemon_backend(d),
                                   .metrics = d->metrics,
                                   .gather_ms = d->options->gather_time.number,
                                   .gather_bytes_max = LIMIT_FILE_SIZE_MAX,
                                   .posix_locks_local = options_locks_local(d->options),
                                   .clustered = !d->options->standalone.number,
                                   .damaged = d->loaded.damaged,
                                   .n_damaged = d->loaded.n_damaged,
                                   .feed = d->feed,
                                   .crash_table = d->crash.table,
                                   .incomplete_table = incomplete_file_table(d->incomplete),
                                   .root_files = extension_files(&d->extension)};

        d->fs = fs_new(&config);
        incomplete_file_inherit(d->incomplete, d->fs, d->resume != NULL, d->loaded.read_only);
}

errint_t daemon_start_engine(struct daemon *d, struct fault *f) {

        errint_t error = engine_start(d->engine, d->net);
        if (error < 0)
                return fault_set(f, 1, error, "cannot start: %s", strerror(-error));
        d->engine_started = true;
        if ((error = scrubber_start(d->admin.scrubber)) < 0)
                return fault_set(f, 1, error, "cannot start: %s", strerror(-error));
        if (d->loaded.read_only || d->loaded.waits_for_room ||
            !d->options->standalone.number) /* in a cluster it can be read at once, and written when there is a quorum */
                return 0;
        struct timespec until = env_until(env_monotonic_ns(env_system()) + PRIMARY_WAIT_MS * UINT64_C(1000000));
        (void)pthread_mutex_lock(&d->lock);
        while (!d->primary && pthread_cond_timedwait(&d->changed, &d->lock, &until) != ETIMEDOUT)
                ;
        bool primary = d->primary;
        cleanup_free char *reason = d->reason ? xstrdup(d->reason) : NULL; /* hook_role frees the other */
        (void)pthread_mutex_unlock(&d->lock);
        if (!primary)
                log_warning("not writable yet: %s", reason ? reason : "the disk is slow");
        if (!d->recovery)
                user_mount_own_tree(d->engine, d->state);
        return 0;
}

static void edge_ended(void *ctx, errint_t error) {
        struct daemon *d = ctx;

        if (atomic_load(&d->stopping))
                return;
        if (error == -ECONNABORTED)
                log_error("the kernel has aborted the connection of the mount, as after umount -f of a bind mount: stopping");
        else if (error < 0)
                log_error("the connection to the kernel broke: %s", strerror(-error));
        else
                log_notice("unmounted externally: stopping");
        daemon_request_stop(d, error < 0 ? 1 : 0);
}

static void nothing_invalidated(void *ctx, uint64_t seq) {
        (void)ctx;
        (void)seq;
}

static uint64_t order_of_edge(void *ctx) {
        return engine_primary_epoch(((struct daemon *)ctx)->engine);
}

/* A node that waits for a process is waited for by all: it must not be expelled for that. */
static void daemon_set_patience(void *ctx, uint64_t ack_timeout_ms) {
        struct daemon *d = ctx;
        struct fuse_edge *edge = atomic_load(&d->edge);
        if (edge)
                fuse_edge_set_ack_timeout(edge, ack_timeout_ms);
}

struct fuse_edge_config daemon_edge_config(struct daemon *d) {
        const struct options *o = d->options;
        struct fuse_edge_config config = {.fs = d->fs,
                                          .metrics = d->metrics,
                                          .mountpoint = o->mountpoint,
                                          .source = o->source.text,
                                          .plain = d->extension.ops && d->extension.ops->plain_mount,
                                          .threads = (unsigned)o->threads.number,
                                          .allow_dev = o->dev.number != 0,
                                          .allow_suid = o->suid.number != 0,
                                          .no_exec = o->exec.number == 0,
                                          .contexts = {o->context.text, o->fscontext.text, o->defcontext.text, o->rootcontext.text},
                                          .read_only = o->read_only.number != 0,
                                          .posix_locks_local = options_locks_local(o),
                                          .quick_wakeup = options_quick_wakeup(o),
                                          .cache = o->cache.number != 0,
                                          .standalone = o->standalone.number != 0,
                                          .recovered = d->crash.recovered,
                                          .crash_table = d->crash.table,
                                          .no_prune = o->epoch.number == 0,
                                          .no_expire = o->expire.number == 0,
                                          .max_write = (unsigned)o->max_write.number,
                                          .order = order_of_edge,
                                          .keep_dead = o->dead_mount.number == 0,
                                          .ended = edge_ended,
                                          .ctx = d};

        return config;
}

void daemon_guard_mount(struct daemon *d) {
        cleanup_fd int abort_file = -1; /* without one the guardian has another way */

        daemon_set_patience(d, d->options->ack_timeout.number);
        (void)fuse_edge_abort_file(atomic_load(&d->edge), &abort_file);
        daemon_keep_mount(d);
        guardian_mounted(d->guardian, abort_file);
}

static errint_t start_edge(struct daemon *d, struct fault *f) {
        struct fuse_edge *edge = NULL;
        char reason[sizeof(f->text)] = "";
        struct fuse_edge_config config = daemon_edge_config(d);
        errint_t error = fuse_edge_start(&config, &edge, reason, sizeof(reason));

        if (error < 0)
                return fault_set(f, 1, error, "%s", reason[0] ? reason : strerror(-error));
        atomic_store(&d->edge, edge);
        daemon_guard_mount(d);
        fuse_edge_load_root(edge);
        /* What was asked between the first request and this line is not known to hook_invalidate. */
        fuse_edge_invalidate_all(edge, nothing_invalidated, NULL);
        return 0;
}

/* A standalone node needs it for transactions. On a read-only mount no call succeeds that would be told. */
errint_t daemon_start_herald(struct daemon *d, struct fault *f) {
        const struct options *o = d->options;
        struct herald_config config = {.state = d->state,
                                       .metrics = d->metrics,
                                       .mountpoint = o->mountpoint,
                                       .run_dir = rundir_path(d->rundir),
                                       .ask = engine_send_close_notice,
                                       .ctx = d->engine,
                                       .edge = atomic_load(&d->edge)};
        struct herald *herald;

        if (!o->notify.number || o->read_only.number || (d->loaded.read_only && !daemon_heals(d)))
                return 0;
        errint_t error = herald_start(&config, &herald);
        if (error < 0)
                return fault_set(f, 1, error, "cannot start the inotify thread: %s", strerror(-error));
        atomic_store(&d->herald, herald);
        return 0;
}

/* Root can ask in any case. */
static void admit(struct daemon *d, uint32_t gid) {
        errint_t error = ctl_server_set_group(d->ctl, gid);

        if (error < 0)
                log_warning("control_group: cannot give %s access to the control socket: %s; only root can connect",
                            d->options->control_group.text, strerror(-error));
        else if (gid != GROUP_NONE)
                rundir_admit(d->rundir, gid);
}

void daemon_follow_group(struct daemon *d) {
        if (!d->group || group_lookup_result(d->group) == GROUP_NONE)
                return;
        admit(d, group_lookup_result(d->group));
        group_lookup_free(steal_pointer(&d->group));
}

static void daemon_admit_group(void *ctx, bool changed) {
        struct daemon *d = ctx;
        const struct option_value *group = &d->options->control_group;

        group_lookup_free(steal_pointer(&d->group));
        if (changed)
                admit(d, (uint32_t)group->number);
        if (group->text[0] && group->number == GROUP_NONE)
                d->group = group_lookup_start(group->text, d->wake);
        daemon_follow_group(d);
        if (d->group)
                log_warning("control_group: the group %s is not known yet; its members get access once it is", group->text);
}

static void stop_asked(void *ctx, int client) {
        struct daemon *d = ctx;

        daemon_restart_reply(fcntl(client, F_DUPFD_CLOEXEC, 0), CTL_OK, "stopping");
        (void)pthread_mutex_lock(&d->lock);
        fdlist_add(&d->stop_clients, client);
        (void)pthread_mutex_unlock(&d->lock);
        daemon_request_stop(d, 0);
}

/* The end of the connection tells `coterie stop` that the daemon has stopped. A failure is a second reply before it. */
static void release_stop_clients(struct daemon *d, errint_t error) {
        char message[256];

        (void)snprintf(message, sizeof(message),
                       "the daemon has stopped, but its database could not be closed properly: %s; read its log, and run coterie check",
                       strerror(-error));
        for (size_t i = 0; i < d->stop_clients.n; i++)
                if (error < 0)
                        daemon_restart_reply(d->stop_clients.fds[i], CTL_FAILED, message);
                else
                        (void)close(d->stop_clients.fds[i]);
        fdlist_done(&d->stop_clients);
}

static void make_admin(struct daemon *d) {
        struct audit *audit = audit_new(&d->cluster, d->state, d->wake);
        struct mount_settings_config settings = {.options = d->options,
                                                 .audit = audit,
                                                 .engine = d->engine,
                                                 .fs = d->fs,
                                                 .set_ack_timeout = daemon_set_patience,
                                                 .control_group_reloaded = daemon_admit_group,
                                                 .crash_table = d->crash.table,
                                                 .ctx = d};
        struct images_config images = {.engine = d->engine,
                                       .state = d->state,
                                       .fs = d->fs,
                                       .damage = d->loaded.read_only && !d->looks ? d->loaded.reason : NULL,
                                       .faults = store_faults(d->store),
                                       .damaged = d->loaded.damaged,
                                       .n_damaged = d->loaded.n_damaged,
                                       .wake = d->wake};
        struct scrubber_config scrubber = {.engine = d->engine,
                                           .db = d->options->db.text,
                                           .interval_ms = d->options->scrub_interval.number,
                                           .read_only = d->loaded.read_only,
                                           .heals = daemon_heals(d)};
        struct nodekeys *nodekeys = nodekeys_new(d->engine, d->net);
        const struct eraser_config eraser = {.cluster = &d->cluster,
                                             .state = d->state,
                                             .nodekeys = nodekeys,
                                             .audit = audit,
                                             .run_dir = rundir_path(d->rundir),
                                             .old_copies = d->extension.ops ? d->extension.ops->old_copies : NULL,
                                             .wake = d->wake};

        if (!d->options->standalone.number)
                nodekeys_recall(nodekeys, d->options->db.text, d->options->corosync_conf.text);
        d->admin = (struct command_targets){.cluster = &d->cluster,
                                            .state = d->state,
                                            .fs = d->fs,
                                            .is_profile = d->extension.ops != NULL,
                                            .trace = d->trace,
                                            .report = &d->report,
                                            .settings = mount_settings_new(&settings),
                                            .messages = messages_new(&d->cluster, d->state),
                                            .audit = audit,
                                            .alarm = conflict_alarm_new(&d->cluster, d->state, d->conflicts, nodekeys),
                                            .installer = conf_installer_new(d->state, nodekeys, d->options->corosync_conf.text),
                                            .nodekeys = nodekeys,
                                            .history = history_server_new(d->state, store_history(d->store)),
                                            .eraser = eraser_new(&eraser),
                                            .images = images_new(&images),
                                            .scrubber = scrubber_new(&scrubber),
                                            .stop = stop_asked,
                                            .restart = daemon_request_restart,
                                            .stop_ctx = d};
        d->report = (struct report_sources){.cluster = &d->cluster,
                                            .options = d->options,
                                            .settings = d->admin.settings,
                                            .state = d->state,
                                            .fs = d->fs,
                                            .metrics = d->metrics,
                                            .conflicts = d->conflicts,
                                            .alarm = d->admin.alarm,
                                            .scrubber = d->admin.scrubber,
                                            .slow = slow_new(&d->cluster, nodekeys, d->admin.messages),
                                            .nodekeys = nodekeys,
                                            .services = service_metrics_new(nodekeys, d->options->db.text, rundir_path(d->rundir)),
                                            .conf_fault = extension_conf_fault,
                                            .conf_fault_ctx = &d->extension,
                                            .edge = &d->edge,
                                            .herald = &d->herald,
                                            .started_ms = d->started_ms,
                                            .write_rate = write_rate_new(d->metrics, d->options->db.text),
                                            .looks = d->looks};
}

/* only_look: could it be opened? Asked before the database is touched: one that a standalone start takes out of its cluster
 * does not come back. */
static errint_t open_ctl(struct daemon *d, bool only_look, int listener, struct fault *f) {
        cleanup_free char *path = xmalloc(strlen(rundir_path(d->rundir)) + sizeof("/" CTL_SOCKET));
        struct ctl_server_config config = {.path = path, .commands = daemon_commands, .n_commands = daemon_commands_n, .ctx = &d->admin};

        (void)sprintf(path, "%s/" CTL_SOCKET, rundir_path(d->rundir));
        errint_t error = only_look ? ctl_server_try(path) : ctl_server_adopt(&config, listener, &d->ctl);
        if (error < 0)
                return fault_set(f, 1, error, "cannot open the control socket %s: %s", path, strerror(-error));
        if (!only_look)
                daemon_admit_group(d, true);
        return 0;
}

errint_t daemon_start_ctl(struct daemon *d, int listener, struct fault *f) {
        return open_ctl(d, false, listener, f);
}

/* Before a log file is made where the mount would hide it; the dead mount of an earlier daemon is no reason to refuse. */
static errint_t start_logging(struct daemon *d, struct fault *f) {
        const struct options *o = d->options;
        errint_t error = mountpoint_check_outside(o->mountpoint, "log file", o->log_file.text, f);

        return error < 0 ? error : logging_start(o, rundir_path(d->rundir), f);
}

static errint_t check_mountpoint(struct daemon *d, struct fault *f) {
        const struct options *o = d->options;

        daemon_recovery_find(d);
        errint_t error = d->recovery ? 0 : mountpoint_check(o->mountpoint, f);

        if (error == 0)
                error = user_mount_check(o, f);
        if (error == 0)
                error = mountpoint_check_outside(o->mountpoint, "database", o->db.text, f);
        return error < 0 ? error : mountpoint_check_outside(o->mountpoint, "run directory", o->run_dir.text, f);
}

/* A killed daemon cannot end while its thread that tells the kernel of a change waits for a directory whose lock a process holds that waits
 * for this very daemon; the connection ends with the last thread only. So it is cut here, unless a guardian or a standby keeps it. */
static errint_t open_rundir(struct daemon *d, struct fault *f) {
        const char *path = d->options->run_dir.text;
        g_autofree char *control = g_strconcat(path, "/" CTL_SOCKET, NULL);
        errint_t error = rundir_open(path, &d->rundir, f);

        for (unsigned tries = 0; error == -EBUSY; tries++) {
                bool dying = rundir_holder_is_dying(path), gone = dying || rundir_holder_is_gone(path);
                if (tries >= DYING_TRIES && !(gone && keeper_is_listening(path)))
                        break;
                if (dying && !keeper_is_listening(path) && !rundir_has_standby(path))
                        fuse_mount_cut(d->options->mountpoint);
                else if (!gone && access(control, F_OK) == 0) /* without one it is stopping, or starting */
                        break;
                (void)usleep(tries < DYING_TRIES ? DYING_WAIT_US : DYING_SLOW_US);
                error = rundir_open(path, &d->rundir, f);
        }
        return error;
}

/* Without a service manager, nobody may be there to start the next daemon. */
static uint64_t hang_kill_ms(const struct options *o) {
        if (o->hang_kill.set || service_manager() == 0)
                return o->hang_kill.number;
        return SERVICE_HANG_KILL_MS;
}

static errint_t start_guardian(struct daemon *d, struct fault *f) {
        const struct options *o = d->options;
        struct guardian_config config = {.calls = {.begin = fuse_interim_begin,
                                                   .serve = fuse_interim_serve,
                                                   .retry = fuse_interim_retry,
                                                   .queue_fd = fuse_interim_queue_fd},
                                         .keep_ms = o->dead_mount_delay.number,
                                         .manager = service_manager(),
                                         .mountpoint = o->mountpoint,
                                         .log_fd = logging_file(),
                                         .keep_stderr = o->foreground,
                                         .detach = o->dead_mount.number == 1,
                                         .hang_report_ms = o->hang_report.number,
                                         .hang_kill_ms = hang_kill_ms(o)};
        errint_t error = guardian_start(&config, &d->guardian);

        if (error == 0)
                error = liveness_start(&d->liveness, d->guardian, &config);
        if (error < 0)
                return fault_set(f, 1, error, "cannot start the guardian process: %s", strerror(-error));
        crash_watch(&(struct crash_config){.directory = rundir_path(d->rundir), .trace = d->trace, .told = guardian_crashed});
        return 0;
}

errint_t daemon_open_store(struct daemon *d, struct fault *f) {
        errint_t error = start_guardian(d, f);

        daemon_recovery_report_progress(d);
        return error < 0 ? error : daemon_load_store(d, f);
}

/* In a restart they keep their locks, and are handed over. */
static void inherit_holders(struct daemon *d) {
        g_autoptr(GArray) alive = g_array_new(FALSE, FALSE, sizeof(struct fs_holder));

        if (d->options->standalone.number)
                return;
        holders_log_visibility();
        d->holders = holder_file_open(rundir_path(d->rundir), d->boot_id, alive);
        for (guint i = 0; i < alive->len && !d->resume; i++)
                fs_inherit_holder(d->fs, &g_array_index(alive, struct fs_holder, i));
}

errint_t daemon_make_parts(struct daemon *d, struct repl_continuation continuation, struct fault *f) {
        errint_t error;

        daemon_make_crash_table(d);
        d->conflicts = conflicts_new(d->options->db.text);
        make_engine(d, continuation);
        d->net = cluster_net_new(d);
        d->cluster = (struct cluster){
                .engine = d->engine, .net = d->net, .db = d->options->db.text, .standalone = d->options->standalone.number != 0};
        extension_create(&d->extension,
                         &(struct extension_host){.options = d->options, .state = d->state, .cluster = &d->cluster, .wake = d->wake});
        make_fs(d);
        inherit_holders(d);
        make_admin(d);
        daemon_make_healer(d);
        if ((error = feed_server_start(d->feed, d->fs, &d->admin.feed)) < 0 ||
            (error = lease_server_start(&d->cluster, d->state, d->fs, &d->admin.leases)) < 0)
                return fault_set(f, 1, error, "cannot start: %s", strerror(-error));
        return 0;
}

static errint_t check_symlinks(const struct options *o, struct fault *f) {
        char path[OPTION_TEXT_MAX + 16], why[RESOLVE_WHY];
        bool refused = resolve_refuses(o->run_dir.text, why) || resolve_refuses(o->mountpoint, why);

        for (size_t i = 0; i < STORE_FILES && !refused; i++) {
                (void)snprintf(path, sizeof(path), "%s%s", o->db.text, store_files[i].suffix);
                refused = resolve_refuses(path, why);
        }
        return refused ? fault_set(f, 1, -EACCES, "%s", why) : 0;
}

errint_t daemon_start(struct daemon *d, struct fault *f) {
        errint_t error = check_symlinks(d->options, f);

        if (error < 0 || (error = open_rundir(d, f)) < 0 || (error = start_logging(d, f)) < 0 || (error = check_mountpoint(d, f)) < 0 ||
            (error = open_ctl(d, true, -1, f)) < 0)
                return error;
        service_allow_loading(d->options->db.text);
        d->network = service_take_network(); /* changes the environment, so before there are threads */
        if (!d->recovery)
                mountpoint_warn_hidden(d->options->mountpoint);
        if ((error = daemon_open_store(d, f)) < 0)
                return error;
        daemon_recovery_check(d);
        if ((error = daemon_found_cluster(d, f)) < 0)
                return error;
        d->incarnation = env_random64(env_system());
        if ((error = daemon_make_parts(d, (struct repl_continuation){0}, f)) < 0)
                return error;
        if (d->recovery)
                return daemon_recover(d, f);
        if ((error = daemon_start_engine(d, f)) < 0 || (error = extension_start(&d->extension, f)) < 0 ||
            (error = daemon_start_ctl(d, -1, f)) < 0 || (error = start_edge(d, f)) < 0)
                return error;
        return daemon_start_herald(d, f);
}

/* --- stopping */

static void flush_gathered(struct daemon *d) {
        CLEANUP(completion_releasep) struct completion *flushed = completion_new();

        engine_give_up(d->engine);
        fs_shutdown(d->fs, completion_signal, flushed);
        if (!completion_wait(flushed, STOP_FLUSH_MS))
                log_error("stopping with unsaved writes: not flushed in %u ms", STOP_FLUSH_MS);
}

/* The kernel's own dirty pages come as writes while the mount ends: so what is gathered is flushed again after it. */
static void stop_requests(struct daemon *d) {
        struct fuse_edge *edge = atomic_load(&d->edge);

        if (d->fs)
                flush_gathered(d);
        if (!edge)
                return;
        (void)engine_quiesce(d->engine, STOP_BUSY_MS);
        fs_events_end(d->fs);
        herald_stop(atomic_load(&d->herald));
        fuse_edge_stop(edge);
        flush_gathered(d);
        (void)engine_quiesce(d->engine, STOP_QUIESCE_MS);
}

errint_t daemon_stop(struct daemon *d, bool failed) {
        errint_t error = 0;

        atomic_store(&d->stopping, true);
        service_notify("STOPPING=1");
        (void)daemon_resume_finish(d);
        liveness_enter(&d->liveness, (struct liveness_phase){.kind = PHASE_STOPPING});
        if (d->ctl)
                ctl_server_stop(d->ctl);
        scrubber_stop(d->admin.scrubber);
        history_server_free(steal_pointer(&d->admin.history));
        extension_stop(&d->extension, false);
        lease_server_stop(d->admin.leases);
        if (d->engine_started) {
                stop_requests(d);
                error = engine_stop(d->engine);
                if (error == 0 && (!d->loaded.read_only || engine_store(d->engine) != d->store)) /* its files were verified */
                        set_aside_reset_attempts(d->options->db.text);
                if (error == -EROFS && d->loaded.read_only) /* mounted for rescue: nothing is written */
                        error = 0;
                if (error < 0)
                        log_error("the database could not be closed properly: %s; run coterie check on it", strerror(-error));
        }
        images_stop(d->admin.images);
        feed_server_stop(d->admin.feed);
        herald_free(atomic_exchange(&d->herald, NULL));
        fuse_edge_free(atomic_exchange(&d->edge, NULL)); /* stopped before the engine, which invalidates until it ends */
        fs_free(d->fs);
        daemon_recovery_end(d);
        incomplete_file_close(d->incomplete);
        holder_file_close(d->holders);
        if (d->net)
                d->net->ops->close(d->net);
        intake_free(d->intake);
        cleanup_fdp_(&d->network);
        struct store *rebuilt = d->engine && engine_store(d->engine) != d->store ? engine_store(d->engine) : NULL;
        if (d->engine)
                engine_free(d->engine);
        free(d->loaded.damaged);
        healer_free(d->healer);
        lease_server_free(d->admin.leases);
        if (d->conflicts)
                conflicts_write(d->conflicts); /* what could not be written before */
        conflicts_free(d->conflicts);
        if (rebuilt)
                rebuilt->ops->close(rebuilt);
        if (d->store)
                d->store->ops->close(d->store);
        if (failed)
                store_files_remove(d->options->db.text, d->new_files);
        if (failed)
                logging_discard();
        watermark_close(d->watermark);
        shared_state_free(d->state);
        liveness_stop(&d->liveness);
        guardian_stop(d->guardian);
        crash_table_free(d->crash.table);
        rundir_close(d->rundir);
        ctl_server_free(d->ctl);
        release_stop_clients(d, error); /* last: `coterie stop` waits for it */
        return error;
}
