/* process.c: see admin/process.h. */
#include "admin/process.h"

#include "base/env.h"
#include "base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#define KEPT_MS 1000u /* too short for an id to be used again */

struct answer {
        int32_t pid;
        struct fs_process process;
        uint64_t until_ms;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct answer answers[251]; /* protected by lock */

static int32_t field(const char *status, const char *key, int32_t otherwise) {
        const char *at = strstr(status, key);

        return at ? (int32_t)strtol(at + strlen(key), NULL, 10) : otherwise;
}

/* Unlike /proc/PID/stat, this file does not wait for a process that is inside execve(2). The kernel
 * escapes line breaks in the name, which comes first. */
static struct fs_process read_process(int32_t pid) {
        char path[48];
        char status[512];

        (void)snprintf(path, sizeof(path), "/proc/%d/status", (int)pid);
        (void)io_read_text(AT_FDCWD, path, status, sizeof(status)); /* else it is empty */
        /* Not by the file, which hidepid or a lack of descriptors can keep from us. */
        bool exited = status[0] == '\0' && kill(pid, 0) < 0 && errno == ESRCH;
        return (struct fs_process){field(status, "\nTgid:", pid), field(status, "\nPPid:", 0),
                                   exited};
}

struct fs_process process_of(int32_t pid) {
        struct answer *slot = &answers[(uint32_t)pid % ARRAY_LEN(answers)];
        uint64_t now_ms = env_now_ms();

        (void)pthread_mutex_lock(&lock);
        struct answer a = *slot;
        (void)pthread_mutex_unlock(&lock);
        if (a.pid == pid && now_ms < a.until_ms)
                return a.process;
        a = (struct answer){pid, read_process(pid), now_ms + KEPT_MS};
        (void)pthread_mutex_lock(&lock);
        *slot = a;
        (void)pthread_mutex_unlock(&lock);
        return a.process;
}
