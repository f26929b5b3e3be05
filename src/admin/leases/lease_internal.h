/* lease_internal.h: what leases.c and lease_handover.c share. */
#pragma once

#include "admin/leases.h"
#include "base/thread.h"
#include "lease_room.h"

#define LEASE_WORDS_MAX 64u /* bytes of a request of a connection that has its lease */

/* The numbers of the phases are part of the handed-over state. */
enum phase {
        TAKING,  /* LEASE_TAKE is under way */
        WAITING, /* it is queued, or its grant is not on disk yet */
        HELD,
        KEEPING,     /* LEASE_KEEP is under way */
        WITHDRAWING, /* of those that leave: WITHDRAW, */
        DROPPING,    /* LEASE_DROP is under way */
        GONE
};
/* A client that waits for a long lease gets it in steps; see ask() in leases.c. */
enum take_step { STEP_NONE, STEP_QUEUE, STEP_EXTEND };
struct lease {
        struct lease *next;
        struct lease_server *server;
        int fd; /* -1: its client is gone */
        enum phase phase;
        char name[LIMIT_NAME + 1];
        uint64_t owner, ttl_ms, until_ms /* of the wait; 0: none */, wait_ms, retry_ms, told_ms,
                looked_ms;
        uint64_t token; /* 0: not known */
        struct op_caller caller;
        bool fresh; /* nothing was asked yet */
        bool leaving, keep_wanted;
        uint8_t in[LEASE_WORDS_MAX];
        size_t in_len;
        enum take_step step; /* of the operation that is under way */
        bool asked;          /* an operation is under way */
        bool answered;       /* protected by the server's lock, as the result */
        struct op_result result;
        uint64_t granted;       /* the token that waits for a barrier; 0: none */
        uint64_t barrier_token; /* the one for which the last barrier began */
        _Atomic int barrier;    /* -EINPROGRESS, or its result */
};
struct lease_server {
        const struct cluster *cluster;
        struct shared_state *state;
        struct fs *fs;
        struct thread_loop loop;
        pthread_mutex_t lock;
        struct lease *arrived; /* protected by lock, and what follows */
        struct lease_room room;
        bool moved;           /* something happened to locks */
        struct lease *leases; /* the thread's own, and what follows */
        uint64_t next_owner;
};
