/* reply.c: answers, and the requests that wait for theirs. */
#include "edge.h"

#include "base/env.h"
#include "base/proc.h"
#include "cache/deferred.h"
#include "cache/moved.h"
#include "cache/notify.h"
#include "cache/pause.h"
#include "fs/call.h"
#include "replay.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

/* --- the life of a request --- */

/* Guards parking, for all edges of the process: a request that is finished after its edge has gone must find that out without it. */
static pthread_mutex_t parking = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t unparked = PTHREAD_COND_INITIALIZER;

static struct fuse_edge *edge_of(fuse_req_t req) {
        return fuse_req_userdata(req);
}

static void req_setup(struct edge_req *q, fuse_req_t req, bool waits) {
        struct fuse_edge *e = edge_of(req);
        const struct fuse_in_header *raw = worker_self->raw;
        *q = (struct edge_req){.reply = {.ops = &edge_reply_ops, .unique = raw->unique, .ctx = q},
                               .fs = e->config.fs,
                               .edge = e,
                               .req = req,
                               .ino = raw->nodeid,
                               .kind = worker_self->kind,
                               .taken_ns = worker_self->taken_ns};
        q->waits = waits;
}

void edge_sync_begin(struct edge_req *q, fuse_req_t req) {
        req_setup(q, req, false);
}

/* What Linux keeps locked while it waits for an answer (fs/namei.c, fs/attr.c, fs/xattr.c and fs/fuse of its source). */
static void note_locks(struct edge_req *q, const struct fuse_in_header *raw) {
        switch (raw->opcode) {
        case FUSE_GETATTR:
        case FUSE_OPEN:
        case FUSE_READ:
        case FUSE_FLUSH:
        case FUSE_RELEASE:
        case FUSE_OPENDIR:
        case FUSE_RELEASEDIR:
        case FUSE_GETLK:
        case FUSE_SETLK:
        case FUSE_SETLKW:
        case FUSE_POLL:
        case FUSE_READLINK:
        case FUSE_GETXATTR:
        case FUSE_LISTXATTR:
        case FUSE_LOOKUP: /* these three wait only as deferred replies, and deferred.h accounts for their shared lock */
        case FUSE_READDIR:
        case FUSE_READDIRPLUS:
                return;
        case FUSE_CREATE:
                if (worker_self->tmpfile)
                        return;
                break;
        case FUSE_RENAME:
        case FUSE_RENAME2:
        case FUSE_LINK: /* the other directory, or what gets a further name: first in all three */
                memcpy(&q->locks[1], raw + 1, sizeof(q->locks[1]));
                break;
        default:
                break;
        }
        q->locks[0] = raw->nodeid;
}

struct edge_req *edge_req_begin(fuse_req_t req) {
        struct worker *w = worker_self;
        struct edge_req *q = w->spare ? steal_pointer(&w->spare) : xmalloc(sizeof(*q));
        req_setup(q, req, true);
        note_locks(q, w->raw);
        q->record = edge_record_request(q->edge->config.crash_table, w->raw);
        if (q->locks[0] != 0)
                retries_changes(q->edge->retries, (int32_t)w->raw->pid, w->taken_ns);
        w->submitting = q;
        return q;
}

static void park(struct fuse_edge *e, struct edge_req *q) {
        q->parked = true;
        q->next = e->parked;
        q->prev = NULL;
        if (q->next)
                q->next->prev = q;
        e->parked = q;
}

static void unpark(struct fuse_edge *e, struct edge_req *q) {
        q->parked = false;
        if (q->prev)
                q->prev->next = q->next;
        else
                e->parked = q->next;
        if (q->next)
                q->next->prev = q->prev;
}

/* Whoever finishes the request later only frees it. */
static fuse_req_t orphan(struct edge_req *q) {
        dentries_op_end(steal_pointer(&q->op), -EIO);
        q->edge = NULL;
        return steal_pointer(&q->req);
}

void edge_req_end(struct edge_req *q) {
        struct worker *w = worker_self;
        struct fuse_edge *e = w->edge;
        if (w->submitting == q) { /* not answered from here */
                w->submitting = NULL;
                w->elsewhere = true;
                fuse_req_t refused = NULL;
                (void)pthread_mutex_lock(&parking);
                bool waits = !q->answered;
                if (waits && e->refusing)
                        refused = orphan(q);
                else if (waits)
                        park(e, q);
                (void)pthread_mutex_unlock(&parking);
                if (refused)
                        (void)fuse_reply_err(refused, EIO);
                if (waits)
                        return;
        }
        if (w->spare)
                free(q);
        else
                w->spare = q;
}

/* Makes the answer ours to give: after this q may be gone. */
static struct edge_req take(struct fs_reply *r) {
        struct edge_req *q = r->ctx;
        if (!q->waits)
                return *q;
        if (worker_self && worker_self->submitting == q) {
                worker_self->submitting = NULL;
                q->answered = true;
                return *q;
        }
        (void)pthread_mutex_lock(&parking);
        PRE(!q->answered);
        q->answered = true;
        struct edge_req copy = *q;
        if (q->edge) {
                if (q->parked)
                        unpark(q->edge, q);
                q->edge->replying++;
                copy.elsewhere = true;
        }
        (void)pthread_mutex_unlock(&parking);
        if (copy.parked || !copy.edge)
                free(q); /* else edge_req_end finds it answered */
        if (copy.edge)
                edge_measure(copy.edge, copy.kind, copy.reply.unique, env_monotonic_ns(env_system()) - copy.taken_ns);
        return copy;
}

/* The session must not go away under a thread that is not ours while it answers. */
static void answered(struct edge_req *q) {
        if (q->edge) {
                crash_remove(q->edge->config.crash_table, q->record);
                for (size_t i = 0; i < ARRAY_LEN(q->name_records); i++)
                        crash_remove(q->edge->config.crash_table, q->name_records[i]);
        }
        if (!q->elsewhere)
                return;
        (void)pthread_mutex_lock(&parking);
        q->edge->replying--;
        (void)pthread_cond_broadcast(&unparked);
        (void)pthread_mutex_unlock(&parking);
}

bool edge_req_interrupt(struct fuse_edge *e, uint64_t unique) {
        bool found = false;
        (void)pthread_mutex_lock(&parking);
        for (const struct edge_req *q = e->parked; q && !found; q = q->next)
                found = q->reply.unique == unique;
        (void)pthread_mutex_unlock(&parking);
        return found;
}

/* True: the answer waits for operations before this one alone. */
static bool is_before(const struct edge_req *q, uint64_t order, uint64_t seq) {
        return order != 0 && atomic_load(&q->placed_epoch) == order && atomic_load(&q->placed_seq) < seq;
}

bool edge_req_needs(struct fuse_edge *e, uint64_t seq, uint64_t dir, uint64_t since_ns) {
        uint64_t order = e->config.order ? e->config.order(e->config.ctx) : 0;
        bool found = false;
        (void)pthread_mutex_lock(&parking);
        for (const struct edge_req *q = e->parked; q && !found; q = q->next)
                found = q->locks[0] != 0 && (q->locks[0] == dir || q->locks[1] == dir || q->taken_ns <= since_ns) &&
                        !is_before(q, order, seq);
        (void)pthread_mutex_unlock(&parking);
        return found;
}

bool edge_req_holds(struct fuse_edge *e, uint64_t dir) {
        bool found = false;
        (void)pthread_mutex_lock(&parking);
        for (const struct edge_req *q = e->parked; q && !found; q = q->next)
                found = q->locks[0] != 0 && (dir == 0 || q->locks[0] == dir || q->locks[1] == dir);
        (void)pthread_mutex_unlock(&parking);
        return found;
}

void edge_req_wait_all(struct fuse_edge *e, const struct timespec *until) {
        int r = 0;
        (void)pthread_mutex_lock(&parking);
        while (e->parked && r == 0)
                r = pthread_cond_clockwait(&unparked, &parking, CLOCK_MONOTONIC, until);
        (void)pthread_mutex_unlock(&parking);
}

void edge_req_orphan_all(struct fuse_edge *e) {
        (void)pthread_mutex_lock(&parking);
        e->refusing = true;
        while (e->parked) {
                struct edge_req *q = e->parked;
                unpark(e, q);
                fuse_req_t req = orphan(q);
                (void)pthread_mutex_unlock(&parking);
                (void)fuse_reply_err(req, EIO);
                (void)pthread_mutex_lock(&parking);
        }
        while (e->replying > 0)
                (void)pthread_cond_wait(&unparked, &parking);
        (void)pthread_mutex_unlock(&parking);
}

/* --- when nobody waits any more: what the request layer has counted for the kernel is given back --- */

static void nothing_err(struct fs_reply *r, int error) {
        (void)r, (void)error;
}
static const struct fs_reply_ops nothing_ops = {.err = nothing_err};
static struct fs_reply nothing = {.ops = &nothing_ops};

static void undo_entry(const struct edge_req *q, uint64_t ino) {
        if (q->req)
                notify_forgotten(q->edge->notify, ino, 1);
        fs_forget(q->fs, ino, 1);
}

static void undo_open(const struct edge_req *q, uint64_t ino, uint64_t fh) {
        if (q->is_dir && q->edge)
                dentries_releasedir(q->edge->dentries, fh);
        if (q->is_dir)
                fs_releasedir(q->fs, ino, fh, &nothing);
        else
                fs_release(q->fs, ino, fh, &nothing);
}

/* --- from the request layer's words to the kernel's --- */

static void attr_out(const struct attr *a, struct fuse_attr *out) {
        *out = (struct fuse_attr){
                .ino = a->ino,
                .size = a->size,
                .blocks = a->blocks,
                .atime = (uint64_t)a->atime.sec,
                .mtime = (uint64_t)a->mtime.sec,
                .ctime = (uint64_t)a->ctime.sec,
                .atimensec = a->atime.nsec,
                .mtimensec = a->mtime.nsec,
                .ctimensec = a->ctime.nsec,
                .mode = a->mode,
                .nlink = a->nlink,
                .uid = a->uid,
                .gid = a->gid,
                .rdev = a->rdev,
                .blksize = 4096,
        };
}

static uint64_t attr_lifetime(const struct fuse_edge *e, const struct fs_entry *entry) {
        if (!entry->cacheable || pause_active(e->pauses, entry->ino) ||
            deferred_hides(e->deferred, (struct shown){.kind = SHOWN_INODE, .ino = entry->ino}))
                return 0;
        return e->attr_valid_s;
}

struct dentry_value edge_dentry_value(const struct fs_entry *entry) {
        return (struct dentry_value){.ino = entry->ino, .is_dir = entry->ino != 0 && S_ISDIR(entry->attr.mode)};
}

static void keep_entry(struct fs_reply *r, const struct fs_entry *entry) {
        *(struct fs_entry *)r->ctx = *entry;
}

bool edge_entry_of(const struct fuse_edge *e, uint64_t ino, struct fs_entry *ret) {
        static const struct fs_reply_ops ops = {.err = nothing_err, .attr = keep_entry};
        *ret = (struct fs_entry){0};
        fs_getattr(e->config.fs, &(struct fs_caller){0}, ino, &(struct fs_reply){.ops = &ops, .ctx = ret});
        return ret->ino != 0;
}

bool edge_grant(struct fuse_edge *e, struct dentry_name name, const struct fs_entry *entry, uint64_t since) {
        const struct dentry_value value = edge_dentry_value(entry);
        if (!entry->cacheable)
                return false;
        if (replay_holds(e, name, entry->ino) || deferred_is_unlogged(e->deferred, name)) {
                dentries_withhold(e->dentries, name, value);
                return false;
        }
        return dentries_grant(e->dentries, name, value, since) || (value.is_dir && moved_keeps_lifetime(e, name, entry->ino));
}

/* Whether the kernel may cache the name that the request is about. Ends its dentry_op. */
static bool grant_name(struct edge_req *q, const struct fs_entry *entry) {
        if (q->op && entry->cacheable)
                return dentries_op_grant(steal_pointer(&q->op), edge_dentry_value(entry));
        dentries_op_end(steal_pointer(&q->op), 0);
        return q->name && edge_grant(q->edge, dentry_name(q->ino, q->name), entry, q->since);
}

/* A LOOKUP finds a moved directory where the kernel still has it (moved.h). True: *ret takes the place of what was found. */
static bool finds_moved(struct edge_req *q, const struct fs_entry *found, struct fs_entry *ret) {
        if (!q->name)
                return false;
        struct dentry_name name = dentry_name(q->ino, q->name);
        uint64_t ino = moved_from(q->edge, name, found->ino);
        *ret = (struct fs_entry){0};
        if (ino != 0 ? !edge_entry_of(q->edge, ino, ret) : !edge_dentry_value(found).is_dir || !moved_is_early(q->edge, name, found->ino))
                return false;
        if (q->counted)
                undo_entry(q, found->ino);
        q->counted = false;
        return true;
}

void edge_entry_out(const struct fuse_edge *e, const struct fs_entry *entry, bool cache_name, struct fuse_entry_out *out) {
        *out = (struct fuse_entry_out){.nodeid = entry->ino, .entry_valid = cache_name ? e->entry_valid_s : 0, .attr_valid = attr_lifetime(e, entry)};
        if (entry->ino != 0) {
                attr_out(&entry->attr, &out->attr);
                out->generation = fs_generation(e->config.fs, entry->ino);
        } else if (out->entry_valid != 0) {
                metric_add(e->config.metrics, METRIC_NEGATIVE_ENTRIES, 1);
        }
}

static struct fuse_open_out open_out(const struct edge_req *q, const struct fs_open_out *o) {
        const struct fuse_edge *e = q->edge;
        bool cache_dir = o->cache_readdir && e->entry_valid_s != 0 && dentries_opendir(e->dentries, q->ino, o->fh);
        if (q->is_dir)
                retries_opendir(e->retries, q->ino, fuse_req_ctx(q->req)->pid, o->fh);
        if (o->keep_cache || cache_dir)
                metric_add(e->config.metrics, METRIC_OPENS_KEPT, 1);
        return (struct fuse_open_out){
                .fh = o->fh,
                .open_flags = (o->keep_cache ? FOPEN_KEEP_CACHE : 0u) | (o->direct_io ? FOPEN_DIRECT_IO : 0u) |
                              (o->nonseekable ? FOPEN_NONSEEKABLE | FOPEN_STREAM : 0u) | (cache_dir ? FOPEN_CACHE_DIR : 0u) |
                              (o->noflush ? FOPEN_NOFLUSH : 0u),
        };
}

/* An answer from a thread that no fence waits for may have been overtaken by a change: then what the kernel has just been told is wrong. */
static void recheck(struct fuse_edge *e, uint64_t ino, uint64_t seq) {
        if (worker_self && atomic_load_explicit(&worker_self->active, memory_order_relaxed) != 0)
                return;
        notify_answered(e->notify, ino);
        if (fs_changed_since(e->config.fs, ino, seq))
                notify_inode(e->notify, ino, -1);
}

/* True: the reply would show a part of a transaction, and is sent later. */
static bool defers(const struct edge_req *q, errint_t error, const void *data, size_t len) {
        if (q->shown.kind == SHOWN_NOTHING || !deferred_is_needed(q->edge->deferred, fuse_req_ctx(q->req)->pid, q->shown))
                return false;
        deferred_reply(q->edge->deferred, q->req, q->shown, error, data, len);
        return true;
}

/* --- fs_reply_ops --- */

static void reply_err(struct fs_reply *r, int error) {
        CLEANUP(answered) struct edge_req q = take(r);
        if (error != -ESTALE && defers(&q, error, NULL, 0)) /* ESTALE only makes the kernel look again */
                return;
        /* For ENOENT the kernel would drop the request's names, with their mounts. For ESTALE it tries again, behind the pause. */
        if (error == -ENOENT && q.op && (q.names_directory || moved_from(q.edge, dentries_op_name(q.op), 0) != 0))
                error = -ESTALE;
        if (error == -ESTALE && q.req)
                fs_call_restarted(q.fs, fuse_req_ctx(q.req)->pid);
        dentries_op_end(q.op, error);
        if (q.edge)
                metric_error(q.edge->config.metrics, error);
        if (q.req)
                (void)fuse_reply_err(q.req, -error); /* if it fails, nobody waits any more: true of every (void) in this file */
}

static void reply_entry(struct fs_reply *r, const struct fs_entry *entry) {
        CLEANUP(answered) struct edge_req q = take(r);
        struct fuse_entry_out out = {0};
        struct fs_entry moved;
        if (finds_moved(&q, entry, &moved))
                entry = &moved;
        if (q.name && entry->ino == 0)
                q.shown = (struct shown){.kind = SHOWN_ABSENCE, .ino = q.ino, .name = q.name};
        if (defers(&q, 0, &out, sizeof(out)))
                return;
        if (q.req && entry->ino != 0 && !q.counted)
                notify_known(q.edge->notify, entry->ino);
        if (q.req)
                edge_entry_out(q.edge, entry, grant_name(&q, entry), &out);
        if (q.fleeting)
                out.attr_valid = 0;
        if (q.req && fuse_reply_buf(q.req, (const char *)&out, sizeof(out)) == 0) {
                if (out.attr_valid != 0 && out.nodeid != 0)
                        recheck(q.edge, entry->ino, entry->seq);
        } else if (entry->ino != 0) {
                undo_entry(&q, entry->ino);
        }
}

static void reply_attr(struct fs_reply *r, const struct fs_entry *entry) {
        CLEANUP(answered) struct edge_req q = take(r);
        if (!q.req)
                return;
        struct fuse_attr_out out = {0};
        attr_out(&entry->attr, &out.attr);
        notify_answered(q.edge->notify, entry->ino);
        if (defers(&q, 0, &out, sizeof(out)))
                return;
        if (!q.fleeting)
                out.attr_valid = attr_lifetime(q.edge, entry);
        if (fuse_reply_buf(q.req, (const char *)&out, sizeof(out)) == 0 && out.attr_valid != 0)
                recheck(q.edge, entry->ino, entry->seq);
}

void edge_end_paused_getattr(struct fuse_edge *e, struct edge_req *q, int32_t pid) {
        const struct shown inode = {.kind = SHOWN_INODE, .ino = q->ino};
        struct fuse_attr_out out = {0};
        struct fs_entry entry;

        if (!edge_entry_of(e, q->ino, &entry)) {
                reply_err(&q->reply, -ESTALE);
        } else if (deferred_is_needed(e->deferred, pid, inode)) {
                attr_out(&entry.attr, &out.attr);
                deferred_keep(e->deferred, q, inode, 0, &out, sizeof(out));
        } else {
                reply_attr(&q->reply, &entry);
        }
}

static void reply_open(struct fs_reply *r, const struct fs_open_out *o) {
        CLEANUP(answered) struct edge_req q = take(r);
        struct fuse_open_out out = {0};
        if (q.req)
                out = open_out(&q, o);
        if (!q.req || fuse_reply_buf(q.req, (const char *)&out, sizeof(out)) < 0)
                undo_open(&q, q.ino, o->fh);
}

static void reply_create(struct fs_reply *r, const struct fs_entry *entry, const struct fs_open_out *o) {
        CLEANUP(answered) struct edge_req q = take(r);
        struct {
                struct fuse_entry_out entry;
                struct fuse_open_out open;
        } out = {0};
        if (q.req) {
                out.open = open_out(&q, o);
                notify_known(q.edge->notify, entry->ino);
                edge_entry_out(q.edge, entry, grant_name(&q, entry), &out.entry);
        }
        if (q.req && fuse_reply_buf(q.req, (const char *)&out, sizeof(out)) == 0) {
                if (out.entry.attr_valid != 0)
                        recheck(q.edge, entry->ino, entry->seq);
                return;
        }
        undo_open(&q, entry->ino, o->fh);
        undo_entry(&q, entry->ino);
}

static void reply_write(struct fs_reply *r, size_t n) {
        CLEANUP(answered) struct edge_req q = take(r);
        if (!q.req)
                return;
        /* The kernel keeps the mode over a WRITE, and execve(2) goes by it. Attributes alone: this does not wait for anything. */
        if (q.loses_setuid)
                (void)notify_send_inode(q.edge, q.ino, -1, 0); /* it knows the inode: it writes to it */
        (void)fuse_reply_write(q.req, n);
}

static void reply_data(struct fs_reply *r, const struct iovec *iov, int n_iov) {
        CLEANUP(answered) struct edge_req q = take(r);
        if (!q.req)
                return;
        if (n_iov > 1) { /* only file contents, which need an open file */
                (void)fuse_reply_iov(q.req, iov, n_iov);
                return;
        }
        const struct iovec one = n_iov ? iov[0] : (struct iovec){0};
        if (!defers(&q, 0, one.iov_base, one.iov_len))
                (void)fuse_reply_buf(q.req, one.iov_base, one.iov_len);
}

static void reply_size(struct fs_reply *r, size_t n) {
        CLEANUP(answered) struct edge_req q = take(r);
        const struct fuse_getxattr_out out = {.size = (uint32_t)n};
        if (q.req && !defers(&q, 0, &out, sizeof(out)))
                (void)fuse_reply_xattr(q.req, n);
}

static void reply_statfs(struct fs_reply *r, const struct statvfs *st) {
        CLEANUP(answered) struct edge_req q = take(r);
        if (q.req)
                (void)fuse_reply_statfs(q.req, st);
}

static void reply_offset(struct fs_reply *r, uint64_t offset) {
        CLEANUP(answered) struct edge_req q = take(r);
        if (q.req)
                (void)fuse_reply_lseek(q.req, (off_t)offset);
}

static void reply_lock(struct fs_reply *r, const struct fs_lock_range *range) {
        CLEANUP(answered) struct edge_req q = take(r);
        struct fuse_lk_out out = {.lk = {.start = range->start, .end = range->end, .type = range->type, .pid = range->pid}};
        if (q.req)
                (void)fuse_reply_buf(q.req, (const char *)&out, sizeof(out));
}

static void reply_poll(struct fs_reply *r, unsigned events) {
        CLEANUP(answered) struct edge_req q = take(r);
        if (q.req)
                (void)fuse_reply_poll(q.req, events);
}

/* The epoch last: with it, what is read is of one place, or of a later one. */
static void reply_placed(struct fs_reply *r, struct position pos) {
        struct edge_req *q = r->ctx;
        atomic_store(&q->placed_epoch, 0);
        atomic_store(&q->placed_seq, pos.seq);
        atomic_store(&q->placed_epoch, pos.epoch);
}

static void reply_found(struct fs_reply *r, uint64_t ino) {
        struct edge_req *q = r->ctx;
        notify_known(q->edge->notify, ino);
        q->counted = true;
}

/* The caller must still be waiting for its reply. */
static bool edge_credentials(const struct fs_caller *caller, uint32_t file_uid, struct fs_credentials *ret) {
        struct fs_credentials c = {.uid = caller->uid, .gid = caller->gid};
        struct proc_status status;

        if (proc_status_groups(caller->pid, &status, &c.groups, &c.n_groups) < 0)
                return false;
        if (status.fs_uid != caller->uid) { /* the kernel acts for it with other credentials, as overlayfs and nfsd do */
                free(c.groups);
                return false;
        }
        c.capabilities = status.capabilities != 0 && proc_maps_uid(caller->pid, file_uid) ? status.capabilities : 0;
        *ret = c;
        return true;
}

const struct fs_reply_ops edge_reply_ops = {
        .err = reply_err,
        .entry = reply_entry,
        .attr = reply_attr,
        .open = reply_open,
        .create = reply_create,
        .write = reply_write,
        .data = reply_data,
        .size = reply_size,
        .statfs = reply_statfs,
        .offset = reply_offset,
        .lock = reply_lock,
        .poll = reply_poll,
        .placed = reply_placed,
        .found = reply_found,
        .credentials = edge_credentials,
};

/* A file handle is turned into an inode by a LOOKUP of "." in it, whatever its type: attributes answered as an entry. One without a name is
 * not given out anew: the kernel asks only when it has let go of it. */
static void reply_self(struct fs_reply *r, const struct fs_entry *e) {
        if (e->attr.nlink == 0)
                reply_err(r, -ESTALE);
        else
                reply_entry(r, e);
}
const struct fs_reply_ops edge_self_ops = {.err = reply_err, .attr = reply_self};
