/* lock_scene.h: a process that holds a lock and writes a second file, for the tests of lost locks.
 * root_caller is process 100. */
#pragma once

#include "fake.h"

#define TO_EOF ((uint64_t)INT64_MAX)

extern const struct fs_caller child, stranger; /* thread 111 of its child 110; process 200 */
extern bool is_threaded;                       /* every process */

struct scene {
        struct fake *k;
        uint64_t lock, lock_fh; /* root_caller has an flock on it */
        uint64_t data, data_fh; /* it holds "old" */
};

struct scene scene_new(void);
struct scene scene_in_cluster(void); /* with mapping claims */
int finish(struct fake *k, struct answer *a);
uint64_t open_as(const struct scene *s, const struct fs_caller *c, uint64_t ino);
int flock_as(const struct scene *s, uint64_t fh, uint32_t type);
/* The open file is the owner, as with F_OFD_SETLK. */
int lock_range_as(const struct scene *s, const struct fs_caller *c, uint64_t ino, uint64_t fh,
                  uint32_t type, uint64_t start, uint64_t end);
int lock_range(const struct scene *s, uint32_t type, uint64_t start, uint64_t end);
int write_as(const struct scene *s, const struct fs_caller *c, uint64_t fh, const char *text);
int mkdir_as(const struct scene *s, const struct fs_caller *c, const char *name);
void expect_data(const struct scene *s, const char *text);

void exclude_node(struct fake *k); /* the other nodes release its locks */
/* Another node takes a lock, and releases it. */
void lock_elsewhere(struct fake *k, uint64_t ino, uint32_t flags, uint64_t start, uint64_t end);
void contest_file(struct fake *k, uint64_t ino); /* with both kinds of lock */
void lose_locks(const struct scene *s);          /* for good */
