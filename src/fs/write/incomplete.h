/* incomplete.h: keeps a file that has lost a write from being renamed or linked into place.
 *
 * `generator >f.tmp && mv f.tmp f` relies on the generator's exit status, but most programs ignore
 * the result of their last close(2). So the rename has to fail instead.
 *
 * A file has an entry here while somebody writes it from its start (sequence.h). If such a writer
 * loses a write, the file is *incomplete*, and its entry stays until it is rewritten or removed.
 * Each entry has a record that outlives the daemon. The next daemon takes every recorded file for
 * incomplete, unless it was handed the writers in a restart.
 *
 * Private to fs. Any thread; under its lock, only the crash table's is taken. */
#pragma once

#include "fs/fs.h"

struct incomplete;
struct incomplete_entry;

struct incomplete *incomplete_new(struct crash_table *records); /* which may be NULL */
/* The daemon is ending: the records stay as they are, whatever happens to the entries. */
void incomplete_freeze(struct incomplete *t);
void incomplete_free(struct incomplete *t);

/* A writer's reference. The next two accept NULL. */
struct incomplete_entry *incomplete_writer_begin(struct incomplete *t, uint64_t ino);
/* refused: it leaves a counted refusal behind, which is a loss too. */
void incomplete_writer_end(struct incomplete_entry *e, bool lost, bool refused);
/* Counts the refused writes that may still be repeated. The file is incomplete meanwhile. */
void incomplete_count_refusal(struct incomplete_entry *e, int delta);

void incomplete_clear(struct incomplete *t, uint64_t ino); /* it was emptied or removed */
bool incomplete_is(struct incomplete *t, uint64_t ino);
/* The file lacks a change that was answered early, so its fsync fails too (unreported.h). */
void incomplete_lacks_answered(struct incomplete *t, uint64_t ino);
bool incomplete_fails_sync(struct incomplete *t, uint64_t ino);
void incomplete_forget_answered(struct incomplete *t); /* clears all such files */
void incomplete_changed(struct fs *fs, const struct change_set *changes);
/* With the state's write lock; the arguments are those of fs_replaced. */
void incomplete_replaced(struct fs *fs, const struct tree *old, uint64_t lost_ino);
void incomplete_resumed(struct incomplete *t); /* all handed-over writers have begun */

/* Before the file gets a name. Logs a refusal and returns -EIO. No lock may be held. */
errint_t incomplete_check(struct fs *fs, uint64_t ino);
