/* process_state.c: see base/process_state.h. */
#include "base/process_state.h"

#include "base/io.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

static uint64_t field(const char *status, const char *name) {
        const char *at = strstr(status, name);

        return at ? strtoull(at + strlen(name), NULL, 16) : 0;
}

/* The kernel turns a fatal signal into a SIGKILL for each thread. */
struct process_state process_state_of(pid_t pid) {
        char path[48], status[4096];

        (void)snprintf(path, sizeof(path), "/proc/%d/status", (int)pid);
        (void)io_read_text(AT_FDCWD, path, status, sizeof(status)); /* else it is empty */
        uint64_t pending = field(status, "\nSigPnd:") | field(status, "\nShdPnd:");
        return (struct process_state){.killed = (pending >> (SIGKILL - 1) & 1) != 0,
                                      .dumping = field(status, "\nCoreDumping:") != 0};
}
