/* grouping.h: which rows of the history make one change, as a person means it.
 *
 * A change is what one job (base/job.h) of one person does on one node, until it pauses. The pause
 * is shorter if a program then saves the same file again, as an editor or a heartbeat does.
 *
 * The job does not delimit a command if it is unknown, if it is an interactive shell's own, or if
 * this command was called from it. These rules then stand in for it:
 *
 * - The rows of one process are one change, until it pauses, or saves or deletes a file that it has
 *   already saved. Removing its own temporary file, placeholder or backup does not count as that.
 * - A process that saves no file joins the next process of the same program that does. So rsync's
 *   deletions belong to its transfers, and git's fetch to its merge. One that renames joins only
 *   if their paths show a connection.
 * - A save that changed nothing and a refresh of git's index are no changes.
 *
 * The changes of two writers stay apart, also if their rows alternate. No I/O. */
#pragma once

#include "listing.h"

/* No change has a longer pause. It outlasts the loss of a node. */
#define LONG_PAUSE_NS INT64_C(30000000000)
/* More than a loop or a playbook usually takes from one program to the next. */
#define STEP_PAUSE_NS INT64_C(4000000000)

/* A position names the change of a whole job. With this after it, it is a *change ID*, and names
 * only what one command of that job has done. */
#define CHANGE_ID_SUFFIX "-only"

struct user_change {
        GHashTable *paths;       /* that it left different: path -> its last struct row */
        const struct row *last;  /* of those; NULL in a range (range.h) */
        const struct row *first; /* of all its rows */
        struct position before;  /* its first step */
        const struct user_change *absorbed_by;
        const GPtrArray *members; /* of a union: the changes that it stands for; else NULL */
        unsigned processes;
        bool continues; /* its process had made an earlier change */
};

struct grouping {
        GPtrArray *changes; /* struct user_change, by their last rows, oldest first */
        GHashTable *owners; /* struct row -> its change; other rows are in none */
};

/* `rows`: struct row with `after` set, oldest first; they must outlive the result. `top` is the
 * path that the user asks about. */
struct grouping grouping_make(const GPtrArray *rows, const char *top);
void grouping_done(struct grouping *g);
/* Whether the rules may have cut a command in two: the job or process has made another change, or
 * its person or program has just before. Outside a job, repeated saves of a file do not count. */
bool change_may_be_part(const struct grouping *g, struct user_change *c);

/* The changes that the same person made before, each within that pause of the next: perhaps one
 * loop or one playbook. Newest first, beginning with `c`. Unref the array. */
GPtrArray *change_adjoining(const struct grouping *g, struct user_change *c, int64_t pause_ns);
/* Makes `c` stand for an earlier change too. */
void change_absorb(struct user_change *c, struct user_change *earlier);
/* One change that stands for all of these, which are newest first, and stay as they are. They and
 * the array must outlive it. */
struct user_change change_union(const GPtrArray *changes);
void change_union_done(struct user_change *all);
/* Whether `part` is `c`, was absorbed by it, or is a member of that union. */
bool change_stands_for(const struct user_change *c, const struct user_change *part);

/* Its job is known, and is not a script that has called this command. */
bool row_has_other_job(const struct row *row);
bool row_is_rename(const struct row *row); /* other than of a temporary file */
bool row_changes_nothing(const struct row *row);
bool row_is_by_us(const struct row *row); /* by a command of coterie */
/* Whether the change has made, removed or replaced the path or a directory above it, or has
 * otherwise changed the path itself. */
bool change_concerns(const struct user_change *c, const char *path);
