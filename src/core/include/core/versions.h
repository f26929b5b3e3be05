/* versions.h: the paths that an operation changed, and what each of them was before.
 *
 * Apply fills one list per change set while history is on, and the store keeps it as the node's
 * history (store/history.h). Nothing here is replicated or digested. A change of times or of the
 * link count alone makes no version. Pure. */
#pragma once

#include "core/blob.h"
#include "core/timestamp.h"

struct grant_stamps;
struct moved_paths;
struct settings;
struct tree;

/* What happened to a path. These values are stored. */
enum {
        VERSION_CREATED = 1 << 0,
        VERSION_DELETED = 1 << 1,
        VERSION_REPLACED = 1 << 2, /* by another inode */
        VERSION_CONTENT = 1 << 3,
        VERSION_MODE = 1 << 4,
        VERSION_OWNER = 1 << 5,
        VERSION_XATTRS = 1 << 6,
        VERSION_MOVED_IN = 1 << 7,   /* from the other path */
        VERSION_MOVED_OUT = 1 << 8,  /* to the other path */
        VERSION_TOO_DEEP = 1 << 9,   /* a path below it that is longer than LIMIT_PATH changed */
        VERSION_CAUGHT_UP = 1 << 10, /* while this node was away; the author is unknown */
        VERSION_ALL = (1 << 11) - 1,
};

struct path_state {
        uint32_t mode; /* 0: the path does not exist, and the rest is zero */
        uint32_t uid, gid, rdev, nlink;
        struct timestamp mtime;
        uint64_t ino;
        uint64_t size, check;  /* of the content or link target; see version_check */
        const uint8_t *xattrs; /* as tree_xattrs_encode gives */
        size_t xattrs_len;
};

struct version_item {
        char *path;
        const char *other; /* of a move; else NULL */
        unsigned what;
        bool of_directory; /* the path was one, or is one now */
        struct path_state was;
        struct blob *content; /* that it had */
        struct blob *after;   /* of the inode was.ino now, under any name; NULL: empty or gone */
        uint64_t ino_now;     /* that has the path; 0: none */
        /* private */
        size_t order_;
        bool placeholder_;
};

/* Sorted by path. All zeros is an empty list; it owns everything that its items point to. */
struct version_list {
        struct version_item *items;
        size_t n, cap;
        struct moved_paths *moved; /* more items, if a large directory was renamed */
        /* If they may have changed (core/delegation.h). This is filled even while history is off.
         */
        struct grant_stamps *grants;
};
void version_list_done(struct version_list *l);

bool versions_enabled(const struct settings *s);
uint64_t version_check(const struct blob *content); /* half of its digest; 0 if it is empty */
bool path_state_equal(const struct path_state *a,
                      const struct path_state *b); /* ignores ino, nlink and mtime */
unsigned version_what(const struct path_state *was, const struct path_state *now); /* no moves */
/* An mtime close to near_sec takes little room. The result points into the input. */
void history_state_encode(const struct path_state *s, int64_t near_sec, struct enc *e);
struct path_state history_state_decode(struct dec *d, int64_t near_sec);
/* `path` is absolute within the tree. The xattrs are valid until the next apply. */
void tree_path_state(const struct tree *t, const char *path, struct path_state *ret);
/* The items of a change from one whole tree to another. Unless `lost_ino` is 0, the inode numbers
 * from there on may be those of other files in `now`. */
void versions_between(const struct tree *old, const struct tree *now, uint64_t lost_ino,
                      struct version_list *ret);
