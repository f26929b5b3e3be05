/* process.c: see admin/process.h. */
#include "admin/process.h"

#include "base/env.h"
#include "base/proc.h"

#include <pthread.h>

#define KEPT_MS 1000u /* too short for an id to be used again */

struct process_answer {
        int32_t pid;
        struct fs_process process;
        uint64_t until_ms;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct process_answer answers[251]; /* protected by lock */

static struct fs_process read_process(int32_t pid) {
        struct proc_status status = {.thread_group = pid};
        const bool exited =
                proc_status(pid, &status) == -ESRCH || (status.state == 'Z' && status.threads == 1);

        return (struct fs_process){status.thread_group, status.parent, exited};
}

bool process_has_threads(int32_t pid) {
        return proc_peek(pid).threads != 1;
}

struct fs_process process_of(int32_t pid) {
        struct process_answer *slot = &answers[(uint32_t)pid % ARRAY_LEN(answers)];
        uint64_t now_ms = env_now_ms();

        (void)pthread_mutex_lock(&lock);
        struct process_answer a = *slot;
        (void)pthread_mutex_unlock(&lock);
        if (a.pid == pid && now_ms < a.until_ms)
                return a.process;
        a = (struct process_answer){pid, read_process(pid), now_ms + KEPT_MS};
        (void)pthread_mutex_lock(&lock);
        *slot = a;
        (void)pthread_mutex_unlock(&lock);
        return a.process;
}
