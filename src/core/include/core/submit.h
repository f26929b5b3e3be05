/* submit.h: what the request layer tells replication about an operation, and what it learns about
 * answered ones that were lost. None of it is stored or sent. Pure. */
#pragma once

#include "base/base.h"

enum submit_flag {
        SUBMIT_SYNCED = 1 << 0,   /* a barrier will follow, so the members may flush at once */
        SUBMIT_FOLLOWED = 1 << 1, /* the next operation comes at once, and shares its message */
        SUBMIT_ORDINARY = 1 << 2, /* a change to which `acknowledge = local` applies */
        /* No caller depends on it. It waits a moment for a message to share, and is answered once
         * it is applied here. */
        SUBMIT_BACKGROUND = 1 << 3,
        /* Its submitter deals with an unknown outcome, which therefore gets no conflict record. */
        SUBMIT_REPEATABLE = 1 << 4,
        /* Its submitter waits for a suspended fence and submits it again. That refusal is therefore
         * ENOLCK even if it was sent before: it is not in this node's history. */
        SUBMIT_RESUMABLE = 1 << 5,
        SUBMIT_PATIENT = 1 << 6, /* outlasts a short loss of quorum: repl/order/quorum_wait.h */
        SUBMIT_BRIEF = 1 << 7,   /* an echo that ends with a quorum, before this node catches up */
        SUBMIT_NO_KERNEL = 1 << 8, /* the daemon's own, so this node's kernel must be told too */
        /* An echo that the members' datagrams may end. It then shows that this node is up to date,
         * but not that it can send. Its result says whether they did. */
        SUBMIT_BY_DATAGRAMS = 1 << 9,
};

/* The members that run with `acknowledge = local`. */
enum early_answers { EARLY_HERE = 1 << 0, EARLY_ELSEWHERE = 1 << 1 };

/* An inode of the surviving tree, at or above a path whose change was discarded. */
struct lost_change {
        uint64_t ino;
        bool incomplete; /* a file that lacks what was put under its name */
};
