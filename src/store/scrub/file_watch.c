/* file_watch.c: see file_watch.h. */
#include "file_watch.h"

#include "base/disk_wait.h"
#include "base/hold.h"
#include "base/log.h"
#include "store/files.h"

#include <glib.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/sysmacros.h>
#include <unistd.h>

struct file_identity {
        bool exists;
        dev_t device;
        uint64_t inode;
};

struct file_watch {
        char *paths[WATCH_FILES];
        int inotify;     /* -1: none was to be had */
        char *directory; /* of the database, without symlinks; NULL: unknown */
        size_t mount_point_len;

        pthread_mutex_t lock; /* guards what follows */
        struct file_identity files[WATCH_FILES];
        int watches[WATCH_FILES];
        unsigned pauses; /* counts their beginnings and ends, so it is odd during one */
};

static errint_t identify(const char *path, struct file_identity *ret, uint64_t *ret_size) {
        DISK_WAIT();
        struct statx st;

        if (statx(AT_FDCWD, path, 0, STATX_INO | STATX_SIZE, &st) < 0)
                return -errno;
        *ret = (struct file_identity){true, makedev(st.stx_dev_major, st.stx_dev_minor),
                                      st.stx_ino};
        *ret_size = st.stx_size;
        return 0;
}

/* The length of the longest prefix of a canonical path that is a mount point. Before Linux 5.8,
 * only another device than the parent's tells one. */
static size_t mount_point_len(const char *path) {
        g_autofree char *parent = g_path_get_dirname(path);
        struct statx st, above;

        if (strcmp(path, parent) == 0)
                return 0;
        if (statx(AT_FDCWD, path, 0, 0, &st) < 0 || statx(AT_FDCWD, parent, 0, 0, &above) < 0)
                return mount_point_len(parent);
        const bool mounted = st.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT
                                     ? st.stx_attributes & STATX_ATTR_MOUNT_ROOT
                                     : st.stx_dev_major != above.stx_dev_major ||
                                               st.stx_dev_minor != above.stx_dev_minor;
        return mounted ? strlen(path) : mount_point_len(parent);
}

bool file_watch_unmounted(const struct file_watch *w) {
        return w->directory && mount_point_len(w->directory) < w->mount_point_len;
}

struct file_watch *file_watch_new(const char *database_path) {
        static const char *const suffixes[] = {"", OPLOG_SUFFIX, CONTENT_SUFFIX, JOURNAL_SUFFIX};
        struct file_watch *w = NEW(struct file_watch);

        for (size_t i = 0; i < WATCH_FILES; i++) {
                w->paths[i] = g_strconcat(database_path, suffixes[i], NULL);
                w->watches[i] = -1;
        }
        w->inotify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
        (void)pthread_mutex_init(&w->lock, NULL); /* default attributes: cannot fail */
        file_watch_reset(w);
        return w;
}

void file_watch_free(struct file_watch *w) {
        if (!w)
                return;
        for (size_t i = 0; i < WATCH_FILES; i++)
                g_free(w->paths[i]);
        free(w->directory);
        cleanup_fdp_(&w->inotify);
        (void)pthread_mutex_destroy(&w->lock); /* nobody holds it */
        free(w);
}

void file_watch_reset(struct file_watch *w) {
        g_autofree char *directory = g_path_get_dirname(w->paths[WATCH_DATABASE]);
        bool watched = true;

        free(w->directory);
        w->directory = realpath(directory, NULL);
        w->mount_point_len = w->directory ? mount_point_len(w->directory) : 0;
        for (size_t i = 0; i < WATCH_FILES; i++) {
                struct file_identity found = {0};
                uint64_t size = 0;
                (void)identify(w->paths[i], &found, &size); /* else it does not exist */
                int watch = -1;
                if (w->watches[i] >= 0)
                        (void)inotify_rm_watch(w->inotify, w->watches[i]); /* it may be gone */
                if (i != WATCH_JOURNAL) { /* which the store opens and closes now and then */
                        watch = inotify_add_watch(w->inotify, w->paths[i], IN_CLOSE_WRITE);
                        watched = watched && watch >= 0;
                }
                HOLD(&w->lock);
                w->files[i] = found;
                w->watches[i] = watch;
        }
        if (!watched)
                log_warning("store: cannot watch %s with inotify, so only a scrub finds a file "
                            "that was overwritten in place; raise the fs.inotify limits",
                            w->paths[WATCH_DATABASE]);
        (void)file_watch_take_closed(w); /* of the files before */
}

void file_watch_journal(struct file_watch *w, bool on) {
        struct file_identity found = {0};
        uint64_t size = 0;

        if (on)
                (void)identify(w->paths[WATCH_JOURNAL], &found, &size); /* else it does not exist */
        HOLD(&w->lock);
        w->files[WATCH_JOURNAL] = found;
        w->pauses += 2; /* a check that is under way may have seen it missing */
}

void file_watch_pause(struct file_watch *w) {
        HOLD(&w->lock);
        w->pauses++;
}

void file_watch_resume(struct file_watch *w, bool renewed) {
        const char *path = w->paths[WATCH_DATABASE];
        struct file_identity found = {0};
        int watch = -1;

        if (renewed) {
                (void)identify(path, &found, &(uint64_t){0});                   /* or it is gone */
                (void)inotify_rm_watch(w->inotify, w->watches[WATCH_DATABASE]); /* if it has one */
                watch = inotify_add_watch(w->inotify, path, IN_CLOSE_WRITE);
        }
        HOLD(&w->lock);
        if (renewed) {
                w->files[WATCH_DATABASE] = found;
                w->watches[WATCH_DATABASE] = watch;
        }
        w->pauses++;
}

static unsigned count_pauses(struct file_watch *w) {
        HOLD(&w->lock);
        return w->pauses;
}

const char *file_watch_path(const struct file_watch *w, enum watched_file file) {
        return w->paths[file];
}

errint_t file_watch_check(struct file_watch *w, enum watched_file file, uint64_t *ret_size) {
        struct file_identity found = {0};
        const unsigned pauses = count_pauses(w);
        errint_t r = identify(w->paths[file], &found, ret_size);

        HOLD(&w->lock);
        const struct file_identity *ours = &w->files[file];
        const bool paused = pauses % 2 == 1 || pauses != w->pauses;
        if (!ours->exists || (paused && (file == WATCH_DATABASE || file == WATCH_JOURNAL))) {
                *ret_size = UINT64_MAX;
                return 0;
        }
        if (r < 0)
                return r;
        return found.device == ours->device && found.inode == ours->inode ? 0 : -ESTALE;
}

bool file_watch_changed(struct file_watch *w) {
        uint64_t size = 0;
        int queued = 0;

        for (enum watched_file file = 0; file < WATCH_FILES; file++)
                if (file_watch_check(w, file, &size) < 0)
                        return true;
        return w->inotify >= 0 && ioctl(w->inotify, FIONREAD, &queued) == 0 && queued > 0;
}

bool file_watch_take_closed(struct file_watch *w) {
        char events[16 * sizeof(struct inotify_event)];
        bool closed = false;

        while (w->inotify >= 0 && read(w->inotify, events, sizeof(events)) > 0)
                closed = true;
        return closed;
}
