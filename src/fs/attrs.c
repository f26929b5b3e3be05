/* attrs.c: stat, chmod, chown, utimensat, truncate, statfs. */
#include "internal.h"
#include "lock/rule_locks.h"
#include "write/flight.h"

#include <fcntl.h>

void fs_getattr(struct fs *fs, const struct fs_caller *c, uint64_t ino, struct fs_reply *r) {
        (void)c;
        fs_count(fs, METRIC_GETATTRS, 1);
        reply_attr(fs, ino, r);
}

struct setattr_flight {
        struct flight flight;
        struct write_sequence *truncation; /* that of the truncation that it came with; a reference. NULL: none */
};

static void finish_attr(struct flight *f, const struct op_result *r) {
        CLEANUP(sequence_unrefp) struct write_sequence *truncation = CONTAINER_OF(f, struct setattr_flight, flight)->truncation;
        errint_t error = r->error;
        if (error == 0 && truncation) /* it may have failed */
                error = sequence_take_error(f->node, truncation);
        if (error < 0)
                reply_err(f->w.reply, error == -ENOENT ? -ESTALE : error);
        else
                reply_attr(f->fs, f->op.setattr.ino, f->w.reply);
}

static void finish_truncate(struct gate *g, errint_t error) {
        struct fs_reply *r = gate_take_reply(g);
        if (!r)
                return;
        if (error < 0)
                r->ops->err(r, error == -ENOENT ? -ESTALE : error);
        else
                reply_attr(g->fs, g->ino, r);
}

/* The new size is gathered like a write. After ftruncate(2) or open(O_TRUNC), the caller's close sends it together with what is written
 * next. truncate(2) has no close: it is sent now and answered when it is stable. */
static void truncate_alone(struct fs *fs, struct node *n, struct write_sequence *call, struct fs_reply *r) {
        if (!call) {
                reply_attr(fs, n->ino, r);
                return;
        }
        struct gate *g = gate_new(fs, r, finish_truncate);
        g->ino = n->ino;
        g->sequence = sequence_ref(call);
        gate_fail(g, node_flush_behind(n, g));
        gate_pass(g);
}

static errint_t truncate_gather(struct fs *fs, const struct fs_caller *c, struct node *n, const struct fs_set *s, struct handle *h,
                                struct write_sequence *call) {
        struct gather_args w = {.what = GATHER_TRUNCATE,
                                .handle = h,
                                .sequence = call,
                                .length = s->size,
                                .kill_suid = (s->set & FS_SET_KILL_SUID) != 0,
                                .kill_sgid = c->kill_sgid,
                                .now = fs_now(fs)};
        if (h && (h->flags & O_APPEND))
                handle_record_locked(h);
        if (h)
                w.caller = handle_caller(h, c);
        else
                fill_caller(fs, c, &w.caller);
        return node_change(n, &w);
}

static errint_t type_check(struct fs *fs, uint64_t ino, bool size, struct attr *ret) {
        const struct state *s = shared_state_read(fs->config.state);
        errint_t r = tree_getattr(s->tree, ino, ret);
        shared_state_done_read(fs->config.state);
        if (r < 0)
                return -ESTALE;
        if (size && !S_ISREG(ret->mode))
                return S_ISDIR(ret->mode) ? -EISDIR : -EINVAL;
        return size ? fs_editable(fs, ino) : fs_writable(fs);
}

static void fill_setattr(struct flight *f, const struct attr *a, const struct fs_set *s) {
        struct op *op = &f->op;
        unsigned mask = 0;
        mask |= s->set & FS_SET_MODE ? SETATTR_MODE : 0u;
        mask |= s->set & FS_SET_UID ? SETATTR_UID : 0u;
        mask |= s->set & FS_SET_GID ? SETATTR_GID : 0u;
        mask |= s->set & (FS_SET_ATIME | FS_SET_ATIME_NOW) ? SETATTR_ATIME : 0u;
        mask |= s->set & (FS_SET_MTIME | FS_SET_MTIME_NOW) ? SETATTR_MTIME : 0u;
        /* chown(2) takes setuid away from everybody's files, root's too, unless the mode is set in the same breath. */
        bool kill = (s->set & FS_SET_KILL_SUID) || (!(s->set & FS_SET_MODE) && (s->set & (FS_SET_UID | FS_SET_GID)) && !S_ISDIR(a->mode));
        op->setattr.ino = a->ino;
        op->setattr.mask = mask | (kill ? SETATTR_KILL_SUID : 0u);
        op->setattr.mode = s->mode & 07777;
        op->setattr.uid = s->uid;
        op->setattr.gid = s->gid;
        op->setattr.atime = s->set & FS_SET_ATIME_NOW ? op->time : s->atime;
        op->setattr.mtime = s->set & FS_SET_MTIME_NOW ? op->time : s->mtime;
        if ((s->set & FS_SET_CTIME) && !(s->set & FS_SET_SIZE))
                op->time = s->ctime;
        f->finish = finish_attr;
}

/* A changed owner takes file capabilities with it. */
static void drop_caps(struct fs *fs, struct node *n, const struct fs_caller *c, uint64_t ino) {
        const uint8_t *value = NULL;
        size_t len = 0;
        const struct state *s = shared_state_read(fs->config.state);
        bool has = tree_xattr_get(s->tree, ino, XATTR_CAPABILITY, strlen(XATTR_CAPABILITY), &value, &len) == 0;
        shared_state_done_read(fs->config.state);
        if (!has)
                return;
        struct flight *f = flight_new(fs, n, c, OP_REMOVEXATTR, NULL);
        f->op.removexattr.ino = ino;
        f->op.removexattr.name = flight_own_name(f, XATTR_CAPABILITY);
        flight_go(f);
}

static bool more_than_size(const struct fs_set *s) {
        return (s->set & ~(unsigned)(FS_SET_SIZE | FS_SET_KILL_SUID | FS_SET_CTIME)) != 0;
}

/* A request that sets nothing is a chown(2) to what the owner is already, of which the kernel leaves the setuid bits to us, or precedes
 * an fallocate(2), which sees to them itself. Only the owner's and root's has an effect; the ctime moves with the access time that is
 * there. */
static void set_nothing(struct fs *fs, const struct fs_caller *c, const struct attr *a, struct fs_reply *r) {
        if (c->uid != 0 && c->uid != a->uid) {
                reply_attr(fs, a->ino, r);
                return;
        }
        struct fs_set s = {.set = FS_SET_KILL_SUID | FS_SET_ATIME, .atime = a->atime};
        fs_setattr(fs, c, a->ino, &s, 0, r);
}

void fs_setattr(struct fs *fs, const struct fs_caller *c, uint64_t ino, const struct fs_set *s, uint64_t fh, struct fs_reply *r) {
        struct attr a;
        bool size = (s->set & FS_SET_SIZE) != 0;
        if (fs_is_virtual(ino)) {
                errint_t refused = virtual_setattr(fs, ino, s);
                if (refused < 0)
                        r->ops->err(r, refused);
                else
                        reply_attr(fs, ino, r);
                return;
        }
        errint_t error = type_check(fs, ino, size, &a);
        if (error < 0) {
                r->ops->err(r, error);
                return;
        }
        if (s->set == 0) {
                set_nothing(fs, c, &a, r);
                return;
        }
        if (S_ISDIR(a.mode) && rule_locks_break(fs, c, ino, s, r))
                return;
        CLEANUP(node_unrefp) struct node *n = size ? node_get(fs, ino) : node_find(fs, ino);
        bool may_be_opening = size && !more_than_size(s) && fh == 0 && s->size == 0;
        CLEANUP(handle_unrefp) struct handle *opening = may_be_opening ? opening_take(n, c->pid) : NULL;
        struct handle *h = fh != 0 && size ? handle_of(fh) : opening;
        CLEANUP(sequence_unrefp) struct write_sequence *call = size && !h ? sequence_for_call(n, c->uid) : NULL;
        if (may_be_opening && !opening && handle_record_take_opening(fs, ino, c->pid))
                error = -EIO;
        else if (size)
                error = truncate_gather(fs, c, n, s, h, call);
        if (error < 0) {
                r->ops->err(r, error);
                return;
        }
        PRE(n || !size);
        if (size && !more_than_size(s)) {
                if (opening)
                        redirect_truncated(n, opening);
                truncate_alone(fs, n, call, r);
                return;
        }
        if (n)
                error = node_flush_ahead(n);
        if (error < 0) {
                r->ops->err(r, error);
                return;
        }
        if (s->set & (FS_SET_UID | FS_SET_GID))
                drop_caps(fs, n, c, ino);
        struct setattr_flight *setattr = NEW(struct setattr_flight);
        struct flight *f = flight_init(&setattr->flight, fs, n, c, OP_SETATTR, r);
        fill_setattr(f, &a, s);
        if (c->uid != 0 && c->uid == a.uid && s->uid == a.uid) /* it must not undo a chown that is ordered first */
                f->op.setattr.mask &= ~(uint32_t)SETATTR_UID;
        if (c->kill_sgid && !(s->set & (FS_SET_MODE | FS_SET_SIZE))) { /* SETATTR_KILL_SUID leaves this bit */
                f->op.setattr.mask |= SETATTR_MODE;
                f->op.setattr.mode = a.mode & 07777 & ~(uint32_t)S_ISGID;
        }
        setattr->truncation = sequence_ref(h ? h->sequence : call);
        flight_go(f);
}

#define STATFS_BLOCK 4096u

void fs_statfs(struct fs *fs, struct fs_reply *r) {
        struct tree_usage u;
        const struct state *s = shared_state_read(fs->config.state);
        tree_usage(s->tree, &u);
        u.inodes += temp_count(fs);
        shared_state_done_read(fs->config.state);
        uint64_t used = u.bytes + atomic_load(&fs->growth), left = u.bytes_max > used ? u.bytes_max - used : 0;
        struct statvfs st = {
                .f_bsize = STATFS_BLOCK,
                .f_frsize = STATFS_BLOCK,
                .f_blocks = u.bytes_max / STATFS_BLOCK,
                .f_bfree = left / STATFS_BLOCK,
                .f_bavail = left / STATFS_BLOCK,
                .f_files = u.inodes_max,
                .f_ffree = u.inodes_max > u.inodes ? u.inodes_max - u.inodes : 0,
                .f_namemax = LIMIT_NAME,
        };
        st.f_favail = st.f_ffree;
        r->ops->statfs(r, &st);
}
