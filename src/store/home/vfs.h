/* vfs.h (private to store): an SQLite VFS over disk.h, so that whatever disk stands below the log and the content file stands below
 * SQLite too, and its bytes and flushes are counted (METRIC_HOME_BYTES, METRIC_HOME_FLUSHES).
 *
 * One VFS per store, registered under a name of its own, for one connection. It takes the lock of the database file itself (disk_lock)
 * when the file is opened; SQLite's own locks are no-ops, there is no shared memory. xSync is fdatasync; the directory is flushed with
 * the first sync of a file that was created.
 *
 * Frozen, nothing reaches the disk any more: writes stay in memory, over what the disk has. That is how a database is opened for
 * reading only although its journal is hot: SQLite rolls back into memory.
 *
 * Threads: as the connection. */
#pragma once

#include "base/metrics.h"
#include "store/disk.h"

#define VFS_MAGIC "SQLite format 3"

struct vfs;
struct vfs *vfs_new(struct disk *disk, struct metrics *metrics, bool frozen);
void vfs_free(struct vfs *v); /* after the connection is closed */
const char *vfs_name(const struct vfs *v);
void vfs_freeze(struct vfs *v);
void vfs_thaw(struct vfs *v); /* while no connection is open: undoes vfs_freeze, and forgets what was written since */
void vfs_keep(struct vfs *v); /* the database is closed and opened again: its lock is not let go in between */
struct disk_file *vfs_take_kept(struct vfs *v); /* in place of opening it again; the caller closes it */
/* Told of every read, with its bytes; NULL: of none. */
typedef void (*vfs_read_fn)(void *ctx, uint64_t bytes);
void vfs_watch(struct vfs *v, vfs_read_fn fn, void *ctx);
/* While on, the first page of the database is read as it was first read or last written. Without it SQLite reads no other. */
void vfs_recall_first_page(struct vfs *v, bool on);
/* Corrects what SQLite demands of the first 24 bytes of a database. True: something was wrong. */
bool vfs_mend_header(uint8_t *head);
void vfs_overlook_header(struct vfs *v); /* for rescue: SQLite reads the corrected header */
/* The size of the database file as SQLite has last seen or made it. Any thread. */
uint64_t vfs_database_size(const struct vfs *v);
uint64_t vfs_take_growth(struct vfs *v); /* of that file, as SQLite has last announced it since the last call */
struct sqlite3;
struct disk_file *vfs_database_file(struct sqlite3 *db); /* borrowed; NULL while it is frozen */
struct vfs_guard {
        /* Called just before a transaction first writes to the database. An error fails that write. If it bars openers, that ends
         * when all pages are written. */
        errint_t (*before)(void *ctx, struct disk_file *database, bool yields);
        /* Called before the next flush or close of the database. An error fails that flush. */
        errint_t (*after)(void *ctx);
        void *ctx;
};
void vfs_guard(struct vfs *v, const struct vfs_guard *guard);
void vfs_pass_guard(struct vfs *v, bool on); /* while on, it is not called */
/* Until it is called with NULL, writes to the database are dropped, and only searched for the needle. */
struct vfs_search {
        uint64_t needle;
        uint64_t offset; /* in the file, where it would have been written; 0: not found */
};
void vfs_search(struct vfs *v, struct vfs_search *search);
/* The guard's `yields`, for the next write to the database. */
void vfs_yield_to_readers(struct vfs *v, bool on);
/* While on, adjacent writes to the database become one, at the latest before a read or a flush. ZFS copies short writes to its intent
 * log, and so writes them twice. Turn it off after the commit; what a failed one has left is dropped. */
void vfs_gather(struct vfs *v, bool on);
/* Another connection trusts its cache while this counter stays, and an exclusive one raises it only with the first page. It costs a
 * page, so it is done only if disk_may_be_cached. SQLite must not have that page in its own cache. */
void vfs_raise_change_counter(struct sqlite3 *db);
/* The first error that the disk answered since the last call; 0 for none. SQLite's own codes say less. */
errint_t vfs_take_error(struct vfs *v);
