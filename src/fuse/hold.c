/* hold.c: see hold.h. */
#include "hold.h"

#include "edge.h"

#include <pthread.h>
#include <stdatomic.h>

enum notify_mode { NOTIFY_ALLOWED, NOTIFY_SUSPENDED, NOTIFY_ENDED };

struct hold {
        struct crash_table *table;
        _Atomic bool holding; /* written under lock */
        _Atomic unsigned handling;
        _Atomic unsigned n_waiting; /* written under lock */
        pthread_mutex_t lock;       /* guards the rest */
        pthread_cond_t mode_changed;
        GPtrArray *held;
        GTree *waiting; /* copies of requests, by their number */
        GQueue changes; /* empty unless a worker is changing */
        unsigned changing;
        enum notify_mode notify_mode;
        unsigned notifying;
        bool lost, passes_writes;
};

static gint compare_unique(gconstpointer a, gconstpointer b, gpointer ctx) {
        uint64_t x = *(const uint64_t *)a;
        uint64_t y = *(const uint64_t *)b;

        (void)ctx;
        return (x > y) - (x < y);
}

static void request_free(gpointer request) {
        struct held_request *q = request;

        crash_remove(q->table, q->record);
        free(q);
}

static GPtrArray *requests_new(void) {
        return g_ptr_array_new_with_free_func(request_free);
}

/* `in` is a copy of the header of `bytes`, which may be unaligned. */
static struct held_request *request_new(struct hold *h, const struct fuse_in_header *in,
                                        const void *bytes) {
        struct held_request *q = xmalloc(sizeof(*q) + in->len);

        *q = (struct held_request){
                .table = h->table, .record = edge_record_request(h->table, in), .len = in->len};
        memcpy(q->bytes, bytes, q->len);
        return q;
}

struct hold *hold_new(struct crash_table *table) {
        struct hold *h = NEW(struct hold);

        h->table = table;
        (void)pthread_mutex_init(&h->lock, NULL);
        (void)pthread_cond_init(&h->mode_changed, NULL);
        h->held = requests_new();
        h->waiting = g_tree_new_full(compare_unique, NULL, NULL, free);
        return h;
}

void hold_free(struct hold *h) {
        if (!h)
                return;
        g_ptr_array_unref(h->held);
        g_tree_destroy(h->waiting);
        (void)pthread_cond_destroy(&h->mode_changed);
        (void)pthread_mutex_destroy(&h->lock);
        free(h);
}

static void lock(struct hold *h) {
        (void)pthread_mutex_lock(&h->lock);
}

static void unlock(struct hold *h) {
        (void)pthread_mutex_unlock(&h->lock);
}

/* --- requests */

bool hold_only_reads(const struct fuse_in_header *in) {
        switch (in->opcode) {
        case FUSE_LOOKUP:
        case FUSE_FORGET:
        case FUSE_BATCH_FORGET:
        case FUSE_GETATTR:
        case FUSE_READLINK:
        case FUSE_GETXATTR:
        case FUSE_LISTXATTR:
        case FUSE_STATFS:
        case FUSE_READDIR:
        case FUSE_READDIRPLUS:
                return true;
        case FUSE_READ:
                return !fs_is_virtual(in->nodeid);
        default:
                return false;
        }
}

enum hold_verdict hold_admit(struct hold *h, const struct fuse_in_header *in) {
        if (hold_only_reads(in))
                return HOLD_READS;
        /* Counted first: whoever sets `holding` and then finds none being handled can rely on
         * it. */
        (void)atomic_fetch_add(&h->handling, 1);
        if (!atomic_load(&h->holding))
                return HOLD_COUNTED;
        lock(h);
        bool held = atomic_load(&h->holding) && !(h->passes_writes && in->opcode == FUSE_WRITE);
        if (held)
                g_ptr_array_add(h->held, request_new(h, in, in));
        unlock(h);
        if (!held)
                return HOLD_COUNTED;
        (void)atomic_fetch_sub(&h->handling, 1);
        return HOLD_HELD;
}

void hold_leave(struct hold *h, enum hold_verdict verdict) {
        if (verdict == HOLD_COUNTED)
                (void)atomic_fetch_sub(&h->handling, 1);
}

bool hold_begin_change(struct hold *h, const struct fuse_in_header *in, unsigned most) {
        lock(h);
        const bool begins = h->changing < most;
        if (begins)
                h->changing++;
        else
                g_queue_push_tail_link(&h->changes, &request_new(h, in, in)->link);
        unlock(h);
        return begins;
}

bool hold_next_change(struct hold *h, void *buffer, struct fuse_in_header *crash_header) {
        lock(h);
        GList *link = g_queue_pop_head_link(&h->changes);
        h->changing -= !link;
        unlock(h);
        if (!link)
                return false;
        struct held_request *q = CONTAINER_OF(link, struct held_request, link);
        memcpy(buffer, q->bytes, q->len);
        if (crash_header)
                memcpy(crash_header, q->bytes, sizeof(*crash_header));
        request_free(q);
        return true;
}

bool hold_is_on(const struct hold *h) {
        return atomic_load(&h->holding);
}

void hold_track(struct hold *h, const struct fuse_in_header *in) {
        if (in->opcode != FUSE_SETLKW && !(in->opcode == FUSE_READ && fs_is_virtual(in->nodeid)))
                return;
        struct fuse_in_header *copy = memcpy(xmalloc(in->len), in, in->len);
        lock(h);
        g_tree_replace(h->waiting, &copy->unique, copy);
        (void)atomic_fetch_add(&h->n_waiting, 1);
        unlock(h);
}

void hold_answered(struct hold *h, uint64_t unique) {
        if (atomic_load(&h->n_waiting) == 0)
                return;
        lock(h);
        if (g_tree_remove(h->waiting, &unique))
                (void)atomic_fetch_sub(&h->n_waiting, 1);
        unlock(h);
}

void hold_set(struct hold *h, bool on) {
        lock(h);
        atomic_store(&h->holding, on);
        h->passes_writes = false;
        unlock(h);
}

void hold_pass_writes(struct hold *h) {
        lock(h);
        h->passes_writes = true;
        unlock(h);
}

GPtrArray *hold_take(struct hold *h) {
        lock(h);
        GPtrArray *held = h->held;
        h->held = requests_new();
        unlock(h);
        return held;
}

bool hold_is_handling(struct hold *h) {
        return atomic_load(&h->handling) > 0;
}

/* --- notifications */

bool hold_begin_notify(struct hold *h) {
        lock(h);
        while (h->notify_mode == NOTIFY_SUSPENDED)
                (void)pthread_cond_wait(&h->mode_changed, &h->lock);
        bool allowed = h->notify_mode == NOTIFY_ALLOWED;
        h->notifying += allowed;
        h->lost = h->lost || !allowed;
        unlock(h);
        return allowed;
}

void hold_end_notify(struct hold *h) {
        lock(h);
        h->notifying--;
        unlock(h);
}

errint_t hold_notify(struct hold *h, int fd, const struct iovec *iov, int n) {
        if (!hold_begin_notify(h))
                return -ENODEV;
        errint_t r = writev(fd, iov, n) < 0 ? -errno : 0;
        hold_end_notify(h);
        return r;
}

bool hold_is_notifying(struct hold *h) {
        lock(h);
        bool any = h->notifying > 0;
        unlock(h);
        return any;
}

bool hold_suspend_notify(struct hold *h) {
        lock(h);
        bool idle = h->notifying == 0;
        if (idle)
                h->notify_mode = NOTIFY_SUSPENDED;
        unlock(h);
        return idle;
}

static void set_notify_mode(struct hold *h, enum notify_mode notify_mode) {
        lock(h);
        h->notify_mode = notify_mode;
        (void)pthread_cond_broadcast(&h->mode_changed);
        unlock(h);
}

void hold_resume_notify(struct hold *h) {
        set_notify_mode(h, NOTIFY_ALLOWED);
}

void hold_end(struct hold *h) {
        set_notify_mode(h, NOTIFY_ENDED);
}

bool hold_lost_notification(struct hold *h) {
        lock(h);
        bool lost = h->lost;
        unlock(h);
        return lost;
}

/* --- handing over */

static gboolean save_waiting(gpointer unique, gpointer request, gpointer e) {
        const struct fuse_in_header *in = request;

        (void)unique;
        enc_bytes(e, in, in->len);
        return false; /* go on */
}

void hold_save(struct hold *h, struct enc *e) {
        lock(h);
        enc_varint(e, (uint64_t)g_tree_nnodes(h->waiting) + h->held->len);
        g_tree_foreach(h->waiting, save_waiting, e);
        for (guint i = 0; i < h->held->len; i++) {
                const struct held_request *q = g_ptr_array_index(h->held, i);
                enc_bytes(e, q->bytes, q->len);
        }
        unlock(h);
}

void hold_load(struct hold *h, struct dec *d, size_t request_max) {
        for (uint64_t left = dec_varint(d); left > 0 && !d->err; left--) {
                struct fuse_in_header in = {0};
                size_t len = 0;
                const uint8_t *request = dec_bytes(d, request_max, &len);
                if (!d->err && len >= sizeof(in))
                        memcpy(&in, request, sizeof(in));
                if (in.len != len || len == 0)
                        dec_fail(d);
                else
                        g_ptr_array_add(h->held, request_new(h, &in, request));
        }
}
