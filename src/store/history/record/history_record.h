/* history_record.h (private to store): makes pending versions, for the files that record
 * them and for readers. The store records through history_store.h. */
#pragma once

#include "history/history_private.h"

/* history_temporary.c. If the version of `path` has folded those of `temporary`, appends them to
 * `ret` as struct pending, and returns true. */
bool temporary_unfold(const char *temporary, const char *path, const struct history_version *v,
                      GPtrArray *ret);
/* If a new file takes the place of its neighbor, moves its versions from the current batch into
 * `v`, and returns the neighbor's item; else NULL. */
const struct version_item *temporary_fold(struct history *h, const struct version_list *l,
                                          struct history_version *v);

/* history_reuse.c. For the captured batches from that index on. Under home_lock. */
void reuse_mark_captured(struct history *h, guint first);

/* history_record.c */
struct pending *pending_new(const char *path, const struct history_version *v, struct enc *buffer);
uint64_t pending_memory(const struct pending *p);
/* Calls `fn` for each version, and returns its first error. The version is freed
 * after the call. No other version of the same operation has its path. */
typedef errint_t (*pending_fn)(void *ctx, struct pending *p);
errint_t pending_move_each(const struct pending_move *m, pending_fn fn, void *ctx);

/* history_commit.c */
gint pending_by_path(gconstpointer a, gconstpointer b); /* for g_ptr_array_sort */
