/* What other nodes change is seen here once the edge calls it clear; nothing that a local operation holds up can delay that for ever. */
#include "fixture.h"

#include "cache/notify_internal.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

static struct fixture f;

static void setup(void) {
        fixture_start(&f, NULL);
}
static void setup_old_kernel(void) {
        struct fuse_edge_config c = fixture_config();
        c.no_prune = c.no_expire = true;
        fixture_start(&f, &c);
}
static void teardown(void) {
        fixture_stop(&f);
}

static unsigned list(const char *dir) {
        unsigned n = 0;
        (void)fixture_listed(dir, "", &n);
        return n;
}

START_TEST(names_come_and_go) {
        ck_assert(!fixture_exists(&f, "a"));
        uint64_t ino = fixture_remote_create(&f, INO_ROOT, "a", S_IFREG | 0644);
        ck_assert(fixture_exists(&f, "a"));
        fixture_remote_write(&f, ino, "remote");
        fixture_expect(&f, "a", "remote");
        fixture_remote_write(&f, ino, "remote, and longer");
        fixture_expect(&f, "a", "remote, and longer");
        fixture_remote_write(&f, ino, "short");
        fixture_expect(&f, "a", "short");
        ck_assert_uint_eq(list(f.mountpoint), 3);
        ck_assert_int_eq(fixture_remote_rename(&f, INO_ROOT, "a", INO_ROOT, "b").error, 0);
        ck_assert(!fixture_exists(&f, "a"));
        ck_assert(fixture_exists(&f, "b"));
        ck_assert_uint_eq(list(f.mountpoint), 3);
        ck_assert_int_eq(fixture_remote_unlink(&f, INO_ROOT, "b").error, 0);
        ck_assert(!fixture_exists(&f, "b"));
        ck_assert_uint_eq(list(f.mountpoint), 2);
        (void)fixture_no_pauses(&f);
}
END_TEST

START_TEST(attributes_follow) {
        struct stat st;
        char value[16];
        uint64_t ino = fixture_remote_create(&f, INO_ROOT, "a", S_IFREG | 0644);
        ck_assert_int_eq(stat(fixture_path(&f, "a"), &st), 0);
        struct op chmod_op = {.kind = OP_SETATTR, .setattr = {.ino = ino, .mask = SETATTR_MODE | SETATTR_UID, .mode = 0600, .uid = 42}};
        ck_assert_int_eq(fixture_remote(&f, &chmod_op).error, 0);
        ck_assert_int_eq(stat(fixture_path(&f, "a"), &st), 0);
        ck_assert_uint_eq(st.st_mode & 07777, 0600);
        ck_assert_uint_eq(st.st_uid, 42);
        struct op link_op = {.kind = OP_LINK, .link = {.ino = ino, .parent = INO_ROOT, .name = op_name_of("b")}};
        ck_assert_int_eq(fixture_remote(&f, &link_op).error, 0);
        ck_assert_int_eq(stat(fixture_path(&f, "a"), &st), 0);
        ck_assert_uint_eq(st.st_nlink, 2);
        struct op xattr_op = {.kind = OP_SETXATTR,
                              .setxattr = {.ino = ino, .name = op_name_of("user.k"), .value = (const uint8_t *)"v", .len = 1}};
        ck_assert_int_eq(fixture_remote(&f, &xattr_op).error, 0);
        ck_assert_int_eq(getxattr(fixture_path(&f, "a"), "user.k", value, sizeof(value)), 1);
        ck_assert_int_eq(fixture_remote_unlink(&f, INO_ROOT, "a").error, 0);
        ck_assert_int_eq(stat(fixture_path(&f, "b"), &st), 0);
        ck_assert_uint_eq(st.st_nlink, 1);
}
END_TEST

START_TEST(open_files_see_changes_in_place) {
        char got[64] = "";
        uint64_t ino = fixture_remote_create(&f, INO_ROOT, "log", S_IFREG | 0644);
        fixture_remote_write(&f, ino, "line 1\n");
        int fd = open(fixture_path(&f, "log"), O_RDONLY);
        ck_assert_int_eq(read(fd, got, sizeof(got)), 7);
        fixture_remote_write(&f, ino, "line 1\nline 2\n");
        ck_assert_int_eq(read(fd, got, sizeof(got)), 7); /* as tail -f does */
        ck_assert_mem_eq(got, "line 2\n", 7);
        fixture_remote_write(&f, ino, "LINE 1\n");
        ck_assert_int_eq(pread(fd, got, sizeof(got), 0), 7);
        ck_assert_mem_eq(got, "LINE 1\n", 7);
        ck_assert_int_eq(fixture_remote_unlink(&f, INO_ROOT, "log").error, 0);
        ck_assert_int_eq(pread(fd, got, sizeof(got), 0), 7); /* open files keep what they have */
        close(fd);
}
END_TEST

/* Neither a mount inside the tree nor a working directory notices; nothing unrelated is asked for again. */
START_TEST(what_is_in_use_stays) {
        uint64_t d = fixture_remote_create(&f, INO_ROOT, "d", S_IFDIR | 0755);
        uint64_t under = fixture_remote_create(&f, d, "under", S_IFDIR | 0755);
        fixture_remote_write(&f, fixture_remote_create(&f, INO_ROOT, "other", S_IFREG | 0644), "cached");
        ck_assert_int_eq(mount("/etc", fixture_path(&f, "d/under"), NULL, MS_BIND, NULL), 0);
        pid_t sitter = SH("cd \"$1/d\" && : > sits && while [ ! -e stop ]; do sleep 0.01; done; [ \"$(pwd -P)\" = \"$1/moved\" ]", "sh",
                          f.mountpoint);
        while (!fixture_exists(&f, "d/sits"))
                usleep(1000);
        fixture_expect(&f, "other", "cached");
        uint64_t reads = fixture_metric(&f, METRIC_READS);
        for (int i = 0; i < 20; i++) {
                fixture_remote_create(&f, d, "x", S_IFREG | 0644);
                ck_assert_int_eq(fixture_remote_unlink(&f, d, "x").error, 0);
                fixture_remote_create(&f, under, i % 2 ? "even" : "odd", S_IFREG | 0644);
                ck_assert_int_eq(fixture_remote_unlink(&f, under, i % 2 ? "even" : "odd").error, 0);
                ck_assert(fixture_exists(&f, "d/under/passwd"));
        }
        uint64_t lookups = fixture_metric(&f, METRIC_LOOKUPS);
        fixture_remote_create(&f, under, "unrelated", S_IFREG | 0644);
        fixture_expect(&f, "other", "cached");
        ck_assert_uint_eq(fixture_metric(&f, METRIC_LOOKUPS), lookups);
        ck_assert_uint_eq(fixture_metric(&f, METRIC_READS), reads);
        ck_assert_int_eq(fixture_remote_rename(&f, INO_ROOT, "d", INO_ROOT, "moved").error, 0);
        ck_assert(fixture_exists(&f, "moved/sits")); /* first: without a herald, a lookup of the old name detaches what is mounted below it */
        ck_assert(fixture_exists(&f, "moved/under/passwd"));
        ck_assert(!fixture_exists(&f, "d"));
        ck_assert_int_eq(umount2(fixture_path(&f, "moved/under"), 0), 0);
        fixture_remote_create(&f, d, "stop", S_IFREG | 0644);
        ck_assert_int_eq(fixture_wait_exit(sitter, HANGS_MS), 0);
}
END_TEST

/* A local operation holds the directory's lock until it is answered, and it is answered only after the remote change is clear. */
START_TEST(a_held_up_name_pauses_its_directory) {
        uint64_t d = fixture_remote_create(&f, INO_ROOT, "d", S_IFDIR | 0755), seq = 0;
        ck_assert(!fixture_exists(&f, "d/remote"));
        ck_assert(!fixture_exists(&f, "d/second"));
        fixture_hold(&f);
        pid_t client = SH("mkdir \"$1/d/local\"", "sh", f.mountpoint);
        fixture_wait_held(&f, 1);
        struct op op = {.kind = OP_CREATE, .create = {.parent = d, .name = op_name_of("remote"), .mode = S_IFREG | 0644}};
        ck_assert_int_eq(fixture_remote_async(&f, &op, &seq).error, 0);
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_uint_ge(fixture_metric(&f, METRIC_LOOKUP_PAUSES), 1);
        ck_assert_int_eq(fixture_wait_exit(client, 0), -1); /* still waits */
        op.create.name = op_name_of("second");              /* behind one that is still stuck */
        ck_assert_int_eq(fixture_remote_async(&f, &op, &seq).error, 0);
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        uint64_t pauses = fixture_metric(&f, METRIC_LOOKUP_PAUSES);
        fixture_remote_create(&f, INO_ROOT, "elsewhere", S_IFREG | 0644); /* another directory is not held up */
        ck_assert(fixture_metric(&f, METRIC_LOOKUP_PAUSES) == pauses || f.slowest_ns >= NOTIFY_ROUNDABOUT_NS);
        ck_assert(fixture_exists(&f, "elsewhere"));
        fixture_let_go(&f);
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        ck_assert(fixture_exists(&f, "d/remote"));
        ck_assert(fixture_exists(&f, "d/second"));
        ck_assert(fixture_exists(&f, "d/local"));
}
END_TEST

START_TEST(many_held_up_directories) {
        uint64_t dirs[8], seq = 0;
        pid_t clients[8];
        char name[16];
        for (unsigned i = 0; i < 8; i++) {
                (void)snprintf(name, sizeof(name), "d%u", i);
                dirs[i] = fixture_remote_create(&f, INO_ROOT, name, S_IFDIR | 0755);
                (void)snprintf(name, sizeof(name), "d%u/remote", i);
                ck_assert(!fixture_exists(&f, name));
        }
        fixture_hold(&f);
        for (unsigned i = 0; i < 8; i++) {
                (void)snprintf(name, sizeof(name), "d%u/x", i);
                clients[i] = SH("mkdir \"$1/$2\"", "sh", f.mountpoint, name);
        }
        fixture_wait_held(&f, 4); /* as many as there are workers, at least: operations do not hold workers up */
        fixture_wait_held(&f, 8);
        for (unsigned i = 0; i < 8; i++) {
                struct op op = {.kind = OP_CREATE, .create = {.parent = dirs[i], .name = op_name_of("remote"), .mode = S_IFREG | 0644}};
                ck_assert_int_eq(fixture_remote_async(&f, &op, &seq).error, 0);
        }
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        fixture_let_go(&f);
        for (unsigned i = 0; i < 8; i++) {
                ck_assert_int_eq(fixture_wait_exit(clients[i], HANGS_MS), 0);
                (void)snprintf(name, sizeof(name), "d%u/remote", i);
                ck_assert(fixture_exists(&f, name));
        }
}
END_TEST

static void mark(void *ctx, uint64_t seq) {
        (void)seq;
        atomic_store((_Atomic uint64_t *)ctx, 1);
}

/* What the kernel was never told of is clear when the call returns: no thread is asked. */
START_TEST(what_the_kernel_does_not_know_is_clear_at_once) {
        uint64_t d = fixture_remote_create(&f, INO_ROOT, "d", S_IFDIR | 0755), seq = 0;
        struct op create_op = {.kind = OP_CREATE, .create = {.parent = d, .name = op_name_of("x"), .mode = S_IFREG | 0644}};
        for (bool draining = true; draining; usleep(100)) { /* the thread that called the last change clear would take the next one too */
                pthread_mutex_lock(&f.edge->notify->lock);
                draining = f.edge->notify->draining;
                pthread_mutex_unlock(&f.edge->notify->lock);
        }
        uint64_t ino = fixture_remote_async(&f, &create_op, &seq).ino;
        ck_assert(fixture_wait_clear(&f, seq, 0));
        ck_assert(fixture_wait_clear(&f, fixture_remote_write_async(&f, ino, "unseen"), 0));
        fixture_expect(&f, "d/x", "unseen"); /* known from here on */
        fixture_remote_write(&f, ino, "told");
        fixture_expect(&f, "d/x", "told");
}
END_TEST

START_TEST(another_history_is_taken_over) {
        uint64_t ino = fixture_remote_create(&f, INO_ROOT, "a", S_IFREG | 0644);
        uint64_t d = fixture_remote_create(&f, INO_ROOT, "d", S_IFDIR | 0755);
        fixture_remote_write(&f, ino, "old");
        fixture_expect(&f, "a", "old");
        int fd = open(fixture_path(&f, "a"), O_RDONLY), dir = open(fixture_path(&f, "d"), O_RDONLY | O_DIRECTORY);
        struct stat st;
        ck_assert_int_eq(fstat(dir, &st), 0);
        ck_assert(!fixture_exists(&f, "d/x"));
        /* Changed behind the kernel's back, as a state transfer does. */
        struct fuse_edge *edge = steal_pointer(&f.edge);
        uint64_t seq = 0;
        struct op create_op = {.kind = OP_CREATE, .create = {.parent = d, .name = op_name_of("x"), .mode = S_IFREG | 0644}};
        (void)fixture_remote_write_async(&f, ino, "other");
        ck_assert_int_eq(fixture_remote_async(&f, &create_op, &seq).error, 0);
        f.edge = edge;
        ck_assert(!fixture_exists(&f, "d/x")); /* the kernel cannot know: otherwise this test proves nothing */
        fixture_expect(&f, "a", "old");
        _Atomic uint64_t done = 0;
        fuse_edge_invalidate_all(edge, mark, &done);
        for (int i = 0; i < HANGS_MS && !atomic_load(&done); i++)
                usleep(1000);
        ck_assert_uint_eq(atomic_load(&done), 1);
        char got[16] = "";
        ck_assert_int_eq(pread(fd, got, sizeof(got), 0), 5);
        ck_assert_str_eq(got, "other");
        ck_assert(fixture_exists(&f, "d/x"));
        ck_assert_uint_eq(list(fixture_path(&f, "d")), 3);
        close(fd);
        close(dir);
}
END_TEST

/* Readers of every kind while other nodes rewrite, rename and remove: after the edge has said clear, nobody sees anything older. */
struct race {
        _Atomic unsigned current; /* what the file held when a change was last called clear */
        _Atomic bool stop;
        unsigned stale, reads;
};
static void *reader(void *arg) {
        struct race *r = arg;
        while (!atomic_load(&r->stop)) {
                unsigned at_least = atomic_load(&r->current), got = 0;
                char path[128], text[32] = "";
                (void)snprintf(path, sizeof(path), "%s/raced", f.mountpoint);
                int fd = open(path, O_RDONLY);
                if (fd < 0)
                        continue;
                ssize_t n = read(fd, text, sizeof(text) - 1);
                struct stat st;
                if (n > 0 && fstat(fd, &st) == 0 && sscanf(text, "%u", &got) == 1) {
                        r->stale += got < at_least;
                        r->reads++;
                }
                close(fd);
        }
        return NULL;
}

START_TEST(nothing_stale_after_clear) {
        struct race races[3] = {0};
        pthread_t threads[3];
        uint64_t ino = fixture_remote_create(&f, INO_ROOT, "raced", S_IFREG | 0644);
        fixture_remote_write(&f, ino, "000000000");
        for (unsigned i = 0; i < 3; i++)
                ck_assert_int_eq(pthread_create(&threads[i], NULL, reader, &races[i]), 0);
        for (unsigned v = 1; v <= 2000; v++) {
                char text[32], name[32];
                /* Of several lengths, but the number is within the shortest: a read that races with a change in place may be cut. */
                (void)snprintf(text, sizeof(text), "%09u%.*s", v, (int)(v % 9), "xxxxxxxxx");
                if (v % 3 == 0) { /* replaced by another file */
                        (void)snprintf(name, sizeof(name), "tmp%u", v);
                        ino = fixture_remote_create(&f, INO_ROOT, name, S_IFREG | 0644);
                        fixture_remote_write(&f, ino, text);
                        ck_assert_int_eq(fixture_remote_rename(&f, INO_ROOT, name, INO_ROOT, "raced").error, 0);
                } else {
                        fixture_remote_write(&f, ino, text);
                }
                for (unsigned i = 0; i < 3; i++)
                        atomic_store(&races[i].current, v);
        }
        for (unsigned i = 0; i < 3; i++) {
                atomic_store(&races[i].stop, true);
                pthread_join(threads[i], NULL);
                ck_assert_uint_eq(races[i].stale, 0);
                ck_assert_uint_gt(races[i].reads, 0);
        }
}
END_TEST

Suite *suite_notify(void) {
        Suite *s = suite_create("notify");
        TCase *c = tcase_create("notify");
        tcase_add_checked_fixture(c, setup, teardown);
        tcase_add_test(c, names_come_and_go);
        tcase_add_test(c, attributes_follow);
        tcase_add_test(c, open_files_see_changes_in_place);
        tcase_add_test(c, what_is_in_use_stays);
        tcase_add_test(c, a_held_up_name_pauses_its_directory);
        tcase_add_test(c, many_held_up_directories);
        tcase_add_test(c, what_the_kernel_does_not_know_is_clear_at_once);
        tcase_add_test(c, another_history_is_taken_over);
        tcase_add_test(c, nothing_stale_after_clear);
        suite_add_tcase(s, c);
        TCase *old = tcase_create("old kernel");
        tcase_add_checked_fixture(old, setup_old_kernel, teardown);
        tcase_add_test(old, a_held_up_name_pauses_its_directory);
        tcase_add_test(old, many_held_up_directories);
        tcase_add_test(old, another_history_is_taken_over);
        tcase_add_test(old, names_come_and_go);
        tcase_add_test(old, attributes_follow);
        tcase_add_test(old, open_files_see_changes_in_place);
        tcase_add_test(old, nothing_stale_after_clear);
        suite_add_tcase(s, old);
        return s;
}
