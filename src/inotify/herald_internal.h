/* herald_internal.h: what herald.c (hooks, thread, the caller's life) and herald_replay.c (what is done with one change) share. */
#pragma once

#include "inotify/herald.h"
#include "heartbeats.h"
#include "herald_caller.h"
#include "herald_leases.h"
#include "herald_parking.h"
#include "herald_queue.h"
#include "herald_writers.h"

#include <pthread.h>
#include <stdatomic.h>

struct herald {
        struct herald_config config;
        pthread_t thread;
        bool started;
        int wake; /* a waker */
        int door; /* where a guest comes; -1: nowhere */
        _Atomic bool stop, sleeps;
        _Atomic uint64_t told_seq;
        pthread_mutex_t lock;
        struct herald_queue queue;   /* protected by lock */
        bool lost;                   /* protected by lock: something was dropped since the last resync */
        bool pause_wanted, paused;   /* protected by lock; see inotify/handover.h */
        uint64_t directory_seq;      /* protected by lock: of the last change that may have moved a directory */
        bool naps_long;              /* protected by lock */
        struct herald_leases *leases; /* protected by lock */
        struct herald_status status; /* protected by lock */
        struct herald_caller caller; /* written by the thread under lock */
        /* The thread's own: */
        uint64_t started_ms, start_at_ms, restart_ms; /* of the caller */
        uint64_t door_at_ms;                          /* nobody is let in before */
        uint64_t door_tried_ms;
        uint64_t woken_ms;                            /* when the last rest ended */
        uint64_t scanned_ms, scan_at_ms;              /* when the last look began; before when there is no other */
        GHashTable *watched;                          /* inode numbers */
        bool unknown;                                 /* the last look was incomplete */
        bool assumes;                                 /* a heartbeat is being replayed, as if it were watched */
        GQueue unsure;                                /* changes that wait for a look */
        _Atomic size_t n_unsure;
        struct heartbeats *heartbeats;
        struct herald_writers *writers;
        struct herald_parking *parking;
        struct herald_command command;
        struct herald_answer answer;
};
static inline gpointer herald_key(uint64_t ino) {
        return (gpointer)(uintptr_t)ino;
}
static inline uint64_t herald_ino(gconstpointer key) {
        return (uint64_t)(uintptr_t)key;
}

bool herald_is_watched(const struct herald *h, uint64_t ino); /* as of the last look */
/* For the inode of the entry that is being replayed: has it lost a name since the entry left the
 * queue? Covers every change that an earlier look at the tree has seen. */
bool herald_lost_name(struct herald *h, uint64_t ino, struct herald_name *ret);
/* One command and its one answer; on failure the caller has been ended. */
errint_t herald_ask(struct herald *h, const struct herald_command *command, struct herald_answer *ret, unsigned timeout_ms);

/* herald_handover.c. For the thread: true after it has slept because of a pause. */
bool herald_wait_if_paused(struct herald *h);

/* herald_replay.c */
enum herald_interest { INTEREST_NONE, INTEREST_UNSURE, INTEREST_SURE };
enum herald_interest herald_interest(struct herald *h, const struct herald_entry *e);
bool herald_is_program(struct herald *h, uint64_t ino);
bool herald_note_heartbeat(struct herald *h, const struct herald_entry *e); /* see heartbeats_note; once per entry */
void herald_replay(struct herald *h, const struct herald_entry *e);
errint_t herald_break_leases(struct herald *h, uint64_t ino); /* see herald_leases.h */
struct herald_place {
        uint64_t dir;
        char name[LIMIT_NAME + 1];
};
/* Where an inode is now; one of its names. The root is its own directory, without a name. */
errint_t herald_place_of(struct herald *h, uint64_t ino, struct herald_place *ret);
/* Lookups that take the kernel's entry for a directory, with its mounts, to a parking place and to its real one. They raise no event. */
errint_t herald_park(struct herald *h, uint64_t ino, const struct herald_place *place);
errint_t herald_visit(struct herald *h, uint64_t ino, const struct herald_place *place);
