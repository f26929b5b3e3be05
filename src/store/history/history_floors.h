/* history_floors.h (private to store): since when each grant (core/delegation.h) has been in force.
 * Its user may see the states from that mark on. Where that is not known, the floor is the present.
 *
 * Stored as docs/internals/format.md says. Pure; the caller locks. */
#pragma once

#include "core/delegation.h"
#include "store/history.h"

struct history_floors;
struct history_floors *history_floors_new(void);
struct history_floors *history_floors_copy(const struct history_floors *f);
void history_floors_free(struct history_floors *f);

size_t history_floors_count(const struct history_floors *f);
bool history_floors_find(const struct history_floors *f, struct hash128 stamp,
                         struct history_mark *ret);
/* Keeps only the floors of these stamps, and gives `now` to those that had none. */
void history_floors_update(struct history_floors *f, const struct grant_stamps *stamps,
                           struct history_mark now);

/* `end` is the position up to which they hold. -ESTALE: it is another. -EBADMSG. */
void history_floors_encode(const struct history_floors *f, struct position end, struct enc *e);
errint_t history_floors_decode(const void *p, size_t n, struct position end,
                               struct history_floors **ret);
