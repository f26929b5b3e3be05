/* files.c: open files. */
#include "call/admit.h"
#include "internal.h"
#include "lock/prior_holders.h"
#include "write/flight.h"
#include "write/page_merge.h"

#include <fcntl.h>
#include <linux/falloc.h>
#include <poll.h>
#include <unistd.h>

/* --- opening */

static void open_virtual(struct fs *fs, const struct fs_caller *c, uint64_t ino, int flags, struct fs_reply *r) {
        struct handle *h = handle_new(node_get(fs, ino), HANDLE_VIRTUAL, flags, c);
        errint_t error = virtual_open(fs, ino, h);
        if (error < 0) {
                handle_unref(h);
                r->ops->err(r, error);
                return;
        }
        struct fs_open_out out = handle_out(h);
        r->ops->open(r, &out);
}

static bool is_damaged(const struct fs *fs, uint64_t ino) {
        size_t low = 0, high = atomic_load(&fs->takeovers) > 0 ? 0 : fs->config.n_damaged;
        while (low < high) {
                size_t middle = low + (high - low) / 2;
                if (fs->config.damaged[middle] == ino)
                        return true;
                if (fs->config.damaged[middle] < ino)
                        low = middle + 1;
                else
                        high = middle;
        }
        return false;
}

static errint_t open_check(struct fs *fs, uint64_t ino, int flags) {
        struct attr a;
        const struct state *s = shared_state_read(fs->config.state);
        errint_t r = tree_getattr(s->tree, ino, &a);
        shared_state_done_read(fs->config.state);
        if (r < 0)
                return -ESTALE;
        if (!S_ISREG(a.mode))
                return S_ISDIR(a.mode) ? -EISDIR : S_ISLNK(a.mode) ? -ELOOP : -ENXIO;
        if (is_damaged(fs, ino))
                return -EIO;
        if ((flags & O_ACCMODE) == O_RDONLY && !(flags & O_TRUNC))
                return 0;
        /* Programs that ignore the result of close(2) exist: what is known to fail fails here. */
        return fs_editable(fs, ino);
}

void fs_open(struct fs *fs, const struct fs_caller *c, uint64_t ino, int flags, bool kill_suid, struct fs_reply *r) {
        fs_count(fs, METRIC_OPENS, 1);
        if (fs_is_virtual(ino)) {
                open_virtual(fs, c, ino, flags, r);
                return;
        }
        CLEANUP(path_use_freep) struct path_use *use = (flags & O_ACCMODE) != O_RDONLY ? path_use_of_open(fs, ino, c) : NULL;
        errint_t error = open_check(fs, ino, flags);
        if (error == 0)
                error = unlinked_admit_open(fs, c->uid, false);
        CLEANUP(node_unrefp) struct node *n = error == 0 ? node_get(fs, ino) : NULL;
        if (error == 0)
                error = node_open(n);
        if (error < 0) {
                r->ops->err(r, error == -ENOENT ? -ESTALE : error);
                return;
        }
        struct handle *h = handle_new(steal_pointer(&n), HANDLE_FILE, flags, c);
        if (use)
                sequence_set_use(h->sequence, steal_pointer(&use));
        if (flags & O_TRUNC) { /* only where the kernel leaves it to us (FUSE_ATOMIC_O_TRUNC) */
                struct gather_args w = {.what = GATHER_TRUNCATE,
                                        .handle = h,
                                        .kill_suid = kill_suid,
                                        .kill_sgid = c->kill_sgid,
                                        .now = fs_now(fs),
                                        .caller = handle_caller(h, c)};
                error = node_change(h->node, &w);
        }
        if (error < 0) {
                handle_unref(h);
                r->ops->err(r, error);
                return;
        }
        opening_begin(h);
        mapping_open(h, OPEN_PLAIN, r);
}

/* --- reading */

/* With the reply under way the kernel may already release the handle: a reader that has what it wanted closes. */
static void read_text(struct handle *h, uint64_t offset, size_t n, struct fs_reply *r) {
        const struct enc *text = &h->text;
        size_t at = offset < text->len ? (size_t)offset : text->len;
        struct iovec iov = {.iov_base = text->data + at, .iov_len = MIN_OF(n, text->len - at)};
        (void)handle_ref(h);
        r->ops->data(r, &iov, iov.iov_len > 0 ? 1 : 0);
        handle_unref(h);
}

void fs_read_virtual(struct fs *fs, uint64_t ino, uint64_t fh, uint64_t offset, size_t n, int flags, struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        (void)ino;
        fs_count(fs, METRIC_READS, 1);
        if (h->stream)
                events_read(fs, h->stream, n, !(flags & O_NONBLOCK), r);
        else
                read_text(h, offset, n, r);
}

void fs_poll(struct fs *fs, uint64_t ino, uint64_t fh, struct fs_waker *waker, struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        (void)ino;
        if (h->stream) {
                events_poll(fs, h->stream, waker, r);
                return;
        }
        if (waker)
                waker->drop(waker);
        r->ops->poll(r, POLLIN | POLLRDNORM | POLLOUT | POLLWRNORM); /* as for any file of a disk */
}

void fs_read(struct fs *fs, uint64_t ino, uint64_t fh, uint64_t offset, size_t n, struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        if (h->kind == HANDLE_VIRTUAL) {
                fs_read_virtual(fs, ino, fh, offset, n, O_NONBLOCK, r);
                return;
        }
        fs_count(fs, METRIC_READS, 1);
        errint_t error = node_shown(h->node, &content);
        if (error < 0) {
                r->ops->err(r, error);
                return;
        }
        fs_count(fs, METRIC_READ_BYTES, reply_blob(content, offset, n, r));
}

void fs_lseek(struct fs *fs, uint64_t ino, uint64_t fh, uint64_t offset, int whence, struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        (void)fs;
        (void)ino;
        errint_t error = h->kind != HANDLE_FILE || (whence != SEEK_DATA && whence != SEEK_HOLE) ? -EINVAL : node_content(h->node, &content);
        int64_t at = error < 0 ? error : blob_next(content, offset, whence == SEEK_DATA);
        if (at < 0)
                r->ops->err(r, (errint_t)at);
        else
                r->ops->offset(r, (uint64_t)at);
}

/* --- writing */

static errint_t write_check(struct fs *fs, const struct handle *h, bool writeback) {
        if (h->kind != HANDLE_FILE || (!writeback && !handle_writes(h))) /* the kernel writes back through any handle */
                return -EBADF;
        return fs_writable(fs);
}

static bool keeps_stores(struct node *n) {
        (void)pthread_mutex_lock(&n->lock);
        bool keeps = mapping_keeps_stores(&n->mapping);
        (void)pthread_mutex_unlock(&n->lock);
        return keeps;
}

static void write_file(struct fs *fs, const struct fs_caller *c, struct handle *h, uint64_t offset, const void *p, size_t n, int flags,
                       bool kill_suid, bool writeback, bool has_quorum, struct fs_reply *r) {
        if (!writeback)
                opening_end(h);
        errint_t error = !writeback && sequence_take_loss(h->sequence) ? -EIO : has_quorum && fs_is_patient(fs) ? 0 : write_check(fs, h, writeback);
        const bool away = (error == -EROFS || error == -ENOSPC) && writeback && keeps_stores(h->node);
        if (away || (error == 0 && writeback))
                error = mapping_write_back(h);
        bool by_program = !writeback && h->sequence && n > 0;
        if (error == 0 && by_program)
                error = sequence_admit(h, offset, p, n);
        if (error == 0 && !writeback)
                error = redirect_writing(h, c);
        if (error == 0 && n > 0) {
                struct gather_args w = {.what = GATHER_WRITE,
                                        .handle = h,
                                        .p = p,
                                        .offset = offset,
                                        .length = n,
                                        .append = (flags & O_APPEND) && !writeback,
                                        .kill_suid = kill_suid && !writeback,
                                        .kill_sgid = c->kill_sgid,
                                        .mapped = writeback,
                                        .unreserved = away || has_quorum,
                                        .now = fs_now(fs),
                                        .caller = handle_caller(h, writeback ? &h->opener : c)};
                error = writeback ? page_merge_write(h->node, &w) : node_change(h->node, &w);
        }
        if (by_program)
                sequence_written(h, offset, p, n, error);
        if (writeback && error < 0) { /* the kernel would go on showing the page, and take it for clean */
                sequence_fail(h->node, h->sequence, "a page of its mapping could not be written back");
                mapping_lost_stores(h->node);
                backend_of(fs)->invalidate_inode(backend_of(fs)->ctx, h->node->ino);
        }
        if (error < 0)
                r->ops->err(r, error);
        else if (h->mapping == MAPPING_MODE_DIRECT)
                mapping_reply_direct_write(h->node, n, r);
        else
                r->ops->write(r, n);
}

static void write_after_wait(struct fs *fs, const struct fs_call *x, struct fs_reply *r) {
        write_file(fs, &x->caller, handle_of(x->fh), x->offset, x->value, x->len, x->flags, x->kill_suid, false, x->has_quorum, r);
}

/* The kernel may keep a page locked that catching up has to invalidate, so a write waits only until that begins. */
void fs_write(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh, uint64_t offset, const void *p, size_t n, int flags,
              bool kill_suid, bool writeback, struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        (void)ino;
        fs_count(fs, METRIC_FUSE_WRITE_CALLS, 1);
        fs_count(fs, METRIC_FUSE_WRITE_BYTES, n);
        metric_max(fs->config.metrics, METRIC_FUSE_WRITE_MAX, n);
        const struct fs_call later = {.caller = *c, .fh = fh, .offset = offset, .value = p, .len = n, .flags = flags, .kill_suid = kill_suid};
        if (h->kind == HANDLE_VIRTUAL)
                virtual_write(fs, c, h, offset, p, n, flags, r);
        else if (!writeback && fs_is_patient(fs) && guard_applies(fs, h, c->pid))
                admit_later(fs, &later, SUBMIT_BRIEF, r, write_after_wait);
        else
                write_file(fs, c, h, offset, p, n, flags, kill_suid, writeback, false, r);
}

/* Room for what fallocate(2) promises. It is a promise for the moment: holes take no room, here as on other sparse filesystems. */
static errint_t allocate_room(struct fs *fs, const struct node *n, const struct op_caller *c, uint64_t length) {
        const struct fs_backend *b = backend_of(fs);
        struct tree_usage u;
        const struct state *s = shared_state_read(fs->config.state);
        tree_usage(s->tree, &u);
        errint_t r = quota_room(fs, s->tree, quota_owner(s->tree, n), c, 0, length);
        shared_state_done_read(fs->config.state);
        if (r == 0 && u.bytes + atomic_load(&fs->growth) + length > u.bytes_max)
                r = fs_limit(fs, "tree_size_max", -ENOSPC);
        if (r == 0)
                r = b->reserve(b->ctx, length, false);
        if (r == 0)
                b->release(b->ctx, length);
        return r;
}

/* The part of [offset, offset + length) that lies behind the end. */
static errint_t allocate_extend(struct fs *fs, struct handle *h, uint64_t offset, uint64_t length, struct gather_args *w) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        errint_t r = node_content(h->node, &content);
        if (r < 0)
                return r;
        uint64_t size = blob_size(content), end = offset + length;
        w->what = end > size ? GATHER_ZERO : GATHER_TOUCH;
        w->offset = size;
        w->length = end > size ? end - size : 0;
        if (end > LIMIT_FILE_SIZE_MAX && end > size)
                return -EFBIG;
        return end > size ? allocate_room(fs, h->node, &w->caller, end - size) : 0;
}

static errint_t allocate(struct fs *fs, struct handle *h, int mode, uint64_t offset, uint64_t length, struct gather_args *w) {
        errint_t r = 0;
        w->offset = offset;
        w->length = length;
        switch (mode) {
        case 0:
                r = allocate_extend(fs, h, offset, length, w);
                break;
        case FALLOC_FL_KEEP_SIZE: /* the times move all the same */
                r = allocate_room(fs, h->node, &w->caller, length);
                w->what = GATHER_TOUCH;
                break;
        case FALLOC_FL_ZERO_RANGE:
                w->what = GATHER_ZERO;
                break;
        case FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE:
        case FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE:
                w->what = GATHER_ZERO;
                w->keep_size = true;
                break;
        default:
                return -EOPNOTSUPP;
        }
        if (r == 0)
                r = node_change(h->node, w);
        if (r == 0 && (mode & FALLOC_FL_PUNCH_HOLE))
                allocations_cut(fs->allocations, h->node->ino, offset, length);
        else if (r == 0)
                allocations_add(fs->allocations, h->node->ino, offset, length);
        return r;
}

struct allocation {
        struct flight flight;
        struct handle *handle;
        int mode;
        uint64_t offset, length;
        struct gather_args args;
};

static void allocate_now(struct flight *f, const struct op_result *r) {
        struct allocation *a = CONTAINER_OF(f, struct allocation, flight);
        errint_t error = r->error < 0 ? r->error : allocate(f->fs, a->handle, a->mode, a->offset, a->length, &a->args);
        handle_unref(a->handle);
        reply_err(f->w.reply, error);
}

/* What most modes do depends on the size, and no operation can express that. So this node first makes sure that it is not behind. */
void fs_fallocate(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh, int mode, uint64_t offset, uint64_t length,
                  struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        (void)ino;
        errint_t error = write_check(fs, h, false);
        if (error == 0 && (length == 0 || offset > INT64_MAX || length > INT64_MAX - offset))
                error = -EINVAL;
        if (error < 0) {
                r->ops->err(r, error);
                return;
        }
        struct gather_args w = {
                .handle = h, .kill_suid = !c->keeps_setuid, .kill_sgid = c->kill_sgid, .now = fs_now(fs), .caller = handle_caller(h, c)};
        if (!fs_can_lag(fs) || mode == FALLOC_FL_KEEP_SIZE || mode == FALLOC_FL_ZERO_RANGE) {
                r->ops->err(r, allocate(fs, h, mode, offset, length, &w));
                return;
        }
        struct allocation *a = NEW(struct allocation);
        *a = (struct allocation){.handle = handle_ref(h), .mode = mode, .offset = offset, .length = length, .args = w};
        struct flight *f = flight_init(&a->flight, fs, NULL, c, OP_NOTHING, r);
        f->finish = allocate_now;
        flight_go(f);
}

/* --- closing and syncing */

static void finish_gate(struct gate *g, errint_t error) {
        if (error == 0 && g->handle)
                error = atomic_load(&g->handle->node->temp.failure);
        reply_err(gate_take_reply(g), error);
}

bool fs_handle_writes(uint64_t fh) {
        return handle_writes(handle_of(fh));
}

/* close(2), also of a copy: what is gathered becomes an operation, and its outcome the answer. Readers wait for nothing, nor does anybody
 * for a file that nobody else can see. */
void fs_flush(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh, uint64_t lock_owner, struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        bool writes = handle_writes(h), unlocks = locks_closing(h, lock_owner);
        (void)ino;
        fs_count(fs, METRIC_FLUSHES, 1);
        opening_end(h);
        if (!unlocks && (!writes || redirect_holds_close(h, c->pid))) {
                r->ops->err(r, 0);
                return;
        }
        struct gate *g = gate_new(fs, r, finish_gate);
        if (writes) {
                g->handle = handle_ref(h);
                g->closes_log = (h->flags & O_APPEND) && !unlocks;
                (void)temp_publish(fs, h->node->ino, g); /* most files are in the tree already */
                gate_fail(g, node_flush_behind(h->node, g));
        } else {
                (void)node_flush(h->node); /* what its process wrote through another handle comes before the end of its lock */
        }
        if (unlocks)
                locks_close(h, lock_owner, g);
        gate_pass(g);
}

static void finish_fsync(struct gate *g, errint_t error) {
        (void)atomic_fetch_sub(&g->handle->node->fsyncs, 1);
        finish_gate(g, error);
}

/* The operation with the gathered writes has the members flush. The barrier that follows it then finds that done, and sends nothing. */
void fs_fsync(struct fs *fs, uint64_t ino, uint64_t fh, bool datasync, struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        (void)datasync; /* content, size and times travel together */
        if (h->kind != HANDLE_FILE) {
                r->ops->err(r, 0);
                return;
        }
        struct gate *g = gate_new(fs, r, finish_fsync);
        (void)atomic_fetch_add(&h->node->fsyncs, 1);
        g->ino = ino;
        (void)pthread_mutex_lock(&h->node->lock);
        g->ordered = h->node->g.dirty && !edit_is_none(&h->node->g.edit);
        bool scratch = h->node->tmpfile || h->node->removed_here;
        (void)pthread_mutex_unlock(&h->node->lock);
        bool temporary = temp_publish(fs, h->node->ino, g);
        const struct state *s = shared_state_read(fs->config.state);
        bool orphan = tree_is_orphan(s->tree, h->node->ino);
        g->began = s->pos;
        shared_state_done_read(fs->config.state);
        g->handle = handle_ref(h);
        g->barrier = temporary || !orphan || !scratch; /* a scratch file lives in memory alone */
        gate_fail(g, node_flush_behind(h->node, g));
        gate_pass(g);
}

/* What mmap(2) wrote after the last close has arrived by now. The last to leave an unlinked file leaves its bytes unwritten. */
void fs_release(struct fs *fs, uint64_t ino, uint64_t fh, struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        struct node *n = h->node;
        uint64_t unused = 0;
        bool truncates = redirect_released(h);
        (void)ino;
        opening_end(h);
        if (h->kind == HANDLE_FILE && atomic_load(&n->overlay)) {
                const struct state *s = shared_state_read(fs->config.state);
                bool orphan = tree_is_orphan(s->tree, n->ino);
                (void)pthread_mutex_lock(&n->lock);
                bool last = n->open == 1, last_writer = last || (handle_writes(h) && n->writers.handles == 1);
                if (orphan && last)
                        unused = gather_drop(n);
                (void)pthread_mutex_unlock(&n->lock);
                shared_state_done_read(fs->config.state);
                if (unused > 0)
                        backend_of(fs)->release(backend_of(fs)->ctx, unused);
                if ((!orphan && last_writer) || truncates)
                        (void)node_flush(n); /* an error stays with the inode, or is logged */
        }
        writers_released(h);
        mapping_released(h);
        locks_released(h);
        prior_holders_released(h);
        handle_unref(h);
        r->ops->err(r, 0);
}
