/* client_private.h: a client's inside, for client.c and the programs in client_*.c. */
#pragma once

#include "client.h"

#include "holds.h"

#define CLIENTS_PER_NODE 2u
#define LOCKERS_PER_NODE 2u /* these take locks, and nothing else */
#define SWITCHER         (CLIENTS_PER_NODE + LOCKERS_PER_NODE) /* the id of one more, with --repeats */

#define TEMP_FILE_SIZE 48u /* too small to be compressed */

struct temp_file { /* written under a temporary name */
        struct node *x;
        uint64_t life, takeovers; /* of its node, at the create */
        uint64_t ino, value, naming_at;
        bool synced;
        char name[32];
};
struct rewrite {
        unsigned steps, index; /* writes that are left; the next piece */
        uint64_t offset;
        bool has_lost; /* a close has failed */
};
enum switch_way { SWITCH_REWRITE, SWITCH_OVERWRITE, SWITCH_FTRUNCATE, SWITCH_TRUNCATE };
struct switching {
        enum switch_way way;
        const char *value; /* a truncation takes its length */
};
struct client;
struct call { /* one request under way */
        struct fs_reply reply;
        struct client *client;
        bool is_barrier;
        void (*next)(struct client *c, int error);
};
struct client {
        struct node *x;
        unsigned id;
        bool busy;
        uint64_t life, begun;
        struct call *call;
        /* what the last reply brought */
        uint64_t ino, fh;
        uint8_t data[64];
        size_t data_len;
        /* the operation under way */
        uint64_t value, must_see, target;
        bool synced;
        unsigned name;
        int error;
        GHashTable *seen; /* ino -> value last read */
        struct temp_file temp;
        struct rewrite rewrite;
        struct switching switching;
        void (*after_pause)(struct client *c);
        /* of a locker */
        bool serves; /* it keeps its lock for many writes, also after errors */
        struct hold want;
        struct hold *hold; /* NULL: it holds nothing */
        bool wait, waiting; /* waiting: perhaps in the line, which may take long */
        uint64_t owner, unique, asked_at;
        uint64_t number;     /* of the request for a lease */
        uint64_t kept_at;    /* by its node's clock: when it last asked to keep its lease */
        bool keeping;
        struct asked *asked; /* the operation under way */
        enum lock_event_kind event; /* what became of the wait, at event_seq; 0: nothing yet */
        uint64_t event_seq;
        void (*gave_up)(struct client *c, int error);
};
struct clients {
        struct client *all;
        unsigned n;
        bool stopped;
        uint64_t next_value, next_owner;
        uint64_t switched_seq; /* of the latest change that returned to a SWITCHER */
        GArray *left_behind; /* struct temp_file */
};

extern const struct fs_caller client_caller;
struct fs_reply *client_call(struct client *c, void (*next)(struct client *c, int error));
void client_finish(struct client *c, int error); /* closes the file, thinks, goes on */
void client_fsync(struct client *c, void (*next)(struct client *c, int error));
void client_pause(struct client *c, void (*next)(struct client *c)); /* with --slow-writers, long enough for faults to come */
void client_value(struct client *c, uint8_t text[64]); /* a register's next content */
uint64_t client_value_read(const struct client *c);    /* of the data that the last reply brought; 0: none */

void temp_client_begin(struct client *c);
void rewrite_begin(struct client *c);
bool switch_is_due(const struct client *c);
void switch_begin(struct client *c);
void locker_begin(struct client *c);
void locker_died(struct client *c);
void locker_answered(struct client *c, int error); /* 0: it has the lock */
/* Leases. */
void lease_ask(struct client *c);
void lease_impatient(struct client *c);
void lease_keep(struct client *c);
void lease_give_up(struct client *c, void (*next)(struct client *c, int error));
