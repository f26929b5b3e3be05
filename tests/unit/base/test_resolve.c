#include "base/resolve.h"
#include "unit.h"

#include <fcntl.h>
#include <ftw.h>
#include <glib.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define USER  4321
#define OTHER 4322

static char why[RESOLVE_WHY];

/* Enters a new directory that holds dir/, dir/file and some symlinks. */
static char *enter(void) {
        static const char *const links[][2] = {{"dir", "to_dir"},       {"dir/file", "to_file"},
                                               {"..", "dir/up"},        {"loop", "loop"},
                                               {"dir/new", "dangling"}, {"to_dir/", "chain"}};
        char *top = g_dir_make_tmp("resolve-XXXXXX", NULL);

        ck_assert(top && chdir(top) == 0 && mkdir("dir", 0755) == 0);
        ck_assert(g_file_set_contents_full("dir/file", "", 0, 0, 0644, NULL));
        for (size_t i = 0; i < ARRAY_LEN(links); i++)
                ck_assert_int_eq(symlink(links[i][0], links[i][1]), 0);
        g_autofree char *absolute = g_strconcat(top, "/dir", NULL);
        ck_assert_int_eq(symlink(absolute, "absolute"), 0);
        return top;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at) {
        (void)st, (void)type, (void)at;
        return remove(path);
}

static void leave(const char *top) {
        ck_assert(chdir("/") == 0 && nftw(top, remove_one, 8, FTW_DEPTH | FTW_PHYS) == 0);
}

static void compare_with_libc(const char *path, int flags) {
        cleanup_free char *expected = realpath(path, NULL), *got = NULL;
        errint_t error = expected ? 0 : -errno;
        struct stat a, b;

        ck_assert_msg(resolve_path(path, (struct resolve_options){0}, &got, why) == error, "%s: %s",
                      path, why);
        ck_assert_pstr_eq(got, expected);
        cleanup_fd int theirs = open(path, flags | O_CLOEXEC), ours = -1;
        error = theirs >= 0 ? 0 : -errno;
        ck_assert_msg(resolve_open(path, flags, 0, &ours, why) == error, "%s: %s", path, why);
        ck_assert(theirs < 0 ||
                  (fstat(theirs, &a) == 0 && fstat(ours, &b) == 0 && a.st_ino == b.st_ino));
}

START_TEST(random_paths_resolve_as_in_libc) {
        static const char *const names[] = {"dir",  "file",     "to_dir", "to_file", "up", "loop",
                                            "none", "absolute", "chain",  ".",       "..", ""};
        g_autofree char *top = enter();
        g_autoptr(GRand) random = g_rand_new_with_seed(1);

        for (int i = 0; i < 5000; i++) {
                const char *const starts[] = {".", top, "/proc/self/cwd"};
                g_autoptr(GString) path = g_string_new(starts[i % 3]);
                for (int n = g_rand_int_range(random, 0, 5); n > 0; n--)
                        g_string_append_printf(path, "/%s",
                                               names[g_rand_int(random) % ARRAY_LEN(names)]);
                compare_with_libc(path->str, i % 2 ? O_RDONLY : O_PATH | O_NOFOLLOW);
        }
        compare_with_libc("", O_RDONLY);
        compare_with_libc("/", O_RDONLY);
        leave(top);
}
END_TEST

START_TEST(the_end_may_be_missing) {
        const struct resolve_options missing = {.missing = true};
        g_autofree char *top = enter();
        cleanup_free char *got = NULL;
        cleanup_fd int fd = -1;

        ck_assert_int_eq(resolve_path("none/../dir", missing, &got, why), -ENOENT);
        ck_assert_int_eq(resolve_path("dangling/more", missing, &got, why), 0);
        ck_assert(g_str_has_suffix(got, "/dir/new/more"));
        ck_assert_int_eq(resolve_open("dangling", O_CREAT | O_EXCL, 0600, &fd, why), -EEXIST);
        ck_assert_int_eq(resolve_open("new/", O_CREAT, 0600, &fd, why), -ENOENT);
        ck_assert_int_eq(resolve_open("dangling", O_CREAT, 0600, &fd, why), 0);
        ck_assert_int_eq(access("dir/new", F_OK), 0);
        leave(top);
}
END_TEST

START_TEST(a_pipe_opens_by_its_descriptor) {
        cleanup_fd int fd = -1;
        int ends[2];
        char byte = 0;

        ck_assert(pipe(ends) == 0 && write(ends[1], "x", 1) == 1);
        g_autofree char *path = g_strdup_printf("/dev/fd/%d", ends[0]);
        ck_assert_int_eq(resolve_open(path, O_RDONLY, 0, &fd, why), 0);
        ck_assert(read(fd, &byte, 1) == 1 && byte == 'x');
        ck_assert(close(ends[0]) == 0 && close(ends[1]) == 0);
}
END_TEST

START_TEST(protected_symlinks_are_refused) {
        static const struct {
                mode_t mode;
                uid_t directory, symlink;
                errint_t result;
        } cases[] = {{01777, 0, USER, -EACCES}, {01777, OTHER, USER, -EACCES},
                     {01777, USER, USER, 0},    {01777, USER, 0, 0},
                     {00777, 0, USER, 0},       {01775, 0, USER, 0}};
        static const char *const paths[] = {"to_dir", "to_dir/file", "chain/new",
                                            "/proc/self/cwd/to_dir"};

        if (!unit_needs(geteuid() == 0, "root"))
                return;
        g_autofree char *top = enter();
        for (size_t i = 0; i < ARRAY_LEN(cases) * ARRAY_LEN(paths); i++) {
                const size_t c = i / ARRAY_LEN(paths);
                const char *path = paths[i % ARRAY_LEN(paths)];
                cleanup_free char *got = NULL;
                cleanup_fd int fd = -1;
                ck_assert(chown(".", cases[c].directory, 0) == 0 && chmod(".", cases[c].mode) == 0);
                ck_assert_int_eq(lchown("to_dir", cases[c].symlink, 0), 0);
                ck_assert_int_eq(
                        resolve_path(path, (struct resolve_options){.missing = true}, &got, why),
                        cases[c].result);
                ck_assert_int_eq(resolve_open(path, strstr(path, "new") ? O_CREAT : 0, 0, &fd, why),
                                 cases[c].result);
                ck_assert(cases[c].result == 0 || strstr(why, "/to_dir\", which user 4321 owns"));
        }
        leave(top);
}
END_TEST

static void remove_link(void *unused, const char *link, const char *rest) {
        (void)unused, (void)rest;
        ck_assert_int_eq(unlink(link), 0);
}

START_TEST(a_symlink_that_vanishes_is_missing) {
        const struct resolve_options options = {.missing = true, .on_symlink = remove_link};
        g_autofree char *top = enter();
        cleanup_free char *got = NULL;

        ck_assert_int_eq(resolve_path("to_dir", options, &got, why), 0);
        ck_assert(g_str_has_suffix(got, "/to_dir"));
        leave(top);
}
END_TEST

static Suite *suite_resolve(void) {
        const TTest *const tests[] = {random_paths_resolve_as_in_libc, the_end_may_be_missing,
                                      a_pipe_opens_by_its_descriptor,
                                      protected_symlinks_are_refused,
                                      a_symlink_that_vanishes_is_missing};
        return suite_of("resolve", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_resolve)
