/* scrub.h: a running store verifies its own files, and writes them again from memory. Only for a
 * store from store_open_sqlite that is not read-only. scrub/repair.c has an overview. */
#pragma once

#include "store/store.h"

#define STORE_DAMAGE_MAX 512u

/* The state that the store keeps. `hold` is not nested, and `release` follows it soon. */
struct store_memory_access {
        const struct state *(*hold)(void *ctx);
        void (*release)(void *ctx);
        void *ctx;
};
/* Call once, before other threads use the store and before the functions below. From then on a
 * store that could not go on is damaged instead of failed. With `watch`, which needs
 * disk_system(), every barrier and checkpoint also checks that it wrote to the files that the
 * next start would open, and fails with -ESTALE if not. */
void store_enable_repair(struct store *s, const struct store_memory_access *memory, bool watch);

/* True: a barrier might fail that check. Cheap; any thread. */
bool store_files_changed(struct store *s);

struct scrub_request {
        /* Called after each read; it may sleep. False cancels. May be NULL. */
        bool (*pace)(void *ctx, uint64_t bytes);
        void *ctx;
        bool exclusive; /* checkpoints wait, instead of making it fail with -EAGAIN */
        /* It leaves out a large history. Memory has no better copy of that, so nothing is lost by
         * finding its damage later. */
        bool quick;
};
struct scrub_findings {
        bool partial;                  /* the history was left out */
        uint64_t bytes;                /* read */
        uint64_t damaged_versions;     /* of the history; no repair can restore them */
        char damage[STORE_DAMAGE_MAX]; /* the first that a repair would mend; empty: none */
};
/* Reads the files from the device as the next start would, and writes nothing to them. Any thread
 * that does not hold the state. Damage is no error; the store remembers it. -EAGAIN: a checkpoint
 * came between. -ECANCELED. -ENOMEM and the like: nothing is known. */
errint_t store_verify(struct store *s, const struct scrub_request *request,
                      struct scrub_findings *ret);

struct scrub_expectation {
        struct hash128 digest;              /* of the state */
        struct store_memory_access *memory; /* has that state, whose contents are shared; or NULL */
};
/* The same for new files, which nobody writes to meanwhile. */
errint_t store_read_back(struct disk *disk, const char *path,
                         const struct scrub_expectation *expected, struct scrub_findings *ret);

/* True: it needs store_repair, and barriers and checkpoints fail until then. Any thread. */
bool store_is_damaged(struct store *s, char ret_damage[STORE_DAMAGE_MAX]);

/* Writes new files and puts them in the place of the old ones. Call it instead of a rescue
 * checkpoint, while the state does not change; success ends any trouble. After an error the store
 * stays damaged, and the call may be repeated. -EBUSY: another process uses a database at the
 * path. -ENOMEDIUM: its filesystem was unmounted. *ret_lost is raised by the number of old versions
 * that could not be carried over. *ret_findings is set once the new files have been read back. */
errint_t store_repair(struct store *s, uint64_t *ret_lost, struct scrub_findings *ret_findings);

/* These write sound files anew in the same way, so that they hold nothing but the state and the
 * history. Call them instead of a checkpoint, after one that has the `request` to forget.
 *
 * A draft does nearly all of the work, while operations go on. One of the other two must follow it.
 * store_erase adds what has changed since, or does all the work if there is no draft that fits. The
 * state must not change meanwhile. After an error the old files stay in use, unless the store is
 * damaged then. -EXDEV: one of them is a symlink or a mount. */
errint_t store_erase_draft(struct store *s, const char *request);
errint_t store_erase(struct store *s, const char *request);
void store_erase_discard(struct store *s);
/* Whether the files were written by store_erase for that request. Any thread,
 * and also for a read-only store; no I/O. */
bool store_is_erased(struct store *s, const char *request);
