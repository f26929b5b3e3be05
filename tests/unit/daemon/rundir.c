/* rundir.c: a run directory is entered whatever the daemon before it does with it while it ends. */
#include "rundir.h"

#include "unit.h"
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char dir[64], path[96];
static _Atomic bool over;
/* Removals left for this open. Without a limit, the threads can run in lockstep until rundir_open has used up its retries. */
static _Atomic int removals;

/* One daemon after the other that made the directory and takes it away. */
static void *come_and_go(void *arg) {
        while (!over) {
                (void)mkdir(path, 0755);
                if (removals > 0 && rmdir(path) == 0)
                        removals--;
        }
        return arg;
}

START_TEST(the_one_before_takes_it_away) {
        pthread_t thread;
        strcpy(dir, "/tmp/coterie-unit.XXXXXX");
        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(path, sizeof(path), "%s/run", dir);
        ck_assert_int_eq(pthread_create(&thread, NULL, come_and_go, NULL), 0);
        for (int i = 0; i < 3000; i++) {
                struct rundir *r = NULL;
                static struct fault f;
                removals = 10;
                ck_assert_msg(rundir_open(path, &r, &f) == 0, "try %d: %s", i, f.text);
                rundir_close(r);
        }
        over = true;
        (void)pthread_join(thread, NULL);
        (void)rmdir(path);
        ck_assert_int_eq(rmdir(dir), 0);
}
END_TEST

static bool plant;
int __real_mkdir(const char *name, mode_t mode);
int __wrap_mkdir(const char *name, mode_t mode);
int __wrap_mkdir(const char *name, mode_t mode) {
        if (plant && __real_mkdir(name, mode) == 0)
                ck_assert_int_eq(chmod(name, 0777), 0);
        return __real_mkdir(name, mode);
}

START_TEST(somebody_makes_it_first) {
        struct rundir *r = NULL;
        static struct fault f;
        strcpy(dir, "/tmp/coterie-unit.XXXXXX");
        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(path, sizeof(path), "%s/run", dir);
        plant = true;
        errint_t error = rundir_open(path, &r, &f);
        plant = false;
        rundir_close(r);
        ck_assert_int_eq(rmdir(path), 0);
        ck_assert_int_eq(rmdir(dir), 0);
        ck_assert_int_eq(error, -EPERM);
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("daemon.rundir");
        TCase *t = tcase_create("rundir");
        tcase_add_test(t, the_one_before_takes_it_away);
        tcase_add_test(t, somebody_makes_it_first);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
