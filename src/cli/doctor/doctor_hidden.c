/* doctor_hidden.c: files that lie in the mount point's own directory, below the mount. A tool that
 * writes there before the daemon has started reports success, and nobody sees the files again. */
#include "doctor.h"

#include <dirent.h>
#include <fcntl.h>
#include <glib.h>
#include <string.h>
#include <sys/mount.h>

#define NAMES_SHOWN 5u

/* A clone of the parent's mount has none of the mounts below it, and is visible to nobody else. */
static DIR *open_below(const char *parent, const char *name) {
        cleanup_fd int clone = open_tree(AT_FDCWD, parent, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
        cleanup_fd int fd =
                clone < 0 ? -1 : openat(clone, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        DIR *dir = fd < 0 ? NULL : fdopendir(fd);

        if (dir)
                (void)steal_fd(&fd);
        return dir;
}

void check_hidden(struct doctor *d) {
        g_autoptr(GString) names = g_string_new(NULL);
        size_t n = 0;

        if (!d->status)
                return;
        cleanup_free char *path = realpath(d->mountpoint, NULL);
        if (!path)
                return; /* check_mount reports that */
        g_autofree char *parent = g_path_get_dirname(path);
        g_autofree char *name = g_path_get_basename(path);
        DIR *dir = open_below(parent, name);
        if (!dir) {
                found(d, LEVEL_UNSEEN, "hidden files", errno == EPERM ? "run this as root" : "",
                      "cannot look below the mount: %s", strerror(errno));
                return;
        }
        for (const struct dirent *e; (e = readdir(dir));) {
                if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 ||
                    ++n > NAMES_SHOWN)
                        continue;
                cleanup_free char *shown = cli_shown(e->d_name);
                g_string_append_printf(names, "%s%s", n > 1 ? ", " : "", shown);
        }
        (void)closedir(dir); /* only read */
        if (n == 0)
                return;
        g_autofree char *quoted = g_shell_quote(parent);
        g_autofree char *remedy = g_strdup_printf(
                "they were written while the tree was not mounted; to reach them, run `unshare -m "
                "sh`, and in that shell `mount --bind %s /mnt`; then move them out of /mnt/%s",
                quoted, name);
        found(d, LEVEL_ADVICE, "hidden files", remedy, "the mount at %s hides %s: %s%s",
              d->mountpoint, counted(n, "entry", "entries").text, names->str,
              n > NAMES_SHOWN ? ", …" : "");
}
