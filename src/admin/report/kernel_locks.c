/* kernel_locks.c: the locks that the kernel keeps on the mount by itself, from /proc/locks (proc(5)):
 *
 *     ID: [->] POSIX|OFDLCK|FLOCK|... ADVISORY READ|WRITE PID MAJOR:MINOR:INODE START END|EOF
 *
 * `->`: waits for the one above. Major and minor are hexadecimal. The process of an OFDLCK is -1. Shown are those of processes that this
 * one's /proc knows. */
#include "report_locks.h"

#include "admin/caller.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static bool parse(char *line, uint32_t device, struct kernel_lock *ret) {
        unsigned dev_major, dev_minor;
        char kind[16], mode[16], end[32];
        struct kernel_lock l = {.waits = false};
        char *text = strstr(line, ": ");
        if (!text)
                return false;
        text += strspn(text, ": ");
        if (strncmp(text, "->", 2) == 0) {
                l.waits = true;
                text += strspn(text, "-> ");
        }
        if (sscanf(text, "%15s %*s %15s %" SCNd32 " %x:%x:%" SCNu64 " %" SCNu64 " %31s", kind, mode, &l.pid, &dev_major, &dev_minor, &l.ino,
                   &l.start, end) != 8 ||
            (dev_major << 20 | dev_minor) != device)
                return false;
        l.flock = strcmp(kind, "FLOCK") == 0;
        if (!l.flock && strcmp(kind, "POSIX") != 0 && strcmp(kind, "OFDLCK") != 0)
                return false; /* of fcntl(2)'s F_SETLEASE: no lock */
        l.write = strcmp(mode, "WRITE") == 0;
        l.pid = MAX_OF(l.pid, 0);
        l.end = strcmp(end, "EOF") == 0 ? INT64_MAX : strtoull(end, NULL, 10);
        *ret = l;
        return true;
}

void kernel_locks_read(uint32_t device, struct kernel_lock **ret, size_t *ret_n) {
        FILE *f = fopen("/proc/locks", "re");
        struct kernel_lock *all = NULL, l;
        cleanup_free char *line = NULL;
        size_t n = 0, cap = 0;
        while (f && getline(&line, &cap, f) > 0) {
                if (!parse(line, device, &l))
                        continue;
                if ((n & (n - 1)) == 0)
                        all = xrealloc(all, (n ? 2 * n : 1) * sizeof(*all));
                caller_program(l.pid, l.program);
                all[n++] = l;
        }
        if (f)
                (void)fclose(f); /* was read only */
        *ret = all;
        *ret_n = n;
}
