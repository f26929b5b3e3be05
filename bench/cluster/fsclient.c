/* fsclient: one kind of filesystem call, repeated. It knows nothing of the filesystem under it.
 *
 *   fsclient SECONDS OPERATION SIZE PATH [COPY...]
 *
 *   stat       stat(2) of PATH/0 to PATH/999, in turn
 *   read       open, read to the end and close them; each has SIZE bytes
 *   list       list the 1,000 names in PATH
 *   replace    as Proxmox VE: create PATH.tmp.PID, write SIZE bytes, close it, rename it to PATH
 *   ordinary   the same through PATH.new.HOST-PID, which no filesystem knows to be temporary
 *   overwrite  open PATH, write SIZE bytes at offset 0, close it
 *   fsync      the same, with fsync(2) before the close
 *   mkdir      create and remove the directory PATH
 *
 * Each COPY is PATH as another node mounts it. It is read before each write, so that the other
 * node's kernel has it cached. timed.h describes the output. */
#include "timed.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILES       1000u
#define CONTENT_MAX (1u << 20)

static const char *path;
static char **copies;
static char temporary[PATH_MAX];
static char content[CONTENT_MAX], scratch[CONTENT_MAX];
static size_t size;

static const char *next_file(void) {
        static char name[PATH_MAX];
        static unsigned turn;

        (void)snprintf(name, sizeof name, "%s/%u", path, turn++ % FILES); /* checked in main */
        return name;
}

/* Returns the number of bytes, or -1. */
static ssize_t read_file(const char *name) {
        ssize_t n, total = 0;
        int fd = open(name, O_RDONLY | O_CLOEXEC);

        if (fd < 0)
                return -1;
        while ((n = read(fd, scratch, sizeof scratch)) > 0)
                total += n;
        return close(fd) == 0 && n == 0 ? total : -1;
}

static bool write_file(const char *name, int flags, bool flush) {
        int fd = open(name, O_WRONLY | O_CLOEXEC | flags, 0640);

        if (fd < 0)
                return false;
        bool written = write(fd, content, size) == (ssize_t)size && (!flush || fsync(fd) == 0);
        return close(fd) == 0 && written;
}

static void prepare_write(void) {
        timed_fill(content, size);
        for (char **copy = copies; *copy; copy++)
                (void)read_file(*copy); /* not every filesystem has it there yet */
}

static bool step_stat(void) {
        struct stat st;
        return stat(next_file(), &st) == 0;
}

static bool step_read(void) {
        errno = ENODATA;
        return read_file(next_file()) == (ssize_t)size;
}

static bool step_list(void) {
        DIR *d = opendir(path);
        unsigned n = 0;

        if (!d)
                return false;
        while (readdir(d))
                n++;
        errno = ENODATA;
        return closedir(d) == 0 && n == FILES + 2;
}

static bool step_replace(void) {
        return write_file(temporary, O_CREAT | O_EXCL, false) && rename(temporary, path) == 0;
}

static bool step_overwrite(void) {
        return write_file(path, 0, false);
}

static bool step_fsync(void) {
        return write_file(path, 0, true);
}

static bool step_mkdir(void) {
        return mkdir(path, 0750) == 0 && rmdir(path) == 0;
}

/* Long enough for a node to doubt that it is up to date. */
static void prepare_isolated(void) {
        (void)usleep(150000); /* no signal is handled */
        prepare_write();
}

static const struct {
        const char *name;
        struct timed_load load;
} operations[] = {
        {"stat", {NULL, step_stat}},
        {"read", {NULL, step_read}},
        {"list", {NULL, step_list}},
        {"replace", {prepare_write, step_replace}},
        {"ordinary", {prepare_write, step_replace}},
        {"overwrite", {prepare_write, step_overwrite}},
        {"isolated", {prepare_isolated, step_overwrite}},
        {"fsync", {prepare_write, step_fsync}},
        {"mkdir", {NULL, step_mkdir}},
};

static int usage(void) {
        (void)fputs("usage: fsclient SECONDS stat|read|list|replace|ordinary|overwrite|isolated|"
                    "fsync|mkdir SIZE PATH [COPY...]\nSIZE is at most 1048576.\n",
                    stderr);
        return 2;
}

int main(int argc, char **argv) {
        char host[HOST_NAME_MAX + 1] = "";

        if (argc < 5 || timed_number(argv[3]) > CONTENT_MAX || strlen(argv[4]) > PATH_MAX / 2)
                return usage();
        size = (size_t)timed_number(argv[3]);
        path = argv[4];
        copies = argv + 5;
        (void)gethostname(host, sizeof host - 1); /* process ids repeat across nodes */
        if (strcmp(argv[2], "replace") == 0)
                (void)snprintf(temporary, sizeof temporary, "%s.tmp.%d", path, (int)getpid());
        else
                (void)snprintf(temporary, sizeof temporary, "%s.new.%s-%d", path, host,
                               (int)getpid());
        for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
                if (strcmp(operations[i].name, argv[2]) == 0)
                        return timed_run(&operations[i].load, timed_number(argv[1]));
        return usage();
}
