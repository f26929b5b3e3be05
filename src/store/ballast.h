/* ballast.h (private to store): PATH-ballast, a file that holds disk space for one checkpoint.
 * The store owns it and decides when to give it up (store_space.c). Any thread may call. */
#pragma once

#include "store/disk.h"

struct ballast;

/* Does no I/O. `disk` must outlive the ballast. */
struct ballast *ballast_new(struct disk *disk, const char *database_path, uint64_t size);
void ballast_free(struct ballast *b); /* the file stays; NULL is fine */

bool ballast_is_held(const struct ballast *b);                   /* never blocks */
bool ballast_may_fit(const struct ballast *b, uint64_t fs_free); /* better than at its last try */

/* Creates or completes the file. False: the disk is full, and no part of the file is left.
 * After a failure, it is tried again only when free space has grown or after a short pause. */
bool ballast_make(struct ballast *b);

/* Deletes the file, even one that an earlier process left. True: there was one. */
bool ballast_give_up(struct ballast *b);
/* Somebody else has removed or truncated the file: the next ballast_make creates it again. */
void ballast_lost(struct ballast *b);
