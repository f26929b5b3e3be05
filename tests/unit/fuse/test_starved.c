/* A name that is late is held up by somebody who waits for it, or by somebody who does not: a process without a processor, a request that
 * is answered without it. Only the first is a reason to pause its directory. */
#include "fixture.h"

#include "cache/notify_internal.h"

#include <sched.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define STARVED_MS 120 /* longer than a request may have to be late for any reason but patience: NOTIFY_ROUNDABOUT_NS */

static struct fixture f;
static uint64_t d;

static void setup(void) {
        fixture_start(&f, NULL);
        d = fixture_remote_create(&f, INO_ROOT, "d", S_IFDIR | 0755);
        ck_assert(!fixture_exists(&f, "d/remote"));
}
static void teardown(void) {
        fixture_stop(&f);
}

/* Names are invalidated only if the kernel may have cached them. */
static void look_up(const char *prefix, unsigned n) {
        char name[32];
        for (unsigned i = 0; i < n; i++) {
                (void)snprintf(name, sizeof(name), "d/%s%u", prefix, i);
                ck_assert(!fixture_exists(&f, name));
        }
}

static uint64_t remote_file(const char *name) {
        uint64_t seq = 0;
        struct op op = {.kind = OP_CREATE, .create = {.parent = d, .name = op_name_of(name), .mode = S_IFREG | 0644}};
        ck_assert_int_eq(fixture_remote_async(&f, &op, &seq).error, 0);
        return seq;
}

static uint64_t pauses(void) {
        return fixture_metric(&f, METRIC_LOOKUP_PAUSES);
}

/* Clear at last, and nothing but patience can have caused a pause. */
static void clear_without_pause(uint64_t seq, uint64_t began_ns) {
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        f.slowest_ns = MAX_OF(f.slowest_ns, notify_now_ns() - began_ns);
        (void)fixture_no_pauses(&f);
}

/* Which ones: as notify_start begins them. */
static void threads_on_first(unsigned from, unsigned to) {
        cpu_set_t first;
        CPU_ZERO(&first);
        CPU_SET(0, &first);
        for (unsigned i = from; i < to; i++)
                ck_assert_int_eq(pthread_setaffinity_np(f.edge->notify->threads[i], sizeof(first), &first), 0);
}

static bool in_the_kernel(void) {
        for (unsigned i = 0; i < NAME_THREADS; i++)
                if (atomic_load(&f.edge->notify->slots[i].sending))
                        return true;
        return false;
}

/* It has got its directory's lock, and cannot go on. That a request waits as well, elsewhere, is no reason for a pause. */
START_TEST(a_thread_without_a_processor_is_not_held_up) {
        unsigned starved = 0;
        char name[32];
        if (!fixture_can_hog())
                return;
        threads_on_first(INODE_THREADS, INODE_THREADS + NAME_THREADS);
        look_up("remote", 10);
        for (unsigned i = 0; i < 10 && starved < 2; i++) {
                fixture_hold(&f);
                (void)snprintf(name, sizeof(name), "d/local%u", i);
                pid_t holder = SH("mkdir \"$1/$2\"", "sh", f.mountpoint, name);
                fixture_wait_held(&f, 1);
                fixture_apply_held(&f);
                (void)snprintf(name, sizeof(name), "remote%u", i);
                uint64_t began = notify_now_ns(), seq = remote_file(name);
                while (!in_the_kernel())
                        usleep(100);
                usleep(2000); /* it sleeps there by now, or is about to */
                fixture_hog(&f);
                fixture_let_go(&f);
                ck_assert_int_eq(fixture_wait_exit(holder, HANGS_MS), 0);
                fixture_hold(&f);
                (void)snprintf(name, sizeof(name), "elsewhere%u", i);
                pid_t another = SH("mkdir \"$1/$2\"", "sh", f.mountpoint, name);
                fixture_wait_held(&f, 1);
                starved += !fixture_wait_clear(&f, seq, STARVED_MS); /* else the scheduler let it run */
                fixture_hog_no_more(&f);
                clear_without_pause(seq, began);
                fixture_let_go(&f);
                ck_assert_int_eq(fixture_wait_exit(another, HANGS_MS), 0);
        }
}
END_TEST

/* It has its answer, and keeps the directory's lock until it runs again. */
START_TEST(a_holder_without_a_processor_is_waited_for) {
        unsigned starved = 0;
        char name[32];
        if (!fixture_can_hog())
                return;
        look_up("remote", 10);
        for (unsigned i = 0; i < 10 && starved < 2; i++) {
                fixture_hold(&f);
                (void)snprintf(name, sizeof(name), "d/local%u", i);
                pid_t client = SH("exec taskset -c 0 mkdir \"$1/$2\"", "sh", f.mountpoint, name);
                fixture_wait_held(&f, 1);
                fixture_hog(&f);
                fixture_let_go(&f);
                (void)snprintf(name, sizeof(name), "remote%u", i);
                uint64_t began = notify_now_ns(), seq = remote_file(name);
                starved += !fixture_wait_clear(&f, seq, STARVED_MS);
                fixture_hog_no_more(&f);
                clear_without_pause(seq, began);
                ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        }
}
END_TEST

/* A call that keeps the directory's lock until fixture_let_go, though its operation has a place in the order. Returns its process. */
static pid_t held_and_applied(void) {
        fixture_hold(&f);
        pid_t client = SH("mkdir \"$1/d/local\"", "sh", f.mountpoint);
        fixture_wait_held(&f, 1);
        fixture_apply_held(&f);
        return client;
}

/* Its operation came before the change: the answer waits for others alone. */
START_TEST(a_request_that_is_answered_first_is_waited_for) {
        pid_t client = held_and_applied();
        uint64_t began = notify_now_ns(), seq = remote_file("remote");
        bool waits = !fixture_wait_clear(&f, seq, STARVED_MS);
        ck_assert(waits || notify_now_ns() - began >= NOTIFY_PATIENCE_NS);
        fixture_let_go(&f);
        clear_without_pause(seq, began);
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        ck_assert(fixture_exists(&f, "d/remote"));
}
END_TEST

/* Nobody waits so long that the cluster gives this node up: what is told is over before the caller is let go. */
START_TEST(patience_is_what_the_cluster_has) {
        fuse_edge_set_ack_timeout(f.edge, 600);
        pid_t client = held_and_applied();
        uint64_t began = notify_now_ns(), seq = remote_file("remote");
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_uint_ge(notify_now_ns() - began, 60000000u);
        ck_assert_uint_ge(pauses(), 1);
        fixture_let_go(&f);
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
}
END_TEST

/* As when the whole machine is stopped for a while: what is late by its clock alone is not late. */
START_TEST(a_monitor_without_a_processor_blames_nobody) {
        if (!fixture_can_hog())
                return;
        threads_on_first(INODE_THREADS + NAME_THREADS, INODE_THREADS + NAME_THREADS + 1);
        pid_t client = held_and_applied();
        uint64_t began = notify_now_ns(), seq = remote_file("remote");
        while (!in_the_kernel())
                usleep(100);
        fixture_hog(&f);
        uint64_t stopped = notify_now_ns();
        (void)fixture_wait_clear(&f, seq, (int)(NOTIFY_PATIENCE_NS / 1000000) + STARVED_MS);
        stopped = notify_now_ns() - stopped;
        fixture_hog_no_more(&f);
        usleep(20000); /* now it looks */
        uint64_t raised = pauses();
        ck_assert(raised == 0 || notify_now_ns() - began - stopped >= NOTIFY_PATIENCE_NS / 2); /* the test itself was held up */
        fixture_let_go(&f);
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
}
END_TEST

/* While members change, an answer waits for whatever was applied. */
START_TEST(without_an_order_no_request_is_answered_first) {
        ck_assert(!fixture_exists(&f, "d/later"));
        pid_t client = held_and_applied();
        for (uint64_t order = 0; order <= 2; order += 2) { /* none; another one than that in which it was applied */
                atomic_store(&f.order, order);
                ck_assert(fixture_wait_clear(&f, remote_file(order ? "later" : "remote"), HANGS_MS));
                ck_assert(pause_active(f.edge->pauses, d));
        }
        ck_assert_uint_eq(atomic_load(&f.edge->notify->vexed_ns), 0); /* known, not out of impatience */
        fixture_let_go(&f);
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        ck_assert(fixture_exists(&f, "d/remote"));
        ck_assert(fixture_exists(&f, "d/later"));
}
END_TEST

/* A process keeps the directory's lock and waits for that of the file, which a request keeps. */
START_TEST(a_request_may_hold_up_by_way_of_others) {
        uint64_t file = fixture_remote_create(&f, d, "file", S_IFREG | 0644);
        ck_assert(fixture_exists(&f, "d/file"));
        fixture_hold(&f);
        pid_t chmods = SH("exec chmod 600 \"$1/d/file\"", "sh", f.mountpoint);
        fixture_wait_held(&f, 1);
        pid_t removes = SH("exec rm -f \"$1/d/file\"", "sh", f.mountpoint);
        fixture_wait_blocked(removes, SYS_unlinkat);
        uint64_t seq = remote_file("remote");
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_uint_ge(pauses(), 1);
        ck_assert_uint_eq(atomic_load(&f.edge->notify->vexed_ns), 0);
        ck_assert_int_eq(fixture_wait_exit(chmods, 0), -1);
        ck_assert_uint_eq(fixture_ino(&f, d, "file"), file);
        fixture_let_go(&f);
        ck_assert_int_eq(fixture_wait_exit(chmods, HANGS_MS), 0);
        ck_assert_int_eq(fixture_wait_exit(removes, HANGS_MS), 0);
        ck_assert(fixture_exists(&f, "d/remote"));
        ck_assert(!fixture_exists(&f, "d/file"));
}
END_TEST

/* Whatever the reason: nothing is held up for ever, nor again and again. */
START_TEST(patience_ends) {
        look_up("more", 3);
        pid_t client = held_and_applied();
        uint64_t seq = remote_file("remote");
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_uint_eq(pauses(), 1);
        uint64_t vexed = atomic_load(&f.edge->notify->vexed_ns);
        ck_assert_uint_gt(vexed, 0);
        for (unsigned i = 0; i < 3; i++) {
                char name[16];
                (void)snprintf(name, sizeof(name), "more%u", i);
                ck_assert(fixture_wait_clear(&f, remote_file(name), HANGS_MS));
        }
        ck_assert(atomic_load(&f.edge->notify->vexed_ns) == vexed || notify_now_ns() - vexed >= NOTIFY_VEXED_NS);
        ck_assert_int_eq(fixture_wait_exit(client, 0), -1);
        fixture_let_go(&f);
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        ck_assert(fixture_exists(&f, "d/remote"));
        ck_assert(fixture_exists(&f, "d/more2"));
}
END_TEST

Suite *suite_starved(void) {
        Suite *s = suite_create("starved");
        TCase *c = tcase_create("starved");
        tcase_add_checked_fixture(c, setup, teardown);
        tcase_add_test(c, a_thread_without_a_processor_is_not_held_up);
        tcase_add_test(c, a_holder_without_a_processor_is_waited_for);
        tcase_add_test(c, a_request_that_is_answered_first_is_waited_for);
        tcase_add_test(c, patience_is_what_the_cluster_has);
        tcase_add_test(c, a_monitor_without_a_processor_blames_nobody);
        tcase_add_test(c, without_an_order_no_request_is_answered_first);
        tcase_add_test(c, a_request_may_hold_up_by_way_of_others);
        tcase_add_test(c, patience_ends);
        suite_add_tcase(s, c);
        return s;
}
