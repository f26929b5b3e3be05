/* page_merge.h: keeps a page that is written back from undoing another node's write.
 *
 * When it hears of a change, the kernel first writes back its dirty pages, whole and without that
 * change. Bytes that were not stored to are therefore taken from the current content.
 *
 * Private to fs. Any thread, with no lock held. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct node;

/* A malloc'ed copy of the pages with the change merged in; NULL if no change is pending. */
uint8_t *page_merge(struct node *n, uint64_t offset, const void *pages, size_t len);
