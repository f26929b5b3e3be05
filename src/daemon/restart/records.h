/* records.h: the sections of the handed-over state (handover.h) that belong to the daemon as a
 * whole. Times are milliseconds of CLOCK_MONOTONIC. */
#pragma once

#include "base/fdlist.h"
#include "repl/repl.h"

struct process_record {
        int mount;       /* the FUSE connection */
        int pid_file;    /* holds the lock on the run directory */
        int listener;    /* the control socket */
        int client;      /* waits for the outcome */
        int network;     /* see service_take_network; -1: none */
        int old_program; /* what runs if the successor fails */
        bool made_run_dir;
        bool connected; /* to corosync */
        bool writable;
        uint64_t timeout_ms;
        uint64_t paused_at_ms; /* the first request was held */
        uint64_t silent_at_ms; /* the last message of the cluster was taken */
};

struct machine_record {
        uint64_t incarnation;
        struct repl_continuation continuation;
        struct position position;
};

void process_record_encode(const struct process_record *r, struct enc *e, struct fdlist *fds);
struct process_record process_record_decode(struct dec *d, const struct fdlist *fds);
void machine_record_encode(const struct machine_record *r, struct enc *e);
struct machine_record machine_record_decode(struct dec *d);
