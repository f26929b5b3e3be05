/* page_merge.h: keeps a page that is written back from undoing another node's write.
 *
 * When notified of a change, the kernel first writes back its dirty pages, whole and without that
 * change. Bytes that were not stored to are therefore taken from the current content.
 *
 * Until all nodes know that the file is mapped, their writes may still be under way. Meanwhile
 * only the bytes that differ are written, so that the order of the two operations does not matter.
 *
 * Private to fs. Any thread, with no lock held. */
#pragma once

#include "base/base.h"

struct gather_args;
struct node;

/* node_change for pages that the kernel writes back. */
errint_t page_merge_write(struct node *n, const struct gather_args *pages);
