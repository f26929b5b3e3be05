/* handover.h: the state that a daemon passes to its successor, in a memory file.
 *
 *   "CoterieH" · u32 version · sections: u32 tag · u64 length · body
 *
 * Each module encodes its own section; docs/internals/format.md has the layouts. A reader skips
 * tags that it does not know, so a section can be added without a new version if it is safe to
 * ignore. Any other change raises the version, and the new program goes on reading the old one.
 *
 * Main thread only. */
#pragma once

#include "base/fdlist.h"
#include "daemon/fault.h"
#include "net/net.h"
#include "repl/repl.h"

#define HANDOVER_VERSION 1u

enum handover_tag {
        SECTION_ORIGIN = 1,
        SECTION_PROCESS = 2,
        SECTION_DESCRIPTORS = 3,
        SECTION_LEASES = 4,
        SECTION_WATCHERS = 5,
        SECTION_HERALD = 6,
        SECTION_FEED = 7,
        SECTION_NODE_KEYS = 8,
        SECTION_MOUNT = 9,
        SECTION_FILES = 10,
        SECTION_MACHINE = 11, /* written last: with it, the state is complete */
        SECTION_SCRUB = 12,
        SECTION_EXTENSION = 15,
        SECTION_WRITERS = 16,
        SECTION_CRASH = 17,
        SECTION_SOCKETS = 18, /* only with direct_port */
        SECTION_ALLOCATIONS = 19,
        SECTION_TAGS
};

/* --- writing */

struct handover_writer {
        int file;
        errint_t error; /* sticky */
        struct enc body;
        struct fdlist fds;
};

errint_t handover_create(struct handover_writer *w);
void handover_writer_done(struct handover_writer *w);
/* Appends what has been encoded into w->body as a section, and empties it. */
void handover_put(struct handover_writer *w, enum handover_tag tag);
/* Appends the numbers of w->fds. No descriptor can be added afterwards. */
void handover_put_descriptors(struct handover_writer *w);

/* --- reading */

struct handover {
        struct dec sections[SECTION_TAGS]; /* p is NULL if there is none */
        struct fdlist fds;
        void *map;
        size_t size;
};

/* Points into the bytes. -EPROTONOSUPPORT: another version; -EBADMSG. */
errint_t handover_parse(const void *p, size_t n, struct handover *ret, struct fault *f);
errint_t handover_open(int file, struct handover *ret, struct fault *f);
void handover_done(struct handover *h);
bool handover_has(const struct handover *h, enum handover_tag tag);
/* Checks that a section has been decoded to its end without an error. */
errint_t handover_check(struct handover *h, enum handover_tag tag, struct fault *f);

/* --- the sections of the daemon as a whole. Times are milliseconds of CLOCK_MONOTONIC. */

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
void sockets_encode(const int by_link[NET_LINKS_MAX], struct enc *e, struct fdlist *fds);
