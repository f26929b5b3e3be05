/* changes.c: see changes.h. */
#include "changes.h"

#include "core/feed.h"

#include <glib.h>
#include <poll.h>
#include <string.h>

#define REPLIES_MAX 64 /* per call, so that an endless stream cannot keep the runner here */

static void unsubscribe(struct changes *c) {
        cleanup_fdp_(&c->fd);
        c->stirred = true;
        c->told = (struct position){};
}

void changes_done(struct changes *c) {
        unsubscribe(c);
        g_clear_pointer(&c->paths, json_decref);
        g_clear_pointer(&c->last, json_decref);
}

static void take_reply(struct changes *c) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};

        if (ctl_next(c->fd, &r) < 0 || r.status != CTL_OK) {
                unsubscribe(c);
                return;
        }
        (void)position_parse(r.message, &c->told); /* or the earlier one stays */
        if (r.len == 0)
                return;
        c->stirred = true;
        const char *newline = strrchr(g_strchomp(r.body), '\n');
        json_decref(c->last);
        c->last = json_loads(newline ?: r.body, 0, NULL);
        if (!json_object_get(c->last, "node"))
                g_clear_pointer(&c->last, json_decref);
}

/* It starts with all the events that the daemon still has, for the author of an earlier change. */
bool changes_follow(struct changes *c, const struct cli *cli, json_t *paths) {
        const char *words[2 + FEED_FILTERS_MAX] = {"watch", "0.0"};
        const size_t n = json_array_size(paths);

        if (c->fd >= 0 && json_equal(c->paths, paths))
                return true;
        changes_done(c);
        c->paths = json_incref(paths);
        PRE(n <= FEED_FILTERS_MAX);
        for (size_t i = 0; i < n; i++)
                words[2 + i] = json_string_value(json_array_get(paths, i));
        if (ctl_connect(cli->run_dir, cli->timeout_ms, &c->fd) == 0 &&
            ctl_send(c->fd, 2 + n, words) == 0)
                take_reply(c);
        else
                unsubscribe(c);
        return false;
}

bool changes_wait(struct changes *c, int timeout_ms) {
        for (int i = 0; i < REPLIES_MAX; i++)
                if (poll(&(struct pollfd){.fd = c->fd, .events = POLLIN}, 1,
                         i == 0 ? timeout_ms : 0) == 1)
                        take_reply(c);
                else
                        return i > 0;
        return true;
}
