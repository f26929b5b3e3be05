/* Operations under way: order, what readers see meanwhile, appends, late errors, fsync, interrupts. */
#include "fake.h"
#include "unit.h"

#include <stdio.h>

static struct answer *start_flush(struct fake *k, struct answer *a, uint64_t ino, uint64_t fh) {
        answer_init(k, a);
        fs_flush(k->fs, &root_caller, ino, fh, 0, &a->reply);
        return a;
}

START_TEST(own_writes_are_always_seen) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a, b;
        struct attr attr;
        ck_assert_int_eq(do_text(k, f, fh, 0, "11111"), 0);
        (void)start_flush(k, &a, f, fh);
        ck_assert(!answer_there(&a));
        ck_assert_str_eq(do_read_text(k, f, fh), "11111"); /* under way */
        ck_assert_int_eq(do_text(k, f, fh, 3, "2222"), 0); /* gathers anew on top */
        ck_assert_str_eq(do_read_text(k, f, fh), "1112222");
        (void)start_flush(k, &b, f, fh);
        ck_assert_int_eq(do_text(k, f, fh, 0, "3"), 0);
        ck_assert_str_eq(do_read_text(k, f, fh), "3112222");
        fake_apply(k);
        ck_assert_str_eq(do_read_text(k, f, fh), "3112222");
        char text[16];
        fake_content(k, f, text, sizeof(text));
        ck_assert_str_eq(text, "11111");
        ck_assert(!answer_there(&a));
        fake_answer(k); /* now the second is sent */
        ck_assert(answer_there(&a));
        fake_apply(k);
        ck_assert_str_eq(do_read_text(k, f, fh), "3112222");
        ck_assert(!answer_there(&b));
        fake_answer(k);
        ck_assert(answer_there(&b));
        ck_assert_int_eq(do_getattr(k, f, &attr), 0);
        ck_assert_uint_eq(attr.size, 7);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        fake_content(k, f, text, sizeof(text));
        ck_assert_str_eq(text, "3112222");
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(others_writes_are_seen_beneath) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a;
        ck_assert_int_eq(do_text(k, f, fh, 0, "aaaaaaaa"), 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_int_eq(do_text(k, f, fh, 2, "XX"), 0);
        fake_remote_write(k, f, BLOB_KEEP_ALL, BLOB_KEEP_ALL, 0, "bbbbbbbb"); /* before ours */
        ck_assert_str_eq(do_read_text(k, f, fh), "bbXXbbbb");
        (void)start_flush(k, &a, f, fh);
        fake_remote_write(k, f, BLOB_KEEP_ALL, BLOB_KEEP_ALL, 3, "ccccccc");
        ck_assert_str_eq(do_read_text(k, f, fh), "bbXXcccccc");
        fake_apply(k);
        ck_assert_str_eq(do_read_text(k, f, fh), "bbXXcccccc");
        fake_remote_write(k, f, BLOB_KEEP_ALL, BLOB_KEEP_ALL, 2, "dd"); /* after ours, and acknowledged perhaps: ours must not hide it */
        ck_assert_str_eq(do_read_text(k, f, fh), "bbddcccccc");
        fake_answer(k);
        ck_assert_str_eq(do_read_text(k, f, fh), "bbddcccccc");
        /* a whole replacement beneath a truncation */
        ck_assert_int_eq(do_truncate(k, f, fh, 3), 0);
        fake_remote_write(k, f, 0, 5, 0, "eeeee");
        ck_assert_str_eq(do_read_text(k, f, fh), "eee");
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_str_eq(do_read_text(k, f, fh), "eee");
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(appends) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "log", 0600, &fh);
        struct answer a;
        struct attr attr;
        ck_assert_int_eq(do_append(k, f, fh, 0, "one "), 0);
        ck_assert_int_eq(do_append(k, f, fh, 4, "two "), 0);
        ck_assert_uint_eq(k->invalidated, 0);
        (void)start_flush(k, &a, f, fh);
        ck_assert_uint_eq(k->last_write.flags, WRITE_APPEND);
        ck_assert_uint_eq(k->last_write.n_extents, 1);
        ck_assert_uint_eq(k->last_write.first.offset, 0);
        ck_assert_int_eq(do_append(k, f, fh, 8, "three "), 0);
        ck_assert_str_eq(do_read_text(k, f, fh), "one two three ");
        fake_remote_append(k, f, "OTHER ");
        ck_assert_str_eq(do_read_text(k, f, fh), "OTHER one two three ");
        ck_assert_int_eq(do_getattr(k, f, &attr), 0);
        ck_assert_uint_eq(attr.size, 20);
        fake_apply(k);
        ck_assert_str_eq(do_read_text(k, f, fh), "OTHER one two three ");
        fake_remote_append(k, f, "AGAIN ");
        ck_assert_str_eq(do_read_text(k, f, fh), "OTHER one two AGAIN three ");
        ck_assert_uint_eq(k->invalidated, 0);
        fake_answer(k); /* it landed at 6, the kernel thought 0 */
        ck_assert_uint_eq(k->invalidated, 1);
        ck_assert_uint_eq(k->last_invalidated, f);
        ck_assert_int_eq(do_append(k, f, fh, 14, "four "), 0); /* an offset that is out of date is told at once */
        ck_assert_uint_eq(k->invalidated, 2);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_str_eq(do_read_text(k, f, fh), "OTHER one two AGAIN three four ");
        /* positioned and appended, in their order */
        unsigned writes = k->kinds[OP_WRITE];
        ck_assert_int_eq(do_text(k, f, fh, 0, "other"), 0);
        ck_assert_int_eq(do_append(k, f, fh, 31, "five "), 0);
        ck_assert_int_eq(do_text(k, f, fh, 31, "FIVE"), 0);
        ck_assert_str_eq(do_read_text(k, f, fh), "other one two AGAIN three four FIVE ");
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_uint_eq(k->kinds[OP_WRITE], writes + 3);
        char text[64];
        fake_content(k, f, text, sizeof(text));
        ck_assert_str_eq(text, "other one two AGAIN three four FIVE ");
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(identical_is_judged_against_what_is_there) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a, b;
        ck_assert_int_eq(do_text(k, f, fh, 0, "one"), 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_int_eq(do_text(k, f, fh, 0, "two"), 0);
        (void)start_flush(k, &a, f, fh);
        ck_assert_int_eq(do_text(k, f, fh, 0, "one"), 0); /* as the tree has it, but not after the one under way */
        (void)start_flush(k, &b, f, fh);
        fake_all(k);
        char text[8];
        fake_content(k, f, text, sizeof(text));
        ck_assert_str_eq(text, "one");
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(rename_follows_the_content) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "tmp", 0600, &fh);
        struct answer a, b;
        ck_assert_int_eq(do_text(k, f, fh, 0, "content"), 0);
        answer_init(k, &a);
        fs_rename(k->fs, &root_caller, INO_ROOT, "tmp", INO_ROOT, "real", 0, &a.reply);
        answer_init(k, &b);
        fs_setattr(k->fs, &root_caller, f, &(struct fs_set){.set = FS_SET_MODE, .mode = 0644}, 0, &b.reply);
        ck_assert_uint_eq(fake_waiting(k), 1); /* the content may still be refused */
        fake_apply(k);
        char text[16];
        fake_content(k, f, text, sizeof(text));
        ck_assert_str_eq(text, "content");
        ck_assert_uint_eq(fake_lookup(k, INO_ROOT, "real"), 0);
        fake_answer(k);
        ck_assert_uint_eq(fake_waiting(k), 2);
        fake_apply(k);
        ck_assert_uint_eq(fake_lookup(k, INO_ROOT, "real"), f);
        fake_all(k);
        ck_assert_int_eq(a.error, 0);
        ck_assert_int_eq(b.kind, ANSWER_ATTR);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(late_errors_stay) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh), other = do_open(k, f, O_RDWR), reader = do_open(k, f, O_RDONLY);
        ck_assert_int_eq(do_text(k, f, fh, 0, "good"), 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_int_eq(do_text(k, f, fh, 0, "lost"), 0);
        k->refuse = -ENOSPC;
        fake_advance(k, 1000);
        fake_advance(k, 1000);
        fake_all(k);
        k->refuse = 0;
        ck_assert_uint_ge(k->invalidated, 1); /* the kernel's pages show what is not there */
        ck_assert_str_eq(do_read_text(k, f, fh), "good");
        ck_assert_int_eq(do_flush(k, f, reader), 0);
        ck_assert_int_eq(do_fsync(k, f, fh), -ENOSPC); /* the cause, once */
        ck_assert_int_eq(do_fsync(k, f, fh), -EIO); /* and for good to whose write it was */
        ck_assert_int_eq(do_flush(k, f, fh), -EIO);
        ck_assert_int_eq(do_flush(k, f, other), 0); /* it has lost nothing */
        ck_assert_int_eq(do_fsync(k, f, other), -ENOSPC); /* nor written, so it asks about the others' writes */
        ck_assert_int_eq(do_fsync(k, f, other), 0);
        /* nobody was told: the next who opens and syncs it is */
        ck_assert_int_eq(do_text(k, f, other, 0, "lost"), 0);
        k->refuse = -EIO;
        fake_advance(k, 1000);
        fake_all(k);
        k->refuse = 0;
        uint64_t third = do_open(k, f, O_RDWR);
        ck_assert_int_eq(do_fsync(k, f, third), -EIO);
        ck_assert_int_eq(do_flush(k, f, fh), -EIO);
        uint64_t fourth = do_open(k, f, O_RDWR);
        ck_assert_int_eq(do_fsync(k, f, fourth), 0);
        /* the failing flush itself */
        ck_assert_int_eq(do_text(k, f, fourth, 0, "lost"), 0);
        k->refuse = -EROFS;
        ck_assert_int_eq(do_flush(k, f, fourth), -EROFS);
        k->refuse = 0;
        ck_assert_str_eq(do_read_text(k, f, fh), "good");
        do_release(k, f, fh);
        do_release(k, f, other);
        do_release(k, f, reader);
        do_release(k, f, third);
        do_release(k, f, fourth);
        fake_free(k);
}
END_TEST

START_TEST(failed_beneath_gathered) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a;
        ck_assert_int_eq(do_text(k, f, fh, 0, "good"), 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_int_eq(do_text(k, f, fh, 0, "lost!!"), 0);
        (void)start_flush(k, &a, f, fh);
        uint64_t other = do_open(k, f, O_RDWR);
        ck_assert_int_eq(do_text(k, f, other, 1, "ee"), 0);
        ck_assert_str_eq(do_read_text(k, f, fh), "leet!!");
        k->refuse = -EIO;
        fake_all(k);
        k->refuse = 0;
        ck_assert_int_eq(a.error, -EIO);
        ck_assert_str_eq(do_read_text(k, f, fh), "geed");
        ck_assert_int_eq(do_flush(k, f, other), 0); /* the loss was not its own */
        ck_assert_str_eq(do_read_text(k, f, fh), "geed");
        do_release(k, f, other);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(fsync_waits_for_both) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh), gh, g = do_create(k, INO_ROOT, "g", 0600, &gh);
        struct answer a, b;
        ck_assert_int_eq(do_text(k, f, fh, 0, "x"), 0);
        answer_init(k, &a);
        fs_fsync(k->fs, f, fh, true, &a.reply);
        ck_assert_uint_eq(k->barriers, 0);
        fake_apply(k);
        fake_answer(k);
        ck_assert_uint_eq(k->barriers, 1);
        ck_assert(!answer_there(&a));
        fake_all(k);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        ck_assert_int_eq(a.error, 0);
        ck_assert_int_eq(do_fsync(k, f, fh), 0); /* nothing gathered: the barrier alone */
        ck_assert_uint_eq(k->barriers, 2);
        /* of a directory: all files */
        ck_assert_int_eq(do_text(k, f, fh, 0, "y"), 0);
        ck_assert_int_eq(do_text(k, g, gh, 0, "z"), 0);
        answer_init(k, &b);
        fs_fsyncdir(k->fs, INO_ROOT, &b.reply);
        ck_assert_uint_eq(fake_waiting(k), 2);
        fake_apply(k);
        fake_apply(k);
        fake_answer(k);
        fake_answer(k);
        ck_assert(!answer_there(&b));
        ck_assert_uint_eq(k->barriers, 3);
        k->refuse = -EIO; /* the barrier's own failure */
        fake_all(k);
        k->refuse = 0;
        ck_assert_int_eq(b.error, -EIO);
        ck_assert_int_eq(do_text(k, g, gh, 0, "w"), 0); /* a write that fails is no success of the barrier */
        k->refuse = -ENOSPC;
        answer_init(k, &b);
        fs_fsyncdir(k->fs, INO_ROOT, &b.reply);
        fake_all(k);
        k->refuse = 0;
        ck_assert_int_eq(b.error, -ENOSPC);
        ck_assert_int_eq(do_flush(k, g, gh), -ENOSPC); /* and its own writer hears of it */
        do_release(k, f, fh);
        do_release(k, g, gh);
        fake_free(k);
}
END_TEST

START_TEST(interrupts) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a, b;
        answer_init(k, &a);
        fs_mkdir(k->fs, &root_caller, INO_ROOT, "d", 0700, &a.reply);
        fs_interrupt(k->fs, a.reply.unique);
        fake_advance(k, 99); /* a signal is not an error yet */
        ck_assert_uint_eq(k->withdrawn, 0);
        fake_advance(k, 1);
        ck_assert_uint_eq(k->withdrawn, 1);
        ck_assert(!answer_there(&a)); /* the backend answers */
        fake_all(k);
        ck_assert_int_eq(a.error, -EINTR);
        ck_assert_uint_eq(fake_lookup(k, INO_ROOT, "d"), 0);
        fs_interrupt(k->fs, a.reply.unique); /* too late: nothing */
        fs_interrupt(k->fs, 12345);
        /* waiting for a flush: the caller goes, the bytes go on */
        ck_assert_int_eq(do_text(k, f, fh, 0, "kept"), 0);
        answer_init(k, &b);
        fs_fsync(k->fs, f, fh, false, &b.reply);
        fs_interrupt(k->fs, b.reply.unique);
        fs_interrupt(k->fs, b.reply.unique); /* the same */
        fake_advance(k, 200);
        ck_assert(!answer_there(&b));
        fake_advance(k, 100);
        ck_assert_int_eq(b.error, -EINTR);
        do_release(k, f, fh); /* while its gate is still shut */
        fake_all(k);
        answer_init(k, &a);
        fs_mkdir(k->fs, &root_caller, INO_ROOT, "e", 0700, &a.reply);
        fs_interrupt(k->fs, a.reply.unique);
        fake_all(k); /* answered in time: nobody notices */
        ck_assert_int_eq(a.error, 0);
        fake_advance(k, 1000);
        ck_assert_uint_eq(k->withdrawn, 1);
        char text[8];
        fake_content(k, f, text, sizeof(text));
        ck_assert_str_eq(text, "kept");
        fake_free(k);
}
END_TEST

START_TEST(closing_sends_once) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, f = do_create(k, INO_ROOT, "f", 0600, &fh);
        struct answer a, b;
        ck_assert_int_eq(do_text(k, f, fh, 0, "x"), 0);
        (void)start_flush(k, &a, f, fh); /* and a copy of the handle in another process */
        (void)start_flush(k, &b, f, fh);
        ck_assert(!answer_there(&b)); /* what it wrote is not stable either */
        fake_all(k);
        ck_assert_int_eq(a.error, 0);
        ck_assert_int_eq(b.error, 0);
        ck_assert_uint_eq(k->kinds[OP_WRITE], 1);
        uint64_t rh = do_open(k, f, O_RDONLY);
        ck_assert_int_eq(do_text(k, f, fh, 0, "y"), 0);
        (void)start_flush(k, &a, f, rh); /* a reader waits for nothing */
        ck_assert(answer_there(&a));
        ck_assert_uint_eq(k->kinds[OP_WRITE], 1);
        do_release(k, f, rh);
        do_release(k, f, fh); /* written after the last close (mmap): the release sends it */
        ck_assert_uint_eq(k->kinds[OP_WRITE], 2);
        fake_all(k);
        fake_free(k);
}
END_TEST

START_TEST(shutdown_sends_all) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh[10], ino[10];
        for (int i = 0; i < 10; i++) {
                char name[8];
                (void)snprintf(name, sizeof(name), "f%d", i);
                ino[i] = do_create(k, INO_ROOT, name, 0600, &fh[i]);
                ck_assert_int_eq(do_text(k, ino[i], fh[i], 0, name), 0);
        }
        fake_free(k); /* with everything open */
}
END_TEST

/* The kernel edge wants to know what an answer waits for. */
START_TEST(the_place_in_the_order_is_told) {
        struct fake *k = fake_new(FAKE_BY_HAND);
        uint64_t fh, other = do_create(k, INO_ROOT, "other", 0600, &fh);
        struct answer a, b;
        answer_init(k, &a);
        fs_mkdir(k->fs, &root_caller, INO_ROOT, "d", 0700, &a.reply);
        ck_assert_uint_eq(a.placed.seq, 0);
        fake_apply(k);
        ck_assert_uint_eq(a.placed.seq, fake_seq(k));
        ck_assert_uint_eq(a.placed.epoch, 1);
        uint64_t first = a.placed.seq;
        fake_remote_write(k, other, BLOB_KEEP_ALL, BLOB_KEEP_ALL, 0, "theirs");
        ck_assert_uint_eq(a.placed.seq, first);
        fake_again(k);
        fake_apply(k);
        ck_assert_uint_gt(a.placed.seq, first);
        ck_assert_uint_eq(a.placed.seq, fake_seq(k));
        fake_all(k);
        answer_init(k, &a);
        fs_fsyncdir(k->fs, INO_ROOT, &a.reply);
        answer_init(k, &b);
        fs_fsyncdir(k->fs, INO_ROOT, &b.reply);
        fs_interrupt(k->fs, b.reply.unique);
        fake_advance(k, 1000);
        ck_assert_int_eq(b.error, -EINTR);
        ck_assert_uint_eq(a.placed.seq, 0);
        fake_apply(k);
        fake_apply(k);
        ck_assert_uint_eq(a.placed.seq, fake_seq(k));
        ck_assert_uint_eq(b.placed.seq, 0); /* it is gone */
        fake_all(k);
        ck_assert(answer_there(&a));
        do_release(k, other, fh);
        fake_free(k);
}
END_TEST

static Suite *suite_order(void) {
        const TTest *const tests[] = {the_place_in_the_order_is_told,
                                      own_writes_are_always_seen,
                                      others_writes_are_seen_beneath,
                                      appends,
                                      identical_is_judged_against_what_is_there,
                                      rename_follows_the_content,
                                      late_errors_stay,
                                      failed_beneath_gathered,
                                      fsync_waits_for_both,
                                      interrupts,
                                      closing_sends_once,
                                      shutdown_sends_all};
        return suite_of("order", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_order)
