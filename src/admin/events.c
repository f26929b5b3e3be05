/* events.c: the control command `events` (admin/commands.h). */
#include "admin/commands.h"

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
                complete = put_events(feed, &cursor, &lines);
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
