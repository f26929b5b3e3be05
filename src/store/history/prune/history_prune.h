/* history_prune.h (private to store): a transaction on the tables, and how it adds and
 * removes versions. Checkpoints, maintenance and repairs each use one. The caller holds home_lock.
 */
#pragma once

#include "history/history_private.h"

/* One transaction on the tables. */
struct pruning {
        struct home *home;
        struct history_rows rows;
        struct history_meta meta;
        struct history_usage usage;
        struct {
                uint64_t bytes, versions;
        } limits;
        uint64_t effort_max; /* of `rows` */
        struct content *content;
        GArray *unneeded; /* inodes whose held contents may have lost their last borrower */
        GArray *freed;
        GArray *evicted;  /* ascending ids, whose contents must not be held */
        GHashTable *lost; /* uid -> versions, by size */
        struct early_pruning *early;
        struct pruned_paths *pruned_paths;
        uint64_t removed;    /* saves, so far */
        uint64_t most_saves; /* of a path that has got a version */
        bool has_forgotten;  /* so the messages that an earlier release has left behind go too */
        bool into_segment;   /* where new rows go */
        GArray *emptied; /* struct bare_row; see prune_collect_emptied. NULL: they are not collected
                          */
        struct history_entry entry; /* scratch */
};
static inline bool prune_may_go_on(const struct pruning *p) {
        return p->rows.effort < p->effort_max;
}
static inline bool prune_is_in_queue(const struct pruning *p, struct queue_key label, uint64_t id,
                                     struct queue_key queue) {
        return queue_key_equal(history_usage_queue_of(&p->usage, label, id), queue);
}

/* history_transaction.c */
struct pruning *pruning_new(struct history *h, enum transaction_purpose purpose);
void pruning_free(struct pruning *p);
DEFINE_FREEP(pruning_free, struct pruning)
errint_t pruning_begin(struct history *h,
                       struct pruning *p); /* reads meta and usage; -ENOENT: no tables */
errint_t pruning_end(struct history *h, struct pruning *p); /* writes them */
errint_t history_drop_tables(struct history *h);
/* pruning_end keeps those that have a version. `messages` may be NULL. */
errint_t prune_put_messages(struct pruning *p, GTree *messages);

/* history_prune.c */
errint_t prune_put(struct pruning *p, const char *path);         /* writes p->entry */
errint_t prune_restore(struct pruning *p, const char *path);     /* adds p->entry as a new row */
errint_t prune_remove(struct pruning *p, const char *path);      /* the reverse */
errint_t prune_remove_bare(struct pruning *p, const char *path); /* without reading it first */
void prune_count_entry(struct pruning *p, const char *path, const struct history_entry *x);
void prune_refs(struct pruning *p, struct history_entry *x, size_t at, size_t count);
errint_t prune_oldest(struct pruning *p, const char *path, size_t count); /* of p->entry */
bool prune_exceeds(const struct history_entry *x, uint64_t versions_max);
errint_t prune_to_count(struct pruning *p, const char *path, uint64_t versions_max); /* p->entry */
/* Adds the stored ones of these versions, oldest first, to a path, and removes those beyond its
 * limit. */
errint_t prune_add(struct pruning *p, const char *path, struct pending *const *versions, size_t n,
                   uint64_t versions_max);
/* Whether the request covers the path, or the file whose swap file it is. */
bool prune_request_covers(const char *request, const char *path);
/* Whether it removes the path's versions, which one for an earlier name does not. */
bool prune_forgets(const char *request, const char *path);
errint_t prune_forget(struct pruning *p, const char *request);
/* Past what is older than the age. Maintenance then removes those versions. */
errint_t prune_move_beginning(struct pruning *p, uint64_t age, const struct timeline *t);
void prune_report(struct history *h); /* logs and counts h->early, after the commit */

/* history_maintain.c */
errint_t maintain_step(struct history *h, struct pruning *p, uint64_t effort);
enum store_maintenance maintain_what_is_left(struct pruning *p);
void history_resume_maintenance(struct history *h); /* at a start */

/* history_space.c. The first sets `queue` in the new versions of one path. The second frees some of
 * `excess` bytes, or at least comes closer to the queue's oldest version. */
void prune_choose_queues(struct pending *const *versions, size_t n);
errint_t prune_queue(struct pruning *p, struct history_queue *q, uint64_t excess);

/* history_sweep.c */
uint64_t sweep_bare_allowance(const struct pruning *p); /* in bytes */
bool sweep_is_due(const struct pruning *p);
void sweep_note_limit(struct pruning *p); /* in each transaction that may add versions */
errint_t sweep_continue(struct pruning *p, uint64_t step_effort);

/* history_merge.c. Merges what that level can of these rows, which are in the order of paths. */
struct bare_row {
        char *path;
        struct history_mark floor;
        bool deleted;
};
errint_t prune_merge_rows(struct pruning *p, const GArray *bare, unsigned level);
/* A sweep goes by path, so it would dirty a page for every few bare rows in segments. The rows of
 * deleted paths that become bare there between the first and the last of these are merged at once.
 */
void prune_collect_emptied(struct pruning *p);
errint_t prune_note_emptied(struct pruning *p, const char *path); /* p->entry has become bare */
errint_t prune_merge_emptied(struct pruning *p, errint_t error);  /* after an error it only ends */
