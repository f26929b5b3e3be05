/* repo.h: the directory of a backup repository: its format marker, its lock, and files that appear
 * in it whole or not at all. docs/internals/format.md has the layout.
 *
 * A function of this library that fails leaves one line for the user in repo_error(), unless its
 * header says otherwise. One thread per repository. */
#pragma once

#include "base/resolve.h"
#include "base/sha256.h"

#define REPO_VERSION 1u

#define REPO_PRUNED_MEANWHILE "if another machine was pruning, run this command again"

enum repo_sync { REPO_SYNC_NONE, REPO_SYNC_FILESYSTEM, REPO_SYNC_FILE };

/* The SHA-256 that names a chunk or a backup. */
struct repo_id {
        uint8_t bytes[SHA256_SIZE];
};
#define REPO_ID_TEXT (2 * SHA256_SIZE + 1)
struct repo_id repo_id_of(const void *p, size_t n);
const char *repo_id_text(const struct repo_id *id, char buf[REPO_ID_TEXT]);
bool repo_id_parse(const char *text, size_t len, struct repo_id *ret);
/* For hash tables whose keys point to an id. */
unsigned repo_id_hash(const void *id);
int repo_id_equal(const void *a, const void *b);

/* Each may be NULL. */
struct repo_hooks {
        bool (*interrupted)(void);
        void (*warn)(void *ctx, const char *text);
        void (*progress)(uint64_t done);
        /* The filesystem keeps a new repository open to others. False ends repo_init with
         * -ECANCELED, and no line. */
        bool (*accepts_open)(void *ctx, int directory);
        void *ctx;
        struct resolve_guard guard; /* of the way to the repository */
};

struct repo;
struct repo *repo_new(const char *path, const struct repo_hooks *hooks); /* touches nothing */
void repo_free(struct repo *r);
DEFINE_FREEP(repo_free, struct repo)

errint_t repo_init(struct repo *r); /* in a directory that is missing or empty */
/* Waits for the lock and holds it until repo_free. Only pruning needs it exclusively. */
errint_t repo_open(struct repo *r, bool exclusive);
/* Without the lock, so files may vanish while they are read. It writes nothing. */
errint_t repo_open_unlocked(struct repo *r);

const char *repo_error(const struct repo *r);
errint_t repo_fail(struct repo *r, errint_t error, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* The usual line for a system call that failed on a name in the repository. */
errint_t repo_fail_at(struct repo *r, errint_t error, const char *verb, const char *name);
void repo_warn(struct repo *r, const char *text);
errint_t repo_check_interrupt(struct repo *r); /* -EINTR */
void repo_progress(struct repo *r, uint64_t done);

/* --- files, by their names below the repository --- */

int repo_fd(const struct repo *r);
/* Opens the directory that holds the file; *ret_base points into name. Returns -errno and leaves no
 * line. In a repository that others may write, no symlink is followed. */
int repo_parent(const struct repo *r, const char *name, const char **ret_base);
/* malloc'ed. -EFBIG: longer than max. Leaves no line. */
errint_t repo_read(struct repo *r, const char *name, size_t max, uint8_t **ret, size_t *ret_len);

enum {
        REPO_PUT_FSYNC = 1,  /* before the file gets its name */
        REPO_PUT_SYNCFS = 2, /* likewise, with all else that was written */
        /* Without it, an existing file is -EEXIST, which leaves no line. It implies FSYNC: the old
         * file may be one that a synced backup relies on. */
        REPO_PUT_REPLACE = 4,
};
/* Makes the parent directory if it is missing. */
errint_t repo_put(struct repo *r, const char *name, const void *p, size_t n, unsigned flags);
/* The same, but `check` runs when the file is complete in tmp/. Its error ends the call. */
errint_t repo_put_checked(struct repo *r, const char *name, const void *p, size_t n, unsigned flags,
                          errint_t (*check)(struct repo *r, const void *ctx), const void *ctx);
/* These two leave no line. The check opens the file, since stat(2) may be answered from a cache. */
errint_t repo_check_exists(const struct repo *r, const char *name);
errint_t repo_make_directory(const struct repo *r, const char *name); /* unless it exists */
errint_t repo_fsync(struct repo *r, const char *name);                /* a file or a directory */
errint_t repo_syncfs(struct repo *r);

/* Each name but "." and "..". A missing directory is empty. An error of fn ends the listing. */
typedef errint_t (*repo_entry_fn)(void *ctx, const char *dir, const char *name, uint64_t ino);
errint_t repo_each_entry(struct repo *r, const char *dir, repo_entry_fn fn, void *ctx);
