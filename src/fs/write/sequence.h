/* sequence.h: keeps the writes through one open file in sequence, so that none lands after a gap.
 *
 * Each gather and flight lists the sequences that have writes in it. A flight is not sent before
 * the earlier ones of its sequences have been answered. If one is lost, its sequences *fail*: what
 * they have gathered or queued is dropped, and further writes, fsync and close return EIO. A
 * sequence that writes its file from the start leaves it incomplete then (incomplete.h).
 *
 * A loss is reported to the sequences that had writes in it, and to no other writer.
 *
 * Appends do not depend on each other, unless their writer has locked the file. Their sequence
 * reports a loss once, and goes on.
 *
 * A write that is refused at once leaves a gap too, if the program goes on regardless. Where that
 * would spoil a file that is being rewritten, only the same bytes are accepted next.
 *
 * Private to fs. Any thread. A sequence is reference-counted, because it can outlive its handle,
 * and is protected by its node's lock. Handles that cannot write have the sequence NULL. */
#pragma once

#include "fs/fs.h"

#include <glib.h>

struct handle;
struct node;
struct path_use;
struct write_sequence;

struct write_sequence *sequence_new(struct node *n, int open_flags);
void sequence_set_use(struct write_sequence *s, struct path_use *use); /* of a new one; takes it */
/* One without an open file; no lock held. */
struct write_sequence *sequence_for_call(struct node *n, uint32_t uid);
struct write_sequence *sequence_ref(struct write_sequence *s);
void sequence_unref(struct write_sequence *s); /* with no lock held, or the node's */
DEFINE_FREEP(sequence_unref, struct write_sequence)
bool sequence_has_failed(const struct write_sequence *s); /* takes no lock */
errint_t sequence_error(const struct node *n);            /* -EIO, or -ESTALE if the file is gone */
bool sequence_take_loss(struct write_sequence *s); /* true once for lost appends; takes no lock */
/* What its fsync or close returns: the cause of a loss once, and then EIO if it has failed. */
errint_t sequence_take_error(const struct node *n, struct write_sequence *s);
bool sequence_may_be_later(const struct write_sequence *s); /* see path_use_may_be_later */

/* Lists of sequences, a reference each. The node's lock is held. */
void sequences_add(GSList **list, struct write_sequence *s);
void sequences_free(GSList *list);
bool sequences_have_failed(const GSList *list);
bool sequences_intersect(const GSList *a, const GSList *b);
bool sequences_start_file(const GSList *list); /* one of them writes it from its start */
void sequence_gathered(struct write_sequence *s, bool locked); /* at each accepted write */
bool sequence_has_written(const struct write_sequence *s);
/* The file was truncated to nothing through this sequence. The node's lock is held. */
void sequence_emptied(struct node *n, struct write_sequence *s, bool resumed);
void sequence_starts_file(struct node *n,
                          struct write_sequence *s); /* it found it empty; likewise */

/* With no lock held. */
bool sequences_bind(const GSList *list, struct fence *fence); /* path_use_bind; true if any is */
/* The writes of a flight were acknowledged as this node's request `number`; 0: it needed none. */
void sequences_acknowledged(const GSList *list, uint64_t number);
/* Fails the sequence, and logs the file and the reason if that is news. */
void sequence_fail(struct node *n, struct write_sequence *s, const char *why);
/* The same for lost writes, unless they are independent appends. truncation: one went with them. */
void sequence_lose(struct node *n, struct write_sequence *s, bool truncation, errint_t cause,
                   const char *why);
/* Marks the files that TXN_REVOKE has replaced. What is gathered or under way for them is lost. A
 * sequence without such writes fails only at its next one, so an idle file closes normally. */
void sequences_changed(struct fs *fs, const struct change_set *changes);
#define SEQUENCE_REVOKED "an undo or revert has replaced the file"
/* Before a write(2). -EIO: it would leave out one that was refused. */
errint_t sequence_admit(struct handle *h, uint64_t offset, const void *p, size_t len);
/* After it, with its result. */
void sequence_written(struct handle *h, uint64_t offset, const void *p, size_t len, errint_t error);

/* With the state's write lock: `now` replaces `old`, and may lack acknowledged writes. */
void sequences_replaced(struct fs *fs, const struct state *now, const struct tree *old);

/* For a successor daemon. Load them after the handles. */
void sequences_save(struct fs *fs, struct enc *e);
void sequences_load(struct fs *fs, struct dec *d);
