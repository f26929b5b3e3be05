/* rule_locks.h: breaking lock directories (core/rule.h). Keeps, by this node's monotonic clock,
 * when it saw each lock taken or renewed. Every doubt makes a lock look younger, never older.
 *
 * Private to fs. Any thread; the table has its own lock, a leaf. */
#pragma once

#include "fs/fs.h"

struct rule_locks;
struct rule_locks *rule_locks_new(void);
void rule_locks_free(struct rule_locks *l);

/* The state was loaded or replaced: all of its locks count from now. */
void rule_locks_restart(struct fs *fs, uint64_t seq);
void rule_locks_changed(struct fs *fs, const struct change_set *changes, uint64_t seq);
/* With no lock. True: the request asks to break a lock (mtime 0), and has been taken over. */
bool rule_locks_break(struct fs *fs, const struct fs_caller *c, uint64_t ino,
                      const struct fs_set *s, struct fs_reply *r);

/* Nothing tells which changes are made under a lock directory, so they may be answered early. If
 * this node loses such changes, the first rmdir of each lock directory that existed then fails. */
void rule_locks_lost_changes(struct fs *fs); /* with the state's lock */
bool rule_locks_take_loss(struct fs *fs, uint64_t parent, const char *name); /* with no lock */
