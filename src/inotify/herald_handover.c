/* herald_handover.c: see inotify/handover.h. */
#include "inotify/handover.h"

#include "base/env.h"
#include "base/waker.h"
#include "herald_internal.h"

#include <poll.h>

void herald_pause(struct herald *h, bool on) {
        if (!h)
                return;
        (void)pthread_mutex_lock(&h->lock);
        bool changed = h->pause_wanted != on;
        h->pause_wanted = on;
        (void)pthread_mutex_unlock(&h->lock);
        if (changed)
                waker_wake(h->wake);
}

bool herald_is_paused(struct herald *h) {
        if (!h)
                return true;
        (void)pthread_mutex_lock(&h->lock);
        bool paused = h->paused && h->pause_wanted;
        (void)pthread_mutex_unlock(&h->lock);
        return paused;
}

bool herald_wait_if_paused(struct herald *h) {
        struct pollfd wake = {.fd = h->wake, .events = POLLIN};

        (void)pthread_mutex_lock(&h->lock);
        bool paused = h->paused = h->pause_wanted;
        (void)pthread_mutex_unlock(&h->lock);
        if (paused && poll(&wake, 1, -1) > 0)
                waker_clear(h->wake);
        return paused;
}

static void save_name(const struct herald_name *name, struct enc *e) {
        enc_varint(e, name->dir);
        enc_bytes(e, name->text, name->len);
}

static void save_entry(gpointer entry, gpointer e) {
        const struct herald_entry *x = entry;

        enc_u8(e, (uint8_t)x->kind);
        enc_varint(e, x->bits);
        enc_u8(e, x->is_dir);
        enc_varint(e, x->ino);
        enc_varint(e, x->replaced);
        enc_varint(e, x->seq);
        enc_u32(e, x->writer);
        save_name(&x->from, e);
        save_name(&x->to, e);
}

void herald_save(struct herald *h, struct enc *e) {
        if (!h)
                return;
        (void)pthread_mutex_lock(&h->lock);
        enc_u8(e, h->lost);
        herald_writers_each(h->writers, save_entry, e);
        g_queue_foreach(&h->unsure, save_entry, e);
        g_queue_foreach(&h->queue.entries, save_entry, e);
        (void)pthread_mutex_unlock(&h->lock);
}

static void load_name(struct herald_name *name, struct dec *d) {
        size_t len = 0;

        name->dir = dec_varint(d);
        const uint8_t *text = dec_bytes(d, LIMIT_NAME, &len);
        if (d->err || len == 0)
                return;
        name->len = (uint16_t)len;
        memcpy(name->text, text, len);
}

static void load_entry(struct herald_queue *q, struct dec *d) {
        cleanup_free struct herald_entry *x = NEW(struct herald_entry);
        unsigned kind = dec_u8(d);

        x->bits = (unsigned)dec_varint(d);
        x->is_dir = dec_u8(d) != 0;
        x->ino = dec_varint(d);
        x->replaced = dec_varint(d);
        x->seq = dec_varint(d);
        x->writer = dec_u32(d);
        load_name(&x->from, d);
        load_name(&x->to, d);
        if (d->err || kind > HERALD_TOUCH) {
                dec_fail(d);
                return;
        }
        x->kind = (enum herald_kind)kind;
        x->queued_ms = env_monotonic_ms(env_system());
        x->link.data = x;
        if (x->kind == HERALD_TOUCH && x->from.dir == 0)
                (void)g_hash_table_replace(q->touched, &x->ino, x);
        g_queue_push_tail_link(&q->entries, &steal_pointer(&x)->link);
        atomic_store(&q->n, q->entries.length);
}

void herald_load(struct herald *h, struct dec *d) {
        if (!h || dec_left(d) == 0)
                return;
        (void)pthread_mutex_lock(&h->lock);
        h->lost = dec_u8(d) != 0;
        while (!d->err && dec_left(d) > 0)
                load_entry(&h->queue, d);
        (void)pthread_mutex_unlock(&h->lock);
}
