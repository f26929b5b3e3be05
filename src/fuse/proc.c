/* proc.c: see proc.h and proc_pid_status(5). */
#include "proc.h"

#include <fcntl.h>
#include <glib.h>
#include <linux/capability.h>
#include <string.h>
#include <unistd.h>

static const char *field(const char *status, const char *line_start) {
        const char *at = strstr(status, line_start);
        return at ? at + strlen(line_start) : NULL;
}

bool edge_credentials(const struct fs_caller *caller, struct fs_credentials *ret) {
        g_autofree char *path = g_strdup_printf("/proc/%d/status", caller->pid);
        g_autofree char *status = NULL;
        if (!g_file_get_contents(path, &status, NULL, NULL))
                return false;
        const char *groups = field(status, "\nGroups:"), *caps = field(status, "\nCapEff:");
        if (!groups || !caps)
                return false;

        uint64_t overriding = 1u << CAP_DAC_OVERRIDE;
        struct fs_credentials c = {.uid = caller->uid,
                                   .gid = caller->gid,
                                   .overrides = (strtoull(caps, NULL, 16) & overriding) != 0,
                                   .groups = xcalloc(strcspn(groups, "\n") + 1, sizeof(uint32_t))};
        for (;;) {
                char *end = NULL;
                groups += strspn(groups, " \t");
                if (!g_ascii_isdigit(*groups))
                        break;
                c.groups[c.n_groups++] = (uint32_t)strtoul(groups, &end, 10);
                groups = end;
        }
        *ret = c;
        return true;
}

int thread_state_open(void) {
        return open("/proc/thread-self/stat", O_RDONLY | O_CLOEXEC);
}

char thread_state(int fd) {
        char text[128];
        ssize_t len = pread(fd, text, sizeof(text) - 1, 0);
        text[len > 0 ? len : 0] = '\0';
        const char *end = strrchr(text, ')');
        if (!end || end[1] == '\0')
                return '?';
        return end[2];
}
