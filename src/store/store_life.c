/* store_life.c: the SQLite store as an object: its operations, and making and freeing it. */
#include "store_private.h"

#include "store/files.h"
#include "store/set_aside.h"
#include <stdio.h>

static const char *store_failed(const struct store *base) {
        struct sqlite_store *s = STORE_OF(base);
        (void)pthread_mutex_lock(&s->lock);
        const char *reason = s->failed[0] ? s->failed : NULL; /* once set, it stays */
        (void)pthread_mutex_unlock(&s->lock);
        return reason;
}
static bool store_wants_barrier(const struct store *base) {
        struct sqlite_store *s = STORE_OF(base);
        (void)pthread_mutex_lock(&s->lock);
        bool wants = !s->read_only && s->trouble == 0 && !s->failed[0] &&
                     s->since_barrier >= s->barrier_bytes;
        (void)pthread_mutex_unlock(&s->lock);
        return wants;
}
static void store_set_barrier_bytes(struct store *base, uint64_t bytes) {
        struct sqlite_store *s = STORE_OF(base);
        (void)pthread_mutex_lock(&s->lock);
        s->barrier_bytes = bytes ? bytes : BARRIER_BYTES_DEFAULT;
        (void)pthread_mutex_unlock(&s->lock);
}
struct history *store_history(struct store *s) {
        return STORE_OF(s)->history;
}
const struct enc *store_faults(struct store *s) {
        return &STORE_OF(s)->faults;
}
static void store_close_sqlite(struct store *base) {
        sqlite_store_free(STORE_OF(base));
}

static const struct store_ops sqlite_ops = {
        .append = store_append_record,
        .write_out = store_write_out,
        .barrier = store_barrier,
        .wants_barrier = store_wants_barrier,
        .wants_checkpoint = store_wants_checkpoint,
        .must_wait = store_must_wait,
        .checkpoint_prepare = store_prepare,
        .checkpoint_run = store_checkpoint_run,
        .wants_maintenance = store_wants_maintenance,
        .maintain = store_maintain,
        .set_promised = store_set_promised,
        .set_adopted = store_set_adopted,
        .set_cluster_id = store_set_cluster_id,
        .replace = store_replace,
        .read_log = store_read_log,
        .reserve = store_reserve,
        .try_reserve = store_try_reserve,
        .release = store_release,
        .set_level = store_set_level,
        .set_barrier_bytes = store_set_barrier_bytes,
        .fail = store_failed,
        .close = store_close_sqlite,
};

struct sqlite_store *sqlite_store_new(const struct store_config *config) {
        struct sqlite_store *s = NEW(struct sqlite_store);
        s->base.ops = &sqlite_ops;
        s->path = xstrdup(config->path);
        s->log_path = home_path_with(config->path, OPLOG_SUFFIX);
        s->content_path = home_path_with(config->path, CONTENT_SUFFIX);
        s->disk = config->disk ? config->disk : disk_system();
        s->metrics = config->metrics ? config->metrics : &s->own_metrics;
        (void)snprintf(s->boot_id, sizeof(s->boot_id) - 1, "%s",
                       config->boot_id
                               ? config->boot_id
                               : ""); /* longer ones are cut alike each time; room for the mark */
        s->log_size = config->log_size ? config->log_size : OPLOG_SIZE_DEFAULT;
        s->barrier_bytes = config->barrier_bytes ? config->barrier_bytes : BARRIER_BYTES_DEFAULT;
        s->level = config->level;
        s->flushes = config->level == LEVEL_FILE;
        s->direct = config->direct;
        s->read_only = config->read_only;
        tally_init(&s->tally, config->run_dir);
        enc_init(&s->faults, STORE_FAULTS_BYTES);
        (void)pthread_mutex_init(&s->home_lock, NULL);
        (void)pthread_rwlock_init(&s->log_use, NULL);
        (void)pthread_mutex_init(&s->flushing_content, NULL);
        (void)pthread_mutex_init(&s->lock, NULL);
        s->files = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, file_free);
        return s;
}

void store_close_files(struct store *store) {
        struct sqlite_store *s = STORE_OF(store);
        tally_suspend(s);
        readers_done(&s->readers);
        history_close(steal_pointer(&s->history));
        oplog_close(steal_pointer(&s->log));
        content_close(steal_pointer(&s->content));
        home_close(steal_pointer(&s->home));
}

void sqlite_store_free(struct sqlite_store *s) {
        if (!s)
                return;
        scrub_state_free(s->scrub);
        capture_done(&s->capture);
        enc_done(&s->faults);
        reuse_done(&s->reuse);
        store_close_files(&s->base);
        dirty_done(&s->dirty);
        tail_done(&s->tail);
        tally_done(&s->tally);
        g_hash_table_destroy(s->files);
        index_clear(s, 0);
        index_clear(s, 1);
        (void)pthread_mutex_destroy(&s->lock);
        (void)pthread_mutex_destroy(&s->flushing_content);
        (void)pthread_rwlock_destroy(&s->log_use);
        (void)pthread_mutex_destroy(&s->home_lock);
        free(s->path);
        free(s->log_path);
        free(s->content_path);
        ballast_free(s->ballast);
        free(s);
}
