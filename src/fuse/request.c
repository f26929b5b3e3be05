/* request.c: each request of the kernel becomes one call of the request layer. */
#include "edge.h"

#include "base/proc.h"
#include "cache/moved.h"
#include "cache/notify.h"
#include "cache/pause.h"
#include "replay.h"
#include "cache/refresh.h"
#include "cache/revalidate.h"
#include "fs/call.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

static struct fs *fs_of(fuse_req_t req) {
        return ((struct fuse_edge *)fuse_req_userdata(req))->config.fs;
}

static struct fs_caller caller_of(fuse_req_t req) {
        const struct fuse_ctx *c = fuse_req_ctx(req);
        return (struct fs_caller){.uid = c->uid, .gid = c->gid, .pid = c->pid, .umask = c->umask};
}

/* The kernel will keep what is answered: change sets that pass from now on wait for it (notify.h). */
static void track(fuse_req_t req) {
        struct fuse_edge *e = fuse_req_userdata(req);
        atomic_store(&worker_self->active, notify_generation(e->notify));
}

/* What of a request libfuse drops is read from the kernel's own message. */
static const void *raw_body(void) {
        return worker_self->raw + 1;
}

static void submit(struct edge_req *q, const struct fs_caller *c, struct fs_call call) {
        call.caller = *c;
        call.unchecked = refresh_is_pending(q->edge->refresher, call.ino);
        if (refresher_is_caller(q->edge->refresher, c->pid))
                q->reply.ops->err(&q->reply, -EOPNOTSUPP);
        else
                fs_call(q->fs, &call, &q->reply);
}

/* --- setuid and setgid --- */

/* Whether the caller has CAP_FSETID for files of this owner and group, or else, if that is enough, is in the group. /proc tells. Where it
 * does not, root is taken to have the capability. */
static bool may_keep_setuid(const struct fs_caller *c, uint32_t uid, uint32_t gid, bool by_group) {
        struct fs_credentials who = {.gid = c->gid};
        bool known = edge_reply_ops.credentials(c, uid, &who);
        bool member = by_group && fs_credentials_in_group(&who, gid);
        free(who.groups);
        return member || (known ? fs_is_capable(&who, CAP_FSETID) && proc_maps_gid(c->pid, gid) : c->uid == 0);
}

/* Whether a change of the content by this caller, who has no right to keep them, takes setuid or setgid away. Like Linux elsewhere: setgid
 * without the group's right to execute goes if he is not of the group. */
static bool takes_setuid(fuse_req_t req, uint64_t ino, struct fs_caller *c) {
        struct fs_entry entry;
        (void)edge_entry_of(fuse_req_userdata(req), ino, &entry); /* the mode stays 0 if it fails */
        const struct attr a = entry.attr;
        if ((a.mode & (S_ISGID | S_IXGRP)) == S_ISGID)
                c->kill_sgid = !may_keep_setuid(c, a.uid, a.gid, true);
        return (a.mode & S_ISUID) || c->kill_sgid || (a.mode & (S_ISGID | S_IXGRP)) == (S_ISGID | S_IXGRP);
}

/* --- names --- */

static void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name) {
        struct edge_req q;
        edge_sync_begin(&q, req);
        struct fs_caller c = caller_of(req);
        if (refresher_is_caller(q.edge->refresher, c.pid)) {
                (void)fuse_reply_err(req, ESTALE); /* if it fails, nobody waits any more */
                return;
        }
        track(req);
        if (strcmp(name, ".") == 0) {
                q.reply.ops = &edge_self_ops;
                fs_getattr(fs_of(req), &c, parent, &q.reply);
                return;
        }
        q.name = strlen(name) <= LIMIT_NAME && strcmp(name, "..") != 0 ? name : NULL;
        q.since = dentries_clock(q.edge->dentries);
        fs_lookup(fs_of(req), &c, parent, name, &q.reply);
        retries_looked_up(q.edge->retries, parent, c.pid, q.taken_ns);
        notify_trim(q.edge->notify);
}

static struct edge_req *name_req_begin(fuse_req_t req, enum dentry_op_kind kind, uint64_t parent, const char *name) {
        struct edge_req *q = edge_req_begin(req);
        if (strlen(name) > LIMIT_NAME) /* it is refused */
                return q;
        q->name_records[0] = edge_record_name(q->edge->config.crash_table, dentry_name(parent, name));
        q->op = dentries_op_begin(q->edge->dentries, kind, dentry_name(parent, name), (struct dentry_name){0}, fuse_req_ctx(req)->pid);
        return q;
}

static void op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t n) {
        struct fuse_edge *e = fuse_req_userdata(req);
        notify_forgotten(e->notify, ino, n);
        fs_forget(e->config.fs, ino, n);
        fuse_reply_none(req);
}

static void op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets) {
        struct fuse_edge *e = fuse_req_userdata(req);
        for (size_t i = 0; i < count; i++) {
                notify_forgotten(e->notify, forgets[i].ino, forgets[i].nlookup);
                fs_forget(e->config.fs, forgets[i].ino, forgets[i].nlookup);
        }
        fuse_reply_none(req);
}

static void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi) {
        bool tmpfile = worker_self->tmpfile;
        struct edge_req *q = tmpfile ? edge_req_begin(req) : name_req_begin(req, DENTRY_ADD, parent, name);
        struct fs_caller c = caller_of(req);
        if (tmpfile)
                submit(q, &c, (struct fs_call){.kind = CALL_TMPFILE, .ino = parent, .mode = mode, .flags = fi->flags});
        else
                submit(q, &c, (struct fs_call){.kind = CALL_CREATE, .ino = parent, .name = name, .mode = mode, .flags = fi->flags});
        edge_req_end(q);
}

static void op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev) {
        struct edge_req *q = name_req_begin(req, DENTRY_ADD, parent, name);
        struct fs_caller c = caller_of(req);
        submit(q, &c, (struct fs_call){.kind = CALL_MKNOD, .ino = parent, .name = name, .mode = mode, .rdev = (uint32_t)rdev});
        edge_req_end(q);
}

static void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode) {
        struct edge_req *q = name_req_begin(req, DENTRY_ADD, parent, name);
        struct fs_caller c = caller_of(req);
        submit(q, &c, (struct fs_call){.kind = CALL_MKDIR, .ino = parent, .name = name, .mode = mode});
        edge_req_end(q);
}

static void op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name) {
        struct edge_req *q = name_req_begin(req, DENTRY_ADD, parent, name);
        struct fs_caller c = caller_of(req);
        submit(q, &c, (struct fs_call){.kind = CALL_SYMLINK, .ino = parent, .name = name, .target = target});
        edge_req_end(q);
}

static void op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name) {
        struct edge_req *q = name_req_begin(req, DENTRY_ADD, parent, name);
        struct fs_caller c = caller_of(req);
        q->fleeting = true; /* the kernel would put these attributes over those of a later change */
        submit(q, &c, (struct fs_call){.kind = CALL_LINK, .ino = parent, .other = ino, .name = name});
        edge_req_end(q);
}

static void op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name) {
        struct edge_req *q = name_req_begin(req, DENTRY_REMOVE, parent, name);
        struct fs_caller c = caller_of(req);
        submit(q, &c, (struct fs_call){.kind = CALL_UNLINK, .ino = parent, .name = name});
        edge_req_end(q);
}

static void op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name) {
        struct edge_req *q = name_req_begin(req, DENTRY_REMOVE, parent, name);
        struct fs_caller c = caller_of(req);
        if (q->op)
                c.victim = moved_directory_at(q->edge, dentry_name(parent, name));
        submit(q, &c, (struct fs_call){.kind = CALL_RMDIR, .ino = parent, .name = name});
        edge_req_end(q);
}

static bool is_directory(struct fs *fs, struct dentry_name name) {
        bool is_dir = false, is_open = false;
        return fs_name_now(fs, name.dir, name.text, name.len, &is_dir, &is_open) != 0 && is_dir;
}

/* Whether an invalidation that waits for this rename's lock would detach the mounts of a directory that it moves. */
static bool would_be_hit(const struct edge_req *q, struct dentry_name from, struct dentry_name to) {
        return dentries_op_would_be_hit(q->op) && (!q->edge->config.standalone || is_directory(q->fs, from) || is_directory(q->fs, to));
}

static void restart_call(void *reply, uint64_t seq) {
        (void)seq;
        edge_reply_ops.err(reply, -ESTALE);
}

static void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent, const char *new_name, unsigned flags) {
        struct edge_req *q = edge_req_begin(req);
        struct fs_caller c = caller_of(req);
        struct dentry_name from = dentry_name(parent, name), to = dentry_name(new_parent, new_name);
        if (from.len <= LIMIT_NAME && to.len <= LIMIT_NAME) {
                bool exchange = flags & RENAME_EXCHANGE;
                uint64_t target = moved_directory_at(q->edge, to);
                q->names_directory = target != 0 || moved_directory_at(q->edge, from) != 0;
                c.victim = exchange ? 0 : target;
                q->name_records[0] = edge_record_name(q->edge->config.crash_table, from);
                q->name_records[1] = edge_record_name(q->edge->config.crash_table, to);
                q->op = dentries_op_begin(q->edge->dentries, exchange ? DENTRY_EXCHANGE : DENTRY_RENAME, from, to, c.pid);
                notify_renaming(q->edge->notify, from, to);
                if (exchange)
                        notify_renaming(q->edge->notify, to, from);
        }
        if (q->op && would_be_hit(q, from, to)) { /* the kernel unlocks, and its second try waits in the pause */
                retries_restarted(q->edge->retries, new_parent, c.pid, q->taken_ns);
                notify_pause(q->edge->notify, new_parent, restart_call, &q->reply);
        } else {
                submit(q, &c, (struct fs_call){.kind = CALL_RENAME, .ino = parent, .name = name, .other = new_parent, .target = new_name,
                                               .flags = (int)flags});
        }
        edge_req_end(q);
}

static void op_readlink(fuse_req_t req, fuse_ino_t ino) {
        struct edge_req q;
        edge_sync_begin(&q, req);
        struct fs_caller c = caller_of(req);
        q.shown = (struct shown){.kind = SHOWN_INODE, .ino = ino};
        fs_readlink(fs_of(req), &c, ino, &q.reply);
}

/* --- attributes --- */

static void getattr_paused(fuse_req_t req, fuse_ino_t ino, const struct fs_caller *c) {
        struct edge_req *q = edge_req_begin(req);
        q->fleeting = true;
        enum revalidator_answer own = revalidator_getattr(q->edge->revalidator, c->pid, ino);
        if (own == REVALIDATOR_ESTALE)
                q->reply.ops->err(&q->reply, -ESTALE);
        else if (own == REVALIDATOR_PASS || !pause_hold(q->edge->pauses, q, c->pid, edge_req_holds(q->edge, ino)))
                edge_end_paused_getattr(q->edge, q, c->pid);
        edge_req_end(q);
}

static void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi) {
        (void)fi;
        struct edge_req q;
        edge_sync_begin(&q, req);
        struct fs_caller c = caller_of(req);
        if (pause_active(q.edge->pauses, ino) && !replay_is_caller(q.edge, c.pid) && !refresher_passes_pauses(q.edge->refresher, c.pid)) {
                getattr_paused(req, ino, &c);
                return;
        }
        track(req);
        q.shown = (struct shown){.kind = SHOWN_INODE, .ino = ino};
        fs_getattr(fs_of(req), &c, ino, &q.reply);
}

static struct timestamp time_of(uint64_t sec, uint32_t nsec) {
        return (struct timestamp){.sec = (int64_t)sec, .nsec = nsec};
}

static void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int to_set, struct fuse_file_info *fi) {
        (void)st, (void)to_set; /* libfuse drops KILL_SUIDGID: all is taken from the message itself */
        static const struct {
                uint32_t kernel;
                unsigned ours;
        } bits[] = {
                {FATTR_MODE, FS_SET_MODE},
                {FATTR_UID, FS_SET_UID},
                {FATTR_GID, FS_SET_GID},
                {FATTR_SIZE, FS_SET_SIZE},
                {FATTR_ATIME, FS_SET_ATIME},
                {FATTR_MTIME, FS_SET_MTIME},
                {FATTR_ATIME_NOW, FS_SET_ATIME_NOW},
                {FATTR_MTIME_NOW, FS_SET_MTIME_NOW},
                {FATTR_CTIME, FS_SET_CTIME},
                {FATTR_KILL_SUIDGID, FS_SET_KILL_SUID},
        };
        const struct fuse_setattr_in *in = raw_body();
        struct fs_set set = {
                .mode = in->mode,
                .uid = in->uid,
                .gid = in->gid,
                .size = in->size,
                .atime = time_of(in->atime, in->atimensec),
                .mtime = time_of(in->mtime, in->mtimensec),
                .ctime = time_of(in->ctime, in->ctimensec),
        };
        for (size_t i = 0; i < ARRAY_LEN(bits); i++)
                if (in->valid & bits[i].kernel)
                        set.set |= bits[i].ours;
        struct fs_caller c = caller_of(req);
        if (in->valid & FATTR_KILL_SUIDGID)
                (void)takes_setuid(req, ino, &c); /* the answer tells the kernel */
        struct edge_req *q = edge_req_begin(req);
        submit(q, &c, (struct fs_call){.kind = CALL_SETATTR, .ino = ino, .set = set, .fh = fi ? fi->fh : 0});
        edge_req_end(q);
}

static void op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size, int flags) {
        bool kill_sgid = worker_self->setxattr_flags & FUSE_SETXATTR_ACL_KILL_SGID;
        struct edge_req *q = edge_req_begin(req);
        struct fs_caller c = caller_of(req);
        submit(q, &c, (struct fs_call){.kind = CALL_SETXATTR, .ino = ino, .name = name, .value = value, .len = size, .flags = flags,
                                       .kill_sgid = kill_sgid});
        edge_req_end(q);
}

static void op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size) {
        struct edge_req q;
        edge_sync_begin(&q, req);
        struct fs_caller c = caller_of(req);
        notify_answered(q.edge->notify, ino); /* the kernel caches ACLs */
        q.shown = (struct shown){.kind = SHOWN_INODE, .ino = ino};
        if (strcmp(name, FS_VERSION_XATTR) == 0)
                q.shown.kind = SHOWN_VERSION;
        fs_getxattr(fs_of(req), &c, ino, name, size, &q.reply);
}

static void op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size) {
        struct edge_req q;
        edge_sync_begin(&q, req);
        struct fs_caller c = caller_of(req);
        q.shown = (struct shown){.kind = SHOWN_INODE, .ino = ino};
        fs_listxattr(fs_of(req), &c, ino, size, &q.reply);
}

static void op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name) {
        struct edge_req *q = edge_req_begin(req);
        struct fs_caller c = caller_of(req);
        submit(q, &c, (struct fs_call){.kind = CALL_REMOVEXATTR, .ino = ino, .name = name});
        edge_req_end(q);
}

static void op_statfs(fuse_req_t req, fuse_ino_t ino) {
        (void)ino;
        struct edge_req q;
        edge_sync_begin(&q, req);
        fs_statfs(fs_of(req), &q.reply);
}

/* --- open files --- */

static void op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi) {
        const struct fuse_open_in *in = raw_body();
        bool kill_suid = in->open_flags & FUSE_OPEN_KILL_SUIDGID;
        struct fs_caller c = caller_of(req);
        if (kill_suid)
                (void)takes_setuid(req, ino, &c);
        struct edge_req *q = edge_req_begin(req);
        submit(q, &c, (struct fs_call){.kind = CALL_OPEN, .ino = ino, .flags = fi->flags, .kill_suid = kill_suid});
        edge_req_end(q);
}

static void read_virtual(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, const struct fuse_file_info *fi) {
        struct edge_req *q = edge_req_begin(req);
        fs_read_virtual(fs_of(req), ino, fi->fh, (uint64_t)off, size, fi->flags, &q->reply);
        edge_req_end(q);
}

static void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi) {
        struct edge_req q;
        if (fs_is_virtual(ino)) {
                read_virtual(req, ino, size, off, fi);
                return;
        }
        edge_sync_begin(&q, req);
        fs_read(fs_of(req), ino, fi->fh, (uint64_t)off, size, &q.reply);
}

static void op_write(fuse_req_t req, fuse_ino_t ino, const char *p, size_t size, off_t off, struct fuse_file_info *fi) {
        uint32_t flags = ((const struct fuse_write_in *)raw_body())->write_flags;
        struct fs_caller c = caller_of(req);
        bool loses_setuid = (flags & FUSE_WRITE_KILL_SUIDGID) && takes_setuid(req, ino, &c);
        struct edge_req *q = edge_req_begin(req);
        q->loses_setuid = loses_setuid;
        fs_write(fs_of(req), &c, ino, fi->fh, (uint64_t)off, p, size, fi->flags, flags & FUSE_WRITE_KILL_SUIDGID, flags & FUSE_WRITE_CACHE,
                 &q->reply);
        edge_req_end(q);
}

static void op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi) {
        struct edge_req *q = edge_req_begin(req);
        struct fs_caller c = caller_of(req);
        fs_flush(fs_of(req), &c, ino, fi->fh, fi->lock_owner, &q->reply);
        edge_req_end(q);
}

static void op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi) {
        struct edge_req *q = edge_req_begin(req);
        fs_release(fs_of(req), ino, fi->fh, &q->reply);
        edge_req_end(q);
}

static void op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi) {
        struct edge_req *q = edge_req_begin(req);
        fs_fsync(fs_of(req), ino, fi->fh, datasync != 0, &q->reply);
        edge_req_end(q);
}

static void op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t offset, off_t length, struct fuse_file_info *fi) {
        struct fs_caller c = caller_of(req);
        c.keeps_setuid = may_keep_setuid(&c, 0, 0, false); /* the request does not say, as a WRITE does */
        if (!c.keeps_setuid)
                (void)takes_setuid(req, ino, &c);
        struct edge_req *q = edge_req_begin(req);
        fs_fallocate(fs_of(req), &c, ino, fi->fh, mode, (uint64_t)offset, (uint64_t)length, &q->reply);
        edge_req_end(q);
}

static void op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi) {
        struct edge_req q;
        edge_sync_begin(&q, req);
        fs_lseek(fs_of(req), ino, fi->fh, (uint64_t)off, whence, &q.reply);
}

/* --- locks. libfuse makes struct flock of them, and flock(2) by itself: the message says the same with less ado. --- */

static struct fs_lock_range range_of(const struct fuse_lk_in *in) {
        return (struct fs_lock_range){.start = in->lk.start, .end = in->lk.end, .type = in->lk.type, .pid = in->lk.pid};
}

static void op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock) {
        const struct fuse_lk_in *in = raw_body();
        struct fs_lock_range range = range_of(in);
        (void)fi, (void)lock;
        struct edge_req q;
        edge_sync_begin(&q, req);
        fs_getlk(fs_of(req), ino, in->owner, &range, &q.reply);
}

static void op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock, int wait) {
        const struct fuse_lk_in *in = raw_body();
        struct fs_lock_range range = range_of(in);
        uint64_t owner = in->owner;
        (void)lock;
        struct edge_req *q = edge_req_begin(req);
        struct fs_caller c = caller_of(req);
        c.pid = (int32_t)range.pid; /* the process: the request has the thread */
        fs_setlk(fs_of(req), &c, ino, fi->fh, owner, &range, wait != 0, &q->reply);
        edge_req_end(q);
}

static void op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op) {
        const struct fuse_lk_in *in = raw_body();
        uint64_t owner = in->owner;
        uint32_t type = in->lk.type, pid = in->lk.pid;
        struct edge_req *q = edge_req_begin(req);
        struct fs_caller c = caller_of(req);
        c.pid = (int32_t)pid;
        fs_flock(fs_of(req), &c, ino, fi->fh, owner, type, !(op & LOCK_NB), &q->reply);
        edge_req_end(q);
}

/* --- poll --- */

struct waker {
        struct fs_waker fs;
        struct fuse_pollhandle *handle;
        struct crash_table *table;
        struct crash_record *record;
};
static void waker_drop(struct fs_waker *fs) {
        struct waker *w = CONTAINER_OF(fs, struct waker, fs);
        crash_remove(w->table, w->record);
        fuse_pollhandle_destroy(w->handle);
        free(w);
}
static void waker_wake(struct fs_waker *fs) {
        (void)fuse_lowlevel_notify_poll(CONTAINER_OF(fs, struct waker, fs)->handle); /* ENOENT: closed meanwhile */
        waker_drop(fs);
}

static void op_poll(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct fuse_pollhandle *handle) {
        struct edge_req q;
        struct waker *w = handle ? NEW(struct waker) : NULL;
        edge_sync_begin(&q, req);
        if (w) {
                const struct fuse_poll_in *in = raw_body();
                *w = (struct waker){.fs = {.wake = waker_wake, .drop = waker_drop}, .handle = handle, .table = q.edge->config.crash_table};
                w->record = crash_add(w->table, CRASH_POLL, 1, &(struct crash_item){.words = {in->kh}});
        }
        fs_poll(fs_of(req), ino, fi->fh, w ? &w->fs : NULL, &q.reply);
}

/* --- directories; READDIR is in dir.c --- */

static void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi) {
        (void)fi;
        struct edge_req *q = edge_req_begin(req);
        q->is_dir = true;
        struct fs_caller c = caller_of(req);
        fs_opendir(fs_of(req), &c, ino, &q->reply);
        edge_req_end(q);
}

static void op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi) {
        struct edge_req *q = edge_req_begin(req);
        dentries_releasedir(q->edge->dentries, fi->fh);
        retries_releasedir(q->edge->retries, fi->fh);
        fs_releasedir(fs_of(req), ino, fi->fh, &q->reply);
        edge_req_end(q);
}

static void op_fsyncdir(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi) {
        (void)datasync, (void)fi;
        struct edge_req *q = edge_req_begin(req);
        fs_fsyncdir(fs_of(req), ino, &q->reply);
        edge_req_end(q);
}

/* Not here on purpose. ACCESS: the kernel checks
 * (default_permissions). COPY_FILE_RANGE: the kernel copies. STATX: ENOSYS makes the kernel use GETATTR for good; an answer without a
 * birth time would make it ask again at every stat(1), which wants one. IOCTL, BMAP: not for a configuration tree. */
const struct fuse_lowlevel_ops edge_ops = {
        .init = edge_init,
        .lookup = op_lookup,
        .forget = op_forget,
        .forget_multi = op_forget_multi,
        .create = op_create,
        .mknod = op_mknod,
        .mkdir = op_mkdir,
        .symlink = op_symlink,
        .link = op_link,
        .unlink = op_unlink,
        .rmdir = op_rmdir,
        .rename = op_rename,
        .readlink = op_readlink,
        .getattr = op_getattr,
        .setattr = op_setattr,
        .setxattr = op_setxattr,
        .getxattr = op_getxattr,
        .listxattr = op_listxattr,
        .removexattr = op_removexattr,
        .statfs = op_statfs,
        .open = op_open,
        .read = op_read,
        .write = op_write,
        .flush = op_flush,
        .release = op_release,
        .fsync = op_fsync,
        .fallocate = op_fallocate,
        .lseek = op_lseek,
        .poll = op_poll,
        .getlk = op_getlk,
        .setlk = op_setlk,
        .flock = op_flock,
        .opendir = op_opendir,
        .readdir = edge_op_readdir,
        .readdirplus = edge_op_readdirplus,
        .releasedir = op_releasedir,
        .fsyncdir = op_fsyncdir,
};
