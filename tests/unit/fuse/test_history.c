/* A number that a lost history gave to one file is another file's in the one that is taken over: the kernel keeps them apart. */
#include "fixture.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static struct fixture f;
static _Atomic bool all_told;

static void told(void *ctx, uint64_t seq) {
        (void)ctx, (void)seq;
        atomic_store(&all_told, true);
}

/* A history in which another file has the first number. */
static void take_over(const char *name) {
        struct state other, old;
        struct change_set changes;
        struct op_result r;
        struct op op = {.kind = OP_CREATE, .time = {1, 0}, .origin = {7, 1, 1, 1}};
        op.create.parent = INO_ROOT;
        op.create.name = op_name_of(name);
        op.create.mode = S_IFREG | 0640;
        state_init_at_level(&other, FEATURE_LEVEL_NEWEST);
        change_set_init(&changes);
        struct state *s = shared_state_write(f.state);
        other.pos = (struct position){s->pos.epoch, s->pos.seq + 1};
        ck_assert_int_eq(tree_apply(other.tree, &op, other.pos.seq, &changes, &r), 0);
        change_set_done(&changes);
        old = *s;
        *s = other;
        fs_replaced(f.fs, &old, INO_ROOT + 1);
        shared_state_done_write(f.state);
        state_done(&old);
}

static mode_t mode_of(const char *name) {
        struct stat st;
        ck_assert_int_eq(stat(fixture_path(&f, name), &st), 0);
        return st.st_mode & 07777;
}

START_TEST(the_kernel_tells_them_apart) {
        char text[16] = "";
        struct stat st;
        fixture_start(&f, NULL);
        int fd = open(fixture_path(&f, "mine"), O_CREAT | O_RDWR | O_CLOEXEC, 0600);
        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(write(fd, "first", 5), 5);
        ck_assert_int_eq(fsync(fd), 0);
        ck_assert_uint_eq(fixture_ino(&f, INO_ROOT, "mine"), INO_ROOT + 1);
        take_over("theirs");
        ck_assert_int_eq(fchmod(fd, 0777), -1); /* before the kernel has heard of anything */
        ck_assert_int_eq(errno, ESTALE);
        fuse_edge_invalidate_all(f.edge, told, NULL);
        for (int i = 0; i < HANGS_MS && !atomic_load(&all_told); i++)
                usleep(1000);
        ck_assert(atomic_load(&all_told));
        ck_assert_uint_eq(mode_of("theirs"), 0640);
        ck_assert_int_eq(stat(fixture_path(&f, "theirs"), &st), 0);
        ck_assert_uint_eq(st.st_ino, INO_ROOT + 1);
        ck_assert(!fixture_exists(&f, "mine"));
        ck_assert_int_eq(fchmod(fd, 0777), -1); /* the kernel itself refuses by now */
        ck_assert_int_eq(pread(fd, text, sizeof(text), 0), -1);
        ck_assert_int_eq(pwrite(fd, "wrong", 5, 0), -1);
        ck_assert_int_eq(truncate(fixture_path(&f, "theirs"), 1), 0);
        ck_assert_int_eq(ftruncate(fd, 3), -1);
        int other = open(fixture_path(&f, "theirs"), O_RDWR | O_CLOEXEC);
        ck_assert_int_eq(pwrite(other, "right", 5, 0), 5);
        ck_assert_int_eq(close(other), 0);
        (void)close(fd);
        ck_assert_uint_eq(mode_of("theirs"), 0640);
        fixture_expect(&f, "theirs", "right");
        fixture_stop(&f);
}
END_TEST

Suite *suite_history(void) {
        Suite *s = suite_create("history");
        TCase *c = tcase_create("history");
        tcase_add_test(c, the_kernel_tells_them_apart);
        suite_add_tcase(s, c);
        return s;
}
