/* worker.c: the receive loop. Each request is seen raw first: what libfuse does not decode is rewritten in place to what it does, or
 * read from `worker_self->raw` by the operation. */
#include "edge.h"

#include "base/disk_wait.h"
#include "base/env.h"
#include "base/log.h"
#include "base/usdt.h"
#include "cache/notify.h"
#include "fs/call.h"
#include "fs/crash.h"
#include "hold.h"
#include "replay.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#define WARM_BUFFERS 3              /* so many workers keep a large request's pages for the next one */
#define WARM_BYTES   (256u * 1024u) /* and each keeps these */
#define WARM_NS      UINT64_C(1000000000) /* after its last large request */
#define UNMOUNT_TRIES   25u
#define UNMOUNT_WAIT_US 20000u

_Thread_local struct worker *worker_self;

/* The extended header carries 8 bytes more than libfuse expects: the headers move up against name and value. */
static struct fuse_in_header *shorten_setxattr(struct fuse_in_header *in, uint32_t *ret_flags) {
        if (in->len < sizeof(*in) + sizeof(struct fuse_setxattr_in))
                return in;
        *ret_flags = ((const struct fuse_setxattr_in *)(const void *)(in + 1))->setxattr_flags;
        const size_t extra = sizeof(struct fuse_setxattr_in) - FUSE_COMPAT_SETXATTR_IN_SIZE;
        char *to = (char *)in + extra;
        memmove(to, in, sizeof(*in) + FUSE_COMPAT_SETXATTR_IN_SIZE);
        in = (struct fuse_in_header *)(void *)to;
        in->len -= (uint32_t)extra;
        return in;
}

static void refuse(const struct fuse_edge *e, const struct fuse_in_header *in, errint_t error) {
        struct fuse_out_header out = {.len = sizeof(out), .error = error, .unique = in->unique};
        (void)!write(e->fd, &out, sizeof(out)); /* ENOENT: the request has been answered meanwhile, or was aborted */
}

/* Interrupts are matched here, not by libfuse, whose hook could outlive the request it names. One that overtook its request is handed
 * back: the kernel sends it again as long as the request waits. */
static void interrupt(struct fuse_edge *e, const struct fuse_in_header *in) {
        if (in->len < sizeof(*in) + sizeof(struct fuse_interrupt_in))
                return;
        uint64_t unique = ((const struct fuse_interrupt_in *)(in + 1))->unique;
        if (edge_req_interrupt(e, unique)) {
                fs_interrupt(e->config.fs, unique);
                return;
        }
        refuse(e, in, -EAGAIN);
}

/* Is it about an inode that the kernel has from a lost history? What gives something back may always come. */
static bool is_about_gone(const struct fuse_edge *e, const struct fuse_in_header *in) {
        uint64_t other;
        switch (in->opcode) {
        case FUSE_FORGET:
        case FUSE_BATCH_FORGET:
        case FUSE_FLUSH:
        case FUSE_RELEASE:
        case FUSE_RELEASEDIR:
        case FUSE_INIT:
        case FUSE_DESTROY:
                return false;
        case FUSE_RENAME:
        case FUSE_RENAME2:
        case FUSE_LINK: /* the other inode: first in all three */
                if (in->len < sizeof(*in) + sizeof(other))
                        return false;
                memcpy(&other, in + 1, sizeof(other));
                return fs_is_gone(e->config.fs, in->nodeid) || fs_is_gone(e->config.fs, other);
        default:
                return fs_is_gone(e->config.fs, in->nodeid);
        }
}

static void process(struct worker *w, struct fuse_in_header *in) {
        struct fuse_edge *e = w->edge;
        if (in->opcode == FUSE_INTERRUPT) {
                interrupt(e, in);
                return;
        }
        hold_track(e->hold, in);
        w->tmpfile = in->opcode == FUSE_TMPFILE;
        w->setxattr_flags = 0;
        if (w->tmpfile) {
                in->opcode = FUSE_CREATE;
        } else if (in->opcode == FUSE_SETXATTR && e->setxattr_ext) {
                in = shorten_setxattr(in, &w->setxattr_flags);
        } else if (in->opcode == FUSE_INIT && !e->adopted) {
                enc_raw(&e->init, in, in->len);
        }
        w->raw = in;
        struct fuse_buf buf = {.mem = in, .size = in->len};
        fuse_session_process_buf(e->session, &buf);
        w->raw = NULL;
        atomic_store_explicit(&w->active, 0, memory_order_release);
}

/* The handle that a request works through; 0: none, or it gives the handle back. */
static uint64_t handle_of_request(const struct fuse_in_header *in) {
        const struct fuse_setattr_in *set = (const void *)(in + 1);
        switch (in->opcode) {
        case FUSE_READ:
        case FUSE_WRITE:
        case FUSE_FLUSH:
        case FUSE_FSYNC:
        case FUSE_FALLOCATE:
        case FUSE_LSEEK:
        case FUSE_POLL:
        case FUSE_GETLK:
        case FUSE_SETLK:
        case FUSE_SETLKW: /* first in all of them */
                return in->len >= sizeof(*in) + sizeof(uint64_t) ? *(const uint64_t *)(const void *)(in + 1) : 0;
        case FUSE_SETATTR:
                return in->len >= sizeof(*in) + sizeof(*set) && set->valid & FATTR_FH ? set->fh : 0;
        default:
                return 0;
        }
}

static bool refuse_gone(const struct fuse_edge *e, const struct fuse_in_header *in) {
        errint_t error = in->opcode != FUSE_INTERRUPT && is_about_gone(e, in) ? -ESTALE : fs_handle_error(e->config.fs, handle_of_request(in));
        if (error == 0)
                return false;
        metric_error(e->config.metrics, error);
        if (error == -ESTALE)
                fs_call_restarted(e->config.fs, (int32_t)in->pid);
        refuse(e, in, error);
        if (in->opcode == FUSE_WRITE) /* the kernel would take a page that it could not write back for clean */
                notify_inode(e->notify, in->nodeid, 0);
        return true;
}

/* All that a process does which only reads is no change. An interrupt that is handed back returns at once, and ahead of all requests: if
 * its own request waits for the disk, it has to wait as well. */
static bool is_change(struct fuse_edge *e, const struct fuse_in_header *in) {
        const void *body = in + 1;
        switch (in->opcode) {
        case FUSE_INIT:
        case FUSE_OPEN:
        case FUSE_OPENDIR:
        case FUSE_RELEASEDIR:
        case FUSE_READ:
        case FUSE_LSEEK:
        case FUSE_POLL:
        case FUSE_IOCTL:
        case FUSE_ACCESS:
        case FUSE_GETLK:
                return false;
        case FUSE_FLUSH:
        case FUSE_RELEASE: /* the handle is first in both */
                return fs_handle_writes(*(const uint64_t *)body);
        case FUSE_INTERRUPT:
                return disk_wait_oldest_ms() > 0 && !edge_req_interrupt(e, ((const struct fuse_interrupt_in *)body)->unique);
        default:
                return !hold_only_reads(in) && in->opcode <= FUSE_TMPFILE; /* later ones, such as STATX, get ENOSYS */
        }
}

static void process_changes(struct worker *w, struct fuse_in_header *in) {
        struct fuse_edge *e = w->edge;
        if (!hold_begin_change(e->hold, in, in->opcode == FUSE_INTERRUPT ? 1 : e->n_workers - 1 - EDGE_READERS)) {
                w->elsewhere = true;
                return;
        }
        uint64_t unique = in->unique; /* the header may move */
        process(w, in);
        while (hold_next_change(e->hold, in, w->header)) {
                const uint64_t now = env_monotonic_ns(env_system());
                if (!w->elsewhere)
                        edge_measure(e, w->kind, unique, now - w->taken_ns);
                unique = in->unique;
                w->kind = edge_request_kind(in->opcode);
                w->elsewhere = false;
                w->busy_ns = w->taken_ns = now;
                if (!refuse_gone(e, in))
                        process(w, in);
        }
}

/* False: it was no request that anybody waits for, or it is held for a restart. */
static bool handle(struct worker *w, size_t n) {
        struct fuse_edge *e = w->edge;
        struct fuse_in_header *in = (struct fuse_in_header *)(void *)(w->memory + EDGE_HEADROOM);
        if (n < sizeof(*in) || in->len != n) {
                log_error("the kernel sent a FUSE request of %zu bytes with a different length in its header", n);
                return false;
        }
        metric_add(e->config.metrics, METRIC_FUSE_REQUESTS, 1);
        w->kind = edge_request_kind(in->opcode);
        w->elsewhere = false;
        USDT4(request_in, in->unique, in->opcode, in->nodeid, in->pid);
        if (refuse_gone(e, in))
                return true;
        if (in->opcode != FUSE_INTERRUPT && replay_takes(e, in)) {
                atomic_store_explicit(&w->active, 0, memory_order_release);
                return false;
        }
        enum hold_verdict verdict = hold_admit(e->hold, in);
        if (verdict == HOLD_HELD)
                return false;
        const bool change = is_change(e, in), avoided = disk_wait_is_avoided();
        disk_wait_avoid(avoided || !change);
        if (change)
                process_changes(w, in);
        else
                process(w, in);
        disk_wait_avoid(avoided);
        hold_leave(e->hold, verdict);
        return true;
}

void worker_feed(struct fuse_edge *e, const void *request, size_t n, bool may_hold) {
        struct worker *w = &e->workers[e->n_workers - 1];
        PRE(!worker_self && n >= sizeof(struct fuse_in_header) && n <= w->size);
        struct fuse_in_header *in = memcpy(w->memory + EDGE_HEADROOM, request, n);
        worker_self = w;
        w->kind = edge_request_kind(in->opcode);
        w->taken_ns = env_monotonic_ns(env_system());
        if (may_hold)
                (void)handle(w, n);
        else if (!refuse_gone(e, in))
                process(w, in);
        worker_self = NULL;
}

/* The kernel itself writes the header into the crash table, so no request is taken without a trace. */
static ssize_t read_request(const struct worker *w) {
        char *request = w->memory + EDGE_HEADROOM;
        if (!w->header)
                return read(w->edge->fd, request, w->size);
        const struct iovec iov[2] = {{w->header, sizeof(*w->header)}, {request + sizeof(*w->header), w->size - sizeof(*w->header)}};
        ssize_t n = readv(w->edge->fd, iov, 2);
        memcpy(request, w->header, sizeof(*w->header));
        return n;
}

/* Returns 0 to go on, 1 when the mount is gone, or what is wrong with the device. */
static errint_t receive(struct worker *w, size_t *ret_n) {
        crew_wait(&w->edge->crew);
        /* Stopping cancels workers here, and only here: unmounting wakes them as well, but not while the mount lives on elsewhere. */
        (void)pthread_setcancelstate(PTHREAD_CANCEL_ENABLE, NULL);
        ssize_t n = read_request(w);
        int error = errno;
        (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
        w->taken_ns = crew_taken(&w->edge->crew, n > 0);
        if (n >= 0) {
                *ret_n = (size_t)n;
                return 0;
        }
        if (error == EINTR || error == EAGAIN || error == ENOENT) { /* ENOENT: the request was aborted before it was read */
                *ret_n = 0;
                return 0;
        }
        return error == ENODEV || error == ECONNABORTED ? 1 : -error;
}

bool fuse_edge_is_stuck(struct fuse_edge *e, uint64_t *mark) {
        const uint64_t since_ns = *mark;
        struct pollfd waiting = {.fd = e->fd, .events = POLLIN};
        bool stuck = poll(&waiting, 1, 0) > 0 && atomic_load(&e->crew.last_ns) < since_ns;

        for (unsigned i = 0; i < e->n_workers - 1; i++) {
                const uint64_t busy_ns = e->workers[i].busy_ns;
                stuck |= busy_ns != 0 && busy_ns < since_ns;
        }
        *mark = env_monotonic_ns(env_system());
        return stuck;
}

/* The kernel ends the connection in the same way whether it unmounts or aborts, and umount -f aborts a moment before it unmounts. */
static bool stays_mounted(const struct fuse_edge *e) {
        for (unsigned i = 0; edge_is_mounted(e->mountpoint, e->mount); i++) {
                if (i == UNMOUNT_TRIES)
                        return true;
                (void)usleep(UNMOUNT_WAIT_US);
        }
        return false;
}

void worker_end(struct fuse_edge *e, errint_t error) {
        (void)pthread_mutex_lock(&e->lock);
        bool first = e->ready && !e->ended && !e->stopping;
        e->ended = true;
        e->running--;
        if (error < 0 && e->end_error == 0)
                e->end_error = error;
        (void)pthread_cond_broadcast(&e->changed);
        (void)pthread_mutex_unlock(&e->lock);
        crew_end(&e->crew);
        if (!first || !e->config.ended)
                return;
        e->aborted = error == 0 && stays_mounted(e);
        e->config.ended(e->config.ctx, e->aborted ? -ECONNABORTED : error);
}

static void become_ready(struct fuse_edge *e) {
        (void)pthread_mutex_lock(&e->lock);
        e->ready = true;
        (void)pthread_cond_broadcast(&e->changed);
        (void)pthread_mutex_unlock(&e->lock);
}

/* Every worker gets its share of large writes in the end: a megabyte for each of many processors would be more than the tree. */
static void give_back(struct worker *w, size_t n) {
        if (n > WARM_BYTES)
                w->warm_until_ns = w->taken_ns + (w - w->edge->workers < WARM_BUFFERS ? WARM_NS : 0);
        if (w->warm_until_ns == 0 || w->taken_ns < w->warm_until_ns)
                return;
        w->warm_until_ns = 0;
        const size_t warm = MAX_OF((size_t)WARM_BYTES, (size_t)sysconf(_SC_PAGESIZE)); /* a multiple of both: the kernel zeroes whole pages */
        (void)madvise(w->memory + warm, w->allocated - warm, MADV_DONTNEED); /* a hint */
}

void *worker_main(void *arg) {
        struct worker *w = arg;
        (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
        worker_self = w;
        sigset_t wakeup;
        (void)sigemptyset(&wakeup);
        (void)sigaddset(&wakeup, WORKER_SIGNAL);
        (void)pthread_sigmask(SIG_UNBLOCK, &wakeup, NULL);
        errint_t r = 0;
        while (r == 0 && !atomic_load_explicit(&w->edge->dismissed, memory_order_relaxed)) {
                size_t n = 0;
                r = receive(w, &n);
                if (r != 0 || n == 0)
                        continue;
                const struct fuse_in_header *in = (const struct fuse_in_header *)(const void *)(w->memory + EDGE_HEADROOM);
                bool init = n >= sizeof(*in) && in->opcode == FUSE_INIT;
                uint64_t unique = in->unique; /* the header may move */
                atomic_store_explicit(&w->busy_ns, w->taken_ns, memory_order_relaxed);
                bool request = handle(w, n);
                atomic_store_explicit(&w->busy_ns, 0, memory_order_relaxed);
                uint64_t now = crew_handled(&w->edge->crew);
                if (request && !w->elsewhere)
                        edge_measure(w->edge, w->kind, unique, now - w->taken_ns);
                give_back(w, n);
                if (init && fuse_session_exited(w->edge->session))
                        r = -EPROTO; /* libfuse and the kernel have no version in common */
                else if (init)
                        become_ready(w->edge);
        }
        worker_end(w->edge, MIN_OF(r, 0));
        return NULL;
}
