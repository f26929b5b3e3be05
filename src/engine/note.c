/* note.c: see engine/note.h. */
#include "engine/note.h"

#include "base/log.h"
#include <fcntl.h>
#include <glib.h>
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

void note_write(const char *db, const uint8_t data[REPL_NOTE_SIZE], bool flush) {
        cleanup_fd int fd = note_open(db, O_WRONLY | O_CREAT);

        if (fd < 0 || pwrite(fd, data, REPL_NOTE_SIZE, 0) < 0 || (flush && fdatasync(fd) < 0))
                log_warning("cannot write %s-note: %s; after a restart this node may wait for the "
                            "others",
                            db, strerror(errno));
}
