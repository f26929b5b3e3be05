/* sizes_files.c: see sizes_files.h. */
#include "sizes_files.h"

#include "base/io.h"

#include <dirent.h>
#include <glib.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#define TEMPORARY ".tmp.1"
/* The fields have fixed widths, because the length of a name counts in the result. */
#define NAME_PATTERN "^(?:\\.#)?coterie-([0-9a-f]{4})-([0-9a-f]{6})-[0-9]{1,3}(?:\\.tmp\\.1)?\\z"

static unsigned host_tag(void) {
        return g_str_hash(g_get_host_name()) & 0xffff;
}

struct bench_files bench_files_in(int dir, bool versioned) {
        struct bench_files f = {.dir = dir};

        (void)g_snprintf(f.prefix, sizeof(f.prefix), "%scoterie-%04x-%06x-", versioned ? "" : ".#",
                         host_tag(), (unsigned)getpid());
        return f;
}

errint_t bench_files_replace(struct bench_files *f, unsigned number, const void *p, size_t n) {
        g_autofree char *name = g_strdup_printf("%s%u", f->prefix, number);
        g_autofree char *temporary = g_strconcat(name, TEMPORARY, nullptr);

        f->count = MAX_OF(f->count, number + 1);
        const int fd = openat(f->dir, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
        if (fd < 0)
                return -errno;
        errint_t r = io_write_all(fd, p, n);
        if (close(fd) < 0 && r == 0)
                r = -errno;
        if (r == 0 && renameat(f->dir, temporary, f->dir, name) < 0)
                r = -errno;
        if (r < 0)
                (void)unlinkat(f->dir, temporary, 0); /* else the next run sweeps it */
        return r;
}

errint_t bench_files_remove(struct bench_files *f) {
        errint_t r = 0;

        for (unsigned i = 0; i < f->count; i++) {
                g_autofree char *name = g_strdup_printf("%s%u", f->prefix, i);
                if (faccessat(f->dir, name, F_OK, AT_SYMLINK_NOFOLLOW) < 0 && errno == ENOENT)
                        continue; /* a read-only tree would answer unlink with EROFS */
                if (unlinkat(f->dir, name, 0) < 0 && r == 0)
                        r = -errno;
        }
        f->count = 0;
        return r;
}

static unsigned field(const GMatchInfo *match, int number) {
        g_autofree char *digits = g_match_info_fetch(match, number);

        return (unsigned)g_ascii_strtoull(digits, nullptr, 16);
}

static bool is_abandoned(int dir, const char *name, const GMatchInfo *match) {
        const pid_t pid = (pid_t)field(match, 2);
        struct stat st;

        if (field(match, 1) != host_tag() || fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
            !S_ISREG(st.st_mode) || st.st_uid != geteuid())
                return false;
        return pid == getpid() || (kill(pid, 0) < 0 && errno == ESRCH);
}

struct bench_leftovers bench_files_sweep(int dir) {
        g_autoptr(GRegex) ours = g_regex_new(NAME_PATTERN, G_REGEX_RAW, 0, nullptr);
        struct bench_leftovers found = {};
        struct dirent **entries = nullptr;
        const int n = scandirat(dir, ".", &entries, nullptr, nullptr);

        for (int i = 0; i < n; i++) {
                cleanup_free struct dirent *entry = entries[i];
                g_autoptr(GMatchInfo) match = nullptr;
                if (!g_regex_match(ours, entry->d_name, 0, &match))
                        continue;
                if (is_abandoned(dir, entry->d_name, match) && unlinkat(dir, entry->d_name, 0) == 0)
                        found.removed++;
                else
                        found.kept++;
        }
        free(entries);
        return found;
}
