/* feed.h: the change feed's events: what an operation did to the tree, for people and programs that watch it.
 *
 * One event per operation that changed something (of a transaction: one per step), at the operation's position; so events are the same on all nodes, in the same order and under the
 * same positions. An event names paths as they were right after the operation. Pure; the caller locks the tree as for reading.
 *
 * Encoded: u8 kind · u8 flags · v epoch · v sequence · v epoch and v sequence of what came before · s seconds · v nanoseconds · v node · v uid · v gid ·
 * s pid · [v login uid] · bytes program · v inode · v size · v links · bytes name · bytes from · v count and bytes each of paths · [of a transaction: v part · v parts]. It stays in memory: it has no versions. */
#pragma once

#include "core/state.h"

#define FEED_PATHS_MAX 16u          /* names of one inode that an event tells */
#define FEED_PATH_BYTES (16 * KIB)  /* of all paths of an event together */
#define FEED_EVENT_MAX (FEED_PATH_BYTES + 2 * LIMIT_NAME + 1024) /* encoded */
#define FEED_JSON_MAX (17 * FEED_EVENT_MAX) /* a byte may take six, and two again in hexadecimal; the path is told twice among others */
#define FEED_FILTERS_MAX 28u /* with them a request of the control protocol is full */

enum feed_kind {
        FEED_MARK = 0, /* nothing: a position in the history, of which nothing is known that came before */
        FEED_GAP = 1,  /* what happened after `prev`, up to `pos`, is not known any more */
        FEED_CREATE,   /* an inode of any type, under a name */
        FEED_WRITE,    /* content, or size */
        FEED_ATTR,     /* mode, owner, times */
        FEED_XATTR,    /* `name` was set or removed */
        FEED_LINK,     /* a further name */
        FEED_RENAME,   /* `from` is now the path; what was there is `replaced` */
        FEED_EXCHANGE, /* `from` and the path have changed places */
        FEED_DELETE,   /* a name; the inode too if it was the last one */
        FEED_SETTING,  /* the replicated setting `name` */
        FEED_KIND_COUNT
};
const char *feed_kind_text(enum feed_kind kind);

struct feed_text {
        const char *text; /* not zero-terminated */
        size_t len;
};
struct feed_event {
        enum feed_kind kind;
        bool dir, replaced;
        struct position pos, prev; /* prev: of the event before it, where this one is kept */
        struct timestamp time;     /* the clock of its node */
        uint32_t node, uid, gid;
        int32_t pid;
        struct login login;
        char program[LIMIT_PROGRAM + 1];
        uint64_t ino, size; /* size: of the content afterwards */
        uint32_t links;     /* names that the inode has afterwards; of a directory: 0 */
        uint32_t part, parts; /* of a transaction: this event, from 1, and how many it has; else 0 */
        struct feed_text name, from;
        struct feed_text paths[FEED_PATHS_MAX]; /* [0] is the path; WRITE, ATTR, XATTR: all names, in order of their bytes */
        size_t n_paths;                         /* 0: too long to tell (SETTING, GAP, MARK: has none) */
};

/* What op did, as result, changes and the tree after it say. False: nothing that the feed tells. Paths lie in `room`, all else where op has it. `prev` is
 * left zero, and so are part and parts. `changes`: one part of a set (change_set_part). */
bool feed_event_of(const struct op *op, const struct op_result *result, const struct change_set *changes, const struct tree *t, struct position pos,
                   char room[FEED_PATH_BYTES], struct feed_event *ret);
void feed_event_encode(const struct feed_event *ev, struct enc *e); /* fits in FEED_EVENT_MAX */
errint_t feed_event_decode(const void *p, size_t n, struct feed_event *ret); /* points into p; -EBADMSG */

/* Is it about one of these paths, about what is below, or has it moved a directory above? No filters: all are. What is no path (gaps, settings) matches:
 * a gap always, a setting without filters. */
bool feed_event_matches(const struct feed_event *ev, const struct feed_text *filters, size_t n);
/* A path of the tree, as a filter: absolute, without "." and "..", no slash at the end. -EINVAL */
errint_t feed_filter_check(const char *path, size_t len);

/* One JSON object and a newline. docs/reference/feed.md has the members. */
void feed_event_json(const struct feed_event *ev, struct enc *e);

#define POSITION_TEXT 48u
void position_text(struct position pos, char buf[POSITION_TEXT]); /* "EPOCH.SEQUENCE" */
errint_t position_parse(const char *text, struct position *ret);  /* -EINVAL */
