/* store_memory_private.h: what store_memory.c (the store) and store_memory_backing.c (what it writes to, which outlives it) share. */
#pragma once

#include "store_memory.h"

#include <glib.h>
#include <pthread.h>

struct kept_record {
        struct position pos; /* of PROMISED and ADOPTED: the value, and the operation before */
        enum { KEPT_OP, KEPT_PROMISED, KEPT_ADOPTED } kind;
        size_t head_len, payload_len;
        uint8_t data[]; /* head, payload */
};
#define CALL_KINDS 6 /* of enum store_call */
struct store_backing {
        struct state base;
        uint64_t promised, adopted;
        uint8_t cluster_id[CLUSTER_ID_SIZE];
        char boot_id[40];
        bool exists, clean, open, forgetful, flushes; /* the last: at level file */
        GPtrArray *records;         /* struct kept_record, written out */
        size_t durable;             /* so many of them */
        GPtrArray *older;           /* those before the base, for catching up; until the next checkpoint */
        pthread_mutex_t calls_lock; /* guards the rest, which is set and asked for while a store runs */
        struct store_fault fault;
        uint64_t fault_seen, calls[CALL_KINDS];
};

/* A state of its own with the same content: nothing is shared. Hashes of the copy are seeded with hash_seed. */
void memory_state_clone(const struct state *from, struct state *to, uint64_t hash_seed);
GPtrArray *memory_records(void); /* empty; owns the records in it */
/* kind: of struct kept_record. The bytes are copied. free() ends it. */
struct kept_record *memory_record(int kind, struct position pos, const void *head, size_t head_len, const void *payload, size_t payload_len);
/* Counts the call. Returns what it is to fail with, 0: it is not. Any thread. */
errint_t memory_backing_call(struct store_backing *b, enum store_call call);
