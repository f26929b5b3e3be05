/* test_mount_table.c: base/mounts.h against real mounts. These tests are in this program because
 * it has a private mount namespace and /dev/fuse. */
#include "base/mounts.h"

#include "unit.h"
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static char root[PATH_MAX], path[2 * PATH_MAX];

/* Creates the directory `name` on a scratch tmpfs and stores its full name in `path`. */
static void begin(const char *name) {
        char pattern[] = "/tmp/coterie-mounts.XXXXXX";

        ck_assert_ptr_nonnull(mkdtemp(pattern));
        ck_assert_ptr_nonnull(realpath(pattern, root));
        ck_assert_int_eq(mount("scratch", root, "tmpfs", 0, NULL), 0);
        (void)snprintf(path, sizeof(path), "%s/%s", root, name);
        ck_assert_int_eq(mkdir(path, 0700), 0);
}

static void end(void) {
        ck_assert_int_eq(umount2(root, MNT_DETACH), 0);
        ck_assert_int_eq(rmdir(root), 0);
}

START_TEST(unusual_names) {
        static const char *const names[] = {"a b", "a\nb", "a\tb", "a\\040b",     "a - b",
                                            "#a",  "\xff", "a ",   "a (deleted)", "LABEL=a"};
        struct mount_entry m;

        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
                begin(names[i]);
                ck_assert_int_eq(mounts_find_path(path, &m), -ENOENT);
                ck_assert_int_eq(mount(names[i], path, "tmpfs", 0, NULL), 0);
                ck_assert_msg(mounts_find_path(path, &m) == 0, "not found: %s", path);
                ck_assert_str_eq(m.source, names[i]);
                ck_assert_ptr_null(strpbrk(m.source_escaped, " \t\n"));
                end();
        }
}
END_TEST

START_TEST(stacked_mounts) {
        struct mount_entry m;
        struct statx lower;
        struct stat upper;

        begin("stack");
        ck_assert_int_eq(mount("", path, "ramfs", 0, NULL), 0);
        ck_assert_int_eq(statx(AT_FDCWD, path, 0, STATX_MNT_ID, &lower), 0);
        ck_assert_int_eq(mount("upper", path, "tmpfs", MS_NOEXEC, "size=64k"), 0);
        ck_assert_int_eq(stat(path, &upper), 0);

        ck_assert_int_eq(mounts_find_path(path, &m), 0);
        ck_assert_uint_eq(m.device, upper.st_dev);
        ck_assert_ptr_nonnull(strstr(m.options, "noexec"));
        ck_assert_ptr_nonnull(strstr(m.super, "size=64k"));
        ck_assert_int_eq(mounts_find_id(lower.stx_mnt_id, &m), 0);
        ck_assert_str_eq(m.type, "ramfs");
        ck_assert_int_eq(mounts_find_device(upper.st_dev, &m), 0);
        ck_assert_str_eq(m.source, "upper");
        end();
}
END_TEST

/* Looks for `path` and for a name below it in a child, which SIGALRM kills if it blocks. */
static void expect_fuse_in_child(void) {
        int status;
        pid_t pid = fork();

        ck_assert_int_ge(pid, 0);
        if (pid == 0) {
                char below[sizeof(path) + 8];
                struct mount_entry m;

                (void)signal(SIGALRM, SIG_DFL);
                (void)alarm(HANGS_MS / 1000);
                (void)snprintf(below, sizeof(below), "%s/below", path);
                _exit(mounts_find_path(path, &m) != 0 || strcmp(m.type, "fuse.test") != 0 ||
                      mounts_find_path(below, &m) != -ENOENT);
        }
        ck_assert_int_eq(waitpid(pid, &status, 0), pid);
        ck_assert_int_eq(status, 0);
}

START_TEST(hung_and_dead_fuse) {
        int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
        char options[128];
        struct stat st;

        ck_assert_int_ge(fd, 0);
        begin("fuse");
        (void)snprintf(options, sizeof(options), "fd=%d,rootmode=40000,user_id=0,group_id=0", fd);
        /* Nobody reads fd, so any access blocks. The source leads into the mount as well. */
        ck_assert_int_eq(mount(path, path, "fuse.test", 0, options), 0);
        expect_fuse_in_child();
        ck_assert_int_eq(close(fd), 0);
        ck_assert_int_eq(stat(path, &st), -1);
        expect_fuse_in_child();
        end();
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {unusual_names, stacked_mounts, hung_and_dead_fuse};
        return suite_of("mount_table", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
