/* handover.c: see fuse/handover.h. */
#include "fuse/handover.h"

#include "cache/notify_internal.h"
#include "cache/revalidate.h"
#include "hold.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

/* --- the old daemon */

void fuse_edge_hold(struct fuse_edge *e) {
        hold_set(e->hold, true);
}

void edge_feed_held(struct fuse_edge *e, bool may_hold) {
        GPtrArray *held = hold_take(e->hold);

        for (guint i = 0; i < held->len; i++) {
                const struct held_request *q = g_ptr_array_index(held, i);
                worker_feed(e, q->bytes, q->len, may_hold);
        }
        g_ptr_array_unref(held);
}

void fuse_edge_release(struct fuse_edge *e) {
        edge_feed_held(e, false);
}

bool fuse_edge_is_handling(struct fuse_edge *e) {
        return hold_is_handling(e->hold);
}

bool fuse_edge_is_notifying(struct fuse_edge *e) {
        struct notify *n = e->notify;

        (void)pthread_mutex_lock(&n->lock);
        bool queued = n->first || n->inodes.head || n->lane_order.head || n->doubts.head;
        (void)pthread_mutex_unlock(&n->lock);
        return queued || hold_is_notifying(e->hold) || revalidator_is_busy(e->revalidator);
}

bool fuse_edge_freeze(struct fuse_edge *e) {
        return !fuse_edge_is_notifying(e) && hold_suspend_notify(e->hold);
}

void fuse_edge_continue(struct fuse_edge *e) {
        hold_resume_notify(e->hold);
        hold_set(e->hold, false);
        fuse_edge_release(e);
}

int fuse_edge_fd(const struct fuse_edge *e) {
        return e->fd;
}

void fuse_edge_detach(struct fuse_edge *e) {
        bool queued = fuse_edge_is_notifying(e);

        hold_end(e->hold);
        edge_workers_dismiss(e);
        notify_stop(e->notify);
        e->caches_stale = queued || hold_lost_notification(e->hold);
}

void fuse_edge_save(struct fuse_edge *e, struct enc *out) {
        enc_text(out, e->mountpoint);
        enc_u32(out, e->mount.dev_major);
        enc_u32(out, e->mount.dev_minor);
        enc_bytes(out, e->init.data, e->init.len);
        enc_varint(out, e->replay.decoys);
        enc_u8(out, e->caches_stale);
        known_save(e->notify->known, out);
        dentries_save(e->dentries, out);
        hold_save(e->hold, out);
}

/* --- the new daemon */

static bool is_init(const uint8_t *request, size_t len) {
        struct fuse_in_header in;

        if (len < sizeof(in) + sizeof(struct fuse_init_in))
                return false;
        memcpy(&in, request, sizeof(in));
        return in.len == len && in.opcode == FUSE_INIT;
}

static errint_t load(struct fuse_edge *e, struct dec *d) {
        size_t path_len = 0;
        size_t init_len = 0;
        const uint8_t *path = dec_bytes(d, PATH_MAX, &path_len);

        e->mount.dev_major = dec_u32(d);
        e->mount.dev_minor = dec_u32(d);
        const uint8_t *init = dec_bytes(d, e->init.max, &init_len);
        e->replay.decoys = dec_varint(d);
        e->caches_stale = dec_u8(d) != 0;
        if (d->err || !is_init(init, init_len))
                return -EBADMSG;
        e->mountpoint = memcpy(xcalloc(path_len + 1, 1), path, path_len);
        enc_raw(&e->init, init, init_len);
        errint_t r = e->init.err < 0 ? e->init.err : edge_session_adopt(e);
        if (r < 0)
                return r;
        known_load(e->notify->known, d);
        if (dentries_load(e->dentries, d) < 0)
                return -EBADMSG;
        hold_load(e->hold, d, EDGE_MAX_WRITE + EDGE_REQUEST_HEAD);
        return d->err;
}

errint_t fuse_edge_adopt(const struct fuse_edge_config *config, int fd, struct dec *d,
                         struct fuse_edge **ret) {
        int own = fcntl(fd, F_DUPFD_CLOEXEC, 0);

        if (own < 0)
                return -errno;
        struct fuse_edge *e = edge_new(config);
        e->fd = own;
        errint_t r = load(e, d);
        if (r < 0) {
                fuse_edge_abandon(e);
                return r;
        }
        e->mounted = true;
        edge_record_mount(e);
        *ret = e;
        return 0;
}

errint_t fuse_edge_serve(struct fuse_edge *e) {
        fuse_edge_release(e);
        if (e->caches_stale)
                fuse_edge_invalidate_all(e, NULL, NULL);
        e->caches_stale = false;
        return edge_workers_start(e);
}

void fuse_edge_abandon(struct fuse_edge *e) {
        if (e->notify)
                notify_stop(e->notify);
        if (e->session)
                fuse_session_destroy(e->session); /* closes the descriptor */
        else
                (void)close(e->fd); /* a duplicate */
        fuse_edge_free(e);
}
