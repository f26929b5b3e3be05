/* grouper.h: the pieces from which changes are made, and how rows relate. */
#pragma once

#include "grouping.h"

#include "store/timeline.h"

/* Ends the change of a process that has only written files in place, which is all that a shell does
 * itself, and of processes that the daemon cannot see. */
#define SHORT_PAUSE_NS INT64_C(1000000000)

/* A piece saves files, or else renames some, or does neither. */
enum role { WRITER, RENAMER, HELPER };

/* Consecutive rows of one process, or after grouper_join_jobs of one job. */
struct piece {
        GPtrArray *rows;
        GHashTable *first, *last; /* path -> its row */
        GHashTable *saved;        /* the paths that have a content from this piece */
        bool in_place;            /* all rows are */
        bool in_git;              /* it has renamed a file in .git, as git does with its locks */
        struct position
                previous_end; /* where the process's previous piece ended; zeros: it has none */
        struct user_change *change; /* NULL if it left nothing different */
        enum role role;
        unsigned more_processes;
};

struct grouper {
        const char *top;
        GPtrArray *pieces;
        GHashTable *current; /* process -> piece */
        GHashTable *passing; /* the rows of files that one process has both made and removed */
};

struct piece *piece_new(struct grouper *g, struct position previous_end); /* `g` owns it */
void piece_add(const struct grouper *g, struct piece *p, struct row *row);
bool piece_has_result(const struct grouper *g, const struct piece *p);
/* A directory that this command's job has made, and another job has used, is no longer part of
 * its change: no undo could remove it. `rows`: as for grouping_make. */
void grouper_release_directories(const GPtrArray *rows);
/* Adds one piece for each command that has several, and empties those. */
void grouper_join_jobs(struct grouper *g);

static inline bool is_later(const struct row *a, const struct row *b) {
        return !b || position_cmp(a->version.at.pos, b->version.at.pos) > 0;
}

static inline int64_t ns_between(const struct row *earlier, const struct row *later) {
        return timeline_ns(later->version.at.time) - timeline_ns(earlier->version.at.time);
}

static inline gboolean same_program(gconstpointer a, gconstpointer b) {
        const struct history_version *x = &((const struct row *)a)->version,
                                     *y = &((const struct row *)b)->version;

        return x->node == y->node && x->caller.uid == y->caller.uid &&
               strncmp(x->caller.program, y->caller.program, LIMIT_PROGRAM) == 0;
}

static inline gboolean same_process(gconstpointer a, gconstpointer b) {
        return same_program(a, b) && history_same_process(&((const struct row *)a)->version,
                                                          &((const struct row *)b)->version);
}

static inline const struct author_facts *facts_of(const struct row *row) {
        return &row->version.caller.facts;
}

/* The group of an interactive shell itself is no job: it lasts for all that is typed there. */
static inline bool has_job(const struct row *row) {
        return facts_of(row)->job != 0 && !facts_of(row)->at_prompt;
}

static inline bool has_command(const struct row *row) {
        return has_job(row) && !row->by_caller;
}

/* Without a login, an account on another node may be used by somebody else. */
static inline bool same_person(const struct row *a, const struct row *b) {
        const struct login x = facts_of(a)->login, y = facts_of(b)->login;

        if (x.known || y.known)
                return x.known == y.known && x.uid == y.uid;
        return a->version.node == b->version.node && a->version.caller.uid == b->version.caller.uid;
}

static inline bool same_job(const struct row *a, const struct row *b) {
        return a->version.node == b->version.node && facts_of(a)->job == facts_of(b)->job;
}

static inline const struct row *first_of(const struct piece *p) {
        return p->rows->pdata[0];
}

static inline const struct row *last_of(const struct piece *p) {
        return p->rows->pdata[p->rows->len - 1];
}
