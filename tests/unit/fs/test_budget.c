/* Per-user budgets where other nodes or concurrent requests take part. The cases of one node are in
 * tests/mount/test_bounds.py. */
#include "fake.h"
#include "internal.h"
#include "unit.h"

#include <stdio.h>

static const struct fs_caller alice = {.uid = 1000, .gid = 1000, .pid = 200};
static const struct fs_caller bob = {.uid = 1001, .gid = 1001, .pid = 201};

struct file {
        struct fake *k;
        uint64_t ino, fh;
};

static void set(struct fake *k, const char *name, const char *text) {
        struct op op = {
                .kind = OP_SETTING,
                .setting = {.name = {name, strlen(name)}, .text = text, .len = strlen(text)}};
        ck_assert_int_eq(fake_remote(k, &op).error, 0);
}

static uint64_t used(struct fake *k, enum budget_kind kind) {
        return budget_used(k->fs->budget, kind, alice.uid);
}

/* Opened by alice; without a name, by O_TMPFILE. */
static struct file create(struct fake *k, const char *name) {
        struct answer a;
        answer_init(k, &a);
        if (name)
                fs_create(k->fs, &alice, INO_ROOT, name, 0666, O_RDWR | O_CREAT, &a.reply);
        else
                fs_tmpfile(k->fs, &alice, INO_ROOT, 0666, O_RDWR, &a.reply);
        ck_assert_int_eq(a.kind, ANSWER_CREATE);
        return (struct file){k, a.entry.ino, a.open.fh};
}

/* A user's share is 4 locks and 2 waiting requests. */
static struct file lockable(void) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        set(k, "locks_max", "16");
        set(k, "lock_waits_max", "8");
        return create(k, "f");
}

static void request(struct file f, const struct fs_caller *c, uint32_t type, uint64_t start,
                    uint64_t end, struct answer *a) {
        struct fs_lock_range range = {.start = start, .end = end, .type = type};
        answer_init(f.k, a);
        fs_setlk(f.k->fs, c, f.ino, f.fh, c->uid, &range, true, &a->reply);
}

static int lock(struct file f, const struct fs_caller *c, uint32_t type, uint64_t start,
                uint64_t end) {
        struct answer a;
        request(f, c, type, start, end, &a);
        ck_assert_int_eq(a.kind, ANSWER_ERR);
        return a.error;
}

static void remote(struct file f, enum op_kind kind, uint64_t at) {
        struct op op = {.kind = kind, .lock = {.ino = f.ino, .owner = 50, .start = at, .end = at}};
        ck_assert_int_eq(fake_remote(f.k, &op).error, 0);
}

START_TEST(one_user_on_every_member_leaves_room) {
        struct budget *b = budget_new();
        struct budget_pool pool = {BUDGET_LOCKS, LIMIT_LOCKS_DEFAULT, 0};
        for (unsigned i = 0; i < FS_MEMBERS_MAX; i++)
                pool.cluster_used += budget_room(b, pool, alice.uid);
        ck_assert_uint_eq(pool.cluster_used, 2 * 16384 + 62 * 128);
        ck_assert_uint_eq(budget_room(b, pool, bob.uid), 128);
        budget_free(b);
}
END_TEST

START_TEST(splitting_a_range_is_charged) {
        struct file f = lockable();
        ck_assert_int_eq(lock(f, &alice, F_RDLCK, 1, 100), 0);
        ck_assert_int_eq(lock(f, &alice, F_WRLCK, 10, 10), 0);
        ck_assert_int_eq(lock(f, &alice, F_WRLCK, 20, 20), -ENOLCK);
        ck_assert_int_eq(lock(f, &alice, F_UNLCK, 20, 20), 0);
        ck_assert_int_eq(lock(f, &alice, F_UNLCK, 30, 30), -ENOLCK);
        ck_assert_int_eq(lock(f, &alice, F_WRLCK, 21, 100), 0);
        ck_assert_int_eq(lock(f, &alice, F_UNLCK, 21, 100), 0);
        ck_assert_uint_eq(used(f.k, BUDGET_LOCKS), 3);
        do_release(f.k, f.ino, f.fh);
        ck_assert_uint_eq(used(f.k, BUDGET_LOCKS), 0);
        fake_free(f.k);
}
END_TEST

START_TEST(requests_in_flight_are_charged) {
        struct file f = lockable();
        struct answer a[10];
        f.k->mode = FAKE_BY_HAND;
        for (size_t i = 0; i < ARRAY_LEN(a); i++)
                request(f, &alice, F_RDLCK, 2 * i + 1, 2 * i + 1, &a[i]);
        fake_all(f.k);
        for (size_t i = 0; i < ARRAY_LEN(a); i++)
                ck_assert_int_eq(a[i].error, i < 2 ? 0 : -ENOLCK);
        ck_assert_uint_eq(used(f.k, BUDGET_LOCKS), 2);
        fake_free(f.k);
}
END_TEST

START_TEST(waiting_is_bounded) {
        struct file f = lockable();
        struct answer a[3];
        set(f.k, "locks_max", "100");
        remote(f, OP_LOCK, 0);
        request(f, &alice, F_WRLCK, 0, 0, &a[0]);
        request(f, &alice, F_WRLCK, 0, 0, &a[1]);
        ck_assert_int_eq(lock(f, &alice, F_WRLCK, 0, 0), -ENOLCK);
        ck_assert_int_eq(lock(f, &alice, F_WRLCK, 5, 5), 0);
        request(f, &bob, F_WRLCK, 0, 0, &a[2]);
        ck_assert(!answer_there(&a[1]) && !answer_there(&a[2]));
        remote(f, OP_UNLOCK, 0);
        fs_locks_stable(f.k->fs, fake_seq(f.k));
        ck_assert_uint_eq(used(f.k, BUDGET_LOCK_WAITS), 0);
        ck_assert_uint_eq(used(f.k, BUDGET_LOCKS), 2);
        fake_free(f.k);
}
END_TEST

START_TEST(the_reserve_counts_locks_of_other_nodes) {
        struct file f = lockable();
        for (uint64_t i = 0; i < 12; i++)
                remote(f, OP_LOCK, 2 * i);
        ck_assert_int_eq(lock(f, &alice, F_RDLCK, 0, 0), -ENOLCK);
        ck_assert_int_eq(lock(f, &root_caller, F_RDLCK, 0, 0), 0);
        fake_free(f.k);
}
END_TEST

START_TEST(another_history_is_counted_again) {
        struct file f = lockable();
        ck_assert_int_eq(lock(f, &alice, F_RDLCK, 0, 0), 0);
        fake_remote_unlink(f.k, INO_ROOT, "f");
        ck_assert_uint_eq(used(f.k, BUDGET_UNLINKED), KIB);
        fake_other_history(f.k, 0, f.ino, NULL);
        ck_assert_uint_eq(used(f.k, BUDGET_LOCKS), 0);
        ck_assert_uint_eq(used(f.k, BUDGET_UNLINKED), 0);
        fake_free(f.k);
}
END_TEST

START_TEST(truncating_and_linking_release_the_charge) {
        struct file f = create(fake_new(FAKE_AT_ONCE), NULL);
        ck_assert_int_eq(do_text(f.k, f.ino, f.fh, 0, "12345"), 0);
        ck_assert_int_eq(do_flush(f.k, f.ino, f.fh), 0);
        ck_assert_uint_eq(used(f.k, BUDGET_UNLINKED), KIB + 5);
        ck_assert_int_eq(do_truncate(f.k, f.ino, f.fh, 2), 0);
        ck_assert_uint_eq(used(f.k, BUDGET_UNLINKED), KIB + 2);
        ck_assert_int_eq(do_link(f.k, f.ino, INO_ROOT, "f"), 0);
        ck_assert_uint_eq(used(f.k, BUDGET_UNLINKED), 0);
        fake_free(f.k);
}
END_TEST

START_TEST(attributes_of_unlinked_files_are_charged) {
        static const uint8_t value[60 * KIB];
        struct fake *k = fake_new(FAKE_AT_ONCE);
        struct answer a = {0};
        for (unsigned i = 0; i < 1200 && a.error == 0; i++) {
                struct file f = create(k, NULL);
                answer_init(k, &a);
                fs_setxattr(k->fs, &alice, f.ino, "user.a", value, sizeof(value), 0, false,
                            &a.reply);
        }
        ck_assert_int_eq(a.error, -EDQUOT);
        ck_assert_uint_eq(used(k, BUDGET_UNLINKED) / MIB, 63);
        fake_free(k);
}
END_TEST

START_TEST(files_filled_and_removed_elsewhere_become_stale) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        struct file files[80];
        char names[80][8];
        char byte = 0;
        cleanup_free char *text = memset(xcalloc(MIB + 1, 1), 'x', MIB);
        set(k, "tree_size_max", "2M");
        for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
                (void)snprintf(names[i], sizeof(names[i]), "%u", i);
                files[i] = create(k, names[i]);
        }
        (void)do_open(k, files[79].ino, O_RDONLY); /* root keeps it */
        for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
                fake_remote_append(k, files[i].ino, text);
                fake_remote_unlink(k, INO_ROOT, names[i]);
                ck_assert_int_eq(do_read(k, files[i].ino, files[i].fh, 0, &byte, 1),
                                 i < 65 || i == 79 ? 1 : -ESTALE);
        }
        for (unsigned i = 0; i < ARRAY_LEN(files); i++)
                do_release(k, files[i].ino, files[i].fh);
        ck_assert_uint_eq(used(k, BUDGET_UNLINKED), 0);
        fake_free(k);
}
END_TEST

static Suite *suite_budget(void) {
        const TTest *tests[] = {one_user_on_every_member_leaves_room,
                                splitting_a_range_is_charged,
                                requests_in_flight_are_charged,
                                waiting_is_bounded,
                                the_reserve_counts_locks_of_other_nodes,
                                another_history_is_counted_again,
                                truncating_and_linking_release_the_charge,
                                attributes_of_unlinked_files_are_charged,
                                files_filled_and_removed_elsewhere_become_stale};
        return suite_of("budget", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_budget)
