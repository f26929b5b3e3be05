/* thread_state.h: the scheduler's state of one of the daemon's threads. Private to src/fuse. */
#pragma once

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* For the calling thread; -1 on failure. */
static inline int thread_state_open(void) {
        return open("/proc/thread-self/stat", O_RDONLY | O_CLOEXEC);
}

/* 'R', 'S', 'D', ... from "4711 (coteried) R 1 ..."; '?' if it is unknown. */
static inline char thread_state(int fd) {
        char text[128];
        ssize_t len = pread(fd, text, sizeof(text) - 1, 0);
        text[len > 0 ? len : 0] = '\0';
        const char *end = strrchr(text, ')');
        if (!end || end[1] == '\0')
                return '?';
        return end[2];
}
