/* writers.h: tracks whether the last changes of a file came from a writer that still has it open,
 * and tells the nodes that ask (core/close_notice.h).
 *
 * As with IN_CLOSE_WRITE, the release of any writable handle finishes the changes made before it.
 * Private to fs. Any thread. */
#pragma once

#include <stdint.h>

struct handle;
struct node;

/* Part of a node, protected by its lock. */
struct writers {
        unsigned handles; /* writable ones */
        bool unfinished;  /* content was sent since the last release */
        uint64_t since;   /* if so, it all comes after this position */
        bool asked;       /* another node waits for the next release */
};

/* The node's lock is held for these two. */
void writers_count(struct handle *h, int delta);
/* Content is about to be sent. The state's lock is held as well. */
void writers_sending(struct node *n);

/* No lock held. Finishes the changes once all that was sent is stable. */
void writers_released(struct handle *h);
