/* rrd_writer.c: see rrd_writer.h. */
#include "rrd_writer.h"

#include "base/env.h"
#include "base/hold.h"
#include "base/log.h"
#include "base/thread.h"
#include "core/limits.h"
#include "rrd_schema.h"
#include "site.h"

#include <glob.h>
#include <rrd.h>
#include <rrd_client.h>
#include <sys/stat.h>
#include <unistd.h>

#define QUEUE_BYTES_MAX (16 * MIB)
#define STEP_S          60u
#define DRAIN_MS        1000u
#define ABANDON_S       2
#define WARN_EVERY_MS   60000u
#define DIRECTORY_MODE  0750

struct rrd_job {
        size_t size;       /* of key and value */
        const char *value; /* follows the key */
        char key[] COUNTED_BY(size);
};

struct rrd_writer {
        pthread_t thread;
        bool abandoned;      /* the thread hangs in rrdcached or the disk, and keeps this struct */
        uint64_t warn_at_ms; /* the thread's */
        pthread_mutex_t lock;
        pthread_cond_t changed;
        /* All below is protected by lock. */
        GQueue jobs;
        size_t bytes;
        bool running, overflowed;
        uint64_t drain_until_ms;
};

struct rrd_writer *rrd_writer_new(void) {
        struct rrd_writer *w = NEW(struct rrd_writer);

        (void)pthread_mutex_init(&w->lock, NULL);
        (void)pthread_cond_init(&w->changed, NULL);
        return w;
}

void rrd_writer_free(struct rrd_writer *w) {
        if (w->abandoned)
                return;
        g_queue_clear_full(&w->jobs, free);
        (void)pthread_mutex_destroy(&w->lock);
        (void)pthread_cond_destroy(&w->changed);
        free(w);
}

static void warn(struct rrd_writer *w, const char *key, const char *reason) {
        uint64_t now_ms = env_monotonic_ms(env_system());
        char quoted[NAME_SIZE];

        if (now_ms < w->warn_at_ms)
                return;
        w->warn_at_ms = now_ms + WARN_EVERY_MS;
        log_warning("the metric %s is not written to its RRD file: %s",
                    log_quote(key, strlen(key), quoted, sizeof(quoted)), reason);
}

static time_t midnight(void) {
        time_t now = time(NULL);
        struct tm day;

        (void)localtime_r(&now, &day); /* the present is representable */
        day.tm_sec = day.tm_min = day.tm_hour = 0;
        day.tm_isdst = -1;
        return mktime(&day);
}

static bool create_file(const char *path, const struct rrd_sample *sample) {
        g_autofree char *directory = g_path_get_dirname(path);

        if (g_mkdir_with_parents(directory, DIRECTORY_MODE) < 0) {
                rrd_set_error((char[]){"%s: %s"}, directory, strerror(errno));
                return false;
        }
        g_auto(GStrv) definitions = rrd_sample_definitions(sample);
        return rrd_create_r(path, STEP_S, midnight(), (int)g_strv_length(definitions),
                            (const char **)definitions) == 0;
}

static bool update_file(const char *path, const char *update) {
        /* The second try is for a connection that an earlier rrdcached has left behind. */
        for (int tries = 0; tries < 2 && rrdc_connect("unix:" SITE_RRD_SOCKET) == 0; tries++) {
                if (rrdc_update(path, 1, &update) == 0)
                        return true;
                if (tries == 1)
                        return false;    /* refused; a direct write would overtake the cache */
                (void)rrdc_disconnect(); /* cannot fail */
        }
        rrd_clear_error();
        return rrd_update_r(path, NULL, 1, &update) == 0;
}

static void write_metric(struct rrd_writer *w, const struct rrd_job *job) {
        CLEANUP(rrd_sample_done) struct rrd_sample sample = {0};

        if (!rrd_sample_parse(job->key, job->value, &sample)) {
                warn(w, job->key, "its key or its format is unknown");
                return;
        }
        g_autofree char *path = g_strconcat(SITE_RRD_DIR "/", sample.file, NULL);
        rrd_clear_error();
        if ((access(path, F_OK) < 0 && !create_file(path, &sample)) ||
            !update_file(path, sample.update))
                warn(w, job->key, rrd_get_error());
}

/* Returns NULL when it is time to stop. */
static struct rrd_job *next_job(struct rrd_writer *w, bool *ret_overflowed) {
        struct rrd_job *job = NULL;

        HOLD(&w->lock);
        while (w->running && w->jobs.length == 0)
                (void)pthread_cond_wait(&w->changed, &w->lock);
        if (w->running || env_monotonic_ms(env_system()) < w->drain_until_ms)
                job = g_queue_pop_head(&w->jobs);
        w->bytes -= job ? sizeof(*job) + job->size : 0;
        *ret_overflowed = w->overflowed;
        w->overflowed = false;
        return job;
}

/* Up to version 0.10.0, they were made with mode 0755. Any other mode is an administrator's. */
static void close_directories(void) {
        glob_t found = {};
        struct stat st;

        /* Without a match, the list is empty. */
        (void)glob(SITE_RRD_DIR "/{pve-*,pve-storage-*/*}/", GLOB_BRACE, nullptr, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                const char *path = found.gl_pathv[i];
                char quoted[LIMIT_PATH];
                if (stat(path, &st) < 0 || st.st_mode != (S_IFDIR | 0755) ||
                    chmod(path, DIRECTORY_MODE) == 0)
                        continue;
                const char *cause = strerror(errno);
                log_warning("any user can read the graphs in %s: %s; run chmod 750 on it",
                            log_quote(path, strlen(path), quoted, sizeof(quoted)), cause);
        }
        globfree(&found);
}

static void *work(void *writer) {
        bool overflowed;

        close_directories();
        for (struct rrd_job *job; (job = next_job(writer, &overflowed)); free(job)) {
                if (overflowed)
                        warn(writer, "*", "metrics arrive faster than they can be written");
                write_metric(writer, job);
        }
        (void)rrdc_disconnect(); /* cannot fail */
        return NULL;
}

static void set_running(struct rrd_writer *w, bool running) {
        HOLD(&w->lock);
        w->running = running;
        w->drain_until_ms = env_monotonic_ms(env_system()) + DRAIN_MS;
        (void)pthread_cond_signal(&w->changed);
}

errint_t rrd_writer_start(struct rrd_writer *w) {
        set_running(w, true);
        errint_t r = thread_start("rrd", work, w, &w->thread);
        if (r < 0)
                set_running(w, false);
        return r;
}

void rrd_writer_stop(struct rrd_writer *w) {
        struct timespec until;

        if (!w->running) /* only this thread writes it */
                return;
        set_running(w, false);
        (void)clock_gettime(CLOCK_REALTIME, &until);
        until.tv_sec += ABANDON_S;
        w->abandoned = pthread_timedjoin_np(w->thread, NULL, &until) != 0;
}

void rrd_writer_add(void *writer, const char *key, const char *value) {
        struct rrd_writer *w = writer;
        size_t key_size = strlen(key) + 1, value_size = strlen(value) + 1;
        size_t size = sizeof(struct rrd_job) + key_size + value_size;

        HOLD(&w->lock);
        if (w->bytes + size > QUEUE_BYTES_MAX) {
                w->overflowed = true;
        } else if (w->running) {
                struct rrd_job *job = xmalloc(size);
                job->size = key_size + value_size;
                memcpy(job->key, key, key_size);
                job->value = memcpy(job->key + key_size, value, value_size);
                g_queue_push_tail(&w->jobs, job);
                w->bytes += size;
                (void)pthread_cond_signal(&w->changed);
        }
}
