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

static void save_entry(gpointer entry, gpointer e) {
        herald_entry_encode(entry, e);
}

void herald_save(struct herald *h, struct enc *e) {
        if (!h)
                return;
        (void)pthread_mutex_lock(&h->lock);
        enc_u8(e, h->lost);
        herald_writers_each(h->writers, save_entry, e);
        g_queue_foreach(&h->unsure, save_entry, e);
        g_queue_foreach(&h->queue.entries, save_entry, e);
        herald_backlog_encode(&h->queue.backlog, e);
        (void)pthread_mutex_unlock(&h->lock);
}

void herald_load(struct herald *h, struct dec *d) {
        if (!h || dec_left(d) == 0)
                return;
        (void)pthread_mutex_lock(&h->lock);
        h->lost = dec_u8(d) != 0;
        for (struct herald_entry *x; dec_left(d) > 0 && (x = herald_entry_decode(d));) {
                x->queued_ms = env_monotonic_ms(env_system());
                herald_leases_add(h->leases, x->ino, x->seq);
                if (x->replaced != 0)
                        herald_leases_add(h->leases, x->replaced, x->seq);
                herald_queue_restore(&h->queue, x);
        }
        (void)pthread_mutex_unlock(&h->lock);
}
