/* catchup.h (private to repl): a newcomer's side of state transfer, shared by catchup.c (whom to ask, log), difference.c and takeover.c. */
#pragma once

#include "share.h"
#include "staged.h"
#include "transfer.h"

enum catchup_stage {
        CATCHUP_BEGIN,     /* asked how */
        CATCHUP_LOG,       /* by log */
        CATCHUP_DIFFERENCE,
        CATCHUP_PAUSED,    /* after repeated failures */
        CATCHUP_SAVING,    /* the driver saves what the new history lacks */
        CATCHUP_BUILT,     /* the new state stands beside the old one */
        CATCHUP_REPLACING  /* taken over; the store is switching */
};
struct want {
        enum object_kind kind;
        uint64_t id;
        size_t slot; /* in the target: INODE, CONTENT */
};
struct wanted { /* asked for, arriving */
        struct want w;
        uint8_t *data;
        size_t total, have, cap;
        struct sparse content; /* of CONTENT, instead of data */
};
struct catchup {
        enum catchup_stage stage;
        uint64_t transfer; /* the name of this attempt */
        size_t donor;
        unsigned attempt, faults;
        unsigned silences; /* attempts that ended because the donor gave nothing in time */
        uint64_t resume_at; /* now, when a pause ends */
        bool by_difference; /* no log any more */
        uint64_t last_piece; /* on the quiet clock */
        struct transfer_begin begin;
        uint8_t *begin_bytes;
        size_t begin_len;
        uint64_t log_from, log_next; /* our sequence when this attempt by log began; what its last LOG_END said */
        uint64_t received, told_at; /* bytes of pieces, for people; and when the log was told last */
        struct share_attempt share;

        struct capture *own, *target;
        struct want *wants; /* a queue: wants[wants_at .. n_wants) */
        size_t wants_at, n_wants, cap_wants;
        struct wanted out[TRANSFER_WISHES];
        size_t n_out;
        struct staged staged;

        struct state built;
        bool has_built;
        uint64_t save_tag;       /* of the EFFECT_SAVE under way; 0: none */
        bool save_failed;
        uint64_t saved_from_seq; /* it covers recent operations from here on */
        uint64_t lost_ino;       /* as in EFFECT_REPLACE */
};

void catchup_send(struct repl *r, const struct wish *wishes, size_t n);
void catchup_restart(struct repl *r, const char *why); /* something did not fit: from the beginning, by difference */
void catchup_back_off(struct repl *r);                /* tries again later, the more faults the later */

/* takeover.c */
void takeover_begin(struct repl *r); /* the new state is built */

/* difference.c */
void difference_begin(struct repl *r);
void difference_piece(struct repl *r, const struct piece *p);
void difference_pump(struct repl *r); /* asks for more; builds when nothing is missing */
void difference_drop(struct catchup *c, bool own_too);
