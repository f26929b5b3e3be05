/* note.c: see engine/note.h. */
#include "engine/note.h"

#include "base/disk_wait.h"
#include "base/log.h"
#include "store/disk.h"
#include <fcntl.h>
#include <glib.h>
#include <limits.h>
#include <sys/inotify.h>
#include <unistd.h>

static int note_open(const char *db, int flags) {
        g_autofree char *path = g_strconcat(db, NOTE_SUFFIX, NULL);

        return open(path, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
}

void note_read(const char *db, uint8_t ret[REPL_NOTE_SIZE]) {
        cleanup_fd int fd = note_open(db, O_RDONLY);

        if (fd < 0 || pread(fd, ret, REPL_NOTE_SIZE, 0) != REPL_NOTE_SIZE)
                memset(ret, 0, REPL_NOTE_SIZE);
}

bool note_was_copied(const char *db) {
        DISK_WAIT();
        cleanup_fd int fd = note_open(db, O_RDONLY);
        struct stat st;

        return fd >= 0 && fstat(fd, &st) == 0 &&
               (st.st_ctim.tv_sec != st.st_mtim.tv_sec || st.st_ctim.tv_nsec != st.st_mtim.tv_nsec);
}

static void overwrite(const char *db, const uint8_t data[REPL_NOTE_SIZE], int (*flush)(int fd)) {
        DISK_WAIT();
        cleanup_fd int fd = note_open(db, O_WRONLY | O_CREAT);

        if (fd < 0 || pwrite(fd, data, REPL_NOTE_SIZE, 0) < 0 || (flush && flush(fd) < 0))
                log_warning("cannot write %s-note: %s; after a restart this node may wait for the "
                            "others",
                            db, strerror(errno));
}

void note_write(const char *db, const uint8_t data[REPL_NOTE_SIZE], bool flush) {
        overwrite(db, data, flush ? fdatasync : nullptr);
}

void note_renew(const char *db, const uint8_t data[REPL_NOTE_SIZE]) {
        overwrite(db, data, fsync);
}

bool note_matches(const char *db, const uint8_t data[REPL_NOTE_SIZE]) {
        g_autofree char *path = g_strconcat(db, NOTE_SUFFIX, NULL);
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        uint8_t found[REPL_NOTE_SIZE + 1];
        size_t n = 0;

        return disk_open(disk_system(), path, DISK_READ_ONLY | DISK_UNCACHED, &f) == 0 &&
               disk_pread(f, found, sizeof(found), 0, &n) == 0 && n == REPL_NOTE_SIZE &&
               memcmp(found, data, n) == 0;
}

errint_t note_replace(const char *db, const uint8_t data[REPL_NOTE_SIZE]) {
        DISK_WAIT();
        g_autofree char *path = g_strconcat(db, NOTE_SUFFIX, NULL);

        (void)unlink(path); /* it may be missing */
        cleanup_fd int fd = note_open(db, O_WRONLY | O_CREAT | O_EXCL);
        errint_t r = fd < 0 ? -errno : io_write_all(fd, data, REPL_NOTE_SIZE);
        if (r == 0 && fsync(fd) < 0)
                r = -errno;
        return r < 0 ? r : io_flush_parent(AT_FDCWD, path);
}

/* It watches the directory, because the note may be made or replaced later. */
int note_watch_open(const char *db) {
        g_autofree char *directory = g_path_get_dirname(db);
        cleanup_fd int watch = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);

        if (watch < 0 || inotify_add_watch(watch, directory, IN_ATTRIB) < 0) {
                log_warning("cannot watch %s with inotify: %s; restart the daemon after a chmod or "
                            "chown of its files",
                            directory, strerror(errno));
                return -1;
        }
        return steal_fd(&watch);
}

void note_watch_clear(int watch) {
        char events[16 * (sizeof(struct inotify_event) + NAME_MAX + 1)];

        (void)!read(watch, events, sizeof(events)); /* any rest keeps it readable */
}
