/* history_store.h (private to store): what the store tells its history (see history.c). All
 * functions accept NULL, for a store without a history. */
#pragma once

#include "history_format.h"
#include "home/home.h"

#include "base/metrics.h"
#include "store/replaced.h"
#include "store/store.h"

struct history_config {
        const char *db; /* its path */
        struct home *home;
        pthread_mutex_t *home_lock;
        struct content *content;
        struct metrics *metrics;
        uint64_t boot; /* differs from boot to boot */
        /* Writes for the running checkpoint, as store_write_content does. -ENOSPC: no room. */
        errint_t (*write)(void *ctx, const void *p, size_t n, struct oplog_extent **ret_extents,
                          size_t *ret_n);
        errint_t (*repair)(void *ctx); /* store_repair_history_locked */
        void *ctx;
};
/* After the database was loaded into `state`, before replay. Marks the history's extents as used.
 */
errint_t history_open(const struct history_config *config, const struct state *state,
                      struct history **ret);
void history_replayed(struct history *h); /* after replay */
void history_close(struct history *h);

/* --- an operation: begin, any number of offers, end. One thread at a time. */

/* `moved` points to that field of the record's version list; the history may take it over. */
void history_record_begin(struct history *h, const struct store_record *r,
                          struct moved_paths **moved, bool checkpoints_fail);
/* The inode's old content is superseded. True: the history has taken place->extents. */
bool history_offer(struct history *h, uint64_t ino, const struct history_place *place);
void history_record_end(struct history *h, const struct store_record *r);
/* In place of an operation. `promised` is the latest epoch that the node has agreed to. */
void history_replaced(struct history *h, const struct replacement *what, uint64_t promised);

/* --- any thread */
struct history_backlog {
        bool due;      /* for a checkpoint */
        bool full;     /* if checkpoints fail, the history starts anew */
        uint64_t kept; /* bytes in extents that only a checkpoint can make prunable */
};
struct history_backlog history_backlog(struct history *h);
/* Whether operations must wait for a checkpoint, because the versions since the last capture take
 * far more memory than the `log_bytes` of their operations. `storing`: a checkpoint is at work. */
bool history_outgrows_log(struct history *h, uint64_t log_bytes, bool storing);
enum store_maintenance history_maintenance(struct history *h);

/* --- a checkpoint: capture, then under home_lock write_contents, put and committed */
void history_capture(struct history *h, struct position pos);
errint_t history_write_contents(struct history *h); /* before the flushes and the transaction */
/* Or many small ones. The pages that they change take far more memory than they do. */
bool history_has_large_move(const struct history *h);
errint_t history_prepare(struct history *h); /* first in the transaction */
errint_t history_put(struct history *h);     /* in the transaction; may be repeated */
/* Whether `put` drops all versions. False: nothing has changed. */
bool history_drop_all(struct history *h, bool drops);
/* It has written `content`, which an operation has superseded meanwhile. Otherwise as
 * history_offer; no operation may be under way. */
bool history_offer_late(struct history *h, uint64_t ino, const struct blob *content,
                        const struct history_place *place);
/* After the commit of any transaction. What it freed is superseded at `tick`. */
void history_committed(struct history *h, uint64_t tick);

/* --- maintenance; under home_lock */
errint_t history_maintain(struct history *h);        /* one step, in a transaction of its own */
void history_suspend_maintenance(struct history *h); /* until the next commit */

/* --- a full disk; under home_lock */
bool history_has_stored(struct history *h); /* also without the lock */
/* The next one is taken when the journal has had no room for a step. */
enum shed_step { SHED_ORDINARY, SHED_SHORT, SHED_SHORTEST };
struct history_need {
        uint64_t bytes;   /* to prune next */
        uint64_t missing; /* on the disk, as far as that is known */
        bool pages;       /* free pages of the database help, not only units of the content file */
        bool had_room;    /* before the last try, all that the filesystem was given had appeared */
        bool in_vain;     /* the whole history takes less than is missing */
        enum shed_step step;
};
bool history_may_cover(struct history *h, const struct history_need *need); /* true if unknown */
void history_log_pruned(struct history *h); /* what the log has not counted yet */
/* One step, in a transaction of its own, so it may free less than is needed. */
errint_t history_shed(struct history *h, const struct history_need *need);

/* --- damage; under home_lock */
/* Scans the tables, outside of a transaction. If they have faults or are `suspect`, logs it and
 * keeps what is sound for history_rewrite. */
errint_t history_examine(struct history *h, bool suspect);
bool history_needs_rewrite(const struct history *h);
errint_t history_rewrite(struct history *h);        /* in a transaction of its own */
bool history_was_at_fault(const struct history *h); /* for the failure of the last `put` */
/* True once after a commit has left pages that belong to no table. */
bool history_take_abandoned(struct history *h);
