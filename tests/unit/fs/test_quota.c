/* What a user may own is bounded at the write already: what he has gathered in all files counts, what others have does not. */
#include "fake.h"
#include "unit.h"

#include "internal.h"

#include <linux/falloc.h>

static const struct fs_caller alice = {.uid = 1000, .gid = 1000, .pid = 200}, bob = {.uid = 1001, .gid = 1001, .pid = 201};
static uint8_t bytes[MIB];

static void limit(struct fake *k, const char *text) {
        struct op op = {.kind = OP_SETTING, .setting = {.name = {"user_size_max", 13}, .text = text, .len = strlen(text)}};
        ck_assert_int_eq(fake_remote(k, &op).error, 0);
}
static struct fake *begin(enum fake_mode mode, const char *text) {
        struct fake *k = fake_new(mode);
        for (size_t i = 0; i < sizeof(bytes); i++)
                bytes[i] = (uint8_t)(1 + i % 251);
        limit(k, text);
        return k;
}

static uint64_t create(struct fake *k, const struct fs_caller *c, const char *name, uint64_t *ret_fh) {
        struct answer a;
        answer_init(k, &a);
        fs_create(k->fs, c, INO_ROOT, name, 0666, O_RDWR | O_CREAT, &a.reply);
        answer_wait(&a);
        ck_assert_int_eq(a.kind, ANSWER_CREATE);
        *ret_fh = a.open.fh;
        return a.entry.ino;
}
static int put(struct fake *k, const struct fs_caller *c, uint64_t ino, uint64_t fh, uint64_t offset, size_t n) {
        struct answer a;
        answer_init(k, &a);
        fs_write(k->fs, c, ino, fh, offset, bytes, n, 0, false, false, &a.reply);
        answer_wait(&a);
        return a.kind == ANSWER_ERR ? a.error : 0;
}
static int cut(struct fake *k, const struct fs_caller *c, uint64_t ino, uint64_t fh, uint64_t size) {
        struct answer a;
        answer_init(k, &a);
        fs_setattr(k->fs, c, ino, &(struct fs_set){.set = FS_SET_SIZE, .size = size}, fh, &a.reply);
        answer_wait(&a);
        return a.kind == ANSWER_ERR ? a.error : 0;
}
static int allocate(struct fake *k, const struct fs_caller *c, uint64_t ino, uint64_t fh, int mode, uint64_t n) {
        struct answer a;
        answer_init(k, &a);
        fs_fallocate(k->fs, c, ino, fh, mode, 0, n, &a.reply);
        answer_wait(&a);
        return a.error;
}

static void end(struct fake *k) {
        ck_assert_uint_eq(g_hash_table_size(k->fs->owed), 0); /* nothing is gathered: nobody owes anything */
        fake_free(k);
}

START_TEST(met_at_the_write) {
        struct fake *k = begin(FAKE_AT_ONCE, "1M");
        uint64_t fh, f = create(k, &alice, "f", &fh), gh, g = create(k, &alice, "g", &gh), bh, b = create(k, &bob, "b", &bh);
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 600 * KIB), 0);
        ck_assert_int_eq(put(k, &alice, g, gh, 0, 500 * KIB), -EDQUOT);
        ck_assert_int_eq(put(k, &alice, g, gh, 0, 400 * KIB), 0);
        ck_assert_int_eq(put(k, &bob, b, bh, 0, 900 * KIB), 0);               /* has his own room, */
        ck_assert_int_eq(put(k, &bob, g, gh, 400 * KIB, 100 * KIB), -EDQUOT); /* not hers */
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 600 * KIB), 0);             /* takes none */
        ck_assert_uint_eq(k->kinds[OP_WRITE], 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_int_eq(put(k, &alice, f, fh, 600 * KIB, 100 * KIB), -EDQUOT);
        ck_assert_int_eq(do_flush(k, g, gh), 0);
        ck_assert_int_eq(do_flush(k, b, bh), 0);
        ck_assert_int_eq(cut(k, &alice, f, fh, 100 * KIB), 0);
        ck_assert_int_eq(put(k, &alice, g, gh, 400 * KIB, 100 * KIB), -EDQUOT); /* cut, but not for the tree */
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_int_eq(put(k, &alice, g, gh, 400 * KIB, 100 * KIB), 0);
        do_release(k, f, fh);
        do_release(k, g, gh);
        do_release(k, b, bh);
        end(k);
}
END_TEST

START_TEST(what_is_under_way_counts) {
        struct fake *k = begin(FAKE_BY_HAND, "1M");
        uint64_t fh, f = create(k, &alice, "f", &fh), gh, g = create(k, &alice, "g", &gh);
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 600 * KIB), 0);
        struct answer a;
        answer_init(k, &a);
        fs_flush(k->fs, &alice, f, fh, 0, &a.reply);
        ck_assert(!answer_there(&a));
        ck_assert_int_eq(put(k, &alice, g, gh, 0, 500 * KIB), -EDQUOT);
        fake_apply(k);
        ck_assert_int_eq(put(k, &alice, g, gh, 0, 500 * KIB), -EDQUOT);
        ck_assert_int_eq(put(k, &alice, g, gh, 0, 400 * KIB), 0);
        answer_wait(&a);
        ck_assert_int_eq(a.error, 0);
        ck_assert_int_eq(do_flush(k, g, gh), 0);
        do_release(k, f, fh);
        do_release(k, g, gh);
        end(k);
}
END_TEST

START_TEST(root_may_exceed_it) {
        struct fake *k = begin(FAKE_AT_ONCE, "100K");
        uint64_t fh, f = create(k, &alice, "f", &fh), rh, r = create(k, &root_caller, "r", &rh);
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 1000), 0);
        ck_assert_int_eq(put(k, &root_caller, f, fh, 1000, 200 * KIB), 0); /* in the same gather */
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 1000), 0);
        ck_assert_int_eq(put(k, &alice, f, fh, 300 * KIB, 1000), -EDQUOT);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_uint_eq(fake_attr(k, f).size, 1000 + 200 * KIB);
        ck_assert_uint_eq(k->last_caller.uid, 0);
        ck_assert_int_eq(put(k, &alice, r, rh, 0, 200 * KIB), 0); /* root's file, where others may write to it */
        ck_assert_int_eq(do_flush(k, r, rh), 0);
        do_release(k, f, fh);
        do_release(k, r, rh);
        end(k);
}
END_TEST

START_TEST(a_lower_limit) {
        struct fake *k = begin(FAKE_AT_ONCE, "");
        uint64_t fh, f = create(k, &alice, "f", &fh);
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 300 * KIB), 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_int_eq(put(k, &alice, f, fh, 300 * KIB, 300 * KIB), 0); /* gathered when there was none */
        limit(k, "200K");
        ck_assert_int_eq(put(k, &alice, f, fh, 600 * KIB, 1000), -EDQUOT);
        ck_assert_int_eq(do_flush(k, f, fh), -EDQUOT); /* too late for the write */
        ck_assert_uint_eq(fake_attr(k, f).size, 300 * KIB);
        ck_assert_int_eq(cut(k, &alice, f, fh, 0), -EIO);
        do_release(k, f, fh);
        fh = do_open(k, f, O_RDWR);
        ck_assert_int_eq(cut(k, &alice, f, fh, 0), 0); /* as `>` does: less than before, though over the limit */
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 250 * KIB), 0);
        ck_assert_int_eq(put(k, &alice, f, fh, 250 * KIB, 100 * KIB), -EDQUOT);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_uint_eq(fake_attr(k, f).size, 250 * KIB);
        ck_assert_int_eq(cut(k, &alice, f, fh, 0), 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0); /* from now on it is new */
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 250 * KIB), -EDQUOT);
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 150 * KIB), 0);
        limit(k, "");
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 250 * KIB), 0);
        ck_assert_uint_eq(g_hash_table_size(k->fs->owed), 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        do_release(k, f, fh);
        end(k);
}
END_TEST

START_TEST(room_without_writing) {
        struct fake *k = begin(FAKE_AT_ONCE, "100K");
        uint64_t fh, f = create(k, &alice, "f", &fh), gh, g = create(k, &alice, "g", &gh);
        ck_assert_int_eq(allocate(k, &alice, f, fh, 0, 200 * KIB), -EDQUOT);
        ck_assert_int_eq(allocate(k, &alice, f, fh, FALLOC_FL_KEEP_SIZE, 200 * KIB), -EDQUOT);
        ck_assert_int_eq(allocate(k, &root_caller, f, fh, FALLOC_FL_KEEP_SIZE, 200 * KIB), 0);
        ck_assert_int_eq(allocate(k, &alice, f, fh, 0, 50 * KIB), 0);
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 90 * KIB), 0);
        ck_assert_int_eq(put(k, &alice, g, gh, 0, 1), 0);
        ck_assert_int_eq(cut(k, &alice, g, gh, 10 * KIB), -EDQUOT); /* the rest of a piece that is not all zeros */
        ck_assert_int_eq(cut(k, &alice, g, gh, 0), 0);
        ck_assert_int_eq(cut(k, &alice, g, gh, 500 * KIB), 0); /* a hole */
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_int_eq(do_flush(k, g, gh), 0);
        do_release(k, f, fh);
        do_release(k, g, gh);
        end(k);
}
END_TEST

START_TEST(whole_chunks_count) {
        struct fake *k = begin(FAKE_AT_ONCE, "20K");
        uint64_t fh, f = create(k, &alice, "f", &fh), gh, g = create(k, &alice, "g", &gh);
        ck_assert_int_eq(cut(k, &alice, f, fh, MIB), 0);
        ck_assert_int_eq(put(k, &alice, f, fh, 100 * KIB, 1), 0);
        ck_assert_int_eq(put(k, &alice, g, gh, 0, 8 * KIB), -EDQUOT);
        ck_assert_int_eq(put(k, &alice, f, fh, 200 * KIB, 1), -EDQUOT);
        ck_assert_int_eq(put(k, &alice, g, gh, 0, 8 * KIB), -EDQUOT); /* a refusal frees nothing */
        ck_assert_int_eq(put(k, &alice, g, gh, 0, 1), 0);
        ck_assert_int_eq(put(k, &alice, g, gh, BLOB_CHUNK, 1), -EDQUOT); /* would fill the chunk before */
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_int_eq(do_flush(k, g, gh), 0);
        do_release(k, f, fh);
        do_release(k, g, gh);
        end(k);
}
END_TEST

static struct fake *begin_small_tree(void) {
        struct fake *k = begin(FAKE_AT_ONCE, "");
        struct op op = {.kind = OP_SETTING, .setting = {.name = {"tree_size_max", 13}, .text = "1M", .len = 2}};
        ck_assert_int_eq(fake_remote(k, &op).error, 0);
        return k;
}

/* Gathers all that there is room for, but one byte. */
static void fill_and_name(struct fake *k, int refusal) {
        uint64_t fh, f = create(k, &alice, "f", &fh), gh, g = create(k, &alice, "g", &gh);
        struct answer a[9];
        for (size_t i = 0; i < ARRAY_LEN(a); i++)
                answer_init(k, &a[i]);
        fs_tmpfile(k->fs, &alice, INO_ROOT, 0600, O_RDWR, &a[0].reply);
        ck_assert_int_eq(do_setxattr(k, g, "user.a", "old", 3, 0), 0);
        ck_assert_int_eq(put(k, &alice, f, fh, 0, MIB - 2 * 257 - 11 - (refusal == -ENOSPC ? 256 : 0) - 1), 0);
        fs_mkdir(k->fs, &alice, INO_ROOT, "d", 0755, &a[1].reply);
        fs_symlink(k->fs, &alice, INO_ROOT, "s", "f", &a[2].reply);
        fs_link(k->fs, &alice, g, INO_ROOT, "gg", &a[3].reply);
        fs_link(k->fs, &alice, a[0].entry.ino, INO_ROOT, "t", &a[4].reply);
        fs_rename(k->fs, &alice, INO_ROOT, "g", INO_ROOT, "ggg", 0, &a[5].reply);
        fs_setxattr(k->fs, &alice, g, "user.b", "", 0, 0, false, &a[6].reply);
        fs_create(k->fs, &alice, INO_ROOT, "c", 0600, O_RDWR, &a[7].reply);
        fs_setxattr(k->fs, &alice, g, "user.a", "more", 4, 0, false, &a[8].reply); /* the last byte */
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        for (size_t i = 1; i < ARRAY_LEN(a); i++)
                ck_assert_int_eq(a[i].error, i < 8 ? refusal : 0);
        do_release(k, a[0].entry.ino, a[0].open.fh);
        do_release(k, f, fh);
        do_release(k, g, gh);
        end(k);
}

START_TEST(names_leave_room_for_what_is_gathered) {
        fill_and_name(begin(FAKE_AT_ONCE, "1M"), -EDQUOT);
        fill_and_name(begin_small_tree(), -ENOSPC);
}
END_TEST

START_TEST(orphans_take_no_room) {
        struct fake *k = begin_small_tree();
        uint64_t fh, f = create(k, &alice, "f", &fh), gh, g = create(k, &bob, "g", &gh);
        ck_assert_int_eq(put(k, &alice, f, fh, 0, 600 * KIB), 0);
        ck_assert_int_eq(do_unlink(k, INO_ROOT, "f"), 0);
        ck_assert_int_eq(put(k, &bob, g, gh, 0, 600 * KIB), 0);
        ck_assert_int_eq(put(k, &alice, f, fh, 0, MIB), 0);
        ck_assert_int_eq(put(k, &bob, g, gh, 0, 700 * KIB), 0);
        do_release(k, f, fh);
        do_release(k, g, gh);
        end(k);
}
END_TEST

START_TEST(root_no_more) {
        struct fake *k = begin(FAKE_AT_ONCE, "100K");
        struct fs_caller dropped = {.uid = alice.uid, .gid = alice.gid, .pid = root_caller.pid};
        uint64_t fh, f = create(k, &alice, "f", &fh), rh = do_open(k, f, O_RDWR);
        ck_assert_int_eq(put(k, &dropped, f, rh, 0, 200 * KIB), -EDQUOT);
        dropped.pid = 0; /* of a PID namespace that we do not see */
        ck_assert_int_eq(put(k, &dropped, f, rh, 0, 200 * KIB), -EDQUOT);
        do_release(k, f, fh);
        do_release(k, f, rh);
        end(k);
}
END_TEST

static Suite *suite_fs_quota(void) {
        const TTest *const tests[] = {met_at_the_write,
                                      what_is_under_way_counts,
                                      root_may_exceed_it,
                                      a_lower_limit,
                                      room_without_writing,
                                      whole_chunks_count,
                                      names_leave_room_for_what_is_gathered,
                                      orphans_take_no_room,
                                      root_no_more};
        return suite_of("fs quota", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_fs_quota)
