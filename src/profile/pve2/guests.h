/* guests.h: the index of the files nodes/NODE/{qemu-server,lxc,openvz}/ID.conf, with a version for
 * each and one for the whole list. Guarded by the state's lock, like counters.h. */
#pragma once

#include "core/tree.h"
#include "request.h"

struct guests;

struct guests *guests_new(const struct tree *t);
void guests_free(struct guests *g);
void guests_update(struct guests *g, const struct tree *t, const struct change_set *changes);
void guests_replaced(struct guests *g,
                     const struct tree *t); /* by another tree: all versions move */

uint64_t guests_version(const struct guests *g);
void guests_json(const struct guests *g, struct enc *out); /* .vmlist */
/* -ENOENT: no such guest; -EIO: its file is empty. */
errint_t guests_properties(const struct guests *g, const struct property_query *query,
                           struct enc *out);
