/* members.h: the content of .members. Its version moves whenever a reader would see a difference.
 * Any thread. */
#pragma once

#include "admin/cluster.h"
#include "peers.h"

struct members;

/* Borrows all arguments. */
struct members *members_new(const char *self, const struct cluster *cluster, struct peers *peers,
                            struct status *status);
void members_free(struct members *m);
uint64_t members_version(struct members *m, bool quorate);
void members_json(struct members *m, bool quorate, struct enc *out);
