/* read_only.c: see read_only.h. */
#include "read_only.h"

#include "mounted/mounted.h"
#include "submit.h"
#include "tree_path.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

struct read_only {
        char *mountpoint;
        bool bypassed;
        struct mounted_cursor cursor;
        GHashTable *writable; /* set of directories */
};

bool read_only_at(const char *path) {
        g_autofree char *at = g_canonicalize_filename(path, NULL);
        cleanup_fd int fd = -1;
        struct statvfs fs;

        while ((fd = open(at, O_PATH | O_NOFOLLOW | O_CLOEXEC)) < 0 && strchr(at, '/'))
                *strrchr(at, '/') = '\0';
        return fd >= 0 && fstatvfs(fd, &fs) == 0 && fs.f_flag & ST_RDONLY;
}

struct cli_problem read_only_problem(const char *path) {
        g_autofree char *why = g_strconcat(strerror(EROFS), "; nothing was changed", NULL);

        return submit_path_problem(CTL_FAILED, path, why);
}

struct read_only *read_only_new(int root, const char *given) {
        struct read_only *r = NEW(struct read_only);

        r->cursor.root = root;
        r->mountpoint = tree_mount_path(root);
        r->writable = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        if (given) {
                g_autofree char *whole = g_strconcat(r->mountpoint, given, NULL);
                r->bypassed = read_only_at(whole);
        }
        return r;
}

void read_only_free(struct read_only *r) {
        if (!r)
                return;
        mounted_cursor_done(&r->cursor);
        g_free(r->mountpoint);
        g_hash_table_unref(r->writable);
        free(r);
}

static bool is_mount_point(struct read_only *r, const char *path, const char *whole) {
        const char *name = whole;
        int parent = AT_FDCWD;
        struct statx st;
        const errint_t error = mounted_cursor_parent(&r->cursor, path, &parent, &name);

        if (error == -ENOENT)
                return false;
        if (error < 0 || !path[1]) { /* as below another mount */
                parent = AT_FDCWD;
                name = whole;
        }
        return statx(parent, name, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, 0, &st) == 0 &&
               st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

/* One that is no mount point is as the directory above it, also if it is yet to be made. */
static bool is_known_writable(struct read_only *r, const char *path, const char *directory) {
        if (g_hash_table_contains(r->writable, directory))
                return true;
        g_autofree char *parent = g_path_get_dirname(path), *above = g_path_get_dirname(directory);
        if (!parent[1] || !g_hash_table_contains(r->writable, above) ||
            is_mount_point(r, parent, directory))
                return false;
        (void)g_hash_table_add(r->writable, g_strdup(directory));
        return true;
}

/* Each statfs is a request to the daemon, so a directory answers for its entries. */
struct cli_problem read_only_try(struct read_only *r, const char *path) {
        g_autofree char *whole = g_strconcat(r->mountpoint, path, NULL);
        g_autofree char *directory = g_path_get_dirname(whole);

        if (r->bypassed ||
            (is_known_writable(r, path, directory) && !is_mount_point(r, path, whole)))
                return CLI_NO_PROBLEM;
        if (read_only_at(whole))
                return read_only_problem(whole);
        if (!is_mount_point(r, path, whole))
                g_hash_table_add(r->writable, g_steal_pointer(&directory));
        return CLI_NO_PROBLEM;
}
