/* replay.h: raising inotify(7) events here for what other nodes did.
 *
 * The kernel raises an event for each call on the mount that succeeds, and for nothing else. So a process of our own, the caller, makes
 * the call once more, and here it is answered without doing anything: whatever that process asks to change is never carried out. While a
 * replay is under way the names it is about have a face for the caller alone:
 * - a name that is to appear is shown to be missing, and what is then created is a decoy: an inode that exists for the caller only;
 * - a name that has gone is shown as a decoy, which is then removed or renamed;
 * - the inode itself, where somebody watches it: for one that has gone for good, or moves;
 * - a directory itself under a name that the tree does not have, where it then stays: it is parked;
 * - a removed inode, without links, also if only the kernel still has it.
 * Decoys have no links and no time to live: the kernel forgets them as soon as the caller lets go, and everybody else who comes by the
 * name asks again and is told the truth. No attribute, page or count of a real inode is touched.
 *
 * A name that the kernel has cached would be dropped from its cache on the way, and with it mounts below, and working directories and open
 * files would have no path any more. So it is expired first, which drops what nobody uses, and expired again, which tells whether it is
 * still there: then it is in use and nothing is replayed. What is asked for by others after that is noticed until the caller holds the
 * directory's lock; then the caller is told to try again. Before Linux 6.18 the kernel cannot drop only what nobody uses: there a
 * cached directory or an open file counts as in use, and any other name is dropped.
 *
 * Threads: one replays at a time; begin may wait for a directory's lock, which a local operation holds until it is answered. */
#pragma once

#include "core/limits.h"
#include "fuse/fuse.h"

#include <sys/types.h>

#define REPLAY_NAMES 2u
#define REPLAY_CALLER_NAME "mount-herald" /* of its process; no part of it is the daemon's, as the guardian's */

enum replay_face { REPLAY_MISSING, REPLAY_FILE, REPLAY_DIR, REPLAY_INODE, REPLAY_PARKED, REPLAY_REMOVED_FILE, REPLAY_REMOVED_DIR };
struct replay_name {
        uint64_t dir;
        const char *name;
        size_t len;
        enum replay_face face;
        uint64_t ino; /* from REPLAY_INODE on */
        uint64_t seq; /* of the change, if it moves a directory */
};

/* Who replays: a process with one thread, by its number. 0: nobody. Either it is our child, and this is cleared before it is waited for, so that the number
 * cannot become another's; or pidfd stands for it, which stays open until this is cleared: a request that bears the number of a process that has ended is
 * another's, for nobody ends before his requests are answered. pidfd is -1 for none. */
void fuse_replay_caller(struct fuse_edge *e, pid_t pid, int pidfd);
/* patient: names that others keep asking for all the time are taken as unused unless they are directories or open. -EBUSY: *ret_busy is in use;
 * -ESHUTDOWN: the mount is going. */
errint_t fuse_replay_begin(struct fuse_edge *e, const struct replay_name *names, size_t n, bool patient, size_t *ret_busy);
/* 0: what the caller asked for was answered; -EAGAIN: a name was looked at meanwhile, try again; -ECANCELED: it never asked, or for something
 * else. */
errint_t fuse_replay_end(struct fuse_edge *e);
/* The caller is about to open this file only to break its leases, and is refused once the kernel has done that. 0: it has finished. */
void fuse_replay_breaking(struct fuse_edge *e, uint64_t ino);
/* While replays are enabled, the names of a directory that another node has moved stay as they are, and path walks wait, until
 * fuse_replay_reached says that the moves up to its `seq` were replayed or given up. So the kernel moves it with its mounts. */
void fuse_replay_enable(struct fuse_edge *e, bool enabled);
void fuse_replay_reached(struct fuse_edge *e, uint64_t seq);
/* Where the kernel has a directory whose move waits for its replay, or for the reply to a local rename. False: none does. */
bool fuse_replay_old_name(struct fuse_edge *e, uint64_t ino, uint64_t *ret_dir, char ret_name[LIMIT_NAME + 1]);
uint64_t fuse_replay_path_version(struct fuse_edge *e); /* changes when a rename in this kernel may have changed a directory's path */
/* The caller has found the directory `ino` under this name, so the kernel has it nowhere else. `stamp`: from before the call. */
uint64_t fuse_replay_stamp(struct fuse_edge *e);
void fuse_replay_placed(struct fuse_edge *e, uint64_t ino, uint64_t dir, const char *name, uint64_t stamp);
/* Invalidates the name of a parked directory that was removed. */
void fuse_replay_drop(struct fuse_edge *e, uint64_t dir, const char *name);
/* Whether this kernel's own change moves such a directory. The replays would take it back, so that change must be replayed after them. */
bool fuse_replay_is_overtaken(struct fuse_edge *e, const struct change_set *changes);
struct fs *fuse_edge_fs(const struct fuse_edge *e);
uint32_t fuse_edge_device(const struct fuse_edge *e); /* as fdinfo's sdev: major << 20 | minor */
