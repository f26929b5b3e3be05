/* owners.h: the names of user and group ids, as one machine knew them. One thread. */
#pragma once

#include "base/codec.h"

#define OWNER_NAME_MAX 255u

struct owners;
struct owners *owners_new(void);
void owners_free(struct owners *o);
DEFINE_FREEP(owners_free, struct owners)

/* Asks this machine once for each id, and keeps the answer. NULL: it has no name. */
const char *owners_learn(struct owners *o, bool group, uint32_t id);
/* The id that this machine has for the name that was kept for `id`; without one, `id`. */
uint32_t owners_translate(struct owners *o, bool group, uint32_t id);
size_t owners_count(const struct owners *o); /* of ids that have a name */

/* docs/internals/format.md has the bytes. Decoding fails `d` if they are malformed. */
void owners_encode(const struct owners *o, struct enc *e);
void owners_decode(struct owners *o, struct dec *d);
