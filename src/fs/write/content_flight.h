/* content_flight.h: the flight of gathered writes, an OP_WRITE.
 *
 * write(2) has already accepted these bytes, which makes this kind differ from the calls:
 *
 * - Readers on this node see the bytes before the cluster has them. gather.c lays each pending
 *   flight over the tree's content.
 * - The flight carries an edit, and the content that has the edit's bytes. The payload is put
 *   together and compressed only for a launch, so the flight can be launched more than once.
 * - No caller waits for the flight itself. A failure is recorded in the node and in the flight's
 *   sequences (sequence.h), where the gate of a close or fsync finds it. Bytes that never left this
 *   node are saved as a conflict record.
 *
 * gather_detach creates it. flight.c calls the functions below, at the steps that flight.h names.
 *
 * Private to fs. Any thread, with no lock held unless stated. */
#pragma once

#include "flight.h"

/* Where readers get the flight's bytes from. Only a wrong guess (unchanged.h) goes back to PENDING.
 */
enum content_state {
        CONTENT_PENDING, /* from the flight */
        CONTENT_IN_TREE, /* from the tree or the orphan: it was applied without an error */
        CONTENT_DROPPED, /* from nowhere: it was refused */
};

struct content_flight {
        struct flight flight;
        struct edit edit;
        struct blob *source;    /* has the bytes of the edit; a reference */
        GSList *sequences;      /* that have writes in it */
        uint64_t reserved;      /* room in the store, which the first launch passes on */
        uint64_t kernel_offset; /* of an append: where the kernel put the first byte in its cache */
        uint64_t number;        /* of its request, once that was applied here */
        bool kill_sgid;         /* the operation before it takes setgid away */
        bool submitted;         /* the backend got its bytes at the last launch */
        /* Protected by the node's lock: */
        enum content_state state;
        struct unchanged unchanged;
        bool unsure; /* an earlier attempt may have happened; see retry.h */
};

/* NULL if the flight is of another kind. */
static inline struct content_flight *content_of(const struct flight *f) {
        if (f->kind != FLIGHT_CONTENT)
                return NULL;
        return CONTAINER_OF(f, struct content_flight, flight);
}

/* The same, and NULL unless readers need the flight. The node's lock is held. */
static inline struct content_flight *pending_content_of(const struct flight *f) {
        struct content_flight *c = content_of(f);

        return c && c->state == CONTENT_PENDING ? c : NULL;
}

/* These two accept flights of every kind. */
static inline const GSList *flight_sequences(const struct flight *f) {
        const struct content_flight *c = content_of(f);

        return c ? c->sequences : NULL;
}

static inline bool flight_omits_edit(const struct flight *f) {
        const struct content_flight *c = content_of(f);

        return c && unchanged_omits(&c->unchanged);
}

/* For flight_unref: frees what the fields refer to. */
void content_flight_clear(struct content_flight *c);

/* The memory that op.payload points to during a launch. */
struct payload {
        struct room *room;
        uint8_t *packed;
};

/* Compresses the raw payload of a WRITE or an ADOPT where that pays. Returns the malloc'ed bytes
 * that it then points to, or NULL. Takes the state's lock. */
uint8_t *payload_compress(struct fs *fs, struct op *op);
/* Sets the payload of `op`, a copy of the flight's. payload_done follows, also after -ENOMEM. */
errint_t content_payload(const struct content_flight *c, struct op *op, struct payload *ret);
void payload_done(struct fs *fs, struct payload *p);
/* Frees the buffer that payload_done keeps for the next large payload. */
void content_room_drop(struct fs *fs);

/* Ends CONTENT_PENDING. The state's write lock may be held. */
void content_settle(struct content_flight *c, errint_t error);
/* It has been applied with this result. The state's write lock is held. */
void content_applied(struct content_flight *c, const struct state *s, errint_t error);
/* It has failed for good with the backend's `error`. Saves the bytes, unless replication does. */
void content_keep_lost(const struct content_flight *c, errint_t error);
/* It has its final answer. */
void content_answered(struct content_flight *c, const struct op_result *r);
