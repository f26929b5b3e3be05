/* extractor.h: writes the members of an archive or a backup into a directory on any filesystem, one
 * at a time. No symlink in that directory is followed, and a member that fails leaves nothing
 * behind.
 *
 * A source goes through its members twice. First it gives each to extractor_review, and lets the
 * review pass (plan/review.h). Then it calls extractor_begin, extractor_add for each, and
 * extractor_finish. A member that cannot be written is named on standard error, and the others go
 * on. Main thread only. */
#pragma once

#include "plan/review.h"

enum extract_kind {
        /* Parents that it lacks are made. A signal ends the process, and removes the unfinished
         * file. On a full disk it goes on, as smaller files may fit. */
        EXTRACT_ARCHIVE,
        /* A file appears with all its content or not at all, and a directory loses the xattrs that
         * it did not have. Others than root get files of their own. A full disk ends it. */
        EXTRACT_BACKUP,
};

typedef errint_t (*extract_data_fn)(void *ctx, uint64_t offset, const void *p, size_t n);

struct extract_member {
        const char *path;     /* "/a/b", or "/" for the directory itself */
        const char *name;     /* in messages */
        struct txn_node node; /* without content; the nsec of a time may be UTIME_OMIT */
        uint64_t size;
        bool is_sparse;
        bool is_unusable;      /* the source has reported why */
        bool keeps_attributes; /* it is a directory that exists, and only holds other members */
        const char *link_to;   /* of a hard link: the path of an earlier member; else NULL */
        const char *target;    /* of a symlink */
        /* Gives a file's data in order, within its size. Returns the first error of `fn`, or
         * -ECANCELED for one of its own, which the source reports. */
        errint_t (*read)(void *ctx, extract_data_fn fn, void *fn_ctx);
        void *ctx;
};

struct extract_counts {
        uint64_t files, directories, symlinks, others;
        uint64_t links, file_links; /* further names; those of regular files */
        uint64_t data_bytes, bytes; /* of the files, without and with their holes */
        uint64_t problems;
};
void extract_count(struct extract_counts *c, const struct extract_member *m, uint64_t data_bytes);

struct extractor;
/* `below` is where the directory will be made below the review's top, as in "/a"; else "". Borrows
 * both. */
struct extractor *extractor_new(struct review *review, const char *below, enum extract_kind kind);
void extractor_free(struct extractor *x);

/* False: the member will be left out. */
bool extractor_review(struct extractor *x, const struct extract_member *m);

/* Borrows the directory. `is_new`: this process has just made it, so that it is private. */
void extractor_begin(struct extractor *x, int directory, bool is_new);
/* False: it has failed. A member that waits for a transaction can still fail later. */
bool extractor_add(struct extractor *x, const struct extract_member *m);
/* Writes what is waiting, and gives the directories their attributes. */
void extractor_finish(struct extractor *x);

/* Names a problem with a member, and counts it. */
void extractor_report(struct extractor *x, const char *name, const char *why);
const struct extract_counts *extractor_counts(const struct extractor *x);
/* The error that all further members would get, or 0. *ret_name is the member that got it. -EPERM:
 * it keeps its attributes, and has another owner, who could read what the source keeps private. */
errint_t extractor_failure(const struct extractor *x, const char **ret_name);
