/* submit.h (private to engine): a request, from its submission to its answer.
 *
 * The ordinary path of an operation:
 *
 * 1. submit_operation reserves room in the store, on the caller's thread.
 * 2. If nobody is the runner, that thread becomes it and calls step_operation with the caller's own
 *    bytes. Otherwise it queues a copy, which the runner passes there through submit_step.
 * 3. step_operation numbers the operation, enters the request in the table (request_table.h), and
 *    gives it to the machine with engine_step.
 * 4. For the machine's EFFECT_REPLY, engine_finish releases the room and calls `done`.
 *
 * Barriers and echoes go the same way from submit_barrier, and hold no room.
 *
 * Every request ends in engine_finish exactly once. That may happen before the machine has seen it,
 * if it is refused, or before the machine replies, if its caller cannot wait for the disk. */
#pragma once

#include "engine/engine.h"

struct event_queue;

struct engine_request {
        uint64_t token;
        enum repl_request_kind kind;
        void (*done)(void *ctx, const struct op_result *result);
        void *ctx;
        bool from_backend; /* the request layer's: it wants to know when it is applied */
        bool withdrawn;    /* its caller was interrupted */
        bool applied;      /* as this node's own, of which the kernel is not told */
        bool is_unlock;
        bool detached;     /* an unlock whose caller was answered while the disk hung */
        bool accepted;     /* a gathered write, for which write(2) has found room */
        uint64_t reserved; /* bytes of the store */
        struct fence *fence;
        unsigned flags;
        bool ordered, is_member; /* see repl_event.request */
        struct position upto;    /* likewise */
        /* The operation, copied, where another thread will step it: head as encoded with an empty
         * origin. */
        uint8_t *head;
        size_t head_len;
        struct op_payload payload;
};

struct submissions {
        _Atomic uint64_t next_token;
        _Atomic uint64_t in_flight; /* requests that have not been answered */
        struct enc head;            /* the runner's: of the operation that is being stepped */
};

/* Any thread. The functions that are given a request take it over, and may answer it at once. */
struct engine_request *submit_new_request(struct engine *e, enum repl_request_kind kind,
                                          void (*done)(void *, const struct op_result *),
                                          void *ctx);
void submit_operation(struct engine *e, struct engine_request *q,
                      const struct op *op);                      /* borrows op */
void submit_barrier(struct engine *e, struct engine_request *q); /* or an echo */
void engine_finish(struct engine *e, struct engine_request *q, const struct op_result *result);
/* As store_ops.reserve, but -EROFS if the store is unrepaired or the node has stepped out. */
errint_t submit_reserve(struct engine *e, uint64_t bytes, bool frees);
/* Takes the requests out of the queue that have not begun, and have a caller. */
void engine_take_waiting(struct engine *e, struct event_queue *ret);

/* The runner. */
void submit_step(struct engine *e, struct engine_request *q); /* one that was queued */
void engine_answer_withdrawn(struct engine *e); /* while everything waits for the disk */
void engine_refuse_waiting(struct engine *e, errint_t error);
/* Answers the requests that the machine has been given: all but barriers with -EIO. */
void engine_end_begun(struct engine *e, errint_t barrier_error);
