/* grant_starts.h (private to store): since when each grant (core/delegation.h) has been in force.
 * Its user may see the states from that mark on. Where that is not known, the start is the present.
 *
 * Stored in the table history_floors, as docs/internals/format.md says. Pure; the caller locks. */
#pragma once

#include "core/delegation.h"
#include "store/history.h"

struct grant_starts;
struct grant_starts *grant_starts_new(void);
struct grant_starts *grant_starts_copy(const struct grant_starts *f);
void grant_starts_free(struct grant_starts *f);

size_t grant_starts_count(const struct grant_starts *f);
bool grant_starts_find(const struct grant_starts *f, struct hash128 stamp,
                       struct history_mark *ret);
/* Keeps only the starts of these stamps, and gives `now` to those that had none. */
void grant_starts_update(struct grant_starts *f, const struct grant_stamps *stamps,
                         struct history_mark now);

/* `end` is the position up to which they hold. -ESTALE: it is another. -EBADMSG. */
void grant_starts_encode(const struct grant_starts *f, struct position end, struct enc *e);
errint_t grant_starts_decode(const void *p, size_t n, struct position end,
                             struct grant_starts **ret);
