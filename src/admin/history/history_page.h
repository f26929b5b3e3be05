/* history_page.h (private to admin): what the requests that answer with a page share. A function
 * that takes a query and returns false has answered the call, unless it says otherwise. */
#pragma once

#include "history_query.h"

#include "ctl/history_protocol.h"
#include "store/past.h"

#include <glib.h>

struct query {
        const struct history_sources *sources;
        struct ctl_call *call;
        const char *top;
        /* The only paths that are wanted, sorted; a last slash means all below. NULL: all. */
        GPtrArray *parts;
        struct settings settings;
        /* The top's present state was read before the view was opened, so that the view has all
         * changes that led to it. */
        struct position live_pos;
        struct path_state live;
        void *live_xattrs;
        struct history_view *view;
        struct history_span span;
        GTree *messages; /* that the page does not have yet; only for `messages` */
        /* For a member of the control group; see history_scope.h. */
        struct scope *scope;
        GArray *shown; /* the versions of the last path */
        bool begins_at_grant;
        bool compares; /* a state before a grant's start must then count as unknown */
        struct past_moment from, to;
        bool to_is_present;
        struct history_mark merged; /* a floor of the top that another row has; zeros: none */
        bool with_temporaries;
        struct enc page;
};

bool query_fail(struct ctl_call *c, errint_t error);
void query_done(struct query *q);
bool query_take_parts(struct query *q, const char *list); /* before query_open */
bool query_open(struct query *q);
/* As history_view_next, which no request may call itself, since this hides what a user may not see.
 */
errint_t query_next(struct query *q, const char *cursor, struct position after,
                    struct history_path *ret);
bool query_number(const struct ctl_call *c, size_t word, uint64_t *ret); /* answers nothing */
bool query_top_is_known(struct query *q);
/* `clamp`: a moment before the history stands for its beginning. */
bool query_resolve(struct query *q, const char *text, bool clamp, struct past_moment *ret);
bool query_resolve_last_change(struct query *q);
/* If the top did not exist at FROM or TO, it may have been a temporary name then. */
bool query_unfold_if_absent(struct query *q);
void query_begin_item(struct query *q, enum history_item kind, const char *path, size_t len);
void query_put_mark(struct query *q, enum history_item kind, const char *path,
                    struct history_mark mark);
void query_begin_page(struct query *q);
void query_send_page(struct query *q, errint_t error);
void query_fill_page(struct query *q, const char *cursor,
                     void (*put)(struct query *q, const struct history_path *p));
struct past_context query_context(const struct query *q, const char *path);
bool query_floor_is_damage(const struct query *q, const struct history_path *p);
bool query_put_lost(struct query *q);
