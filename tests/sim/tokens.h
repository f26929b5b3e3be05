/* tokens.h: with --tokens, every node takes short leases as `coterie lock` does: it learns the
 * token after a barrier. That token must be above all that the synced members had learned, also
 * where they come from another side of a split. */
#pragma once

#include "node.h"

struct tokens *tokens_start(struct sim *s); /* the caller frees it with free(3) */
