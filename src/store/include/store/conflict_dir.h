/* conflict_dir.h: the directory PATH-conflicts and the version 2 records in it.
 *
 * The daemon adds files. `coterie conflicts` adds files too, and is alone in changing or removing
 * them, under conflict_dir_lock. The daemon never waits for that lock, because its holder may be
 * waiting for the mount. An object is a snapshot of the indexes, for one thread, and owns
 * everything it points to. */
#pragma once

#include "core/conflict_record.h"
#include "store/files.h"

#include <glib.h>

#define CONFLICT_FILE_SUFFIX ".paths"
#define CONFLICT_ID_SIZE     64u

struct conflict_file {
        char *name;
        errint_t error; /* why some or all of its records could not be read */
        GPtrArray *records;
};

struct stored_conflict {
        struct conflict_record record; /* without content; assign to `status`, then commit */
        const struct conflict_file *file;
        uint32_t index;
        enum conflict_status status_on_disk;
};

struct conflict_dir {
        char *path;
        int fd; /* -1 if the directory does not exist */
        bool locked;
        GPtrArray *files;     /* struct conflict_file */
        GPtrArray *records;   /* struct stored_conflict, by path, then oldest first */
        GHashTable *open;     /* path -> its open record, as of the last load */
        GHashTable *op_files; /* names of version 1 files that no record stands for */
};

/* Without `create`, a missing directory counts as empty. */
errint_t conflict_dir_open(const char *db, bool create, struct conflict_dir **ret);
void conflict_dir_free(struct conflict_dir *dir);
DEFINE_FREEP(conflict_dir_free, struct conflict_dir)
/* Held until the object is freed. -EWOULDBLOCK if another process has it. */
errint_t conflict_dir_lock(struct conflict_dir *dir);
/* Reads the indexes, invalidating earlier records. A bad file only sets its own `error`. */
errint_t conflict_dir_load(struct conflict_dir *dir);
/* The path's latest record with this status, or NULL. */
struct stored_conflict *conflict_dir_latest(const struct conflict_dir *dir, const char *path,
                                            enum conflict_status status);
/* A copy of the item with its content, for conflict_item_done. -EBADMSG if it is damaged. */
errint_t conflict_dir_read(const struct conflict_dir *dir, const struct stored_conflict *s,
                           struct discarded_item *ret);
/* Whether the path's latest record with this status is intact and has the state of `item`. */
bool conflict_dir_holds(const struct conflict_dir *dir, const struct discarded_item *item,
                        enum conflict_status status);
/* Makes changed statuses durable and frees the space of dropped records. Once per load. */
errint_t conflict_dir_commit(struct conflict_dir *dir);

/* Writes one file, all or nothing, with two flushes. A record whose `saved` is zero gets a tag and
 * a time after all loaded records. All get the first one's base. The snapshot does not change. */
errint_t conflict_dir_add(const struct conflict_dir *dir, const struct conflict_record *records,
                          size_t n);
/* Adds the items of the list that the directory does not hold yet. */
errint_t conflict_dir_save(const char *db, const struct discarded *list);

/* An empty array that owns its elements of type struct conflict_record. */
GArray *conflict_records_new(void);
/* EPOCH-SEQUENCE-TAG. Returns buf. */
const char *conflict_id(const struct conflict_record *r, char buf[CONFLICT_ID_SIZE]);
