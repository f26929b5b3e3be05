/* vouch.h: whether a starting member may vouch for what it has acknowledged
 * (docs/internals/protocol.md, rule 5).
 *
 * A database cannot tell that it lacks its own end: an older copy, or a log without its last
 * record, is consistent. So a member vouches only if the witnesses that are kept apart from the
 * database confirm it. Pure. */
#pragma once

#include "repl/repl.h"

/* How far the log was written, as the run directory remembers it. */
struct watermark {
        uint64_t promised, seq;
};

struct vouch_evidence {
        /* What the store has loaded. */
        const struct state *state;
        const uint8_t *cluster_id;
        uint64_t promised;
        bool log_cut;
        bool log_unflushed; /* the daemon ended without closing it, at a sync level below `file` */

        const uint8_t *note;               /* REPL_NOTE_SIZE bytes; zeros: none */
        bool note_copied;                  /* it is not the file that the daemon wrote */
        const struct watermark *watermark; /* NULL: none */
};

/* NULL if the member may vouch; else the reason why not, a static string. */
const char *vouch_doubt(const struct vouch_evidence *e);
/* The doubt, if it concerns more than a power cut can take; else NULL. */
const char *vouch_flushed_loss(const struct vouch_evidence *e);
/* The note, with all changes of the state as acknowledged. False if the member may not vouch. */
bool vouch_for_all(const struct vouch_evidence *e, uint8_t ret[REPL_NOTE_SIZE]);
/* The note of a tree that has been standalone so far, and now founds a cluster. */
void vouch_first_note(uint64_t promised, uint8_t ret[REPL_NOTE_SIZE]);
/* Whether the note is sound, and that node was in the round of its promise. */
bool vouch_note_has_peer(const uint8_t data[REPL_NOTE_SIZE], uint32_t node);
/* Whether the note is sound and names another cluster. */
bool vouch_note_is_foreign(const uint8_t data[REPL_NOTE_SIZE], const uint8_t *cluster_id);
