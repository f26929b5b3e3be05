/* hazards.c: see hazards.h. */
#include "hazards.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

/* `replaced`: inode number -> path. Each file is named once, and then taken out. */
static void warn_user(const struct session *s, GHashTable *replaced, uint64_t ino, uint64_t pid,
                      const char *how) {
        const char *path = g_hash_table_lookup(replaced, &ino);

        if (!path)
                return;
        cleanup_free char *shown = session_shown(s, path);
        (void)cli_fail(s->cli, 0,
                       "%s is replaced by a new file, but process %ju %s; restart that process "
                       "afterwards, or its writes and locks will fail or have no effect",
                       shown, (uintmax_t)pid, how);
        g_hash_table_remove(replaced, &ino);
}

/* The mode of a descriptor's link says how it was opened (proc(5)). */
static void warn_writers(const struct session *s, GHashTable *replaced) {
        struct stat root, link;
        struct statx file;
        glob_t all;

        if (fstat(s->root, &root) < 0 || glob("/proc/[0-9]*/fd/*", GLOB_NOSORT, NULL, &all) != 0)
                return;
        for (char **fd = all.gl_pathv; *fd; fd++)
                if (statx(AT_FDCWD, *fd, AT_STATX_DONT_SYNC, STATX_INO, &file) == 0 &&
                    makedev(file.stx_dev_major, file.stx_dev_minor) == root.st_dev &&
                    lstat(*fd, &link) == 0 && link.st_mode & S_IWUSR)
                        warn_user(s, replaced, file.stx_ino,
                                  strtoull(*fd + strlen("/proc/"), NULL, 10),
                                  "has it open for writing");
        globfree(&all);
}

void hazards_name_in_use(const struct restoration *r) {
        const struct session *s = r->session;
        g_autoptr(GHashTable) replaced = g_hash_table_new(g_int64_hash, g_int64_equal);

        for (guint i = 0; i < r->paths->len; i++) {
                struct restored *x = &g_array_index(r->paths, struct restored, i);
                if (x->replaced_ino != 0)
                        g_hash_table_insert(replaced, &x->replaced_ino, x->path);
        }
        if (g_hash_table_size(replaced) == 0)
                return;
        warn_writers(s, replaced);
        json_auto_t *locks =
                cli_ask_quietly(s->cli, s->cli->timeout_ms, 1, (const char *const[]){"locks"});
        for (size_t i = 0; i < json_array_size(locks); i++) {
                const json_t *l = json_array_get(locks, i);
                warn_user(s, replaced, cli_number(l, "inode"), cli_number(l, "pid"),
                          "locks it (see coterie locks)");
        }
}
