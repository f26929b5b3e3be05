/* doctor_hidden.c: files that lie in the mount point's own directory, below the mount. A tool that
 * writes there before the daemon has started reports success, and nobody sees the files again. */
#include "doctor.h"

#include "base/thread.h"
#include "common/command_line.h"

#include <dirent.h>
#include <glib.h>
#include <linux/magic.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/vfs.h>

#define NAMES_SHOWN 5u

struct look {
        const char *mountpoint;
        DIR *below;
        int error;
};

/* Runs in a thread, because it moves to a mount namespace of its own. The tree is detached only
 * there, and only once nothing can propagate from there to the other namespaces. */
static void *look_below(void *ctx) {
        struct look *l = ctx;

        if (unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
            umount2(l->mountpoint, MNT_DETACH) == 0)
                l->below = opendir(l->mountpoint);
        l->error = errno;
        return NULL;
}

static bool mount_is_fuse(const char *path) {
        struct statfs fs;

        return statfs(path, &fs) == 0 && (uint32_t)fs.f_type == FUSE_SUPER_MAGIC;
}

void check_hidden(struct doctor *d) {
        g_autoptr(GString) names = g_string_new(NULL);
        size_t n = 0;

        if (!d->status || !mount_is_fuse(d->mountpoint))
                return; /* check_mount reports that */
        struct look look = {.mountpoint = d->mountpoint};
        pthread_t thread;
        const errint_t error = thread_start("below", look_below, &look, &thread);
        if (error < 0)
                look.error = -error;
        else
                (void)pthread_join(thread, NULL); /* it is joinable */
        DIR *dir = look.below;
        if (!dir) {
                found(d, LEVEL_UNSEEN, "hidden files",
                      look.error == EPERM ? "run this as root" : "",
                      "cannot look below the mount: %s", strerror(look.error));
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
        g_autofree char *quoted = shell_word(d->mountpoint);
        g_autofree char *remedy = g_strdup_printf(
                "they were written while the tree was not mounted; to reach them, run `unshare -m "
                "sh`, and in that shell `umount -l %s`; then move them elsewhere",
                quoted);
        found(d, LEVEL_ADVICE, "hidden files", remedy, "the mount at %s hides %s: %s%s",
              d->mountpoint, counted(n, "entry", "entries").text, names->str,
              n > NAMES_SHOWN ? ", …" : "");
}
