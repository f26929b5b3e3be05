/* daemon_store.c: opens the daemon's store, and passes a healed one on to the other parts. */
#include "wiring.h"

#include "base/env.h"
#include "base/io.h"
#include "base/log.h"
#include "core/origin.h"
#include "engine/note.h"
#include "rundir.h"
#include "store/exchange.h"
#include "store/set_aside.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>

#define LOG_SIZE_UNIT 8192u /* whole pages in both halves */

static void read_boot_id(char *buf, size_t size) {
        (void)io_read_text(AT_FDCWD, "/proc/sys/kernel/random/boot_id", buf,
                           size); /* else it is empty */
        buf[strcspn(buf, "\n")] = '\0';
}

static const char *database_remedy(errint_t error, bool looks) {
        switch ((int)error) {
        case -ENOENT:
                return looks ? "; --read-only does not create one" : "; create its directory first";
        case -EACCES:
        case -EPERM:
                return "; run as root, or choose another path with --db";
        case -EROFS:
        case -ENOTDIR:
                return "; choose another path with --db";
        default:
                return ""; /* the reason says it */
        }
}

static void replayed(void *ctx, struct position before, const struct store_record *r,
                     const struct op_result *result) {
        struct daemon *d = ctx;

        if (!d->feed_begun)
                feed_begin(d->feed, before);
        d->feed_begun = true;
        feed_applied(d->feed, r->pos, r->op, result, r->changes, r->state->tree);
}

static enum store_doubt doubts(void *ctx, const struct state *state,
                               const struct store_loaded *loaded) {
        const struct daemon *d = ctx;
        const char *db = d->options->db.text;
        uint8_t note[REPL_NOTE_SIZE];
        struct watermark mark;
        /* A run directory on a disk outlasts a power cut, and the writes that it has taken. */
        const bool has_mark =
                !loaded->boot_changed && watermark_get(d->watermark, loaded->cluster_id, &mark);
        const struct vouch_evidence evidence = {.state = state,
                                                .cluster_id = loaded->cluster_id,
                                                .promised = loaded->promised,
                                                .log_cut = loaded->cut,
                                                .log_unflushed = loaded->unflushed,
                                                .note = note,
                                                .note_copied = note_was_copied(db),
                                                .watermark = has_mark ? &mark : NULL};

        note_read(db, note);
        const char *loss = vouch_flushed_loss(&evidence);
        const char *doubt = loss ? loss : vouch_doubt(&evidence);
        if (loss || (doubt && !loaded->forgetful))
                log_warning(
                        "this node may have lost acknowledged writes: %s; it does not vouch for them until it has caught up",
                        doubt);
        return loss ? DOUBT_FLUSHED : doubt ? DOUBT_UNFLUSHED : DOUBT_NONE;
}

/* Not before the store has recorded a doubt that the old watermark gave rise to. */
static void reset_watermark(struct daemon *d, uint64_t seq) {
        if (d->loaded.read_only || d->loaded.waits_for_room)
                return;
        watermark_set_promised(d->watermark, d->loaded.promised);
        watermark_set_seq(d->watermark, seq);
        watermark_set_cluster(d->watermark, d->loaded.cluster_id);
}

static struct store_config store_config_of(const struct daemon *d) {
        const struct options *o = d->options;
        struct store_config config = {
                .path = o->db.text,
                .run_dir = rundir_path(d->rundir),
                .level = (enum sync_level)o->sync_level.number,
                .method = (enum sync_method)o->sync_method.number,
                .direct = o->direct.number != 0,
                .padding = o->padding.number == 0   ? 0
                           : o->padding.number == 1 ? 512u
                                                    : 4096u,
                .log_size = o->log_size.number / LOG_SIZE_UNIT * LOG_SIZE_UNIT,
                .barrier_bytes = o->commit_bytes.number,
                .feature_level = FEATURE_LEVEL_NEWEST,
                .boot_id = d->boot_id,
                .history = true,
                .disk = disk_system(),
                .read_only = o->standalone.number != 0 &&
                             o->read_only.number != 0, /* a look, which leaves no trace */
                .metrics = d->metrics};

        return config;
}

bool daemon_heals(const struct daemon *d) {
        return d->loaded.read_only && !d->looks && !d->options->standalone.number &&
               d->options->heal.number;
}

errint_t daemon_load_store(struct daemon *d, struct fault *f) {
        const struct options *o = d->options;
        struct store_config config = store_config_of(d);

        config.may_wait = true;
        config.salvage = true;
        config.salvage_any = !o->standalone.number;
        config.replayed = replayed;
        config.doubts = o->standalone.number ? NULL : doubts;
        config.replayed_ctx = d;
        read_boot_id(d->boot_id, sizeof(d->boot_id));
        struct state *state = shared_state_write(d->state);
        if (!o->standalone.number)
                d->watermark = watermark_open(rundir_path(d->rundir));
        d->new_files = store_files_absent(o->db.text);
        errint_t error = store_open_sqlite(&config, state, &d->loaded, &d->store);
        if (error == 0)
                reset_watermark(d, state->pos.seq);
        if (!d->feed_begun)
                feed_begin(d->feed, state->pos);
        else if (d->loaded.from_tail)
                feed_replaced(d->feed, state->pos);
        shared_state_done_write(d->state);
        if (error == -EBUSY || d->loaded.read_only)
                d->new_files = 0; /* another daemon's, which was quicker, or the healer's */
        if (error < 0)
                return d->loaded.reason[0]
                               ? fault_set(f, 1, error, "database %s%s", d->loaded.reason,
                                           database_remedy(error, config.read_only))
                               : fault_set(f, 1, error, "database %s: %s", o->db.text,
                                           strerror(-error));
        d->looks = d->loaded.read_only && !d->loaded.reason[0];
        d->exchanged = !o->standalone.number &&
                       exchange_is_marked(config.disk, config.path, EXCHANGE_HEALING);
        if (d->looks && config.read_only)
                (void)snprintf(d->loaded.reason, sizeof(d->loaded.reason),
                               "mounted with --standalone --read-only");
        else if (d->looks)
                (void)snprintf(d->loaded.reason, sizeof(d->loaded.reason),
                               "%s: is on a read-only filesystem; check the disk, make it "
                               "writable, then restart the daemon",
                               config.path);
        if (d->loaded.read_only && !(d->looks && config.read_only))
                log_error("mounted read-only for rescue: database %s", d->loaded.reason);
        else if (d->loaded.unclean && !d->looks)
                log_notice(
                        "database was not closed properly; operations replayed from the log: %llu",
                        (unsigned long long)d->loaded.replayed);
        if (d->loaded.from_tail)
                log_notice("the log lacked changes that the database had; they were kept");
        return 0;
}

static bool was_served(struct daemon *d) {
        const bool served = origin_was_served(shared_state_read(d->state), d->loaded.adopted);

        shared_state_done_read(d->state);
        return served;
}

/* The profile leaves an empty note beside a copy that was put in place. A tree that has been
 * standalone until now has no note at all. */
static bool is_copy_of_member(const struct daemon *d, const uint8_t note[REPL_NOTE_SIZE]) {
        static const uint8_t empty[REPL_NOTE_SIZE];
        const char *db = d->options->db.text;
        g_autofree char *path = g_strconcat(db, NOTE_SUFFIX, NULL);

        if (!d->loaded.forgetful || !g_file_test(path, G_FILE_TEST_EXISTS))
                return false;
        return memcmp(note, empty, sizeof(empty)) == 0 || note_was_copied(db);
}

/* A standalone daemon gives a restored database an id that ends with a digest of its state. That
 * marks it as restored until its first change, however often it is started before. */
static void mark_as_restored(struct daemon *d, uint8_t id[CLUSTER_ID_SIZE]) {
        const struct hash128 digest = state_digest(shared_state_read(d->state));

        shared_state_done_read(d->state);
        le_put(id + CLUSTER_ID_SIZE - sizeof(digest.lo), digest.lo, sizeof(digest.lo));
}

static bool is_restored(struct daemon *d) {
        uint8_t marked[CLUSTER_ID_SIZE];

        if (cluster_id_is_none(d->loaded.cluster_id))
                return was_served(d);
        memcpy(marked, d->loaded.cluster_id, sizeof(marked));
        mark_as_restored(d, marked);
        return memcmp(marked, d->loaded.cluster_id, sizeof(marked)) == 0;
}

void daemon_note_restore(struct daemon *d, struct repl_config *config) {
        const bool standalone = d->options->standalone.number;

        config->restored_copy = !standalone && !cluster_id_is_none(d->loaded.cluster_id) &&
                                is_copy_of_member(d, config->note) && was_served(d);
        config->overtakes_late = standalone;
        if (config->restored_copy || is_restored(d))
                config->restored_floor = origin_seq_bound(g_get_real_time());
}

/* Where two clusters have equal votes, the lower id is the cluster (repl/member/choose.c): so the
 * one that a database leaves goes before its new one, and who stayed in it is not set aside by one
 * who did not. Each start counts the first half up by one. */
static void next_cluster_id(uint8_t id[CLUSTER_ID_SIZE], const uint8_t before[CLUSTER_ID_SIZE]) {
        const size_t counted = CLUSTER_ID_SIZE / 2;

        env_random_bytes(id, CLUSTER_ID_SIZE);
        memcpy(id, before, counted);
        for (size_t i = counted; i-- > 0;)
                if (++id[i] != 0)
                        break;
}

/* A standalone node founds its own cluster, at each start: was its database a member's, what
 * happens here and what happens there meanwhile are two histories, whose epochs may have the same
 * numbers. As another cluster's it is set aside when it comes back, whole, where as a member's the
 * longer history would win and end the other, or the higher epoch, which each start adopts. Not one
 * that is merely looked at, where not a byte is written. Any other node without a cluster joins, or
 * waits for `coterie cluster init`. */
errint_t daemon_found_cluster(struct daemon *d, struct fault *f) {
        const bool has_one = !cluster_id_is_none(d->loaded.cluster_id);
        uint8_t id[CLUSTER_ID_SIZE];

        if (!d->options->standalone.number || d->loaded.read_only ||
            d->recovery /* it goes on as after a restart */)
                return 0;
        if (has_one)
                next_cluster_id(id, d->loaded.cluster_id);
        else
                env_random_bytes(id, CLUSTER_ID_SIZE);
        if (is_restored(d))
                mark_as_restored(d, id);
        errint_t error = d->store->ops->set_cluster_id(d->store, id);
        if (error == 0) {
                memcpy(d->loaded.cluster_id, id, sizeof(id));
                return 0;
        }
        if (has_one && disk_is_full(error)) { /* a full disk is no reason not to start */
                log_warning(
                        "database %s: no space to record a new cluster id; if it comes from a cluster member, do not write to it and "
                        "then return it to that cluster; free space and restart the daemon",
                        d->options->db.text);
                return 0;
        }
        return fault_set(f, 1, error, "database %s cannot be written: %s", d->options->db.text,
                         strerror(-error));
}

void daemon_make_healer(struct daemon *d) {
        const struct healer_config config = {.engine = d->engine,
                                             .messages = d->admin.messages,
                                             .scrubber = d->admin.scrubber,
                                             .store = store_config_of(d),
                                             .damage = daemon_heals(d) ? d->loaded.reason : NULL,
                                             .pause_ms = d->options->heal_pause.number,
                                             .wake = d->wake};

        if (daemon_heals(d) || d->exchanged)
                d->healer = healer_new(&config);
}

int daemon_heal(struct daemon *d) {
        struct store *store = engine_store(d->engine);

        if (d->loaded.read_only && store != d->store) {
                d->loaded.read_only = false;
                history_server_set(d->admin.history,
                                   store_history(store)); /* waits for a query of the old one */
                store_close_files(d->store);
                errint_t error = scrubber_start_healed(d->admin.scrubber);
                if (error < 0) {
                        log_error("cannot start: %s", strerror(-error));
                        daemon_request_stop(d, 1);
                }
        }
        return healer_tick(d->healer);
}
