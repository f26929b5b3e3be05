/* recover.c: taking over the mount of a daemon that has crashed.
 *
 * A crashed daemon saves nothing, so it keeps the crash table (base/crash_table.h) up to date while
 * it runs. Its guardian holds that table and the FUSE connection (guardian/keeper.h).
 *
 * The ordinary path:
 * 1. The guardian fails the calls under way and expires the kernel's caches. New calls wait.
 * 2. The next daemon gets both descriptors, and opens its database as at any start. The guardian
 *    waits for as long as that makes progress (liveness.h).
 * 3. It adopts the connection as in a restart, from a state that it builds from the table, but as a
 *    new incarnation: locks and unanswered operations have ended with the old one.
 * 4. It commits. From here on its own guardian keeps the mount, with a new table.
 * 5. It joins the cluster and catches up. The kernel still gets no answer.
 * 6. It invalidates the names that differ from the tree and drops all pages. Then it serves.
 *
 * What can fail:
 * - If the daemon fails or dies before the commit, the guardian waits for another.
 * - A failure after the commit ends the daemon like a crash, so that the mount is kept again.
 * - If the mount does not fit (other options, another database), or the guardian has given up, the
 *   mount is disconnected, and the daemon mounts anew.
 * - Without a quorum, or if catching up stalls, step 5 ends and the node serves the tree that it
 * has.
 */
#include "wiring.h"

#include "base/env.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "fs/crash.h"
#include "fuse/crash.h"
#include "fuse/handover.h"
#include "guardian/keeper.h"
#include "inotify/handover.h"
#include "rundir.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define CATCH_UP_MS     10000u /* without progress */
#define CATCH_UP_MAX_MS 300000u
#define POLL_MS         5u

/* The words of CRASH_DAEMON. Its text lists the options that are tied to the mount. */
enum {
        WORD_CLUSTER_LOW,
        WORD_CLUSTER_HIGH,
        WORD_LOST_INO,
        WORD_EPOCH,
        WORD_SEQ,
        WORD_CLOSING,
        WORDS
};

struct recovery {
        struct keeper_offer offer;
        struct crash_view table, queue;
        struct crash_item daemon;
        char reason[80];
};

static struct crash_item describe(const struct daemon *d, const GString *options) {
        struct crash_item item = {.words[WORD_LOST_INO] = UINT64_MAX};
        struct dec id;

        dec_init(&id, d->loaded.cluster_id, CLUSTER_ID_SIZE);
        item.words[WORD_CLUSTER_LOW] = dec_u64(&id);
        item.words[WORD_CLUSTER_HIGH] = dec_u64(&id);
        item.text = options->str;
        item.len = options->len;
        return item;
}

/* --- preparing for this daemon's own crash */

static void warn_not_kept(errint_t error) {
        log_warning("the mount will not survive a crash of this daemon: %s", strerror(-error));
}

static struct position position_of(const struct daemon *d) {
        struct position pos = shared_state_read(d->state)->pos;

        shared_state_done_read(d->state);
        return pos;
}

/* A member has one in its run directory, and gets what its log lacks from its peers. */
static void add_watermark(struct daemon *d) {
        static const uint8_t empty[WATERMARK_SIZE];
        const struct crash_item item = {.text = empty, .len = sizeof(empty)};
        struct crash_record *record = crash_add(d->crash.table, CRASH_WATERMARK, 0, &item);

        d->crash.watermark = record ? crash_text(record) : NULL;
        watermark_set_seq(d->crash.watermark, position_of(d).seq);
        watermark_set_cluster(d->crash.watermark, d->loaded.cluster_id);
}

void daemon_make_crash_table(struct daemon *d) {
        g_autoptr(GString) options = origin_fixed_options(d->options);
        const struct crash_item item = describe(d, options);

        if (d->options->dead_mount_delay.number == 0)
                return;
        errint_t error = crash_table_new(&d->crash.table);
        if (error < 0)
                warn_not_kept(error);
        d->crash.record = crash_add(d->crash.table, CRASH_DAEMON, WORDS, &item);
        if (d->options->standalone.number)
                add_watermark(d);
}

void daemon_keep_mount(struct daemon *d) {
        if (!d->crash.table)
                return;
        errint_t error = guardian_keep(
                d->guardian, rundir_path(d->rundir), fuse_edge_fd(atomic_load(&d->edge)),
                crash_table_fd(d->crash.table), d->recovery ? d->recovery->offer.crashes : 0);
        if (error < 0)
                warn_not_kept(error);
}

void daemon_record_lost_ino(struct daemon *d, uint64_t lost_ino) {
        crash_set(d->crash.record, WORD_LOST_INO, lost_ino);
}

void daemon_record_closing(struct daemon *d) {
        const struct position pos = position_of(d);

        crash_set(d->crash.record, WORD_EPOCH, pos.epoch);
        crash_set(d->crash.record, WORD_SEQ, pos.seq);
        crash_set(d->crash.record, WORD_CLOSING, true);
}

/* --- whether there is a mount to take over */

void daemon_recovery_report_progress(struct daemon *d) {
        if (d->recovery)
                liveness_enter(&d->liveness, (struct liveness_phase){.kind = PHASE_CHANGING,
                                                                     .offer = &d->recovery->offer});
}

void daemon_recovery_end(struct daemon *d) {
        if (!d->recovery)
                return;
        crash_view_done(&d->recovery->table);
        crash_view_done(&d->recovery->queue);
        keeper_offer_done(&d->recovery->offer);
        free(steal_pointer(&d->recovery));
}

static void refuse(struct daemon *d, const char *reason) {
        log_warning("not taking over the mount of the crashed daemon: %s", reason);
        liveness_enter(&d->liveness, (struct liveness_phase){.kind = PHASE_STARTING});
        keeper_refuse(&d->recovery->offer);
        daemon_recovery_end(d);
}

/* Names the first one that the crashed daemon had otherwise; NULL: there is none. */
static const char *changed_option(const struct daemon *d, struct recovery *r) {
        g_autoptr(GString) options = origin_fixed_options(d->options);
        g_autofree char *text = g_strndup(r->daemon.text, r->daemon.len);
        g_auto(GStrv) was = g_strsplit(text, "\n", 0);
        g_auto(GStrv) now = g_strsplit(options->str, "\n", 0);

        for (char **line = now; *line; line++) {
                /* An empty option matches one that the crashed daemon's version lacked. */
                if (g_strv_contains((const char *const *)was, *line) ||
                    (g_strcmp0(strchr(*line, '='), "=") == 0 && !strstr(text, *line)))
                        continue;
                (void)snprintf(r->reason, sizeof(r->reason), "the option %.*s has changed",
                               (int)strcspn(*line, "="), *line);
                return r->reason;
        }
        return NULL;
}

static const char *mount_mismatch(const struct daemon *d, struct recovery *r) {
        size_t at = 0;
        errint_t error = crash_view_open(r->offer.table, &r->table);

        if (error == 0)
                error = crash_view_open(r->offer.queue, &r->queue);
        if (error == -EPROTONOSUPPORT)
                return "it was of a newer version";
        if (error < 0 || r->table.incomplete ||
            !crash_next(&r->table, CRASH_DAEMON, &at, &r->daemon))
                return "its state is incomplete";
        if (!fuse_crash_is_mounted(&r->table, d->options->mountpoint))
                return "it is not at the mount point";
        return changed_option(d, r);
}

void daemon_recovery_find(struct daemon *d) {
        struct keeper_offer offer;

        if (keeper_ask(rundir_path(d->rundir), &offer) < 0)
                return;
        d->recovery = NEW(struct recovery);
        d->recovery->offer = offer;
        const char *reason = mount_mismatch(d, d->recovery);
        if (reason)
                refuse(d, reason);
        else
                mount_settings_inherit(&d->recovery->table, d->options);
}

static bool lacks_written_operations(const struct daemon *d, const struct recovery *r) {
        struct crash_item item;
        struct watermark mark;
        size_t at = 0;

        return crash_next(&r->table, CRASH_WATERMARK, &at, &item) && item.len == WATERMARK_SIZE &&
               watermark_get(item.text, d->loaded.cluster_id, &mark) &&
               position_of(d).seq < mark.seq;
}

/* The kernel knows files by their numbers, which only the same database gives the same meaning. */
static const char *database_mismatch(const struct daemon *d, const struct recovery *r) {
        g_autoptr(GString) none = g_string_new(NULL);
        const struct crash_item now = describe(d, none);
        const uint64_t *was = r->daemon.words;
        bool had_cluster = was[WORD_CLUSTER_LOW] != 0 || was[WORD_CLUSTER_HIGH] != 0;
        const struct position pos = position_of(d);
        bool closed_by_it =
                was[WORD_CLOSING] && pos.epoch == was[WORD_EPOCH] && pos.seq >= was[WORD_SEQ];

        if (d->loaded.read_only && !d->looks)
                return "the database is damaged";
        if ((!d->loaded.unclean && !d->looks && !closed_by_it) ||
            (had_cluster && (was[WORD_CLUSTER_LOW] != now.words[WORD_CLUSTER_LOW] ||
                             was[WORD_CLUSTER_HIGH] != now.words[WORD_CLUSTER_HIGH])))
                return "the database has been replaced or used meanwhile";
        if (lacks_written_operations(d, r))
                return "the database lacks changes that it had written";
        return keeper_is_waiting(&r->offer) ? NULL : "it has been disconnected";
}

void daemon_recovery_check(struct daemon *d) {
        const char *reason = d->recovery ? database_mismatch(d, d->recovery) : NULL;

        if (reason)
                refuse(d, reason);
}

/* --- taking it over */

static errint_t adopt(struct daemon *d, const struct recovery *r, struct fuse_edge **ret) {
        const struct fuse_edge_config config = daemon_edge_config(d);
        CLEANUP(enc_done) struct enc saved;
        struct dec state;

        enc_init(&saved, SSIZE_MAX);
        fuse_crash_save(&r->table, &r->queue, &saved);
        dec_init(&state, saved.data, saved.len);
        errint_t error = saved.err;
        if (error == 0)
                error = fs_recover(d->fs, &r->table, r->daemon.words[WORD_LOST_INO]);
        return error < 0 ? error : fuse_edge_adopt(&config, r->offer.connection, &state, ret);
}

static errint_t take_mount(struct daemon *d, struct fault *f) {
        struct recovery *r = d->recovery;
        struct fuse_edge *edge = NULL;

        d->crash.recovered = true;
        errint_t error = adopt(d, r, &edge);
        if (error == 0)
                fuse_edge_recover_begin(edge, &r->table);
        liveness_enter(&d->liveness, (struct liveness_phase){.kind = PHASE_CHANGING});
        if (error < 0) {
                keeper_refuse(&r->offer);
                return fault_set(f, 1, error,
                                 "cannot take over the mount of the crashed daemon: %s; start "
                                 "coteried again",
                                 strerror(-error));
        }
        failpoint_kill("recover.kill");
        if (!keeper_commit(&r->offer)) {
                fuse_edge_abandon(edge);
                return fault_set(f, 1, -ENOTCONN,
                                 "the mount of the crashed daemon was disconnected while this one "
                                 "took it over; start the daemon again");
        }
        atomic_store(&d->edge, edge);
        daemon_guard_mount(d);
        keeper_offer_done(&r->offer);
        return 0;
}

/* *ret_progress changes whenever something is received or applied. */
static bool is_catching_up(struct daemon *d, uint64_t *ret_progress) {
        struct net_cluster_info cluster;
        struct engine_status status;

        if (d->options->standalone.number || atomic_load(&d->stop))
                return false;
        engine_status(d->engine, &status);
        *ret_progress = status.repl.seq + status.repl.progress.received;
        net_corosync_info(d->net, &cluster);
        if (status.repl.primary || status.repl.apart || status.repl.holding || status.store_failed)
                return false;
        return cluster.connected || cluster.problem[0] == '\0'; /* or the first try is under way */
}

static void await_catching_up(struct daemon *d) {
        const uint64_t began_ms = env_now_ms();
        uint64_t progress_ms = began_ms;

        for (uint64_t progress = 0, last = 0; is_catching_up(d, &progress); last = progress) {
                const uint64_t now_ms = env_now_ms();
                if (progress != last) {
                        progress_ms = now_ms;
                        liveness_enter(&d->liveness,
                                       (struct liveness_phase){.kind = PHASE_CHANGING});
                }
                if (now_ms - progress_ms >= CATCH_UP_MS || now_ms - began_ms >= CATCH_UP_MAX_MS) {
                        log_warning("serving before this node has caught up: reads may be stale");
                        return;
                }
                struct timespec until = env_until((env_now_ms() + POLL_MS) * 1000000u);
                (void)pthread_mutex_lock(&d->lock);
                (void)pthread_cond_timedwait(&d->changed, &d->lock, &until); /* look either way */
                (void)pthread_mutex_unlock(&d->lock);
        }
}

static errint_t serve(struct daemon *d, struct fault *f) {
        errint_t error = daemon_start_herald(d, f);
        struct herald *herald = atomic_load(&d->herald);

        herald_pause(herald, true); /* its calls would get no answer yet */
        herald_lost(herald);        /* with the events that were still queued */
        if (error < 0 || (error = daemon_start_engine(d, f)) < 0 ||
            (error = extension_start(&d->extension, f)) < 0 ||
            (error = daemon_start_ctl(d, -1, f)) < 0)
                return error;
        await_catching_up(d);
        error = fuse_edge_recover_end(atomic_load(&d->edge));
        herald_pause(herald, false);
        return error < 0 ? fault_set(f, 1, error, "cannot start: %s", strerror(-error)) : 0;
}

errint_t daemon_recover(struct daemon *d, struct fault *f) {
        errint_t error = take_mount(d, f);

        if (error < 0)
                return error;
        if (serve(d, f) < 0) {
                log_error("cannot take over the mount: %s", f->text);
                _exit(1); /* a stop would unmount */
        }
        log_notice("took over the mount of the crashed daemon");
        daemon_recovery_end(d);
        return 0;
}
