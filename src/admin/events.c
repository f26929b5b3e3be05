/* events.c: the control command `events` (admin/commands.h). */
#include "admin/commands.h"

#include "common/scope.h"
#include "ctl/protocol.h"
#include "fs/feed.h"

#include <inttypes.h>
#include <stdio.h>

#define LAST_LINE_MAX 192u
#define ENOUGH        (CTL_REPLY_MAX - 2 * CTL_MESSAGE_MAX - FEED_JSON_MAX - LAST_LINE_MAX)

/* False: there are more than a reply holds. */
static bool put_events(struct feed *feed, struct feed_cursor *cursor, struct enc *lines) {
        while (lines->len < ENOUGH)
                if (!feed_lines(feed, cursor, NULL, 0, lines, ENOUGH))
                        return true;
        return false;
}

/* --- for a member of the control group */

static bool is_shown(const struct scope *s, const struct feed_event *ev, struct feed_text path) {
        return path.len > 0 && scope_shows(s, path.text, path.len, ev->pos);
}

/* Whether it may be about a permitted path, but cannot be shown. A transaction's plan then finds
 * out by other means. */
static bool is_withheld(const struct scope *s, const struct feed_event *ev) {
        const struct delegation *d = scope_delegation(s);
        const bool names_all =
                ev->kind == FEED_WRITE || ev->kind == FEED_ATTR || ev->kind == FEED_XATTR;
        struct history_mark start;

        for (size_t i = 0; i < delegation_count(d); i++)
                if (delegation_grant(d, i)->verdict == DELEGATION_PERMITTED &&
                    (!scope_grant_start(s, i, &start) || position_cmp(ev->pos, start.pos) <= 0))
                        return true;
        if (ev->n_paths == 0)
                return ev->dir || ev->links > 0 || ev->kind == FEED_DELETE;
        return names_all && ev->n_paths < ev->links;
}

/* Takes the other names out of the event. False: none is left. */
static bool narrow(const struct scope *s, struct feed_event *ev) {
        const size_t n = ev->n_paths;

        ev->n_paths = 0;
        for (size_t i = 0; i < n; i++)
                if (is_shown(s, ev, ev->paths[i]))
                        ev->paths[ev->n_paths++] = ev->paths[i];
        if (ev->n_paths == 0 && is_shown(s, ev, ev->from)) {
                ev->kind = ev->kind == FEED_RENAME ? FEED_DELETE : ev->kind;
                ev->paths[ev->n_paths++] = ev->from;
                ev->from.len = 0;
                ev->replaced = false;
        }
        if (!is_shown(s, ev, ev->from))
                ev->from.len = 0;
        ev->links = (uint32_t)ev->n_paths;
        ev->ino = ev->size = ev->name.len = 0;
        return ev->n_paths > 0;
}

static bool put_users_events(const struct scope *s, struct feed *feed, struct feed_cursor *cursor,
                             struct enc *lines) {
        cleanup_free struct feed_room *room = NEW(struct feed_room);
        struct feed_event ev;
        bool complete = true;

        while (lines->len < ENOUGH && feed_next(feed, cursor, room, &ev)) {
                if (ev.kind == FEED_GAP || is_withheld(s, &ev))
                        complete = false;
                if (ev.kind != FEED_GAP && narrow(s, &ev))
                        feed_event_json(&ev, lines);
        }
        if (scope_still_holds(s))
                return complete && lines->len < ENOUGH;
        enc_reset(lines);
        return false;
}

/* --- the command */

static bool put_callers_events(const struct command_targets *t, struct ctl_peer peer,
                               struct feed_cursor *cursor, struct enc *lines) {
        struct feed *feed = feed_server_feed(t->feed);

        if (!peer.reader)
                return put_events(feed, cursor, lines);
        CLEANUP(scope_freep)
        struct scope *scope = scope_new(t->state, history_server_history(t->history), peer.uid);
        return put_users_events(scope, feed, cursor, lines);
}

void events_command(const struct command_targets *t, struct ctl_call *c) {
        struct feed *feed = feed_server_feed(t->feed);
        struct net *net = t->cluster->net;
        CLEANUP(enc_done) struct enc lines;
        char position[POSITION_TEXT], last[LAST_LINE_MAX];
        struct feed_cursor cursor;
        struct position since;
        bool complete = false;

        enc_init(&lines, CTL_REPLY_MAX);
        if (ctl_call_count(c) > 0) {
                if (position_parse(ctl_call_word(c, 0), &since) < 0) {
                        ctl_call_fail(c, CTL_USAGE, "a position has the form EPOCH.SEQUENCE");
                        return;
                }
                feed_since(feed, since, &cursor);
                complete = put_callers_events(t, ctl_call_peer(c), &cursor, &lines);
        }
        if (!complete)
                feed_now(feed, &cursor);
        position_text(cursor.seen, position);
        int n = snprintf(last, sizeof(last),
                         "{\"position\":\"%s\",\"complete\":%s,\"node\":%" PRIu32 ",\"pid\":%d}\n",
                         position, complete ? "true" : "false", net->ops->node_id(net),
                         (int)ctl_call_peer(c).pid);
        enc_raw(&lines, last, (size_t)n);
        if (lines.err < 0)
                ctl_call_fail(c, CTL_FAILED, "cannot list the events: %s", strerror(-lines.err));
        else
                ctl_call_reply(c, CTL_OK, "", lines.data, lines.len);
}
