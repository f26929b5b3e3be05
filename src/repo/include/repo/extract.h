/* extract.h: restores a snapshot, or some of its paths, as files in a directory. Symbolic links in
 * that directory are never followed. A file appears with all its content or not at all. */
#pragma once

#include "base/resolve.h"
#include "repo/snapshot.h"

/* A path as the backup has it, with the owner that it will get. */
struct extract_path {
        const char *path;
        struct attr attr;
        const uint8_t *xattrs;
        size_t xattrs_len;
        bool is_written; /* else it is a directory that exists, and keeps its attributes */
};

struct extract_options {
        const char *directory;      /* made if it is missing */
        struct resolve_guard guard; /* of the way there */
        const char *const *paths;   /* in the tree, each with all below it */
        size_t n_paths;             /* 0: all */
        bool overwrite;             /* else an existing file ends it before anything is written */
        bool owner_names;           /* owners get the ids that their names have here */
        bool dry_run;               /* only lists and counts; reads no content */
        void (*listed)(const struct snapshot *s, size_t file, bool existed); /* may be NULL */
        bool (*skips)(void *filter, const char *path, bool is_directory);    /* may be NULL */
        void *filter;
        /* For a directory that exists, before the first change: gets that directory, and an array
         * of struct extract_path. False ends the restore with -ECANCELED. May be NULL. */
        bool (*approves)(void *ctx, int directory, const GArray *paths);
        /* A path could not be restored as it was, for a reason other than a bad chunk. */
        void (*problem)(void *ctx, const char *path, const char *what, errint_t error);
        void *ctx;
};

struct extract_counts {
        uint64_t files, directories, others, bytes;
        uint64_t lost; /* left out, or restored without attributes, because of a bad chunk */
        uint64_t problems;
};

errint_t extract(struct repo *r, struct snapshot *s, const struct extract_options *options,
                 struct extract_counts *ret);
