/* virtual_events.c: .coterie/events: the change feed as a file without end. Each open has a cursor of its own, at what is new when it is
 * opened; what is read are lines of JSON (docs/reference/feed.md). A read that finds nothing is answered later by the thread that serves the feed, so
 * no thread of the kernel's edge waits. Only root may read it: it names what lies in directories that are closed to others.
 *
 * One lock guards all streams: nothing that changes the tree ever takes it. */
#include "fs/handover.h"
#include "internal.h"

#include <fcntl.h>
#include <poll.h>

#define EVENTS_ENOUGH (64 * KIB) /* of lines made at a time */

struct waiting_read {
        struct waiting_read *next;
        struct fs_reply *reply;
        uint64_t unique;
        size_t n;
};
struct stream {
        struct stream *next, **link;
        struct feed_cursor cursor;
        struct enc lines; /* made and not read yet: from `at` on */
        size_t at;
        struct waiting_read *first, **last; /* in their order */
        struct fs_waker *waker;
        uint64_t served; /* by that round of fs_events_serve */
};

void events_init(struct fs *fs) {
        (void)pthread_mutex_init(&fs->events.lock, NULL);
        (void)pthread_mutex_init(&fs->events.serving, NULL);
}

void events_done(struct fs *fs) {
        PRE(!fs->events.streams);
        (void)pthread_mutex_destroy(&fs->events.lock);
        (void)pthread_mutex_destroy(&fs->events.serving);
}

static void lock(struct fs *fs) {
        (void)pthread_mutex_lock(&fs->events.lock);
}
static void unlock(struct fs *fs) {
        (void)pthread_mutex_unlock(&fs->events.lock);
}

errint_t events_open(struct fs *fs, struct stream **ret) {
        struct feed *feed = fs->config.feed;
        if (!feed)
                return -EOPNOTSUPP;
        struct stream *s = NEW(struct stream);
        enc_init(&s->lines, EVENTS_ENOUGH + FEED_JSON_MAX);
        s->last = &s->first;
        feed_now(feed, &s->cursor);
        lock(fs);
        s->next = fs->events.streams;
        s->link = &fs->events.streams;
        if (s->next)
                s->next->link = &s->next;
        fs->events.streams = s;
        unlock(fs);
        *ret = s;
        return 0;
}

void events_close(struct fs *fs, struct stream *s) {
        if (!s)
                return;
        lock(fs);
        *s->link = s->next;
        if (s->next)
                s->next->link = s->link;
        struct fs_waker *waker = s->waker;
        unlock(fs);
        PRE(!s->first); /* the kernel holds a file as long as somebody reads it */
        if (waker)
                waker->drop(waker);
        enc_done(&s->lines);
        free(s);
}

void events_save(const struct stream *s, struct enc *e) {
        feed_cursor_save(&s->cursor, e);
        enc_bytes(e, s->at < s->lines.len ? s->lines.data + s->at : NULL, s->lines.len - s->at);
}

errint_t events_load(struct fs *fs, struct dec *d, struct stream **ret) {
        size_t len = 0;
        errint_t r = events_open(fs, ret);
        if (r < 0)
                return r;
        feed_cursor_load(fs->config.feed, d, &(*ret)->cursor);
        const uint8_t *unread = dec_bytes(d, (*ret)->lines.max, &len);
        if (d->err)
                return d->err;
        enc_raw(&(*ret)->lines, unread, len);
        return (*ret)->lines.err;
}

/* --- with the lock held */

static bool fill(struct fs *fs, struct stream *s) {
        if (s->at < s->lines.len)
                return true;
        enc_reset(&s->lines);
        s->at = 0;
        while (feed_lines(fs->config.feed, &s->cursor, NULL, 0, &s->lines, EVENTS_ENOUGH) && s->lines.len == 0)
                ;
        POST(s->lines.err == 0);
        return s->lines.len > 0;
}

/* Is there something for a reader now? If not, and he waits, there will be a wake-up when there is. */
static bool ready(struct fs *fs, struct stream *s, bool waits) {
        bool some = fill(fs, s) || fs->events.ended;
        if (some || !waits)
                return some;
        feed_arm(fs->config.feed);
        return fill(fs, s); /* what came before it was armed */
}

/* Up to n bytes, as the answer to a read; nothing at the end. */
struct piece {
        uint8_t *data;
        size_t len;
};
static struct piece take(struct stream *s, size_t n) {
        struct piece p = {.len = MIN_OF(n, s->lines.len - s->at)};
        if (p.len > 0) {
                p.data = xmalloc(p.len);
                memcpy(p.data, s->lines.data + s->at, p.len);
                s->at += p.len;
        }
        return p;
}

static void answer(struct fs *fs, struct fs_reply *r, struct piece p) {
        struct iovec iov = {.iov_base = p.data, .iov_len = p.len};
        fs_count(fs, METRIC_READ_BYTES, p.len);
        r->ops->data(r, &iov, p.len > 0);
        free(p.data);
}

/* --- requests */

void events_read(struct fs *fs, struct stream *s, size_t n, bool wait, struct fs_reply *r) {
        lock(fs);
        if (!s->first && ready(fs, s, wait)) { /* those that wait are first */
                struct piece p = take(s, n);
                unlock(fs);
                answer(fs, r, p);
                return;
        }
        if (!wait) {
                unlock(fs);
                r->ops->err(r, -EAGAIN);
                return;
        }
        struct waiting_read *w = NEW(struct waiting_read);
        *w = (struct waiting_read){.reply = r, .unique = r->unique, .n = n};
        *s->last = w;
        s->last = &w->next;
        unlock(fs);
}

bool events_interrupt(struct fs *fs, uint64_t unique) {
        struct waiting_read *found = NULL;
        lock(fs);
        for (struct stream *s = fs->events.streams; s && !found; s = s->next)
                for (struct waiting_read **at = &s->first; *at && !found; at = &(*at)->next) {
                        if ((*at)->unique != unique)
                                continue;
                        found = *at;
                        if (!(*at = found->next))
                                s->last = at;
                        break;
                }
        unlock(fs);
        if (!found)
                return false;
        found->reply->ops->err(found->reply, -EINTR);
        free(found);
        return true;
}

void events_poll(struct fs *fs, struct stream *s, struct fs_waker *waker, struct fs_reply *r) {
        struct fs_waker *old = waker;
        lock(fs);
        bool some = ready(fs, s, waker != NULL);
        unsigned events = (some ? POLLIN | POLLRDNORM : 0u) | (fs->events.ended ? POLLHUP : 0u);
        if (!some && waker) { /* the kernel waits for one per open file */
                old = s->waker;
                s->waker = waker;
        }
        unlock(fs);
        if (old)
                old->drop(old);
        r->ops->poll(r, events);
}

/* --- serving those who wait */

bool fs_events_waiting(struct fs *fs) {
        bool any = false;
        lock(fs);
        for (struct stream *s = fs->events.streams; s && !any; s = s->next)
                any = s->first || s->waker;
        unlock(fs);
        return any;
}

/* The next one that was not served in this round; with the lock held. */
static struct stream *next_to_serve(struct fs *fs, uint64_t round) {
        for (struct stream *s = fs->events.streams; s; s = s->next)
                if (s->served != round && (s->first || s->waker)) {
                        s->served = round;
                        return s;
                }
        return NULL;
}

static void serve(struct fs *fs, struct stream *s, uint64_t round) {
        struct waiting_read *w = NULL;
        struct fs_waker *waker = NULL;
        struct piece p = {0};
        if (fill(fs, s) || fs->events.ended) {
                waker = steal_pointer(&s->waker);
                if ((w = s->first)) {
                        if (!(s->first = w->next))
                                s->last = &s->first;
                        p = take(s, w->n);
                }
                if (s->first)
                        s->served = round - 1; /* there may be more for the next */
        }
        unlock(fs); /* s may be closed from here on */
        if (w)
                answer(fs, w->reply, p);
        free(w);
        if (waker)
                waker->wake(waker);
        lock(fs);
}

void fs_events_serve(struct fs *fs) {
        struct stream *s;
        (void)pthread_mutex_lock(&fs->events.serving);
        lock(fs);
        uint64_t round = ++fs->events.round;
        while ((s = next_to_serve(fs, round)))
                serve(fs, s, round);
        unlock(fs);
        (void)pthread_mutex_unlock(&fs->events.serving);
}

void fs_wake_pollers(struct fs *fs) {
        GSList *wakers = NULL;
        lock(fs);
        for (struct stream *s = fs->events.streams; s; s = s->next)
                if (s->waker)
                        wakers = g_slist_prepend(wakers, steal_pointer(&s->waker));
        unlock(fs);
        for (GSList *l = wakers; l; l = l->next)
                ((struct fs_waker *)l->data)->wake(l->data);
        g_slist_free(wakers);
}

void fs_events_end(struct fs *fs) {
        lock(fs);
        fs->events.ended = true;
        unlock(fs);
        fs_events_serve(fs); /* and whoever was at it has finished */
}

const struct virtual_file virtual_events = {.name = "events", .mode = 0400, .stream = true};
