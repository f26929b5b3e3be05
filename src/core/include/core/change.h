/* change.h: what one apply changed. The change set alone drives the store, kernel invalidation, the event feed and metrics.
 *
 * A set owns its items and the names in them; it is reused (change_set_reset keeps the memory). An operation that was refused or
 * that changed nothing leaves it empty. Order: as the change happened; an ENTRY_ADD of a new inode comes after its INODE_NEW. */
#pragma once

#include "core/attr.h"
#include "core/versions.h"
#include "core/blob.h"

enum change_kind {
        CHANGE_INODE_NEW = 1, /* ino; parent and name if it was renamed from a temporary name that only its node had */
        CHANGE_ATTR = 2,      /* ino: mode, owner, times, nlink */
        CHANGE_CONTENT = 3,   /* ino, offset, length (length UINT64_MAX: to the end), whole: no byte of the old version remains */
        CHANGE_XATTR = 4,     /* ino */
        CHANGE_INODE_GONE = 5, /* ino: last name gone (a pinned inode lives on, locally, as an orphan) */
        CHANGE_ENTRY_ADD = 6, /* parent, name, ino */
        CHANGE_ENTRY_DEL = 7, /* parent, name, ino */
        CHANGE_SETTING = 8,   /* name */
        CHANGE_LOG = 9        /* the cluster log: its newest entry is new or counted again */
};
struct change {
        enum change_kind kind;
        uint64_t ino, parent;
        uint64_t offset, length;
        uint64_t size;    /* of ino's content (a symlink's: its target), after the change */
        const char *name; /* name_len bytes, zero-terminated for convenience */
        uint16_t name_len;
        bool whole;
        bool grows; /* the content is longer than before */
        bool is_dir, is_symlink;
        bool rights;      /* ATTR: the mode, the owner, the group or the access ACL is another */
        bool new_owner;   /* and the owner was: */
        uint32_t former_uid;
        bool forced;      /* by a rule: the origin's kernel does not expect it */
        bool was_written, had_attributes_set; /* INODE_NEW: by its creator, before it was published */
        bool renews_lock; /* ino is a lock directory, taken or renewed by this operation */
};
/* What happened to a lock or a wait without its holder's asking right now (core/lock.h). */
enum lock_event_kind {
        LOCK_GRANTED = 1, /* the wait `number` has become a lock */
        LOCK_LOST = 2     /* a lock (number 0) or the wait `number` is gone: its member or the lease's time is */
};
struct lock_event {
        enum lock_event_kind kind;
        bool flock;
        uint32_t node;
        uint64_t incarnation, number, owner;
        uint64_t ino;   /* 0: a lease */
        uint64_t token; /* of a lease */
};
/* What a transaction did to one path. A path that becomes a directory, or ceases to be one, has two steps: REMOVE and CREATE. Removals
 * come first, deepest first; then the rest, parents first. A later step may remove an inode whose attributes a step changed. */
enum change_step_kind {
        STEP_CREATE = 1,
        STEP_REMOVE = 2,
        STEP_REPLACE = 3, /* the name leads to another inode; neither is a directory */
        STEP_UPDATE = 4,  /* mode, owner, mtime or xattrs of the same inode */
};
struct change_step {
        enum change_step_kind kind;
        size_t first, n; /* its items */
        const char *path;
        uint64_t ino;    /* at the path now; 0: none */
        uint32_t mode;   /* of that inode */
        bool revokes;    /* see TXN_REVOKE */
        /* What the path was; all zeros for CREATE. The set owns content and xattrs. */
        struct attr old;
        struct blob *old_content;
        uint8_t *old_xattrs;
        size_t old_xattrs_len;
        /* Where the payload has the new content; stored_len 0: nowhere. It is compressed if that is less than its size. */
        size_t stored_at, stored_len;
};
struct change_set {
        struct change *items;
        size_t n;
        struct lock_event *locks;
        size_t n_locks;
        struct change_step *steps; /* of a transaction; they cover all items, in order */
        size_t n_steps;
        bool only_lock_directories; /* it has items, and they only take, renew or release those */
        uint32_t origin; /* the node whose operation it was */
        const char *limit; /* the setting that refused the operation, or NULL */
        uint64_t locked; /* the inode on which its own request has got a lock, or 0 */
        uint64_t refused_claim; /* the inode whose mapping claim it did not get, or 0 */
        struct version_list versions; /* for the history; the store empties it */
        /* private */
        size_t cap_, cap_locks_, cap_steps_;
        void *names_;
};
void change_set_init(struct change_set *s);
void change_set_done(struct change_set *s);
void change_set_reset(struct change_set *s);
/* A set in parts, each as small as the set of an ordinary operation: a transaction's steps, else the set itself. A part is a view: it
 * is neither changed nor freed. */
size_t change_set_parts(const struct change_set *s);
struct change_set change_set_part(const struct change_set *s, size_t i);
/* For tree.c and lock.c alone. */
void change_set_lock(struct change_set *s, const struct lock_event *event);
struct change *change_set_add(struct change_set *s, enum change_kind kind, uint64_t ino);
void change_set_step(struct change_set *s, const struct change_step *step); /* copies the path; takes content and xattrs */
void change_set_name(struct change_set *s, struct change *c, const char *name, size_t len);
