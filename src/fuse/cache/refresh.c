/* refresh.c: see refresh.h. */
#include "refresh.h"

#include "base/thread.h"
#include "hold.h"
#include "moved.h"
#include "own_mount.h"
#include "revalidate.h"

#include <fcntl.h>
#include <sched.h>
#include <semaphore.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define HANDLE_TYPE  0x81 /* FILEID_INO64_GEN: both halves of the number, and the generation */
#define TRIES        8u
#define RIGHTS       (STATX_MODE | STATX_UID | STATX_GID)
#define HELPER       REFRESH_THREADS /* its place in `threads` */
#define WALK_RETRIES 100u
#define POLL_US      100
#define WAIT_US      1000000 /* for the helper to finish the next changed inode */
#define BLOCKED_US   10000   /* likewise, while a waiting request holds a lock */

struct refresher {
        struct fuse_edge *edge;
        struct known *known; /* marks the inodes that a takeover or the helper has left stale */
        _Atomic int32_t threads[HELPER + 1];
        _Atomic unsigned n_threads;
        _Atomic int32_t on_old_path; /* the helper's thread, during walk_old_path */
        _Atomic bool no_handles;
        _Atomic bool helping, late; /* the helper runs; nobody waits for it any more */
        _Atomic uint64_t progress;  /* counts the changed inodes that it has finished */
        pthread_mutex_t lock;       /* guards the rest, and changes of `helping` */
        GQueue changed, others;     /* inodes for the helper, which takes them in this order */
        GHashTable *queued;         /* both, as a set */
        uint64_t current;
};

/* A thread that notifies needs the daemon's descriptors, so it must not wait for the mount. For the
 * length of a series, this thread makes the calls for it. */
struct fetcher {
        struct refresher *refresher;
        unsigned place; /* in `threads` */
        bool running;
        pthread_t thread;
        sem_t asked, answered; /* they pass the rest from one thread to the other */
        uint64_t ino;          /* 0: the series has ended */
        bool done;
};

static thread_local struct fetcher fetcher;
static thread_local bool in_mount, has_queued;

struct refresher *refresher_new(struct fuse_edge *e, struct known *known) {
        struct refresher *r = NEW(struct refresher);

        r->edge = e;
        r->known = known;
        (void)pthread_mutex_init(&r->lock, NULL);
        r->queued = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
        return r;
}

void refresher_stop(struct refresher *r) {
        while (r->helping)
                g_usleep(POLL_US);
        (void)pthread_mutex_lock(&r->lock); /* the helper's last use of `r` is to unlock it */
        (void)pthread_mutex_unlock(&r->lock);
}

void refresher_free(struct refresher *r) {
        g_hash_table_unref(r->queued);
        (void)pthread_mutex_destroy(&r->lock);
        free(r);
}

static void prepare_thread(struct refresher *r) {
        own_mount_drop_descriptors();
        if (unshare(CLONE_FS) < 0)
                r->no_handles = true;
        else
                (void)!chdir("/"); /* else it keeps the directory of the start busy */
}

void refresher_join(struct refresher *r) {
        const unsigned i = atomic_fetch_add(&r->n_threads, 1);

        PRE(i < REFRESH_THREADS);
        fetcher = (struct fetcher){.refresher = r, .place = i};
}

bool refresher_is_caller(const struct refresher *r, int32_t pid) {
        for (unsigned i = 0; i < ARRAY_LEN(r->threads) && pid != 0; i++)
                if (r->threads[i] == pid)
                        return true;
        return false;
}

bool refresher_passes_pauses(const struct refresher *r, int32_t pid) {
        return refresher_is_caller(r, pid) || (pid != 0 && r->on_old_path == pid);
}

/* The working directory tells open_by_handle_at(2) the mount. A descriptor could do that only after
 * an OPENDIR, which a restart holds back. */
static bool enter_mount(const struct fuse_edge *e) {
        struct statx st;

        if (in_mount)
                return true;
        cleanup_own_fd int root = own_mount_open(e->mountpoint, O_PATH);
        in_mount = root >= 0 && statx(root, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) == 0 &&
                   st.stx_dev_major == e->mount.dev_major &&
                   st.stx_dev_minor == e->mount.dev_minor && fchdir(root) == 0;
        return in_mount;
}

static void leave_mount(void) {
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
        g_autofree char *path = g_strdup_printf("/proc/thread-self/fd/%d", fd);

        (void)removexattr(path, "none");
}

static bool refresh_open(struct fuse_edge *e, int fd, uint64_t ino, bool may_lock) {
        for (unsigned i = 0; i < TRIES; i++) {
                if (is_current(e, fd, ino) || fetch(fd))
                        return true;
                if (may_lock)
                        fetch_locked(fd);
        }
        return false;
}

static bool refresh_by_handle(struct refresher *r, uint64_t ino, bool may_lock) {
        if (r->no_handles || !enter_mount(r->edge))
                return false;
        const int opened = open_inode(r->edge, ino);
        if (opened == -EPERM || opened == -ENOSYS)
                r->no_handles = true;
        if (opened < 0)
                return opened == -ESTALE; /* the kernel has to look it up anyway */
        cleanup_own_fd int fd = opened;
        return refresh_open(r->edge, fd, ino, may_lock);
}

/* --- the fetchers, which wait only for a worker */

static void await_post(sem_t *s) {
        (void)TEMP_FAILURE_RETRY(sem_wait(s)); /* it has no other error */
}

static void *fetcher_main(void *arg) {
        struct fetcher *f = arg;
        struct refresher *r = f->refresher;

        prepare_thread(r);
        r->threads[f->place] = gettid();
        for (await_post(&f->asked); f->ino != 0; await_post(&f->asked)) {
                f->done = refresh_by_handle(r, f->ino, false);
                (void)sem_post(&f->answered);
        }
        leave_mount();
        r->threads[f->place] = 0;
        return nullptr;
}

static bool fetcher_refresh(struct fetcher *f, uint64_t ino) {
        if (f->refresher->no_handles)
                return false;
        if (!f->running) {
                (void)sem_init(&f->asked, 0, 0); /* none of the calls on semaphores can fail */
                (void)sem_init(&f->answered, 0, 0);
                f->running = thread_start("fetch", fetcher_main, f, &f->thread) == 0;
        }
        if (!f->running)
                return false;
        f->ino = ino;
        (void)sem_post(&f->asked);
        await_post(&f->answered);
        return f->done;
}

static void fetcher_end(struct fetcher *f) {
        if (!f->running)
                return;
        f->ino = 0;
        (void)sem_post(&f->asked);
        (void)pthread_join(f->thread, nullptr); /* it is joinable */
        (void)sem_destroy(&f->asked);
        (void)sem_destroy(&f->answered);
        f->running = false;
}

/* --- the helper, which may wait for the kernel's locks */

/* The parents of a moved directory are paused until the herald has replayed the move. The herald
 * begins when the change is notified, which includes this refresh, so the walk must not wait. */
static bool walk_old_path(struct refresher *r, uint64_t ino, int *ret) {
        g_autofree char *path = moved_old_path(r->edge, ino);

        if (!path)
                return false;
        r->on_old_path = gettid();
        const errint_t error = open_in_mount_at(r->edge, ino, path, ret);
        r->on_old_path = 0;
        return error == 0;
}

/* It walks as any program does. The kernel may not have the names of the same change yet. */
static bool walk(const struct fuse_edge *e, uint64_t ino, unsigned *retries, int *ret) {
        errint_t error = 0;

        while ((error = open_in_mount(e, ino, ret)) < 0 && error != -EACCES && *retries > 0 &&
               fs_is_linked(e->config.fs, ino)) {
                --*retries;
                g_usleep(G_TIME_SPAN_MILLISECOND);
        }
        return error == 0;
}

static bool help(struct refresher *r, uint64_t ino, unsigned *retries) {
        cleanup_own_fd int fd = -1;

        if (r->no_handles && !walk_old_path(r, ino, &fd) && !walk(r->edge, ino, retries, &fd))
                return false;
        r->threads[HELPER] = gettid();
        const bool done =
                fd >= 0 ? refresh_open(r->edge, fd, ino, true) : refresh_by_handle(r, ino, true);
        leave_mount();
        r->threads[HELPER] = 0;
        return done;
}

static void *helper_main(void *arg) {
        struct refresher *r = arg;
        unsigned retries = WALK_RETRIES;

        prepare_thread(r);
        (void)pthread_mutex_lock(&r->lock);
        while (r->changed.head || r->others.head) {
                GQueue *queue = r->changed.head ? &r->changed : &r->others;
                const uint64_t ino = r->current = *(uint64_t *)g_queue_pop_head(queue);
                (void)g_hash_table_remove(r->queued, &ino);
                (void)pthread_mutex_unlock(&r->lock);
                if (hold_begin_notify(r->edge->hold)) {
                        known_set_stale(r->known, ino, !help(r, ino, &retries));
                        hold_end_notify(r->edge->hold);
                }
                if (queue == &r->changed)
                        r->progress++;
                (void)pthread_mutex_lock(&r->lock);
        }
        r->current = 0;
        r->helping = false;
        (void)pthread_mutex_unlock(&r->lock);
        return NULL;
}

static void enqueue(struct refresher *r, uint64_t ino, GQueue *queue) {
        (void)pthread_mutex_lock(&r->lock);
        if (!r->helping) {
                r->late = false;
                r->helping = thread_start("refresh", helper_main, r, NULL) == 0;
        }
        if (!r->helping) {
                known_set_stale(r->known, ino, true);
        } else if (!g_hash_table_contains(r->queued, &ino)) {
                g_queue_push_tail(queue, g_memdup2(&ino, sizeof(ino)));
                (void)g_hash_table_add(r->queued, queue->tail->data);
        }
        (void)pthread_mutex_unlock(&r->lock);
        has_queued = true;
}

bool refresh_is_pending(struct refresher *r, uint64_t ino) {
        bool pending = false;

        if (r->helping) {
                (void)pthread_mutex_lock(&r->lock);
                pending = r->current == ino || g_hash_table_contains(r->queued, &ino);
                (void)pthread_mutex_unlock(&r->lock);
        }
        return pending || known_is_stale(r->known, ino);
}

struct refresh_comparison {
        struct known *known;
        const struct tree *old, *now;
};

static void mark_if_changed(void *comparison, uint64_t ino) {
        const struct refresh_comparison *c = comparison;
        struct attr old, now;

        if (tree_getattr(c->old, ino, &old) == 0 && tree_getattr(c->now, ino, &now) == 0 &&
            (old.mode != now.mode || old.uid != now.uid || old.gid != now.gid))
                known_set_stale(c->known, ino, true);
}

void refresh_replaced(struct refresher *r, const struct tree *old, const struct tree *now) {
        struct refresh_comparison c = {r->known, old, now};

        mark_if_changed(&c, INO_ROOT);
        known_each(r->known, mark_if_changed, &c);
}

bool refresh_inode(struct refresher *r, uint64_t ino, bool has_changed) {
        struct fuse_edge *e = r->edge;
        struct fs_entry now;

        if (fs_is_virtual(ino) || fs_is_gone(e->config.fs, ino) || !edge_entry_of(e, ino, &now))
                return true;
        if (!hold_begin_notify(e->hold))
                return false;
        const bool done = fetcher_refresh(&fetcher, ino);
        hold_end_notify(e->hold);
        if (done)
                known_set_stale(r->known, ino, false);
        else if (has_changed || known_is_stale(r->known, ino))
                enqueue(r, ino, &r->changed);
        else
                enqueue(r, ino, &r->others);
        return done;
}

/* The request whose lock the helper needs may be waiting for this thread. */
void refresh_done(struct refresher *r, int64_t patient_until_us) {
        fetcher_end(&fetcher);
        if (!has_queued)
                return;
        has_queued = false;
        uint64_t seen = r->progress;
        for (int64_t since = g_get_monotonic_time(); r->helping && !r->late; g_usleep(POLL_US)) {
                const int64_t limit = edge_req_holds(r->edge, 0) ? BLOCKED_US : WAIT_US;
                const int64_t now = g_get_monotonic_time();
                if (seen != r->progress && now + limit <= patient_until_us) {
                        seen = r->progress;
                        since = now;
                } else if (now - since > limit) {
                        r->late = true;
                }
        }
}
