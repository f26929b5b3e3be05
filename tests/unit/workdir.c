/* workdir.c: see workdir.h. */
#include "workdir.h"

#include <check.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static char top[] = "/tmp/coterie-unit.XXXXXX";

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at) {
        (void)st, (void)type, (void)at;
        return remove(path);
}

static void remove_top(void) {
        (void)nftw(top, remove_entry, 8, FTW_DEPTH | FTW_PHYS); /* the test is over */
}

void workdir_enter(void) {
        ck_assert_ptr_nonnull(mkdtemp(top));
        ck_assert_int_eq(chdir(top), 0);
        ck_assert_int_eq(atexit(remove_top), 0);
}

void workdir_put(const char *path, const void *p, size_t n) {
        FILE *file = fopen(path, "we");

        ck_assert_ptr_nonnull(file);
        ck_assert_uint_eq(fwrite(p, 1, n, file), n);
        ck_assert_int_eq(fclose(file), 0);
}
