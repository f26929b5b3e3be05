/* redirect.h: holds back the truncation of a shell's `generator >file` until content follows.
 *
 * A shell opens the file, duplicates the descriptor and closes the first one. The kernel reports
 * that close like any other, and the last one only after it has returned. Deferring every such
 * close would make open(O_TRUNC) and close(2) asynchronous for all programs, so only shells get
 * this treatment. Their second close ends the redirection and is synchronous.
 *
 * Private to fs. Any thread, with no lock held. */
#pragma once

#include "fs/fs.h"

#define REDIRECT_HOLD_MS 60000u

struct handle;
struct node;

/* Part of a gather, and reset by any further change of the content. */
struct redirect {
        const struct handle *handle; /* its O_TRUNC is all that is gathered; only compared */
        uint64_t held_until_ms;      /* 0: the opener has not closed a copy yet */
};

/* open(O_TRUNC) and truncate(2) both arrive as a SETATTR without a handle. The former directly
 * follows an OPEN by the same thread, so a writable handle is tracked from its OPEN until it is
 * written to, closed or released. */
void opening_begin(struct handle *h);
void opening_end(struct handle *h);
/* The handle if thread `pid` may still be inside its open(2) of the file, once per open; else NULL.
 * A reference. */
struct handle *opening_take(struct node *n, int32_t pid);
bool opening_has(struct node *n, int32_t pid); /* whether there is one */

/* The truncation of open(O_TRUNC) was gathered. */
void redirect_truncated(struct node *n, const struct handle *h);
/* Process `pid` closes a copy of the descriptor. True: the truncation stays gathered. */
bool redirect_holds_close(struct handle *h, int32_t pid);
/* gather_time has passed. True: the truncation stays gathered, and the timer will come again. */
bool redirect_holds_timer(struct node *n, uint64_t now_ms);
/* True if the release of this handle has to send its truncation. Ends its redirection. */
bool redirect_released(struct handle *h);
/* Another node's operation was applied. A held truncation must neither hide nor erase what that
 * wrote, so it is withdrawn. */
void redirect_changed(struct fs *fs, const struct change_set *changes);
/* Before a write: a generator whose truncation was withdrawn still replaces the whole file. */
errint_t redirect_writing(struct handle *h, const struct fs_caller *c);
