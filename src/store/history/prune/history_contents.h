/* history_contents.h (private to store): how long old contents are kept.
 *
 * An old content is stored with the version that destroyed it, under the name that the file had
 * then. A version of an earlier name, or of another hard link, *borrows* it. The index of an inode
 * lists its contents and its borrowers in the order of time. A borrower or a patch depends on the
 * next row there, so a content is needed as long as the row before it is not a whole content.
 *
 * A needed content whose version is pruned is *held*: its row moves to the entry of the path
 * "//INODE", which no file can have and readers skip. It counts towards the size of the history,
 * and goes with the last version that needs it. If a limit prunes it first, those versions go too.
 * Held patches that follow each other are joined, so a long gap needs few rows.
 *
 * The caller holds home_lock. */
#pragma once

#include "history_prune.h"

#define HELD_PREFIX "//"
#define HELD_END    "//~" /* sorts after all held entries */

static inline bool history_path_is_held(const char *path) {
        return path[0] == '/' && path[1] == '/';
}

/* Sets `held` in the captured versions from batch `first` on that are not stored, but whose
 * contents are needed. */
void contents_choose(struct history *h, guint first);
/* Writes p->rows, and carries out its deletions. Overwrites p->entry. */
errint_t contents_flush(struct pruning *p);
/* The row before `id` in the inode's index, if it depends on what follows. -ENOENT: none does. */
errint_t contents_get_dependent(struct history_rows *rows, uint64_t ino, uint64_t id,
                                struct history_row *ret);
/* What the held contents of an inode take, if the newest of them is in that queue; else 0. */
errint_t contents_held_bytes(struct pruning *p, uint64_t ino, struct queue_key queue,
                             uint64_t *ret);
/* Before prune_forget: removes the contents of the forgotten versions under all names. */
errint_t contents_forget(struct pruning *p, const char *request);
