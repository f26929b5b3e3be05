/* pause.c: see pause.h. */
#include "pause.h"

#include "fs/fs.h"

#include <pthread.h>
#include <stdatomic.h>

enum gate { GATE_OPEN, GATE_CLOSED, GATE_ENDED };

struct pause {
        _Atomic bool holding; /* written under lock */
        _Atomic unsigned handling;
        _Atomic unsigned n_waiting; /* written under lock */
        pthread_mutex_t lock;       /* guards the rest */
        pthread_cond_t opened;
        GPtrArray *held;
        GTree *waiting; /* copies of requests, by their number */
        enum gate gate;
        unsigned notifying;
        bool lost;
};

static gint compare_unique(gconstpointer a, gconstpointer b, gpointer ctx) {
        uint64_t x = *(const uint64_t *)a;
        uint64_t y = *(const uint64_t *)b;

        (void)ctx;
        return (x > y) - (x < y);
}

static GPtrArray *requests_new(void) {
        return g_ptr_array_new_with_free_func((GDestroyNotify)g_bytes_unref);
}

struct pause *pause_new(void) {
        struct pause *p = NEW(struct pause);

        (void)pthread_mutex_init(&p->lock, NULL);
        (void)pthread_cond_init(&p->opened, NULL);
        p->held = requests_new();
        p->waiting = g_tree_new_full(compare_unique, NULL, NULL, free);
        return p;
}

void pause_free(struct pause *p) {
        if (!p)
                return;
        g_ptr_array_unref(p->held);
        g_tree_destroy(p->waiting);
        (void)pthread_cond_destroy(&p->opened);
        (void)pthread_mutex_destroy(&p->lock);
        free(p);
}

static void lock(struct pause *p) {
        (void)pthread_mutex_lock(&p->lock);
}

static void unlock(struct pause *p) {
        (void)pthread_mutex_unlock(&p->lock);
}

/* --- requests */

static bool only_reads(const struct fuse_in_header *in) {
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

enum pause_verdict pause_admit(struct pause *p, const struct fuse_in_header *in) {
        if (only_reads(in))
                return PAUSE_READS;
        /* Counted first: whoever sets `holding` and then finds none being handled can rely on
         * it. */
        (void)atomic_fetch_add(&p->handling, 1);
        if (!atomic_load(&p->holding))
                return PAUSE_COUNTED;
        lock(p);
        bool held = atomic_load(&p->holding);
        if (held)
                g_ptr_array_add(p->held, g_bytes_new(in, in->len));
        unlock(p);
        if (!held)
                return PAUSE_COUNTED;
        (void)atomic_fetch_sub(&p->handling, 1);
        return PAUSE_HELD;
}

void pause_leave(struct pause *p, enum pause_verdict verdict) {
        if (verdict == PAUSE_COUNTED)
                (void)atomic_fetch_sub(&p->handling, 1);
}

void pause_track(struct pause *p, const struct fuse_in_header *in) {
        if (in->opcode != FUSE_SETLKW && !(in->opcode == FUSE_READ && fs_is_virtual(in->nodeid)))
                return;
        struct fuse_in_header *copy = memcpy(xmalloc(in->len), in, in->len);
        lock(p);
        g_tree_replace(p->waiting, &copy->unique, copy);
        (void)atomic_fetch_add(&p->n_waiting, 1);
        unlock(p);
}

void pause_answered(struct pause *p, uint64_t unique) {
        if (atomic_load(&p->n_waiting) == 0)
                return;
        lock(p);
        if (g_tree_remove(p->waiting, &unique))
                (void)atomic_fetch_sub(&p->n_waiting, 1);
        unlock(p);
}

void pause_hold(struct pause *p, bool on) {
        lock(p);
        atomic_store(&p->holding, on);
        unlock(p);
}

GPtrArray *pause_take(struct pause *p) {
        lock(p);
        GPtrArray *held = p->held;
        p->held = requests_new();
        unlock(p);
        return held;
}

bool pause_is_handling(struct pause *p) {
        return atomic_load(&p->handling) > 0;
}

/* --- notifications */

errint_t pause_notify(struct pause *p, int fd, const struct iovec *iov, int n) {
        lock(p);
        while (p->gate == GATE_CLOSED)
                (void)pthread_cond_wait(&p->opened, &p->lock);
        bool open = p->gate == GATE_OPEN;
        p->notifying += open;
        p->lost = p->lost || !open;
        unlock(p);
        if (!open)
                return -ENODEV;
        errint_t r = writev(fd, iov, n) < 0 ? -errno : 0;
        lock(p);
        p->notifying--;
        unlock(p);
        return r;
}

bool pause_is_notifying(struct pause *p) {
        lock(p);
        bool any = p->notifying > 0;
        unlock(p);
        return any;
}

bool pause_close_gate(struct pause *p) {
        lock(p);
        bool idle = p->notifying == 0;
        if (idle)
                p->gate = GATE_CLOSED;
        unlock(p);
        return idle;
}

static void set_gate(struct pause *p, enum gate gate) {
        lock(p);
        p->gate = gate;
        (void)pthread_cond_broadcast(&p->opened);
        unlock(p);
}

void pause_open_gate(struct pause *p) {
        set_gate(p, GATE_OPEN);
}

void pause_end(struct pause *p) {
        set_gate(p, GATE_ENDED);
}

bool pause_lost_notification(struct pause *p) {
        lock(p);
        bool lost = p->lost;
        unlock(p);
        return lost;
}

/* --- handing over */

static gboolean save_waiting(gpointer unique, gpointer request, gpointer e) {
        const struct fuse_in_header *in = request;

        (void)unique;
        enc_bytes(e, in, in->len);
        return false; /* go on */
}

void pause_save(struct pause *p, struct enc *e) {
        lock(p);
        enc_varint(e, (uint64_t)g_tree_nnodes(p->waiting) + p->held->len);
        g_tree_foreach(p->waiting, save_waiting, e);
        for (guint i = 0; i < p->held->len; i++) {
                gsize len = 0;
                const void *request = g_bytes_get_data(g_ptr_array_index(p->held, i), &len);
                enc_bytes(e, request, len);
        }
        unlock(p);
}

void pause_load(struct pause *p, struct dec *d, size_t request_max) {
        for (uint64_t left = dec_varint(d); left > 0 && !d->err; left--) {
                struct fuse_in_header in = {0};
                size_t len = 0;
                const uint8_t *request = dec_bytes(d, request_max, &len);
                if (!d->err && len >= sizeof(in))
                        memcpy(&in, request, sizeof(in));
                if (in.len != len || len == 0)
                        dec_fail(d);
                else
                        g_ptr_array_add(p->held, g_bytes_new(request, len));
        }
}
