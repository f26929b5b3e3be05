/* feed.c: who serves the readers of the change feed that wait: processes that read .coterie/events, and connections of `coterie watch`,
 * which the control server gives away (so that any number of them locks no other command out). One thread: it sleeps until the feed has
 * something new for somebody, or a connection takes more. A connection that takes nothing holds up nobody: its cursor stays where it is
 * until the ring has overtaken it.
 *
 * A connection carries replies of the control protocol: the message is the position up to which everything has been told, the body lines of
 * events. One without lines comes first, at the end, and every second in which only the position moved. */
#include "admin/feed.h"

#include "base/env.h"
#include "base/hold.h"
#include "base/thread.h"
#include "base/waker.h"
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define WATCHERS_MAX    256u
#define WATCHER_ENOUGH  (64u * 1024u) /* bytes of lines in one reply */
#define WATCHER_TELL_MS 1000u
static_assert(WATCHER_ENOUGH + FEED_JSON_MAX + CTL_MESSAGE_MAX < CTL_REPLY_MAX, "lines fit in a reply");
static_assert(FEED_FILTERS_MAX + 2 <= CTL_WORDS_MAX, "so many filters fit in a request");

struct watcher {
        struct watcher *next;
        int fd;
        struct feed_cursor cursor;
        struct position told;
        uint64_t told_ms;
        struct feed_text filters[FEED_FILTERS_MAX];
        size_t n_filters;
        struct enc lines, out; /* out: being sent, from `at` on */
        size_t at;
};
struct feed_server {
        struct feed *feed;
        struct fs *fs;
        struct thread_loop loop;
        pthread_mutex_t lock;
        struct watcher *arrived; /* protected by lock, and what follows */
        unsigned n_watchers;
        struct watcher *watchers; /* the thread's own */
};

static void wake(void *ctx) {
        waker_wake(((struct feed_server *)ctx)->loop.wake);
}

/* --- one connection */

static void watcher_free(struct watcher *w) {
        cleanup_fdp_(&w->fd);
        for (size_t i = 0; i < w->n_filters; i++)
                free((void *)(uintptr_t)w->filters[i].text);
        enc_done(&w->lines);
        enc_done(&w->out);
        free(w);
}
DEFINE_FREEP(watcher_free, struct watcher)

/* The next reply, if there is anything to tell; the position alone if `plain`. */
static bool watcher_prepare(struct watcher *w, struct feed *feed, bool plain) {
        char position[POSITION_TEXT];

        enc_reset(&w->lines);
        enc_reset(&w->out);
        w->at = 0;
        while (feed_lines(feed, &w->cursor, w->filters, w->n_filters, &w->lines, WATCHER_ENOUGH) && w->lines.len == 0)
                ;
        if (w->lines.len == 0 && !(plain && position_cmp(w->told, w->cursor.seen) != 0))
                return false;
        position_text(w->cursor.seen, position);
        errint_t error = ctl_reply_encode(&w->out, CTL_OK, position, w->lines.data, w->lines.len);
        POST(error == 0);
        w->told = w->cursor.seen;
        w->told_ms = env_monotonic_ms(env_system());
        return true;
}

/* Sends what the socket takes; false: nobody is there any more. */
static bool watcher_pump(struct watcher *w, struct feed *feed, bool ending) {
        for (;;) {
                while (w->at < w->out.len) {
                        ssize_t sent = send(w->fd, w->out.data + w->at, w->out.len - w->at, MSG_NOSIGNAL);
                        if (sent < 0 && errno == EINTR)
                                continue;
                        if (sent < 0)
                                return errno == EAGAIN;
                        w->at += (size_t)sent;
                }
                if (!watcher_prepare(w, feed, ending || env_monotonic_ms(env_system()) >= w->told_ms + WATCHER_TELL_MS))
                        return true;
        }
}

/* It has nothing more to say: what is to be read is its end. */
static bool watcher_has_left(const struct watcher *w, short revents) {
        char drop[256];

        if (!(revents & (POLLIN | POLLHUP | POLLERR)))
                return false;
        ssize_t got = recv(w->fd, drop, sizeof(drop), MSG_DONTWAIT);
        return got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR);
}

/* --- the thread */

/* True: there were some, at the front of the list now. */
static bool take_arrived(struct feed_server *s, bool *ret_ending) {
        (void)pthread_mutex_lock(&s->lock);
        struct watcher *list = steal_pointer(&s->arrived);
        *ret_ending = s->loop.ending;
        (void)pthread_mutex_unlock(&s->lock);
        bool any = list != NULL;
        while (list) {
                struct watcher *w = list;
                list = w->next;
                w->next = s->watchers;
                s->watchers = w;
        }
        return any;
}

static void drop(struct feed_server *s, struct watcher **at) {
        struct watcher *w = *at;

        *at = w->next;
        watcher_free(w);
        HOLD(&s->lock);
        s->n_watchers--;
}

static void pump_all(struct feed_server *s, const struct pollfd *fds, nfds_t n, bool ending) {
        nfds_t i = 1; /* fds: as the watchers stand in their list; n 0: they were not polled */
        for (struct watcher **at = &s->watchers; *at; i++) {
                if ((i < n && watcher_has_left(*at, fds[i].revents)) || !watcher_pump(*at, s->feed, ending))
                        drop(s, at);
                else
                        at = &(*at)->next;
        }
}

/* Does anybody wait for what is new, and not for his connection to take what is old? */
static bool anybody_waits(const struct feed_server *s) {
        bool any = fs_events_waiting(s->fs);
        for (const struct watcher *w = s->watchers; w && !any; w = w->next)
                any = w->at == w->out.len;
        return any;
}

static nfds_t fill(struct feed_server *s, struct pollfd *fds) {
        nfds_t n = 0;

        fds[n++] = (struct pollfd){.fd = s->loop.wake, .events = POLLIN};
        for (const struct watcher *w = s->watchers; w; w = w->next)
                fds[n++] = (struct pollfd){.fd = w->fd, .events = (short)(POLLIN | (w->at < w->out.len ? POLLOUT : 0))};
        return n;
}

static void *server_main(void *arg) {
        struct feed_server *s = arg;
        cleanup_free struct pollfd *fds = xcalloc(WATCHERS_MAX + 1, sizeof(*fds));
        nfds_t n = 0;
        bool ending = false;

        while (!ending) {
                uint64_t end = feed_end(s->feed);
                if (take_arrived(s, &ending))
                        n = 0;
                pump_all(s, fds, n, ending); /* at the end as much as the sockets take */
                fs_events_serve(s->fs);
                n = 0;
                if (ending)
                        break;
                if (anybody_waits(s)) {
                        feed_arm(s->feed);
                        if (feed_end(s->feed) != end)
                                continue;
                }
                n = fill(s, fds);
                if (poll(fds, n, s->watchers ? (int)WATCHER_TELL_MS : -1) <= 0)
                        for (nfds_t i = 0; i < n; i++)
                                fds[i].revents = 0;
                if (fds[0].revents)
                        waker_clear(s->loop.wake); /* what it stands for is looked at in any case */
        }
        return NULL;
}

errint_t feed_server_continue(struct feed_server *s) {
        return thread_loop_start(&s->loop, "feed", server_main, s);
}

errint_t feed_server_start(struct feed *feed, struct fs *fs, struct feed_server **ret) {
        struct feed_server *s = NEW(struct feed_server);

        s->feed = feed;
        s->fs = fs;
        (void)pthread_mutex_init(&s->lock, NULL);
        errint_t error = waker_open(&s->loop.wake);
        if (error == 0)
                error = feed_server_continue(s);
        if (error < 0) {
                feed_server_stop(s);
                return error;
        }
        feed_on_wake(feed, wake, s);
        *ret = s;
        return 0;
}

void feed_server_pause(struct feed_server *s) {
        thread_loop_pause(&s->loop);
}

void feed_server_stop(struct feed_server *s) {
        if (!s)
                return;
        feed_server_pause(s);
        while (s->watchers)
                drop(s, &s->watchers);
        feed_on_wake(s->feed, NULL, NULL);
        cleanup_fdp_(&s->loop.wake);
        (void)pthread_mutex_destroy(&s->lock);
        free(s);
}

/* --- the command */

static errint_t set_filters(struct watcher *w, const struct ctl_call *c) {
        for (size_t i = 1; i < ctl_call_count(c); i++) {
                const char *path = ctl_call_word(c, i);
                if (feed_filter_check(path, strlen(path)) < 0)
                        return -EINVAL;
                w->filters[w->n_filters++] = (struct feed_text){xstrdup(path), strlen(path)};
        }
        return 0;
}

/* A place for one more. */
static bool reserve(struct feed_server *s) {
        HOLD(&s->lock);
        bool room = s->n_watchers < WATCHERS_MAX;
        s->n_watchers += room;
        return room;
}

static void admit(struct feed_server *s, struct watcher *w) {
        (void)pthread_mutex_lock(&s->lock);
        w->next = s->arrived;
        s->arrived = w;
        (void)pthread_mutex_unlock(&s->lock);
        wake(s);
}

static struct watcher *watcher_new(void) {
        struct watcher *w = NEW(struct watcher);

        w->fd = -1;
        enc_init(&w->lines, WATCHER_ENOUGH + FEED_JSON_MAX);
        enc_init(&w->out, CTL_REPLY_MAX);
        w->told = (struct position){UINT64_MAX, UINT64_MAX}; /* the first reply comes at once */
        return w;
}

struct feed *feed_server_feed(const struct feed_server *s) {
        return s->feed;
}

void feed_command(struct feed_server *s, struct ctl_call *c) {
        const char *from = ctl_call_word(c, 0);
        bool now = strcmp(from, "now") == 0;
        struct position since;
        CLEANUP(watcher_freep) struct watcher *w = watcher_new();

        if (set_filters(w, c) < 0) {
                ctl_call_fail(c, CTL_USAGE, "a path in the tree must be absolute, without \".\" and \"..\"");
                return;
        }
        if (!now && position_parse(from, &since) < 0) {
                ctl_call_fail(c, CTL_USAGE, "a position has the form EPOCH.SEQUENCE");
                return;
        }
        if (!reserve(s)) {
                ctl_call_fail(c, CTL_FAILED, "too many watchers (the limit is %u)", WATCHERS_MAX);
                return;
        }
        if (now)
                feed_now(s->feed, &w->cursor);
        else
                feed_since(s->feed, since, &w->cursor);
        w->fd = ctl_call_take(c);
        admit(s, steal_pointer(&w));
}

/* --- restarts */

void feed_server_save(struct feed_server *s, struct enc *e, struct fdlist *fds) {
        PRE(!s->loop.running && !s->arrived);
        for (const struct watcher *w = s->watchers; w; w = w->next) {
                enc_fd(e, fds, w->fd);
                feed_cursor_save(&w->cursor, e);
                enc_bytes(e, w->at < w->out.len ? w->out.data + w->at : NULL, w->out.len - w->at);
                enc_varint(e, w->n_filters);
                for (size_t i = 0; i < w->n_filters; i++)
                        enc_bytes(e, w->filters[i].text, w->filters[i].len);
        }
}

static void load_filters(struct watcher *w, struct dec *d) {
        for (uint64_t left = dec_varint(d); left > 0 && !d->err; left--) {
                size_t len = 0;
                const char *path = (const char *)dec_bytes(d, CTL_REQUEST_MAX, &len);
                if (d->err || w->n_filters == FEED_FILTERS_MAX || feed_filter_check(path, len) < 0)
                        dec_fail(d);
                else
                        w->filters[w->n_filters++] = (struct feed_text){memcpy(xcalloc(len + 1, 1), path, len), len};
        }
}

void feed_server_load(struct feed_server *s, struct dec *d, const struct fdlist *fds) {
        PRE(!s->loop.running);
        while (!d->err && dec_left(d) > 0) {
                size_t len = 0;
                if (!reserve(s)) {
                        dec_fail(d);
                        return;
                }
                struct watcher *w = watcher_new();
                w->next = s->watchers;
                s->watchers = w;
                w->fd = dec_fd(d, fds);
                feed_cursor_load(s->feed, d, &w->cursor);
                w->told = w->cursor.seen;
                const uint8_t *unsent = dec_bytes(d, w->out.max, &len);
                if (!d->err)
                        enc_raw(&w->out, unsent, len);
                load_filters(w, d);
        }
}
