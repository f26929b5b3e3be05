/* Another history is taken over. */
#include "fake.h"
#include "unit.h"

#include <fcntl.h>
#include <sys/stat.h>

static bool kernel_knows(void *ctx, uint64_t ino) {
        (void)ctx, (void)ino;
        return true;
}
static void with_kernel(struct fs_config *c) {
        c->backend.kernel_knows = kernel_knows;
}

START_TEST(another_history) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        uint64_t fh, f = do_create(k, INO_ROOT, "both", 0600, &fh), gh, g = do_create(k, INO_ROOT, "gone", 0640, &gh);
        ck_assert_int_eq(do_text(k, f, fh, 0, "old"), 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_int_eq(do_text(k, g, gh, 0, "only here"), 0);
        ck_assert_int_eq(do_setxattr(k, g, "user.x", "y", 1, 0), 0);
        ck_assert_int_eq(do_text(k, f, fh, 3, "+gathered"), 0);
        struct state other;
        state_init_at_level(&other, FEATURE_LEVEL_NEWEST);
        struct change_set changes;
        struct op_result r;
        change_set_init(&changes);
        for (int i = 0; i < 3; i++) { /* a history in which 2 has another content, 3 was removed */
                struct op op = {.kind = OP_CREATE, .time = {1, 0}, .origin = {7, 1, (uint64_t)i + 1, 1}};
                op.create.parent = INO_ROOT;
                op.create.name = (struct op_name){i == 0 ? "both" : i == 1 ? "gone" : "new", i == 2 ? 3 : 4};
                op.create.mode = S_IFREG | 0600;
                ck_assert_int_eq(tree_apply(other.tree, &op, (uint64_t)i + 1, &changes, &r), 0);
        }
        struct op op = {.kind = OP_UNLINK, .time = {1, 0}};
        op.unlink.parent = INO_ROOT;
        op.unlink.name = (struct op_name){"gone", 4};
        ck_assert_int_eq(tree_apply(other.tree, &op, 4, &changes, &r), 0);
        change_set_done(&changes);
        struct state *s = shared_state_write(k->state);
        struct state old = *s;
        *s = other;
        fs_replaced(k->fs, &old, UINT64_MAX);
        shared_state_done_write(k->state);
        state_done(&old);
        struct attr a;
        ck_assert_str_eq(do_read_text(k, g, gh), "only here");
        ck_assert_int_eq(do_getattr(k, g, &a), 0);
        ck_assert_uint_eq(a.nlink, 0);
        ck_assert_uint_eq(a.mode, S_IFREG | 0640);
        ck_assert_int_eq(do_getxattr(k, g, "user.x", 0, NULL), 1);
        char buf[16];
        ck_assert_int_eq(do_read(k, f, fh, 0, buf, sizeof(buf)), 12);
        ck_assert_mem_eq(buf, "\0\0\0+gathered", 12);
        ck_assert_int_eq(do_unlink(k, INO_ROOT, "both"), 0); /* pinned there too */
        ck_assert_int_eq(do_read(k, f, fh, 0, buf, sizeof(buf)), 12);
        do_release(k, f, fh);
        do_release(k, g, gh);
        ck_assert_int_eq(do_getattr(k, g, &a), -ESTALE);
        fake_free(k);
}
END_TEST

/* A file was made in a history that is given up before the answer, and is made again in another one: it is that one which is open then,
 * whatever number it has there, and whoever has its first number. */
START_TEST(created_in_two_histories) {
        for (unsigned others = 0; others < 4; others++) {
                struct fake *k = fake_new(FAKE_BY_HAND);
                struct answer a;
                char text[16];
                answer_init(k, &a);
                fs_create(k->fs, &root_caller, INO_ROOT, "mine", 0600, O_RDWR, &a.reply);
                fake_apply(k);
                fake_other_history(k, others, INO_ROOT + 1, NULL);
                fake_again(k);
                fake_apply(k);
                fake_answer(k);
                ck_assert_int_eq(a.kind, ANSWER_CREATE);
                uint64_t ino = fake_lookup(k, INO_ROOT, "mine");
                ck_assert_uint_eq(a.entry.ino, ino);
                k->mode = FAKE_AT_ONCE;
                ck_assert_int_eq(do_text(k, ino, a.open.fh, 0, "here"), 0);
                ck_assert_int_eq(do_flush(k, ino, a.open.fh), 0);
                fake_content(k, ino, text, sizeof(text));
                ck_assert_str_eq(text, "here");
                for (unsigned i = 0; i < others; i++) {
                        char name[2] = {(char)('0' + i)};
                        fake_content(k, fake_lookup(k, INO_ROOT, name), text, sizeof(text));
                        ck_assert_str_eq(text, "");
                }
                do_release(k, ino, a.open.fh);
                answer_done(&a);
                fake_free(k);
        }
}
END_TEST

/* A node that catches up learns only the result of its request, and the file may be gone by then. */
START_TEST(created_and_removed_before_the_answer) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        struct answer a;
        answer_init(k, &a);
        fs_create(k->fs, &root_caller, INO_ROOT, "mine", 0600, O_CREAT | O_RDWR, &a.reply);
        fake_apply(k);
        fake_other_history(k, 0, INO_ROOT + 1, NULL);
        fake_answer(k);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, -EIO);
        answer_done(&a);
        fake_free(k);
}
END_TEST

/* A number that a lost history gave to one file, and the history that is taken over to another: who has the first one open has nothing of
 * the second. */
START_TEST(a_number_of_two_histories) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        fake_fs_config(k, with_kernel);
        uint64_t fh, mine = do_create(k, INO_ROOT, "mine", 0600, &fh), other_fh, above;
        char text[16];
        ck_assert_int_eq(do_text(k, mine, fh, 0, "gathered"), 0);
        ck_assert(!fs_is_gone(k->fs, mine));
        fake_other_history(k, 1, mine, NULL);
        uint64_t theirs = fake_lookup(k, INO_ROOT, "0");
        ck_assert_uint_eq(theirs, mine);
        ck_assert(fs_is_gone(k->fs, mine)); /* the kernel has the first one: what it asks of the number is not about the second */
        ck_assert_uint_eq(fs_generation(k->fs, theirs), 1);
        ck_assert(!fs_is_gone(k->fs, theirs)); /* it has seen that there is another */
        ck_assert_int_eq(do_read(k, mine, fh, 0, text, sizeof(text)), -ESTALE);
        ck_assert_int_eq(do_text(k, mine, fh, 0, "wrong"), -ESTALE);
        other_fh = do_open(k, theirs, O_RDWR);
        ck_assert_int_eq(do_text(k, theirs, other_fh, 0, "right"), 0);
        ck_assert_int_eq(do_flush(k, mine, fh), -ESTALE); /* what was gathered */
        ck_assert_int_eq(do_flush(k, mine, fh), -ESTALE);
        ck_assert_int_eq(do_flush(k, theirs, other_fh), 0);
        do_release(k, mine, fh);
        fake_content(k, theirs, text, sizeof(text));
        ck_assert_str_eq(text, "right");
        do_release(k, theirs, other_fh);
        above = do_create(k, INO_ROOT, "above", 0600, &fh);
        ck_assert_uint_eq(fs_generation(k->fs, above), 0);
        do_release(k, above, fh);
        fake_free(k);
}
END_TEST

/* Operations behind the open file meet the same. */
START_TEST(queued_for_a_lost_number) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        struct answer a;
        uint64_t fh;
        k->mode = FAKE_AT_ONCE;
        uint64_t mine = do_create(k, INO_ROOT, "mine", 0600, &fh);
        ck_assert_int_eq(do_text(k, mine, fh, 0, "text"), 0);
        fake_other_history(k, 1, mine, NULL);
        answer_init(k, &a);
        fs_fsync(k->fs, mine, fh, false, &a.reply);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, -ESTALE);
        answer_done(&a);
        do_release(k, mine, fh);
        fake_free(k);
}
END_TEST

static Suite *suite_history(void) {
        const TTest *const tests[] = {another_history, created_in_two_histories, created_and_removed_before_the_answer,
                                      a_number_of_two_histories, queued_for_a_lost_number};
        return suite_of("history", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_history)
