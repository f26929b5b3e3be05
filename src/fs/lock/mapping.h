/* mapping.h: lets one node at a time map a file shared and writable.
 *
 * FUSE does not report mmap(2). But such a mapping needs a descriptor opened O_RDWR, and the kernel
 * refuses MAP_SHARED with ENODEV on a handle that bypasses the page cache. So an O_RDWR open claims
 * the file for its node (core/mapping_claim.h). If another node has the claim, the handle bypasses
 * the cache: read, write and locks work, and mmap fails.
 *
 * The first page that the kernel writes back proves that the file is mapped. From then on other
 * nodes may not write it, because a page written back would undo their bytes. Nor may they take
 * record locks on it, by which programs decide whether the shared memory is valid.
 *
 * A claim without stores outlasts the last close (idle_claims.h). The holder releases it when it
 * applies another node's refused claim; that node tries again, and gets it.
 *
 * Private to fs. Any thread, with no lock held unless stated. */
#pragma once

#include "fs/fs.h"
#include "mapping_log.h"

#include <glib.h>

struct flight;
struct fs;
struct handle;
struct node;

enum mapping_mode {
        MAPPING_MODE_NONE,    /* has no part in the claim */
        MAPPING_MODE_CLAIMED, /* keeps the claim until it is released */
        MAPPING_MODE_DIRECT,  /* bypasses the page cache */
};

/* Part of a node, protected by its lock. */
struct mapping {
        unsigned claimed, direct; /* handles in these modes */
        unsigned unlocks;         /* of record locks, since the claim began */
        bool may_hold;            /* a claim was granted, or the answer is still pending */
        bool granted;             /* further opens need not ask */
        bool resumed;             /* the claim was idle, and is not checked yet */
        bool wanted;              /* it is released at the last close */
        unsigned notices;         /* that the holder is releasing its claim */
        bool trusted;             /* dirty pages may stem from a time under the claim */
        bool stored;              /* a page was written back under this claim */
        bool announcing;          /* MAPPING_STORED is being taken */
        bool saw_stores;          /* another node stored while direct handles were open */
        bool blocked;             /* see block_if_abandoned */
        bool forfeited;           /* it has lost stores or their claim, whatever the table says */
};

enum open_kind {
        OPEN_PLAIN,
        OPEN_CREATED,
        OPEN_FOUND, /* a create that has found another node's new file */
};
/* Answers an open or a create, now or once the claim is decided. Takes over the handle. */
void mapping_open(struct handle *h, enum open_kind kind, struct fs_reply *r);
void mapping_released(struct handle *h);
/* Whether this owner's lock is a claim that this module will release itself. */
bool mapping_needs(struct fs *fs, uint64_t ino, uint64_t owner);

/* The kernel writes a mapped page back. -EIO: the claim was lost. */
errint_t mapping_write_back(struct handle *h);
/* This node is a member again, and has no dirty page from before that another node has changed.
 * If it has lost its claim without having stored, the next store takes a new one. */
void mapping_rejoined(struct node *n);
/* The claim as an array of one struct range, if it may come back (reclaim.h); else NULL. */
GArray *mapping_reclaimable(struct fs *fs, uint64_t ino);
bool mapping_has_foreign_locker(struct fs *fs, uint64_t ino); /* a record lock of another node */
void mapping_forfeit(struct fs *fs, uint64_t ino); /* it will not; the state's lock may be held */
/* A page could not be written back, so the shared memory has gone back to an older content.
 * Programs cannot notice that: the claim is forfeited, and the holders of locks on the file are
 * fenced. */
void mapping_lost_stores(struct node *n);
/* Whether stores are accepted, and kept, while the node is away. The kernel cannot keep a page
 * whose write-back fails, and the claim is likely to come back. The node's lock is held. */
static inline bool mapping_keeps_stores(const struct mapping *m) {
        return m->stored && !m->announcing && !m->forfeited;
}
/* Other nodes may not know yet that this one has stored. */
bool mapping_is_announcing(struct node *n);
/* -EBUSY: another node has stored through a mapping. */
errint_t mapping_check_write(struct node *n);
/* Makes a write fail with -EBUSY if another node begins to store before it is sent or applied. */
void mapping_guard_write(struct flight *f);
/* For record locks. -ENOLCK: likewise, or this node has stored and lost the claim. */
errint_t mapping_check_lock(struct fs *fs, uint64_t ino);
/* The same, and -ENOLCK for an owner that has locked another such file. */
errint_t mapping_check_setlk(struct handle *h, uint64_t owner);
/* This node has stored and lost the claim. */
bool mapping_is_lost(struct node *n);
/* A record lock was released. */
void mapping_unlocked(struct node *n);
/* Answers a write through a direct handle, once the page cache cannot show the old bytes. */
void mapping_reply_direct_write(struct node *n, size_t written, struct fs_reply *r);
/* A handle's part in all this, for a successor daemon that keeps this node's locks. Load it into a
 * new handle. */
uint8_t mapping_save(const struct handle *h);
void mapping_load(struct handle *h, uint8_t saved);
/* Another node's operation, or the end of a member, was applied. */
void mapping_changed(struct fs *fs, const struct change_set *changes);
