/* paths.h: what one side of a fork did to each path, found by replaying the recorded operations on
 * the reference tree. Uses none of the product's code for lineages and forks. */
#pragma once

#include "history.h"

struct path_facts {
        uint64_t ino;       /* 0: the path does not exist */
        uint64_t signature; /* of type, mode, owner and content; 0: the path does not exist */
};

struct path_fate {
        struct path_facts at_fork, now;
        GPtrArray *changes; /* the records after the fork that changed it, oldest first */
        uint64_t scan;      /* private: the last scan that saw the path */
};

/* Both map each path that has existed on that side since the fork to its struct path_fate. */
struct path_sides {
        GHashTable *loser, *winner; /* `changes` is filled for the loser only */
        GHashTable *entries;        /* private: "directory inode/name" -> path_fate, at the fork */
};
struct path_sides paths_compare(const struct sim *s, struct record *fork, struct record *loser,
                                struct record *winner);
void paths_done(struct path_sides *p);

struct path_facts paths_state(GHashTable *side, const char *path);
/* Whether the winner's entry for this path was made after the fork. */
bool paths_placed_by_winner(const struct path_sides *p, const char *path);
/* Whether the loser did nothing to an existing path but move a directory above it, to where the
 * winner has that directory too. */
bool paths_only_carried(const struct path_sides *p, const char *path);
uint64_t paths_item_signature(const struct discarded_item *item);
struct reftree *paths_empty_tree(const struct sim *s); /* what this cluster began with */
