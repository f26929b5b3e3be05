/* binds.c: see mounted/binds.h. */
#include "mounted/binds.h"

#include "base/mounts.h"
#include "base/resolve.h"
#include "core/tree.h"
#include "repo/inode_writer.h"

#include <fcntl.h>
#include <glib.h>
#include <sys/sysmacros.h>

struct bind_identity {
        dev_t device;
        uint64_t ino;
        uint64_t mount_id; /* 0 before Linux 5.8 */
};

/* Without a mask, FUSE tells any user the device. */
static errint_t identify(int directory, const char *path, unsigned mask,
                         struct bind_identity *ret) {
        const int flags =
                AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC;
        struct statx st;

        if (statx(directory, path, flags, mask, &st) < 0)
                return -errno;
        *ret = (struct bind_identity){.device = makedev(st.stx_dev_major, st.stx_dev_minor),
                                      .ino = st.stx_ino,
                                      .mount_id = st.stx_mask & STATX_MNT_ID ? st.stx_mnt_id : 0};
        return 0;
}

bool binds_is_in_place(int parent, const char *name) {
        char link[32];
        g_autofree char *directory = g_file_read_link(fd_path(parent, link), NULL);
        struct bind_identity above = {0}, top = {0};
        struct mount_entry mount;

        if (!directory || identify(parent, "", 0, &above) < 0)
                return false;
        g_autofree char *path = g_build_filename(directory, name, NULL);
        if (mounts_find_path(path, &mount) < 0 || mount.device != above.device ||
            !mounts_is_tree(&mount) || !g_str_has_suffix(path, mount.root))
                return false;
        path[strlen(path) - strlen(mount.root)] = '\0';
        return identify(AT_FDCWD, path, STATX_INO, &top) == 0 && top.device == mount.device &&
               top.ino == INO_ROOT;
}

char *binds_translate(const char *mountpoint, const char *path) {
        g_autofree char *existing = g_strdup(path);
        struct bind_identity found = {0}, root = {0};
        struct mount_entry mount;

        while (identify(AT_FDCWD, existing, STATX_MNT_ID, &found) < 0) {
                char *slash = strrchr(existing, '/');
                if (!slash || slash == existing)
                        return g_strdup(path);
                *slash = '\0';
        }
        if (identify(AT_FDCWD, mountpoint, STATX_MNT_ID, &root) < 0 ||
            found.device != root.device || found.mount_id == root.mount_id ||
            mounts_find_id(found.mount_id, &mount) < 0 || !mounts_is_tree(&mount) ||
            g_str_has_suffix(mount.root, "//deleted"))
                return g_strdup(path);
        const char *rest = resolve_below(mount.target, path);
        if (!rest)
                return g_strdup(path);
        g_autofree char *joined = g_build_filename(mountpoint, mount.root, rest, NULL);
        return g_canonicalize_filename(joined, "/");
}

bool binds_hide_tree(const char *mountpoint) {
        cleanup_free char *resolved = NULL;
        char why[RESOLVE_WHY];
        struct bind_identity found = {0};
        struct mount_entry mount;
        errint_t r = resolve_path(mountpoint, (struct resolve_options){0}, &resolved, why);

        if (r == 0)
                r = identify(AT_FDCWD, resolved, 0, &found);
        if (r < 0)
                return r == -ENOENT || r == -ENOTDIR;
        if (mounts_find_device(found.device, &mount) == 0)
                return !mounts_is_tree(&mount);
        /* A subvolume or an overlay has a device that the table lacks, but a tree does not. */
        return mounts_find_path("/proc", &mount) == 0;
}

bool binds_have_tree(const char *mountpoint) {
        return mounts_has_tree_at(mountpoint);
}
