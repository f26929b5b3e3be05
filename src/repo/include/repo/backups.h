/* backups.h: the backups of a repository, each an index file named by its own SHA-256.
 *
 * An index is *confirmed* if its chunks were on disk before it got its name. An unconfirmed one may
 * have outlived its chunks in a power cut, so it counts only once they have all been read. */
#pragma once

#include "repo/chunks.h"
#include "repo/index.h"

#define BACKUP_SHORT_ID 8
#define BACKUP_PATH     (sizeof("backups/.unconfirmed") + REPO_ID_TEXT)

/* Reasons to doubt that a backup is what its date suggests (repo/ranking.h). */
enum backup_mark { MARK_STALE, MARK_BEHIND, MARK_EMPTY, MARK_FUTURE, BACKUP_MARKS };

struct backup {
        struct repo_id id;
        char name[REPO_ID_TEXT]; /* the id as text */
        bool confirmed;
        errint_t error; /* why the index cannot be read; then info has only the file's time */
        struct index_info info;
        unsigned marks; /* a bit for each */
};

/* Every index file as a struct backup, oldest first, with its marks. */
errint_t backups_list(struct repo *r, GArray **ret);
static inline struct backup *backup_at(GArray *backups, size_t i) {
        return &g_array_index(backups, struct backup, i);
}
/* False for an unreadable index, and for an unconfirmed one that lacks a chunk. */
bool backup_is_whole(struct chunks *c, const struct backup *b);
/* Likewise, but also false for a confirmed one whose chunk files are not all there. */
bool backup_has_its_chunks(struct chunks *c, const struct backup *b);
/* By its name, the beginning of an id, or "latest": the best that is whole (repo/ranking.h). Warns
 * if that one has a mark, if a newer one was passed over, or if there are other trees. -ENOTUNIQ,
 * with a list of the candidates, if another one may be meant. */
errint_t backups_find(struct chunks *c, GArray *backups, const char *name, struct backup **ret);
/* -EEXIST if a backup has that name. */
errint_t backups_check_name_free(struct repo *r, GArray *backups, const char *name);
/* For a backup that was just made: sets its marks, and warns unless "latest" now gives its state.
 */
void backup_review(struct chunks *c, struct backup *made);

const char *backup_path(const struct backup *b, char buf[BACKUP_PATH]);
errint_t backup_load(struct repo *r, const struct backup *b, struct index **ret);
/* For an unconfirmed backup that is not whole. */
void backup_warn_skipped(struct repo *r, const struct backup *b);
void backup_warn_marks(struct repo *r, const struct backup *b); /* a line for each */
/* Leaves the line for b->error. */
errint_t backup_fail(struct repo *r, const struct backup *b);

/* Syncs the chunks as their level demands, then adds the index. whole: all its chunks were put;
 * then it fails if one of them is gone. */
errint_t backup_publish(struct chunks *c, const void *index, size_t n, bool whole,
                        struct repo_id *ret);
/* For a whole backup, after repo_syncfs. */
errint_t backup_confirm(struct repo *r, struct backup *b);
