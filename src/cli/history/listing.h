/* listing.h: the versions of the session's path and of everything below it, as the daemon lists
 * them, and the words that describe one. The rows point into the session's pages. */
#pragma once

#include "common/author.h"
#include "session.h"

struct row {
        const char *path;
        struct history_version version; /* of what is pruned or damaged: only `at` */
        struct timestamp written;       /* by its node's clock, if that was skewed; else zeros */
        struct path_state after;        /* only with listing_add_results; without xattrs */
        bool by_caller;                 /* by a job that this command was called from */
        bool by_script;                 /* by the very process of such a script */
        bool discarded;                 /* after a split */
        bool by_own_job;                /* by this command's own job, if that was asked for */
        bool temporary;
        bool only_content; /* is damaged */
};

struct history_listing {
        struct session *session;
        GStringChunk *paths;
        GArray *versions, *pruned, *damaged; /* struct row */
        struct timestamp written;            /* of the next version */
        struct position discarded;           /* of the last version that was */
};

struct history_listing listing_of(struct session *s);
void listing_done(struct history_listing *l);
/* Adds the versions after `since` (a WHEN, or ""), oldest first. Returns an exit status. */
int listing_fetch(struct history_listing *l, const char *since);
/* Likewise, but adds only the pruned paths. */
int listing_fetch_pruned(struct history_listing *l, const char *since);
int listing_fetch_renames(struct history_listing *l); /* also those that a save hides */
/* The versions of files that had several names, in the whole tree, sorted by path. */
int listing_fetch_links(struct history_listing *l);
/* After listing_fetch since a position, or of all versions: sets their `after`. */
int listing_add_results(struct history_listing *l);

struct position version_before(const struct history_version *v); /* the first step of its save */

extern const struct row_aspect {
        unsigned bit; /* VERSION_* */
        const char *name;
} row_aspects[5];
const char *row_kind_text(const struct row *row);
char *row_other_path(const struct row *row); /* of a rename, else NULL; g_free it */
char *row_source(const struct row *row);     /* the same, only if it was renamed from there */
/* A rename to or from a path that the daemon does not show to this user. */
bool row_hides_other_path(const struct row *row);
char *row_change_text(const struct session *s, const struct row *row); /* g_free it */
