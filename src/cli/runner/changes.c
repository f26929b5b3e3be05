/* changes.c: see changes.h. */
#include "changes.h"

#include "core/feed.h"

#include <fcntl.h>
#include <glib.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>

#define REPLIES_MAX 64 /* per call, so that an endless stream cannot keep the runner here */
#define RECENT_MAX  32 /* a call that has not ended is among the last events */

static void unsubscribe(struct changes *c) {
        cleanup_fdp_(&c->fd);
        c->stirred = true;
        c->told = (struct position){};
}

void changes_done(struct changes *c) {
        unsubscribe(c);
        g_clear_pointer(&c->paths, json_decref);
        g_clear_pointer(&c->last, json_decref);
        g_queue_clear_full(&c->recent, g_free);
}

static void keep_recent(struct changes *c, const char *body) {
        g_auto(GStrv) lines = g_strsplit(body, "\n", -1);
        const guint n = g_strv_length(lines);

        for (guint i = n - MIN_OF(n, (guint)RECENT_MAX); i < n; i++)
                g_queue_push_tail(&c->recent, g_strdup(lines[i]));
        while (c->recent.length > RECENT_MAX)
                g_free(g_queue_pop_head(&c->recent));
}

static void refresh(const char *mountpoint, const char *path) {
        const int flags = AT_STATX_FORCE_SYNC | AT_SYMLINK_NOFOLLOW;
        g_autofree char *whole = g_strconcat(mountpoint, path, nullptr);
        g_autofree char *directory = g_path_get_dirname(whole);
        struct statx st;

        if (path[0] != '/')
                return;
        /* Either may be gone. */
        (void)statx(AT_FDCWD, directory, flags, STATX_BASIC_STATS, &st);
        (void)statx(AT_FDCWD, whole, flags, STATX_BASIC_STATS, &st);
}

void changes_refresh_kernel(struct changes *c, const char *mountpoint) {
        for (char *line; (line = g_queue_pop_head(&c->recent)); g_free(line)) {
                json_auto_t *event = json_loads(line, 0, nullptr);
                refresh(mountpoint, cli_text(event, "path"));
                refresh(mountpoint, cli_text(event, "from"));
        }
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
        keep_recent(c, r.body);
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
