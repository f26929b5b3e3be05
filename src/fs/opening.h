/* opening.h: distinguishes the truncation of open(O_TRUNC) from truncate(2).
 *
 * Both arrive as a SETATTR without a handle. The former directly follows an OPEN by the same
 * thread, and the close of that handle will send it. Nothing follows the latter. So each node
 * tracks its writable handles from OPEN to their first use. Every function takes the node's lock.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct handle;
struct node;

void opening_begin(struct handle *h);
/* The handle is written to, closed or released. */
void opening_end(struct handle *h);
/* The handle if thread `pid` may still be inside its open(2) of the file, once per open; else NULL.
 * It is not a reference. */
const struct handle *opening_take(struct node *n, int32_t pid);
