/* repair.h (private to scrub): the steps that a repair (repair.c) shares with an erasure. `s` is
 * the running store, and `n` the staged one with the new files. */
#pragma once

#include "history/repair/history_move.h"
#include "store_private.h"

errint_t repair_step(errint_t r); /* returns r; tests end or fail a repair here */
errint_t repair_checkpoint(struct sqlite_store *s, enum store_checkpoint_kind kind);

/* Under home_lock. `erased` is the tag of an erasure, and NULL in a repair. */
errint_t staged_create(struct sqlite_store *s, const uint64_t *erased, struct sqlite_store **ret);
void staged_free(struct sqlite_store *staged); /* without the ballast, which it has borrowed */
DEFINE_FREEP(staged_free, struct sqlite_store)
errint_t staged_copy_history(struct sqlite_store *s, struct sqlite_store *n, bool suspect,
                             struct history_copy *ret); /* under home_lock */
errint_t staged_write_state(struct sqlite_store *s, struct sqlite_store *n,
                            struct hash128 *ret_digest);
/* Under home_lock. `n` is left with the old files. Unless it `is_current`, the next checkpoint
 * writes all that has changed since the last one of `s`. */
void staged_take_files(struct sqlite_store *s, struct sqlite_store *n, bool is_current);
/* The last two arguments are those of exchange_commit. */
errint_t staged_switch_names(struct sqlite_store *s, const struct scrub_expectation *expected,
                             struct scrub_findings *ret_findings);
