/* extract_batch.h (private to extract): collects members into one transaction.
 *
 * A transaction goes by path and bypasses the kernel. So it takes only members that come out
 * exactly as they would through the mount, and only below directories in which root alone can swap
 * names. The members have been shaped by the review. Main thread only. */
#pragma once

#include "extractor.h"

constexpr uint64_t EXTRACT_BATCH_FILE_BYTES = 256 * KIB;

/* Returns an O_PATH descriptor without following symlinks, or -errno. */
typedef int (*extract_open_fn)(void *ctx, const char *path);

struct extract_batch;
/* NULL unless the caller is root, and the directory is in the daemon's tree. */
struct extract_batch *extract_batch_new(const struct review *review, int directory,
                                        extract_open_fn open_path, void *ctx);
void extract_batch_free(struct extract_batch *b);

enum extract_admission {
        EXTRACT_ADMITTED,  /* call extract_batch_add, unless its content cannot be read */
        EXTRACT_REFUSED,   /* commit, and write it through the mount */
        EXTRACT_DIRECTORY, /* a directory that exists, so it need not wait for the batch */
};
enum extract_admission extract_batch_admit(struct extract_batch *b, const struct extract_member *m);
/* A directory starts out private. The node's content is borrowed until the commit. */
void extract_batch_add(struct extract_batch *b, const struct extract_member *m);
/* Gives an existing directory its attributes. False: that has to go through the mount. */
bool extract_batch_update(struct extract_batch *b, const struct extract_member *m);
bool extract_batch_is_full(const struct extract_batch *b);
/* Empties the batch. False: write its members through the mount, which tells what is wrong with
 * each. */
bool extract_batch_commit(struct extract_batch *b);
