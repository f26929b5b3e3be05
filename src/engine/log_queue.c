/* log_queue.c: see log_queue.h. */
#include "log_queue.h"

#include "base/log.h"
#include "base/work_queue.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#define LINES_MAX 1000u

struct line {
        enum log_level level;
        size_t size;
        char text[] COUNTED_BY(size);
};

static struct work_queue *queue; /* made before it is first switched on, and never freed */
static _Atomic bool is_on;
static _Atomic unsigned waiting, dropped;

static void write_line(void *ctx, void *item) {
        cleanup_free struct line *line = item;
        char text[80];

        (void)ctx;
        log_write(line->level, line->text);
        const unsigned n = atomic_load(&waiting) == 1 ? atomic_exchange(&dropped, 0) : 0;
        if (n > 0) {
                (void)snprintf(text, sizeof(text), "%u lines were dropped while the log hung", n);
                log_write(LOG_LEVEL_WARNING, text);
        }
        (void)atomic_fetch_sub(&waiting, 1);
}

static bool add_line(enum log_level level, const char *line) {
        const unsigned n = atomic_load(&waiting);

        if (!atomic_load(&is_on) && n == 0)
                return false;
        if (n >= LINES_MAX) {
                (void)atomic_fetch_add(&dropped, 1);
                return true;
        }
        const size_t size = strlen(line) + 1;
        struct line *copy = xmalloc(sizeof(*copy) + size);
        *copy = (struct line){.level = level, .size = size};
        memcpy(copy->text, line, size);
        (void)atomic_fetch_add(&waiting, 1);
        if (work_queue_add(queue, copy) == 0)
                return true;
        (void)atomic_fetch_sub(&waiting, 1);
        free(copy);
        return false;
}

void log_queue_set(bool on) {
        if (on && !queue) {
                queue = work_queue_new("log", write_line, NULL, -1);
                log_set_diversion(add_line);
        }
        atomic_store(&is_on, on);
}

void log_queue_wait(void) {
        if (queue)
                work_queue_wait(queue);
}
