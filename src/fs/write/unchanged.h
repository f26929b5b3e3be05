/* unchanged.h: content changes that seem to change nothing.
 *
 * A file that is rewritten with the same bytes should cost no content on disk, and a truncation to
 * the present size should not cut off what another node appends while it is gathered. So both are
 * first sent *without their edit*, as a write that sets only the times. But this node's copy may be
 * behind, so that is only a guess. It is judged at the position of that write:
 *
 * - It was right if the file has the intended content there.
 * - For a truncation it was also right if the node was up to date when it looked (fs_standing).
 *
 * Otherwise, and if this node has not seen that position, the flight is sent again with its edit.
 * Nothing is answered before that, and the flights behind it wait.
 *
 * A position is final only once it is stable, so such a flight is never answered early. Where
 * members answer early, only large writes are worth that wait.
 *
 * Private to fs. Any thread, with the locks named below. */
#pragma once

#include "fs/fs.h"

struct content_flight;
struct node;

/* Part of a gather, and then of its flight. Under the node's lock. */
struct unchanged {
        enum {
                UNCHANGED_NO,    /* the edit is sent */
                UNCHANGED_GUESS, /* it is left out */
                UNCHANGED_RIGHT, /* rightly so, where the flight was applied */
                UNCHANGED_WRONG, /* it is sent after a guess */
        } state;
        uint64_t epoch; /* of a truncation: in which the node looked; 0: it is a write */
        uint64_t size;  /* of that truncation, which is in no edit */
};

static inline bool unchanged_omits(const struct unchanged *u) {
        return u->state == UNCHANGED_GUESS || u->state == UNCHANGED_RIGHT;
}

/* With the node's lock. The gather has no edit, and the file is truncated to the size that it has
 * here. False: that has to be gathered like any other truncation. */
bool unchanged_truncation(struct node *n, uint64_t size);
/* With the node's lock. The flight was made from a gather, and turns `base` into its source. */
void unchanged_write(struct content_flight *c, struct blob *base);
/* With the state's write lock. It was applied without its edit. False: the edit is still due. */
bool unchanged_applied(struct content_flight *c, const struct state *s);
/* With no lock. It was answered. True: it is queued again, now with its edit. */
bool unchanged_takes(struct content_flight *c, errint_t error);
