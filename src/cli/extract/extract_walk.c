/* extract_walk.c: see extract_walk.h. */
#include "extract_walk.h"

#include "mounted/mounted.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

struct extract_walk extract_walk_new(void) {
        return (struct extract_walk){
                .top = -1,
                .ids = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free),
                .latest = -1};
}

void extract_walk_done(struct extract_walk *w) {
        g_hash_table_unref(w->ids);
        cleanup_fdp_(&w->latest);
        g_free(w->latest_path);
}

errint_t extract_creation_error(int directory, const char *name, errint_t r) {
        struct stat st;

        if (r == -EEXIST && fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
                return -ENOTUNIQ;
        return r;
}

const char *extract_last_name(const char *path) {
        if (!path[1])
                return ".";
        return strrchr(path, '/') + 1;
}

struct inode_id extract_walk_id(const struct extract_walk *w, const char *path) {
        const struct inode_id *id = g_hash_table_lookup(w->ids, path);

        return id ? *id : INODE_ANY;
}

/* Opens the deepest directory above the path that is still the very inode to which a walk has led
 * before; else the top. *ret_end is where its name ends in the path. */
static int open_known_above(const struct extract_walk *w, const char *path, const char **ret_end) {
        g_autofree char *above = g_strdup(path);
        const struct inode_id *id = nullptr;
        struct stat st;

        while (!id && path_go_up(above) && above[1])
                id = g_hash_table_lookup(w->ids, above);
        cleanup_fd int fd = id ? mounted_jump(w->top, above, strlen(above)) : -1;
        if (fd >= 0 && fstat(fd, &st) == 0 && st.st_ino == id->ino && st.st_uid == id->uid) {
                *ret_end = path + strlen(above);
                return steal_fd(&fd);
        }
        *ret_end = path;
        return inode_open(w->top, ".", O_PATH | O_DIRECTORY, INODE_ANY);
}

int extract_walk_to_parent(const struct extract_walk *w, const char *path, bool create) {
        const int flags = O_PATH | O_DIRECTORY;
        const char *end = path;
        int fd = open_known_above(w, path, &end);

        while (fd >= 0 && (end = strchr(end + 1, '/'))) {
                g_autofree char *above = g_strndup(path, (size_t)(end - path));
                const char *name = extract_last_name(above);
                cleanup_fd int parent = fd;

                fd = inode_open(parent, name, flags, extract_walk_id(w, above));
                if (fd != -ENOENT || !create)
                        continue;
                if (mkdirat(parent, name, 0775) < 0)
                        return extract_creation_error(parent, name, -errno);
                fd = inode_open(parent, name, flags, INODE_ANY);
        }
        return fd;
}

int extract_walk_again(struct extract_walk *w, const char *path, bool create) {
        g_autofree char *parent = g_path_get_dirname(path);

        if (w->latest < 0 || strcmp(parent, w->latest_path) != 0) {
                cleanup_fdp_(&w->latest);
                g_free(w->latest_path);
                w->latest_path = g_steal_pointer(&parent);
                w->latest = extract_walk_to_parent(w, path, create);
        }
        if (w->latest < 0)
                return w->latest;
        const int fd = fcntl(w->latest, F_DUPFD_CLOEXEC, 0);
        return fd < 0 ? -errno : fd;
}
