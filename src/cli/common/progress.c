/* progress.c: see progress.h. */
#include "progress.h"

#include "base/env.h"
#include "base/thread.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define SILENT_MS UINT64_C(1000)
#define REDRAW_MS UINT64_C(100)
#define TELL_MS   UINT64_C(1000)
#define CELLS     20u
#define LINE_BYTES  512u

static struct {
        pthread_mutex_t lock; /* all that is not atomic */
        pthread_cond_t wake;  /* the end has come */
        pthread_t thread;
        bool active, ending;
        const char *command;
        char doing[96], told[PROGRESS_TOLD], drawn[LINE_BYTES]; /* drawn: what stands there; "": nothing */
        enum progress_unit unit;
        uint64_t began_ms, told_ms;
        progress_tell_fn tell;
        void *ctx;
        atomic_uint_least64_t total, done;
} p = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* --- drawing, with the lock held */

static size_t columns(void) {
        struct winsize w;
        return ioctl(STDERR_FILENO, TIOCGWINSZ, &w) == 0 && w.ws_col > 1 ? w.ws_col - 1u
                                                                         : 79u; /* the last column would begin another line */
}

static void bar_text(char *buf, size_t size, uint64_t done, uint64_t total) {
        char cells[CELLS + 1];
        uint64_t shown = MIN_OF(done, total);
        size_t full = (size_t)((double)shown / (double)total * CELLS);

        memset(cells, '#', full);
        memset(cells + full, '.', CELLS - full);
        cells[CELLS] = '\0';
        (void)snprintf(buf, size, " [%s] %3.0f%%", cells, (double)shown / (double)total * 100);
}

static void bytes_text(char *buf, size_t size, uint64_t done, uint64_t total) {
        char a[32], b[32];

        cli_bytes(done, a, sizeof(a));
        cli_bytes(total, b, sizeof(b));
        (void)snprintf(buf, size, total > 0 ? ", %s of %s" : ", %s", a, b);
}

static void draw(uint64_t now) {
        char line[LINE_BYTES], bar[64] = "", bytes[80] = "";
        uint64_t total = atomic_load(&p.total), done = atomic_load(&p.done);

        if (total > 0)
                bar_text(bar, sizeof(bar), done, total);
        if (p.unit == PROGRESS_BYTES && (total > 0 || done > 0))
                bytes_text(bytes, sizeof(bytes), total > 0 ? MIN_OF(done, total) : done, total);
        (void)snprintf(line, sizeof(line), "%s: %s%s, %llu s%s%s%s", p.command, p.doing, bar,
                       (unsigned long long)(now - p.began_ms) / 1000u, bytes, p.told[0] ? "; " : "", p.told);
        line[MIN_OF(columns(), sizeof(line) - 1)] = '\0'; /* it is ASCII, but for what the daemon told */
        if (strcmp(line, p.drawn) == 0)
                return;
        (void)snprintf(p.drawn, sizeof(p.drawn), "%s", line);
        (void)fprintf(stderr, "\r%s\033[K", line);
        (void)fflush(stderr);
}

static void clear(void) {
        if (p.drawn[0] == '\0')
                return;
        p.drawn[0] = '\0';
        (void)fprintf(stderr, "\r\033[K");
        (void)fflush(stderr);
}

/* --- the thread */

static void ask(uint64_t now) {
        char told[PROGRESS_TOLD] = "";

        if (!p.tell || now < p.told_ms + TELL_MS)
                return;
        progress_tell_fn tell = p.tell;
        void *ctx = p.ctx;
        p.told_ms = now;
        (void)pthread_mutex_unlock(&p.lock);
        tell(ctx, told);
        (void)pthread_mutex_lock(&p.lock);
        if (p.tell == tell)
                (void)snprintf(p.told, sizeof(p.told), "%s", told);
}

static void wait_ms(uint64_t ms) {
        struct timespec until = env_until(env_monotonic_ns(env_system()) + ms * 1000000u);
        (void)pthread_cond_timedwait(&p.wake, &p.lock, &until); /* for whatever reason it returns, the loop looks */
}

static void *draw_all(void *unused) {
        (void)unused;
        (void)pthread_mutex_lock(&p.lock);
        while (!p.ending) {
                uint64_t now = env_now_ms(), first = p.began_ms + SILENT_MS;
                if (now >= first) {
                        ask(now);
                        if (!p.ending)
                                draw(env_now_ms());
                }
                if (!p.ending)
                        wait_ms(now >= first ? REDRAW_MS : first - now);
        }
        (void)pthread_mutex_unlock(&p.lock);
        return NULL;
}

static bool start(void) {
        env_cond_init(&p.wake);
        int error = thread_start("progress", draw_all, NULL, &p.thread);
        if (error != 0)
                (void)pthread_cond_destroy(&p.wake);
        return error == 0;
}

/* --- */

void progress_step(const struct cli *cli, const char *doing, uint64_t total, enum progress_unit unit) {
        if (!p.active && (cli->json || isatty(STDERR_FILENO) != 1))
                return;
        (void)pthread_mutex_lock(&p.lock);
        (void)snprintf(p.doing, sizeof(p.doing), "%s", doing); /* cut if need be */
        p.unit = unit;
        p.told[0] = '\0';
        atomic_store(&p.total, total);
        atomic_store(&p.done, 0);
        bool begins = !p.active;
        if (begins) {
                p.command = cli->command;
                p.began_ms = env_now_ms();
                p.told_ms = 0;
                p.ending = false;
        }
        p.active = true;
        (void)pthread_mutex_unlock(&p.lock);
        if (begins)
                p.active = start(); /* without a thread there is no line */
}

void progress_done(uint64_t done) {
        atomic_store_explicit(&p.done, done, memory_order_relaxed);
}

bool progress_active(void) {
        return p.active;
}

void progress_ask(progress_tell_fn tell, void *ctx) {
        (void)pthread_mutex_lock(&p.lock);
        p.tell = p.active ? tell : NULL;
        p.ctx = ctx;
        (void)pthread_mutex_unlock(&p.lock);
}

void progress_end(void) {
        if (!p.active)
                return;
        (void)pthread_mutex_lock(&p.lock);
        p.ending = true;
        (void)pthread_cond_signal(&p.wake);
        (void)pthread_mutex_unlock(&p.lock);
        (void)pthread_join(p.thread, NULL);
        (void)pthread_cond_destroy(&p.wake);
        clear();
        p.tell = NULL;
        p.active = false;
}

void progress_pause(void) {
        (void)pthread_mutex_lock(&p.lock);
        clear();
}

void progress_resume(void) {
        (void)pthread_mutex_unlock(&p.lock);
}
