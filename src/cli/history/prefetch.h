/* prefetch.h (private to session.c): gets many small contents in one request.
 *
 * It only saves requests. Whatever it does not have, for any reason, is asked for by itself, and
 * that request reports the error. */
#pragma once

#include "session.h"

struct prefetch *prefetch_new(void);
void prefetch_free(struct prefetch *p);
void prefetch_expect(struct prefetch *p, const char *path, const struct side *side);
/* The content, or NULL. If it was expected, this also gets those that were expected after it. `top`
 * is a path at or above all of them. */
struct blob *prefetch_take(struct prefetch *p, const struct cli *cli, const char *top,
                           const struct path_state *state);
