/* refresh.c: see refresh.h. */
#include "refresh.h"

#include "base/fusermount.h"
#include "base/log.h"
#include "hold.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/stat.h>
#include <unistd.h>

#define HANDLE_TYPE 0x81 /* FILEID_INO64_GEN: both halves of the number, and the generation */
#define TRIES       8u
#define RIGHTS      (STATX_MODE | STATX_UID | STATX_GID)

struct refresher {
        struct fuse_edge *edge;
        _Atomic int32_t threads[REFRESH_THREADS];
        _Atomic unsigned n_threads;
        _Atomic bool forbidden;
};

static _Thread_local bool in_mount;

struct refresher *refresher_new(struct fuse_edge *e) {
        struct refresher *r = NEW(struct refresher);

        r->edge = e;
        return r;
}

void refresher_free(struct refresher *r) {
        free(r);
}

static void forbid(struct refresher *r, int error) {
        if (!atomic_exchange(&r->forbidden, true) && !fusermount_is_needed())
                log_warning("cannot open files by handle (%s), so a file's new owner may be "
                            "refused until somebody looks at it; give the daemon "
                            "CAP_DAC_READ_SEARCH as its unit does, then stop and start it",
                            strerror(error));
}

void refresher_join(struct refresher *r) {
        const unsigned i = atomic_fetch_add(&r->n_threads, 1);

        PRE(i < REFRESH_THREADS);
        r->threads[i] = gettid();
        if (unshare(CLONE_FS) < 0)
                forbid(r, errno);
        else
                (void)!chdir("/"); /* else it keeps the directory of the start busy */
}

bool refresher_is_caller(const struct refresher *r, int32_t pid) {
        for (unsigned i = 0; i < REFRESH_THREADS && pid != 0; i++)
                if (r->threads[i] == pid)
                        return true;
        return false;
}

/* The working directory tells open_by_handle_at(2) the mount. A descriptor could do that only after
 * an OPENDIR, which a restart holds back. */
static bool enter_mount(const struct fuse_edge *e) {
        struct statx st;

        if (in_mount)
                return true;
        cleanup_fd int root = open(e->mountpoint, O_PATH | O_CLOEXEC);
        in_mount = root >= 0 && statx(root, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) == 0 &&
                   st.stx_dev_major == e->mount.dev_major &&
                   st.stx_dev_minor == e->mount.dev_minor && fchdir(root) == 0;
        return in_mount;
}

void refresh_done(void) {
        if (in_mount)
                in_mount = chdir("/") < 0;
}

static int open_inode(const struct fuse_edge *e, uint64_t ino) {
        const uint32_t words[] = {(uint32_t)(ino >> 32), (uint32_t)ino,
                                  (uint32_t)fs_generation(e->config.fs, ino)};
        cleanup_free struct file_handle *h = xmalloc(sizeof(*h) + sizeof(words));

        h->handle_bytes = sizeof(words);
        h->handle_type = HANDLE_TYPE;
        memcpy(h->f_handle, words, sizeof(words));
        const int fd = open_by_handle_at(AT_FDCWD, h, O_PATH | O_CLOEXEC);
        return fd < 0 ? -errno : fd;
}

static bool has_cached(int fd, uint32_t mode, uint32_t uid, uint32_t gid) {
        struct statx st;

        return statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, RIGHTS, &st) == 0 &&
               st.stx_mode == mode && st.stx_uid == uid && st.stx_gid == gid;
}

/* The kernel discards a reply that a write or an invalidation has overtaken. */
static bool fetch(int fd) {
        struct statx st;

        for (unsigned i = 0; i < TRIES; i++)
                if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, RIGHTS, &st) == 0 &&
                    has_cached(fd, st.stx_mode, st.stx_uid, st.stx_gid))
                        return true;
        return false;
}

static bool refresh(struct refresher *r, const struct attr *a) {
        if (!enter_mount(r->edge))
                return false;
        const int opened = open_inode(r->edge, a->ino);
        if (opened == -EPERM || opened == -ENOSYS)
                forbid(r, -opened);
        if (opened < 0)
                return opened == -ESTALE; /* the kernel has to look it up anyway */
        cleanup_fd int fd = opened;
        return has_cached(fd, a->mode, a->uid, a->gid) || fetch(fd);
}

bool refresh_inode(struct refresher *r, uint64_t ino) {
        struct fuse_edge *e = r->edge;
        struct fs_entry now;

        if (fs_is_virtual(ino) || fs_is_gone(e->config.fs, ino) || !edge_entry_of(e, ino, &now))
                return true;
        if (r->forbidden || !hold_begin_notify(e->hold))
                return false;
        const bool done = refresh(r, &now.attr);
        hold_end_notify(e->hold);
        return done;
}
