/* hazards.c: see hazards.h. */
#include "hazards.h"
#include "parts.h"

#include "base/acl.h"
#include "base/resolve.h"
#include "mounted/mounted.h"

#include <fcntl.h>
#include <glob.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define GROUPS_MAX 256

/* A file that the revert restores or renames. */
struct returning {
        const char *path;
        struct txn_node node;     /* without a content if it keeps its own */
        const char *present_path; /* before the renames */
        int root;
};

/* --- files that a directory has protected */

/* Adds the directories above the path as struct path_change, whose `to` is their state after the
 * revert. `known` owns them. */
static int read_ancestors(const struct restoration *r, const char *path, GHashTable *known,
                          GPtrArray *ancestors) {
        struct session *s = r->session;
        const struct user_change *part = r->parts ? parts_first(r->parts, path) : NULL;
        const char *when = part ? POSITION_WORD(part->before) : r->when;

        for (const char *slash = path; slash; slash = strchr(slash + 1, '/')) {
                g_autofree char *dir = g_strndup(path, (size_t)MAX_OF(slash - path, 1));
                g_autofree char *key = g_strconcat(when, dir, NULL);
                struct path_change *c = g_hash_table_lookup(known, key);
                if (!c) {
                        const struct path_change *restored = g_tree_lookup(r->changes, dir);
                        struct path_change state = restored ? *restored : (struct path_change){0};
                        s->aside = true;
                        const int exit = restored || history_excludes(s->exclude, dir)
                                                 ? 0
                                                 : session_state(s, dir, when, &state);
                        s->aside = false;
                        if (exit != 0)
                                return exit;
                        if (restored || !S_ISDIR(state.to.state.mode))
                                state.to = state.from;
                        state.path = key + strlen(when);
                        c = g_memdup2(&state, sizeof(state));
                        g_hash_table_insert(known, g_steal_pointer(&key), c);
                }
                if (c->from.known && S_ISDIR(c->from.state.mode))
                        g_ptr_array_add(ancestors, c);
        }
        return 0;
}

static struct txn_node rights_of(const struct path_state *s) {
        return (struct txn_node){.mode = s->mode,
                                 .uid = s->uid,
                                 .gid = s->gid,
                                 .xattrs = s->xattrs,
                                 .xattrs_len = s->xattrs_len};
}

/* The permission is S_IROTH or S_IXOTH. An owner always has it, by changing the mode. */
static bool admits(struct txn_node n, const struct acl_user *who, uint32_t permission) {
        struct acl_file file = {.mode = n.mode | S_IRWXU, .uid = n.uid, .gid = n.gid};

        file.acl = txn_node_access_acl(&n, &file.len);
        return acl_permits(file, *who, permission);
}

static bool begins_with(struct blob *whole, const struct blob *start) {
        CLEANUP(blob_unrefp) struct blob *cut = NULL;
        const uint64_t n = blob_size(start);

        return blob_size(whole) >= n && blob_edit(whole, n, NULL, 0, NULL, 0, n, &cut) == 0 &&
               blob_equal(cut, start);
}

/* Whether the reader can get at all those bytes without the revert. */
static bool reads_already(const struct returning *file, const struct acl_user *who) {
        CLEANUP(mounted_state_done) struct mounted_state now = {0};
        const char *path = file->present_path;

        for (const char *slash = path; slash; slash = strchr(slash + 1, '/')) {
                g_autofree char *above = g_strndup(path, (size_t)MAX_OF(slash - path, 1));
                CLEANUP(mounted_state_done) struct mounted_state dir = {0};
                if (mounted_read(file->root, above, &dir) < 0 || !admits(dir.node, who, S_IXOTH))
                        return false;
        }
        return mounted_read(file->root, path, &now) == 0 && S_ISREG(now.node.mode) &&
               admits(now.node, who, S_IROTH) &&
               (!file->node.content || begins_with(now.node.content, file->node.content));
}

/* For a user, or for anybody who has only this group: the directory that kept them from the file,
 * if nothing will; else NULL. */
static const char *opened_to(const GPtrArray *ancestors, const struct returning *file, uint32_t uid,
                             uint32_t gid) {
        gid_t groups[GROUPS_MAX];
        struct acl_user who = {.uid = uid, .gid = gid, .groups = groups};
        const char *opened = NULL;

        if (uid == 0 || uid == file->node.uid)
                return NULL;
        const struct passwd *user = uid == ACL_NO_ID ? NULL : getpwuid(uid);
        if (user) {
                int n = GROUPS_MAX;
                (void)getgrouplist(user->pw_name, user->pw_gid, groups, &n); /* as many as fit */
                who.n_groups = (size_t)MIN_OF(n, GROUPS_MAX);
        }
        for (guint i = 0; i < ancestors->len; i++) {
                const struct path_change *c = ancestors->pdata[i];
                if (!admits(rights_of(&c->to.state), &who, S_IXOTH))
                        return NULL;
                if (!admits(rights_of(&c->from.state), &who, S_IXOTH))
                        opened = c->path;
        }
        return opened && admits(file->node, &who, S_IROTH) && !reads_already(file, &who) ? opened
                                                                                         : NULL;
}

/* The same for any user or group that `n` names. */
static const char *opened_to_any(const GPtrArray *ancestors, const struct returning *file,
                                 struct txn_node n) {
        size_t len = 0;
        const uint8_t *acl = txn_node_access_acl(&n, &len);
        const char *opened = opened_to(ancestors, file, n.uid, ACL_NO_ID)
                                     ?: opened_to(ancestors, file, ACL_NO_ID, n.gid);
        struct acl_entry e;

        for (size_t i = 0; !opened && acl && acl_get(acl, len, i, &e); i++)
                opened = opened_to(ancestors, file, e.tag == ACL_USER ? e.id : ACL_NO_ID,
                                   e.tag == ACL_GROUP ? e.id : ACL_NO_ID);
        return opened;
}

static const char *find_opened(const GPtrArray *ancestors, const struct returning *file) {
        bool changed = false;

        for (guint i = 0; i < ancestors->len && !changed; i++) { /* saves looking up accounts */
                const struct path_change *c = ancestors->pdata[i];
                const struct txn_node from = rights_of(&c->from.state);
                const struct txn_node to = rights_of(&c->to.state);
                changed = !hash128_equal(txn_node_state(&from), txn_node_state(&to));
        }
        if (!changed)
                return NULL;
        const char *opened = opened_to(ancestors, file, ACL_NO_ID, ACL_NO_ID)
                                     ?: opened_to_any(ancestors, file, file->node);
        for (guint i = 0; i < ancestors->len && !opened; i++) {
                const struct path_change *c = ancestors->pdata[i];
                opened = opened_to_any(ancestors, file, rights_of(&c->to.state))
                                 ?: opened_to_any(ancestors, file, rights_of(&c->from.state));
        }
        return opened;
}

static GArray *list_returning(const struct restoration *r) {
        GArray *files = g_array_new(FALSE, FALSE, sizeof(struct returning));
        GTree *moved = r->moves.rest;

        for (guint i = 0; i < r->paths->len; i++) {
                const struct restored *x = &g_array_index(r->paths, struct restored, i);
                const struct path_change *c = moved ? g_tree_lookup(moved, x->path) : NULL;
                const struct returning f = {x->path, x->node, c ? c->path : x->path,
                                            r->session->root};
                if (x->reveals)
                        g_array_append_val(files, f);
        }
        for (GTreeNode *n = moved ? g_tree_node_first(moved) : NULL; n; n = g_tree_node_next(n)) {
                const struct path_change *c = g_tree_node_value(n);
                const struct returning f = {g_tree_node_key(n), rights_of(&c->from.state), c->path,
                                            r->session->root};
                if (S_ISREG(f.node.mode) && c->from.state.size > 0 && strcmp(f.path, c->path) != 0)
                        g_array_append_val(files, f);
        }
        return files;
}

int hazards_warn_exposed(const struct restoration *r, bool *ret_found) {
        g_autoptr(GHashTable) known =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        g_autoptr(GArray) files = list_returning(r);

        for (guint i = 0; i < files->len; i++) {
                const struct returning *x = &g_array_index(files, struct returning, i);
                g_autoptr(GPtrArray) ancestors = g_ptr_array_new();
                const int exit = read_ancestors(r, x->path, known, ancestors);
                if (exit != 0)
                        return exit;
                const char *opened = find_opened(ancestors, x);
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

/* The directories at and below the renamed one go along, and keep protecting the file. */
static bool leaves_private_directory(const struct restoration *r, const char *from,
                                     const char *to) {
        g_autofree char *at = g_strdup(from);
        bool stays = false;

        for (char *slash; (slash = strrchr(at, '/')) && !resolve_below(at, to); *slash = '\0') {
                CLEANUP(mounted_state_done) struct mounted_state dir = {0};
                if (stays && (mounted_read(r->session->root, at, &dir) < 0 ||
                              !(dir.node.mode & S_IXOTH) || txn_node_has_acl(&dir.node)))
                        return true;
                stays = stays || g_hash_table_contains(r->moves.departed, at);
        }
        return false;
}

bool hazards_renames_expose(const struct restoration *r) {
        for (guint i = 0; r->moves.rest && i < r->paths->len; i++) {
                const char *path = g_array_index(r->paths, struct restored, i).path;
                const struct path_change *c = g_tree_lookup(r->moves.rest, path);
                if (c && S_ISREG(c->to.state.mode) && c->to.state.mode & (S_IRGRP | S_IROTH) &&
                    leaves_private_directory(r, c->path, path))
                        return true;
        }
        return false;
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

void hazards_warn_in_use(const struct restoration *r) {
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
