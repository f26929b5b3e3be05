/* herald_leases.h: breaks the leases of fcntl(2) on files that have changed without this kernel.
 *
 * The holder of a lease, such as the kernel's NFS server with a delegation, trusts its copy until
 * the kernel breaks the lease. The kernel neither asks FUSE before it grants one, nor takes a
 * notification that ends one. But it begins a break when somebody opens the file for writing.
 *
 * A lease needs an open file. So the herald process tries to open each changed file that is open on
 * this node. It does not wait for the holder, and the daemon refuses the open, which therefore
 * raises no inotify event.
 *
 * Private to the herald. Its lock guards the list; herald_leases_break is for its thread. */
#pragma once

#include "core/change.h"

struct herald;
struct herald_leases;

struct herald_leases *herald_leases_new(struct herald *h);
void herald_leases_free(struct herald_leases *l);

/* With the herald's lock. Both set its `lost` if there is no room. */
void herald_leases_add(struct herald_leases *l, uint64_t ino, uint64_t seq);
void herald_leases_add_changes(struct herald_leases *l, const struct change_set *changes,
                               uint64_t seq);
/* With the lock. Sequence numbers begin to count in another history. */
void herald_leases_rebase(struct herald_leases *l);
/* With the lock. Whether herald_leases_break has something to do. */
bool herald_leases_are_due(const struct herald_leases *l, uint64_t seq);

bool herald_leases_are_pending(const struct herald_leases *l); /* any thread */
/* For the files that changed up to `seq`, of which the kernel's caches must have been told. */
void herald_leases_break(struct herald_leases *l, uint64_t seq);
/* For all open files, when changes were missed. */
void herald_leases_break_all(struct herald_leases *l);
