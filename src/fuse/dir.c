/* dir.c: READDIR and READDIRPLUS: entries are packed straight into the answer. */
#include "edge.h"

#include "cache/deferred.h"
#include "cache/moved.h"
#include "cache/notify.h"

#include <string.h>
#include <sys/stat.h>

struct listing {
        struct fuse_edge *edge;
        uint64_t dir, since;
        char *out;
        size_t used, size;
        bool plus;
};

/* Same layout for both: an entry_out in front of the dirent with `plus`. */
static bool fill(void *ctx, const char *name, size_t len, uint64_t cookie, uint32_t mode, const struct fs_entry *entry, uint64_t ino) {
        struct listing *l = ctx;
        size_t head = l->plus ? sizeof(struct fuse_entry_out) : 0;
        size_t raw = head + FUSE_NAME_OFFSET + len, padded = FUSE_REC_ALIGN(raw);
        if (padded > l->size - l->used)
                return false;
        char *at = l->out + l->used;
        if (l->plus) {
                struct fuse_entry_out out = {0}; /* node 0: a name without attributes, which the kernel does not count as looked up */
                struct dentry_name dentry = {.dir = l->dir, .text = name, .len = len};
                if (entry && entry->ino != 0 && !moved_is_unsettled(l->edge, dentry, edge_dentry_value(entry))) {
                        bool cache = edge_grant(l->edge, dentry, entry, l->since);
                        notify_known(l->edge->notify, entry->ino);
                        edge_entry_out(l->edge, entry, cache, &out);
                }
                memcpy(at, &out, sizeof(out));
        }
        struct fuse_dirent d = {.ino = ino, .off = cookie, .namelen = (uint32_t)len, .type = (mode & S_IFMT) >> 12};
        memcpy(at + head, &d, FUSE_NAME_OFFSET);
        memcpy(at + head + FUSE_NAME_OFFSET, name, len);
        memset(at + raw, 0, padded - raw);
        l->used += padded;
        return true;
}

/* What `plus` counted as looked up is given back, and only the names remain in the answer. */
static void undo_lookups(const struct listing *l) {
        for (size_t at = 0; at < l->used;) {
                struct fuse_direntplus *d = (struct fuse_direntplus *)(void *)(l->out + at);
                if (d->entry_out.nodeid != 0) {
                        notify_forgotten(l->edge->notify, d->entry_out.nodeid, 1);
                        fs_forget(l->edge->config.fs, d->entry_out.nodeid, 1);
                        d->entry_out = (struct fuse_entry_out){0};
                }
                at += FUSE_DIRENTPLUS_SIZE(d);
        }
}

static void list(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, uint64_t fh, bool plus) {
        struct fuse_edge *e = fuse_req_userdata(req);
        struct worker *w = worker_self;
        /* The request itself lies at the buffer's beginning; the answer is built behind it. */
        struct listing l = {.edge = e,
                            .dir = ino,
                            .since = dentries_clock(e->dentries),
                            .out = w->memory + EDGE_HEADROOM + EDGE_REQUEST_HEAD,
                            .size = MIN_OF(size, w->size - EDGE_REQUEST_HEAD),
                            .plus = plus};
        atomic_store(&w->active, notify_generation(e->notify));
        if (!fs_is_virtual(ino))
                dentries_readdir(e->dentries, ino, fh);
        errint_t r = fs_readdir(e->config.fs, ino, fh, (uint64_t)off, plus, fill, &l);
        if (r < 0) {
                metric_error(e->config.metrics, r);
                (void)fuse_reply_err(req, -r); /* if it fails, nobody waits any more */
                return;
        }
        const struct shown listing = {.kind = SHOWN_LISTING, .ino = ino};
        if (deferred_is_needed(e->deferred, fuse_req_ctx(req)->pid, listing)) {
                if (plus) /* the invalidation would wait for the kernel to learn of these inodes */
                        undo_lookups(&l);
                deferred_reply(e->deferred, req, listing, 0, l.out, l.used);
        } else if (fuse_reply_buf(req, l.out, l.used) < 0 && plus) {
                undo_lookups(&l);
        }
        notify_trim(e->notify);
}

void edge_op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi) {
        list(req, ino, size, off, fi->fh, false);
}

void edge_op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi) {
        list(req, ino, size, off, fi->fh, true);
}
