/* hazards.c: see hazards.h. */
#include "hazards.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define NO_GROUP UINT32_MAX

/* --- files that a directory has protected */

/* Adds the directories above the path as struct path_change, whose `to` is their state after the
 * revert. `known` owns them. */
static int read_ancestors(const struct restoration *r, const char *path, GHashTable *known,
                          GPtrArray *ancestors) {
        struct session *s = r->session;

        for (const char *slash = path; slash; slash = strchr(slash + 1, '/')) {
                g_autofree char *dir = g_strndup(path, (size_t)MAX_OF(slash - path, 1));
                struct path_change *c = g_hash_table_lookup(known, dir);
                if (!c) {
                        const struct path_change *restored = g_tree_lookup(r->changes, dir);
                        struct path_change state = restored ? *restored : (struct path_change){0};
                        s->aside = true;
                        const int exit = restored || history_excludes(s->exclude, dir)
                                                 ? 0
                                                 : session_state(s, dir, r->when, &state);
                        s->aside = false;
                        if (exit != 0)
                                return exit;
                        if (restored || !S_ISDIR(state.to.state.mode))
                                state.to = state.from;
                        state.path = g_steal_pointer(&dir);
                        c = g_memdup2(&state, sizeof(state));
                        g_hash_table_insert(known, c->path, c);
                }
                if (c->from.known && S_ISDIR(c->from.state.mode))
                        g_ptr_array_add(ancestors, c);
        }
        return 0;
}

static bool admits(const struct path_state *directory, uint32_t group) {
        return directory->mode & (directory->gid == group ? S_IXGRP : S_IXOTH);
}

/* The directory that kept a member of the group from the file, if nothing will; else NULL. */
static const char *opened_to(const GPtrArray *ancestors, const struct txn_node *file,
                             uint32_t group) {
        const char *opened = NULL;

        for (guint i = 0; i < ancestors->len; i++) {
                const struct path_change *c = ancestors->pdata[i];
                if (!admits(&c->to.state, group))
                        return NULL;
                if (!admits(&c->from.state, group))
                        opened = c->path;
        }
        return file->mode & (file->gid == group ? S_IRGRP : S_IROTH) ? opened : NULL;
}

int hazards_warn_exposed(const struct restoration *r, bool *ret_found) {
        g_autoptr(GHashTable) known =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

        for (guint i = 0; i < r->paths->len; i++) {
                const struct restored *x = &g_array_index(r->paths, struct restored, i);
                g_autoptr(GPtrArray) ancestors = g_ptr_array_new();
                if (!x->reveals)
                        continue;
                const int exit = read_ancestors(r, x->path, known, ancestors);
                if (exit != 0)
                        return exit;
                const char *opened = opened_to(ancestors, &x->node, NO_GROUP)
                                             ?: opened_to(ancestors, &x->node, x->node.gid);
                for (guint k = 0; !opened && k < ancestors->len; k++) {
                        const struct path_change *c = ancestors->pdata[k];
                        opened = opened_to(ancestors, &x->node, c->to.state.gid);
                }
                if (!opened)
                        continue;
                cleanup_free char *directory = session_shown(r->session, opened),
                                  *file = session_shown(r->session, x->path);
                *ret_found = true;
                return cli_fail(
                        r->session->cli, 0,
                        "%s was more private then, so other users could read the restored %s",
                        directory, file);
        }
        *ret_found = false;
        return 0;
}

/* --- files in use */

/* `replaced`: inode number -> path. Each file is named once, and then taken out. */
static void warn_user(const struct session *s, GHashTable *replaced, uint64_t ino, uint64_t pid,
                      const char *how) {
        const char *path = g_hash_table_lookup(replaced, &ino);

        if (!path)
                return;
        cleanup_free char *shown = session_shown(s, path);
        (void)cli_fail(s->cli, 0,
                       "%s is replaced by a new file, but process %ju %s; restart that process "
                       "afterwards, or its writes and locks will have no effect",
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

bool hazards_warn_in_use(const struct restoration *r) {
        const struct session *s = r->session;
        g_autoptr(GHashTable) replaced = g_hash_table_new(g_int64_hash, g_int64_equal);

        for (guint i = 0; i < r->paths->len; i++) {
                struct restored *x = &g_array_index(r->paths, struct restored, i);
                if (x->replaced_ino != 0)
                        g_hash_table_insert(replaced, &x->replaced_ino, x->path);
        }
        const guint count = g_hash_table_size(replaced);
        if (count == 0)
                return false;
        warn_writers(s, replaced);
        json_auto_t *locks =
                cli_ask_quietly(s->cli, s->cli->timeout_ms, 1, (const char *const[]){"locks"});
        for (size_t i = 0; i < json_array_size(locks); i++) {
                const json_t *l = json_array_get(locks, i);
                warn_user(s, replaced, cli_number(l, "inode"), cli_number(l, "pid"),
                          "locks it (see coterie locks)");
        }
        return g_hash_table_size(replaced) < count;
}
