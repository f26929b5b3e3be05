/* extract_walk.h (private to extract): opens the directories of members. No path leads through a
 * symlink, and a directory must still be the inode that was made. Paths begin with a slash, which
 * stands for the top. */
#pragma once

#include "repo/inode_writer.h"

#include <glib.h>

struct extract_walk {
        int top;         /* borrowed */
        GHashTable *ids; /* path -> struct inode_id; the caller adds what it has made */
        int latest;      /* the directory at latest_path, or negative */
        char *latest_path;
};

struct extract_walk extract_walk_new(void); /* without a top */
void extract_walk_done(struct extract_walk *w);

const char *extract_last_name(const char *path);
struct inode_id extract_walk_id(const struct extract_walk *w, const char *path); /* or INODE_ANY */
/* Returns a descriptor of the directory that holds the path, or -errno. */
int extract_walk_to_parent(const struct extract_walk *w, const char *path, bool create);
/* The same, but the latest directory serves again. */
int extract_walk_again(struct extract_walk *w, const char *path, bool create);
/* The mount reports a unique rule as EEXIST. That becomes ENOTUNIQ if the name is not here. */
errint_t extract_creation_error(int directory, const char *name, errint_t r);
