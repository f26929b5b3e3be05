/* fixture.h: a mount over the real request layer and a real tree, with an executor of a few lines: operations are applied at once, or
 * held until the test lets them go; the test also plays the other nodes. */
#pragma once

#include "edge.h"

#include "unit.h"

#include <check.h>
#include <pthread.h>

struct held {
        uint8_t *head, *payload;
        size_t head_len, payload_len;
        void (*done)(void *done_ctx, const struct op_result *result);
        void *done_ctx;
        uint64_t token;
        bool applied;
        struct op_result result;
        struct held *next;
};
struct fixture {
        char mountpoint[64];
        struct shared_state *state;
        struct metrics metrics;
        struct fs *fs;
        struct fuse_edge *edge;
        pid_t guardian;
        struct guarded { /* shared with the guardian */
                struct mount_id id;
                char directory[64]; /* what it unmounts and removes when the test has failed */
        } *guarded;

        pthread_mutex_t lock; /* one operation at a time; guards all that follows */
        pthread_cond_t changed;
        uint64_t number;
        bool hold; /* operations wait from now on */
        struct held *held;
        unsigned n_held, withdrawn, ended;
        uint64_t done_seq; /* of the last change set that the edge called clear */
        bool out_of_order;
        bool knows_all; /* the kernel's FORGETs come between the request layer's hearing of a change and the kernel's */
        bool stop_ticking;
        pthread_t ticker;
        uint64_t slowest_ns; /* of all that fixture_remote waited for */
        _Atomic uint64_t order; /* what the edge is told of the epoch */
        _Atomic bool hogging, hogs;
        pthread_t hog;
};

/* The configuration of a usual mount, for tests that change something; fixture_start with NULL uses it as it is. */
struct fuse_edge_config fixture_config(void);
void fixture_start(struct fixture *f, const struct fuse_edge_config *config);
void fixture_stop(struct fixture *f);
void fixture_unmount(struct fixture *f); /* the edge alone */
/* What comes before the edge is started and after it was stopped. */
void fixture_prepare(struct fixture *f);
void fixture_release(struct fixture *f);
errint_t fixture_mount(struct fixture *f, const struct fuse_edge_config *config, char *reason, size_t reason_size);

/* Another node's operation: applied, and the kernel's caches invalidated; returns when the edge has called it clear, or fails the test. */
struct op_result fixture_remote(struct fixture *f, struct op *op);
/* Returns at once; fixture_wait_clear waits. */
struct op_result fixture_remote_async(struct fixture *f, struct op *op, uint64_t *ret_seq);
bool fixture_wait_clear(struct fixture *f, uint64_t seq, int timeout_ms);
/* The whole content. The second form does not wait. */
void fixture_remote_write(struct fixture *f, uint64_t ino, const char *text);
uint64_t fixture_remote_write_async(struct fixture *f, uint64_t ino, const char *text); /* returns its seq */
struct op_result fixture_remote_unlink(struct fixture *f, uint64_t parent, const char *name);
struct op_result fixture_remote_rename(struct fixture *f, uint64_t parent, const char *name, uint64_t new_parent, const char *new_name);
/* Where no request is held, a directory is paused only when patience ends, which takes a machine that is busy beyond measure. True: none was.
 * Fails the test if one was paused though no operation took that long. */
bool fixture_no_pauses(struct fixture *f);
uint64_t fixture_remote_create(struct fixture *f, uint64_t parent, const char *name, uint32_t mode);
void fixture_hold(struct fixture *f);
void fixture_wait_held(struct fixture *f, unsigned n);
bool fixture_wait_withdrawn(struct fixture *f, unsigned n);
void fixture_apply_held(struct fixture *f); /* and goes on holding their answers */
void fixture_let_go(struct fixture *f); /* applies what is held, and no longer holds */
/* Between the two, nothing runs on the first processor, but for what the scheduler takes pity on. It needs a second one. */
bool fixture_can_hog(void);
void fixture_hog(struct fixture *f);
void fixture_hog_no_more(struct fixture *f);
/* Until the process sits in that system call and waits for a lock there. */
void fixture_wait_blocked(pid_t pid, long syscall_number);

uint64_t fixture_ino(struct fixture *f, uint64_t parent, const char *name); /* in the tree; 0: not there */
uint64_t fixture_metric(struct fixture *f, enum metric id);
void fixture_expect(struct fixture *f, const char *name, const char *content);
bool fixture_exists(struct fixture *f, const char *name);
/* Not by opendir(3): that asks for the attributes of the directory as well, which would tell the kernel that its listing is old. ret_n: of
 * entries; may be NULL. */
bool fixture_listed(const char *dir, const char *name, unsigned *ret_n);
const char *fixture_path(struct fixture *f, const char *relative); /* in a ring of a few buffers */
/* Runs a program beside the test, without its descriptors: a test that waits for its own mount could not be killed. */
pid_t fixture_spawn(const char *const *argv);
int fixture_wait_exit(pid_t pid, int timeout_ms); /* exit status, 128 + signal, or -1: still running */
#define SH(...) fixture_spawn((const char *const[]){"sh", "-c", __VA_ARGS__, NULL})

#define op_name_of(text_) ((struct op_name){.text = (text_), .len = strlen(text_)})

Suite *suite_known(void);
Suite *suite_mount(void);
Suite *suite_requests(void);
Suite *suite_notify(void);
Suite *suite_dentries(void);
Suite *suite_retries(void);
Suite *suite_pause(void);
Suite *suite_create_race(void);
Suite *suite_late(void);
Suite *suite_sizes(void);
Suite *suite_starved(void);
Suite *suite_local(void);
Suite *suite_crew(void);
Suite *suite_history(void);
