/* recent.h: the last changes of a path (grouping.h), for `changes`, `diff`, `undo` and the list
 * that `revert` prints without --to.
 *
 * It reads the newest versions, and then eight times as many, until the wanted changes begin more
 * than a pause after the oldest of them. */
#pragma once

#include "history/grouping.h"

struct recent {
        struct history_listing listing; /* set it with listing_of; the rest begins as zeros */
        /* Optional: only a change with a row that fits all of these is wanted. */
        const char *user; /* a name or a number */
        const struct position *at;
        struct position since;
        const struct position *ended_by; /* the whole change is no later */
        const char *exclude;     /* as history_exclude; a change of only such paths is not wanted */
        bool own_job;            /* the job that this command is part of has made it */
        bool whole_jobs;         /* group the jobs that have called this command like all others */
        const struct row *apart; /* optional: each program of its job makes a change of its own */
        struct position until;   /* not zeros: later rows are left out, as if they did not exist */
        int64_t adjoining_ns;    /* not 0: read the changes that adjoin the wanted one too */
        char *path;              /* that the user has named */
        uint64_t node;           /* this one; 0: standalone */
        GPtrArray *rows; /* of that path, and of the other names in those changes' renames */
        struct grouping grouping;
        GPtrArray *changes;           /* the last ones that concern the path, newest first */
        struct position listed_since; /* the listing begins after it; zeros: it has all */
        struct position lost;         /* as in the session */
};
void recent_done(struct recent *r);

/* Reads up to `n` changes of the session's path. Returns an exit status, after printing one line
 * if it is not 0. */
int recent_read(struct recent *r, unsigned n);
bool recent_excludes(const struct recent *r, const char *path);
/* Gives the session the lowest path that holds both the user's and those of the change, unless it
 * has a higher one already. False: it still has the user's. */
bool recent_widen(struct recent *r, const struct user_change *c);
/* Of the last row before the change began; zeros if there is none. */
struct position recent_previous(const struct recent *r, const struct user_change *c);
/* Before the change and its temporary files. */
struct position recent_beginning(const struct recent *r, const struct user_change *c);
/* "3.1042 (time) /etc/cluster.d/app deleted, and 12 more paths"; printable. g_free it. */
char *recent_change_text(const struct recent *r, const struct user_change *c);
char *recent_author_text(const struct recent *r, const struct row *row); /* likewise */

/* Lists the last few on standard error, each with the command that undoes it. */
void recent_print_commands(const struct cli *cli, const char *argument);
