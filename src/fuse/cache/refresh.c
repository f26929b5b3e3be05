/* refresh.c: see refresh.h. */
#include "refresh.h"

#include "base/fusermount.h"
#include "base/log.h"
#include "base/thread.h"
#include "hold.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define HANDLE_TYPE  0x81 /* FILEID_INO64_GEN: both halves of the number, and the generation */
#define TRIES        8u
#define LOCK_WAIT_MS 200u
#define RIGHTS       (STATX_MODE | STATX_UID | STATX_GID)

struct refresher {
        struct fuse_edge *edge;
        _Atomic int32_t threads[REFRESH_THREADS + 1]; /* the last one works on `busy` */
        _Atomic unsigned n_threads;
        _Atomic bool forbidden;
        pthread_mutex_t lock;
        GArray *busy; /* inodes to refresh under their locks; the first is under way */
        _Atomic bool any_busy;
};

enum outcome { OUTCOME_DONE, OUTCOME_DISCARDED, OUTCOME_FAILED };

static _Thread_local bool in_mount;

struct refresher *refresher_new(struct fuse_edge *e) {
        struct refresher *r = NEW(struct refresher);

        r->edge = e;
        (void)pthread_mutex_init(&r->lock, NULL);
        r->busy = g_array_new(false, false, sizeof(uint64_t));
        return r;
}

void refresher_stop(struct refresher *r) {
        while (r->any_busy)
                g_usleep(G_TIME_SPAN_MILLISECOND);
        (void)pthread_mutex_lock(&r->lock); /* the thread's last use of `r` is to unlock it */
        (void)pthread_mutex_unlock(&r->lock);
}

void refresher_free(struct refresher *r) {
        g_array_unref(r->busy);
        (void)pthread_mutex_destroy(&r->lock);
        free(r);
}

static void forbid(struct refresher *r, int error) {
        if (!atomic_exchange(&r->forbidden, true) && !fusermount_is_needed())
                log_warning("cannot open files by handle (%s), so a file's new owner may be "
                            "refused until somebody looks at it; give the daemon "
                            "CAP_DAC_READ_SEARCH as its unit does, then stop and start it",
                            strerror(error));
}

static void take_slot(struct refresher *r, unsigned i) {
        r->threads[i] = gettid();
        if (unshare(CLONE_FS) < 0)
                forbid(r, errno);
        else
                (void)!chdir("/"); /* else it keeps the directory of the start busy */
}

void refresher_join(struct refresher *r) {
        const unsigned i = atomic_fetch_add(&r->n_threads, 1);

        PRE(i < REFRESH_THREADS);
        take_slot(r, i);
}

bool refresher_is_caller(const struct refresher *r, int32_t pid) {
        for (unsigned i = 0; i < ARRAY_LEN(r->threads) && pid != 0; i++)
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

static bool is_current(struct fuse_edge *e, int fd, uint64_t ino) {
        struct fs_entry now;
        struct statx st;

        return !edge_entry_of(e, ino, &now) ||
               (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, RIGHTS, &st) == 0 &&
                st.stx_mode == now.attr.mode && st.stx_uid == now.attr.uid &&
                st.stx_gid == now.attr.gid);
}

/* The kernel discards a reply that a write or an invalidation has overtaken. */
static bool fetch(int fd) {
        struct statx got, kept;

        return statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, RIGHTS, &got) == 0 &&
               statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, RIGHTS, &kept) == 0 &&
               got.stx_mode == kept.stx_mode && got.stx_uid == kept.stx_uid &&
               got.stx_gid == kept.stx_gid;
}

/* removexattr(2) checks permissions under the inode's lock, which keeps writers out. No attribute
 * can have this name. */
static void fetch_locked(int fd) {
        g_autofree char *path = g_strdup_printf("/proc/self/fd/%d", fd);

        (void)removexattr(path, "none");
}

static enum outcome refresh_in_mount(struct refresher *r, uint64_t ino, bool locked) {
        const int opened = open_inode(r->edge, ino);

        if (opened == -EPERM || opened == -ENOSYS)
                forbid(r, -opened);
        if (opened < 0) /* after ESTALE, the kernel has to look it up anyway */
                return opened == -ESTALE ? OUTCOME_DONE : OUTCOME_FAILED;
        cleanup_fd int fd = opened;
        for (unsigned i = 0; i < TRIES; i++) {
                if (locked)
                        fetch_locked(fd);
                if (is_current(r->edge, fd, ino) || fetch(fd))
                        return OUTCOME_DONE;
        }
        return OUTCOME_DISCARDED;
}

static enum outcome refresh(struct refresher *r, uint64_t ino, bool locked) {
        if (r->forbidden || !hold_begin_notify(r->edge->hold))
                return OUTCOME_FAILED;
        const enum outcome outcome =
                enter_mount(r->edge) ? refresh_in_mount(r, ino, locked) : OUTCOME_FAILED;
        hold_end_notify(r->edge->hold);
        return outcome;
}

/* --- files that are being written */

static void *busy_main(void *arg) {
        struct refresher *r = arg;

        take_slot(r, REFRESH_THREADS);
        (void)pthread_mutex_lock(&r->lock);
        for (; r->busy->len > 0; g_array_remove_index(r->busy, 0)) {
                const uint64_t ino = g_array_index(r->busy, uint64_t, 0);
                (void)pthread_mutex_unlock(&r->lock);
                (void)refresh(r, ino, true);
                refresh_done();
                (void)pthread_mutex_lock(&r->lock);
        }
        r->threads[REFRESH_THREADS] = 0;
        r->any_busy = false;
        (void)pthread_mutex_unlock(&r->lock);
        return NULL;
}

static bool is_listed(const GArray *inodes, guint from, uint64_t ino) {
        for (guint i = from; i < inodes->len; i++)
                if (g_array_index(inodes, uint64_t, i) == ino)
                        return true;
        return false;
}

bool refresh_is_pending(struct refresher *r, uint64_t ino) {
        if (!r->any_busy)
                return false;
        (void)pthread_mutex_lock(&r->lock);
        const bool pending = is_listed(r->busy, 0, ino);
        (void)pthread_mutex_unlock(&r->lock);
        return pending;
}

/* Another thread takes the lock, since its holder may be waiting for the calling thread. */
static bool refresh_busy(struct refresher *r, uint64_t ino) {
        (void)pthread_mutex_lock(&r->lock);
        const bool idle = !r->any_busy;
        const bool runs = !idle || thread_start("refresh", busy_main, r, NULL) == 0;
        if (runs && !is_listed(r->busy, 1, ino))
                g_array_append_val(r->busy, ino);
        r->any_busy = runs;
        (void)pthread_mutex_unlock(&r->lock);

        for (unsigned ms = 0; idle && ms < LOCK_WAIT_MS; ms++) {
                if (!refresh_is_pending(r, ino) || edge_req_holds(r->edge, ino))
                        break;
                g_usleep(G_TIME_SPAN_MILLISECOND);
        }
        return runs;
}

bool refresh_inode(struct refresher *r, uint64_t ino) {
        struct fs_entry now;

        if (fs_is_virtual(ino) || fs_is_gone(r->edge->config.fs, ino) ||
            !edge_entry_of(r->edge, ino, &now))
                return true;
        const enum outcome outcome = refresh(r, ino, false);
        if (outcome == OUTCOME_DISCARDED && S_ISREG(now.attr.mode))
                return refresh_busy(r, ino);
        return outcome == OUTCOME_DONE;
}
