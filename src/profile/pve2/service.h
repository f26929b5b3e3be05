/* service.h: answers the requests of the service pve2, and makes the texts that the virtual files
 * share with them. Any thread. A struct service borrows its parts. */
#pragma once

#include "cluster/members.h"
#include "counters.h"
#include "guests.h"

struct service {
        const char *self;
        uint64_t start_time;
        struct shared_state *state;
        const struct cluster *cluster;
        struct counters *counters;
        struct guests *guests;
        struct status *status;
        struct logbook *logbook;
        struct peers *peers;
        struct members *members;
        bool (*has_quorum)(const void *ctx);
        const void *ctx;
};

struct service_client {
        bool is_root; /* else it is of the group www-data */
        uint32_t pid;
};

/* Appends the body of the reply, which is to be discarded after an error. */
errint_t service_answer(struct service *s, struct service_client client, int32_t id,
                        const void *body, size_t len, struct enc *out);

/* Writes a warning to Proxmox VE's cluster log, on all nodes. */
void service_warn(struct service *s, const char *text);

/* These two, like every request about the tree, fail with -EIO while the node has none. */
errint_t service_versions(struct service *s, struct enc *out);
errint_t service_guests(struct service *s, struct enc *out);
void service_members(struct service *s, struct enc *out);
