/* test_paths.c: the list of added, removed and changed paths that an overdue turn depends on. */
#include "rollout/paths.h"
#include "unit.h"

#include <fcntl.h>
#include <unistd.h>

START_TEST(only_further_paths_extend_the_list) {
        static const struct {
                const char *name, *content; /* no content: it is removed */
                bool restarts, extends;
        } steps[] = {
                {"a", "1", .extends = true},         {"a", "2", .extends = false},
                {"temporary", "1", .extends = true}, {"temporary", NULL, .extends = false},
                {"b", "1", .extends = true},         {"a", "3", .restarts = true, .extends = true},
                {"a", "2", .extends = false},        {"b", "1", .extends = false},
                {"b", NULL, .extends = true},        {"a", "4", .extends = false},
                {"b", "1", .extends = true},         {"a", NULL, .extends = true},
                {"a", "5", .extends = false},        {"a", NULL, .extends = true},
                {"b", NULL, .extends = true},
        };
        const struct path_set paths = {.list = "[\"/\"]"};
        g_autofree char *directory = g_dir_make_tmp("coterie-test.XXXXXX", NULL);
        cleanup_fd int root = open(directory, O_RDONLY | O_CLOEXEC);
        CLEANUP(paths_memory_done) struct paths_memory memory = {0};
        CLEANUP(recall_done) struct recall recall = {};
        uint64_t last = paths_read(root, &paths, &recall, &memory).spread_ms;

        ck_assert_uint_eq(last, 0);
        for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
                g_autofree char *path = g_build_filename(directory, steps[i].name, NULL);
                g_usleep(20000); /* so that the clock has moved on */
                ck_assert(steps[i].content ? g_file_set_contents(path, steps[i].content, -1, NULL)
                                           : unlink(path) == 0);
                memory.restarts_list = steps[i].restarts;
                const uint64_t now = paths_read(root, &paths, &recall, &memory).spread_ms;
                ck_assert_msg((now > last) == steps[i].extends, "step %zu", i);
                last = now;
        }
        ck_assert_int_eq(rmdir(directory), 0);
}
END_TEST

static Suite *paths_suite(void) {
        const TTest *const tests[] = {only_further_paths_extend_the_list};

        return suite_of("paths", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(paths_suite)
