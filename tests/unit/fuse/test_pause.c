/* A remote change is acknowledged while a local call holds the directory's lock. No later path walk
 * may see the old name, and no mount may be detached. */
#include "fixture.h"

#include "cache/notify_internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static struct fixture f;
static uint64_t d;

static void start(bool old_kernel) {
        struct fuse_edge_config c = fixture_config();
        c.no_prune = c.no_expire = old_kernel;
        fixture_start(&f, &c);
        d = fixture_remote_create(&f, INO_ROOT, "d", S_IFDIR | 0755);
}
static void setup(void) {
        start(false);
}
static void setup_old_kernel(void) {
        start(true);
}
static void teardown(void) {
        fixture_stop(&f);
}

static uint64_t remote_file(uint64_t dir, const char *name, const char *text) {
        uint64_t ino = fixture_remote_create(&f, dir, name, S_IFREG | 0644);
        fixture_remote_write(&f, ino, text);
        return ino;
}

static void remote_replace(const char *name, const char *text) {
        (void)remote_file(d, "tmp", text);
        ck_assert_int_eq(fixture_remote_rename(&f, d, "tmp", d, name).error, 0);
}

/* Runs a command whose operation waits, with the lock of its directory, until fixture_let_go. */
static pid_t held(const char *command) {
        fixture_hold(&f);
        pid_t pid = SH(command, "sh", f.mountpoint);
        fixture_wait_held(&f, 1);
        while (!edge_req_holds(f.edge, 0))
                usleep(100);
        return pid;
}

/* Starts a command, and returns when the edge holds back one more request. */
static pid_t paused(const char *command) {
        uint64_t requests = fixture_metric(&f, METRIC_FUSE_REQUESTS);
        pid_t pid = SH(command, "sh", f.mountpoint);
        while (fixture_metric(&f, METRIC_FUSE_REQUESTS) == requests)
                ck_assert_int_eq(fixture_wait_exit(pid, 1), -1);
        ck_assert_int_eq(fixture_wait_exit(pid, 50), -1);
        return pid;
}

static void succeeds(pid_t pid) {
        ck_assert_int_eq(fixture_wait_exit(pid, HANGS_MS), 0);
}

static uint64_t lookups_for(const char *name) {
        (void)fixture_exists(&f, name);
        uint64_t before = fixture_metric(&f, METRIC_LOOKUPS);
        (void)fixture_exists(&f, name);
        return fixture_metric(&f, METRIC_LOOKUPS) - before;
}

START_TEST(no_walk_sees_the_old_name) {
        (void)remote_file(d, "conf", "old");
        fixture_expect(&f, "d/conf", "old");
        ck_assert(!fixture_exists(&f, "d/added"));
        pid_t holder = held("exec mkdir \"$1/d/local\"");
        remote_replace("conf", "new");
        (void)fixture_remote_create(&f, d, "added", S_IFREG | 0644);
        ck_assert_uint_eq(fixture_metric(&f, METRIC_LOOKUP_PAUSES), 1);
        pid_t reader = paused("[ \"$(cat \"$1/d/conf\")\" = new ]");
        pid_t finder = paused("[ -e \"$1/d/added\" ]");
        fixture_let_go(&f);
        succeeds(holder);
        succeeds(reader);
        succeeds(finder);
}
END_TEST

START_TEST(mounts_stay) {
        (void)fixture_remote_create(&f, d, "point", S_IFDIR | 0755);
        ck_assert_int_eq(mount("/etc", fixture_path(&f, "d/point"), NULL, MS_BIND, NULL), 0);
        ck_assert(!fixture_exists(&f, "d/remote"));
        pid_t holder = held("exec mkdir \"$1/d/local\"");
        (void)fixture_remote_create(&f, d, "remote", S_IFREG | 0644);
        fuse_edge_invalidate_all(f.edge, NULL, NULL);
        fixture_let_go(&f);
        succeeds(holder);
        (void)fixture_remote_create(&f, d, "after", S_IFREG | 0644);
        ck_assert(fixture_exists(&f, "d/remote"));
        ck_assert(fixture_exists(&f, "d/point/passwd"));
        ck_assert_int_eq(umount2(fixture_path(&f, "d/point"), 0), 0);
}
END_TEST

START_TEST(a_name_that_is_not_cached_needs_no_lock) {
        ck_assert(fixture_exists(&f, "d"));
        pid_t holder = held("exec mkdir \"$1/d/local\"");
        remote_replace("conf", "new");
        ck_assert_uint_eq(fixture_metric(&f, METRIC_LOOKUP_PAUSES), 0);
        fixture_let_go(&f);
        succeeds(holder);
        fixture_expect(&f, "d/conf", "new");
}
END_TEST

/* They get the lock before the invalidation does, and check permissions while they hold it. */
START_TEST(queued_writers_do_not_block_the_invalidation) {
        pid_t queued[4];
        char name[8];
        for (unsigned i = 0; i < ARRAY_LEN(queued); i++) {
                (void)snprintf(name, sizeof(name), "d/%u", i);
                (void)remote_file(d, name + 2, "x");
                ck_assert(fixture_exists(&f, name));
        }
        (void)remote_file(d, "conf", "old");
        fixture_expect(&f, "d/conf", "old");
        ck_assert(!fixture_exists(&f, "d/remote"));
        pid_t first = held("exec mkdir \"$1/d/local\"");
        for (unsigned i = 0; i < ARRAY_LEN(queued); i++) {
                (void)snprintf(name, sizeof(name), "d/%u", i);
                queued[i] = SH("exec rm \"$1/$2\"", "sh", f.mountpoint, name);
                fixture_wait_blocked(queued[i], SYS_unlinkat);
        }
        (void)fixture_remote_create(&f, d, "remote", S_IFREG | 0644);
        remote_replace("conf", "new");
        pid_t finder = paused("[ -e \"$1/d/remote\" ]");
        pid_t reader = paused("[ \"$(cat \"$1/d/conf\")\" = new ]");
        char kept = f.edge->mountpoint[1];
        if (_i == 1) /* the daemon cannot reach the directory, so the writers are restarted */
                f.edge->mountpoint[1] = '\0';
        fixture_let_go(&f);
        succeeds(first);
        for (unsigned i = 0; i < ARRAY_LEN(queued); i++)
                succeeds(queued[i]);
        succeeds(finder);
        succeeds(reader);
        f.edge->mountpoint[1] = kept;
}
END_TEST

/* The kernel moves its entry, with the inode that the name had before, to the new name. */
START_TEST(a_local_rename_does_not_carry_a_stale_inode) {
        (void)fixture_remote_create(&f, INO_ROOT, "e", S_IFDIR | 0755);
        (void)remote_file(d, "conf", "old");
        fixture_expect(&f, "d/conf", "old");
        pid_t mover = held("exec mv -T \"$1/d/conf\" \"$1/e/moved\"");
        remote_replace("conf", "new");
        fixture_let_go(&f);
        succeeds(mover);
        fixture_expect(&f, "e/moved", "new");
        ck_assert(!fixture_exists(&f, "d/conf"));
}
END_TEST

START_TEST(a_locally_renamed_name_is_invalidated) {
        (void)remote_file(d, "a", "old");
        fixture_expect(&f, "d/a", "old");
        ck_assert_int_eq(rename(fixture_path(&f, "d/a"), fixture_path(&f, "d/b")), 0);
        remote_replace("b", "new");
        fixture_expect(&f, "d/b", "new");
}
END_TEST

START_TEST(a_contended_directory_caches_only_established_directories) {
        (void)fixture_remote_create(&f, d, "established", S_IFDIR | 0755);
        (void)fixture_remote_create(&f, d, "file", S_IFREG | 0644);
        ck_assert(fixture_exists(&f, "d"));
        for (bool contended = false; !contended;) { /* unless this machine stood still */
                dentries_collided(f.edge->dentries, d);
                (void)fixture_remote_create(&f, d, "lock", S_IFDIR | 0755);
                uint64_t file = lookups_for("d/file"), missing = lookups_for("d/missing");
                uint64_t young = lookups_for("d/lock"), old = lookups_for("d/established");
                contended = dentries_contended(f.edge->dentries, d);
                ck_assert(!contended || (file > 0 && missing > 0 && young > 0 && old == 0));
                struct op op = {.kind = OP_RMDIR, .unlink = {d, op_name_of("lock")}};
                ck_assert_int_eq(fixture_remote(&f, &op).error, 0);
        }
        while (dentries_contended(f.edge->dentries, d))
                usleep(10000);
        ck_assert_uint_eq(lookups_for("d/file") + lookups_for("d/missing"), 0);
}
END_TEST

START_TEST(an_uncached_name_does_not_keep_a_removed_file) {
        uint64_t ino = remote_file(d, "spool", "x");
        dentries_collided(f.edge->dentries, d);
        fixture_expect(&f, "d/spool", "x");
        ck_assert_int_eq(fixture_remote_unlink(&f, d, "spool").error, 0);
        for (int i = 0; i < HANGS_MS && fuse_edge_knows(f.edge, ino); i++)
                usleep(1000);
        ck_assert(!fuse_edge_knows(f.edge, ino));
}
END_TEST

START_TEST(evicted_names_are_not_stale) {
        char name[LIMIT_NAME + 1], path[LIMIT_NAME + 3];
        ck_assert(!fixture_exists(&f, "d/first"));
        int dir = open(fixture_path(&f, "d"), O_PATH | O_CLOEXEC);
        ck_assert_int_ge(dir, 0);
        struct dentry_value value;
        unsigned n = 0;
        while (dentries_get(f.edge->dentries, dentry_name(d, "first"), &value)) {
                (void)snprintf(name, sizeof(name), "%0255u", n++);
                ck_assert_int_eq(faccessat(dir, name, F_OK, 0), -1);
                ck_assert_uint_lt(n, 10 * DENTRIES_BYTES_MAX / LIMIT_NAME);
        }
        (void)close(dir);
        (void)fixture_remote_create(&f, d, "first", S_IFREG | 0644);
        (void)fixture_remote_create(&f, d, name, S_IFREG | 0644);
        ck_assert(fixture_exists(&f, "d/first"));
        (void)snprintf(path, sizeof(path), "d/%s", name);
        succeeds(SH("[ -e \"$1/$2\" ]", "sh", f.mountpoint, path));
}
END_TEST

Suite *suite_pause(void) {
        Suite *s = suite_create("pause");
        for (int old = 0; old < 2; old++) {
                TCase *c = tcase_create(old ? "pause, old kernel" : "pause");
                tcase_add_checked_fixture(c, old ? setup_old_kernel : setup, teardown);
                tcase_add_test(c, no_walk_sees_the_old_name);
                tcase_add_test(c, mounts_stay);
                tcase_add_test(c, a_name_that_is_not_cached_needs_no_lock);
                tcase_add_loop_test(c, queued_writers_do_not_block_the_invalidation, 0, 2);
                tcase_add_test(c, a_local_rename_does_not_carry_a_stale_inode);
                tcase_add_test(c, a_locally_renamed_name_is_invalidated);
                tcase_add_test(c, an_uncached_name_does_not_keep_a_removed_file);
                if (!old) {
                        tcase_add_test(c,
                                       a_contended_directory_caches_only_established_directories);
                        tcase_add_test(c, evicted_names_are_not_stale);
                }
                suite_add_tcase(s, c);
        }
        return s;
}
