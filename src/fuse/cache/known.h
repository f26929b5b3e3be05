/* known.h: which inodes the kernel knows, or is about to: how often each was answered as an entry, less what it has forgotten. Exact, as the
 * kernel counts alike; after a crash, a count may be too high. Any thread; a lock per part of the numbers. Private to src/fuse. */
#pragma once

#include "base/codec.h"
#include "base/crash_table.h"

struct known;
struct known *known_new(struct crash_table *table); /* NULL is fine */
void known_free(struct known *k);
void known_add(struct known *k, uint64_t ino); /* before the answer is written */
void known_forget(struct known *k, uint64_t ino, uint64_t n);
bool known_has(struct known *k, uint64_t ino);
uint64_t known_count(struct known *k, uint64_t ino);
/* Whether the kernel may have an old owner or mode. That ends when it forgets the inode. */
void known_set_stale(struct known *k, uint64_t ino, bool stale);
bool known_is_stale(struct known *k, uint64_t ino);
/* Calls fn for each that is known when its part is looked at; without locks. */
void known_each(struct known *k, void (*fn)(void *ctx, uint64_t ino), void *ctx);
/* For a restart, while no other thread uses the table. Loading adds to an empty one. */
void known_save(const struct known *k, struct enc *e);
void known_save_crashed(const struct crash_view *v, struct enc *e); /* the same for a daemon that has crashed */
void known_load(struct known *k, struct dec *d);
