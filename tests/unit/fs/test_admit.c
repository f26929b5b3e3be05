/* test_admit.c: calls wait until the node is up to date, and are judged by the present owner. */
#include "core/feature.h"
#include "fake.h"
#include "fs/call.h"
#include "unit.h"

#include <glib.h>

#define USER 1234u

static const struct fs_caller user = {.uid = USER, .gid = USER, .pid = 77};

struct scene {
        struct fake *k;
        uint64_t ino; /* "f", which belongs to the user; "l" is a symlink */
};

static void remote_chown(const struct scene *s, uint32_t uid) {
        struct op op = {.kind = OP_SETATTR,
                        .setattr = {.ino = s->ino, .mask = SETATTR_UID, .uid = uid}};

        ck_assert_int_eq(fake_remote(s->k, &op).error, 0);
}

static struct scene scene_new(bool in_window, unsigned early) {
        struct scene s = {.k = fake_new(FAKE_BY_HAND)};
        struct answer a;
        uint64_t fh = 0;

        s.k->early = early;
        s.ino = do_create(s.k, INO_ROOT, "f", 0600, &fh);
        do_release(s.k, s.ino, fh);
        remote_chown(&s, USER);
        fake_advance(s.k, 60000);
        answer_init(s.k, &a);
        fs_symlink(s.k->fs, &root_caller, INO_ROOT, "l", "f", &a.reply);
        fake_all(s.k);
        fake_advance(s.k, in_window ? 99 : 100);
        return s;
}

static void start(const struct scene *s, enum fs_call_kind kind, struct answer *a) {
        const struct fs_call call = {.kind = kind,
                                     .caller = user,
                                     .ino = s->ino,
                                     .flags = O_WRONLY,
                                     .set = {.set = FS_SET_MODE, .mode = 0666}};

        answer_init(s->k, a);
        fs_call(s->k->fs, &call, &a->reply);
}

static int outcome(const struct scene *s, const struct answer *a) {
        fake_all(s->k);
        ck_assert(answer_there(a));
        return a->kind == ANSWER_ERR ? a->error : 0;
}

static int call(const struct scene *s, enum fs_call_kind kind, struct answer *a) {
        start(s, kind, a);
        return outcome(s, a);
}

enum missed { MISSED_REMOVAL, MISSED_SYMLINK, MISSED_OWNER, MISSED_CONTENT, MISSED_KINDS };

static void miss(const struct scene *s, int what) {
        s->k->catching_up = true;
        if (what == MISSED_OWNER)
                remote_chown(s, 0);
        else if (what == MISSED_CONTENT)
                fake_remote_append(s->k, s->ino, "theirs");
        else
                fake_remote_unlink(s->k, INO_ROOT, what == MISSED_SYMLINK ? "l" : "f");
        s->k->catching_up = false;
        s->k->epoch++;
}

START_TEST(only_the_first_call_of_a_burst_waits) {
        struct scene s = scene_new(false, 0);
        const unsigned submits = s.k->submits;
        struct answer a;

        for (int i = 0; i < 10; i++) {
                ck_assert_int_eq(call(&s, CALL_SETATTR, &a), 0);
                fake_advance(s.k, 50);
        }
        ck_assert_uint_eq(s.k->echo_trips, 2);
        ck_assert_uint_eq(s.k->submits, submits + 10);
        fake_free(s.k);
}
END_TEST

START_TEST(datagrams_admit_only_calls_that_report_their_operation) {
        static const struct {
                struct fs_call call;
                bool is_open;
                unsigned trips;
        } cases[] = {
                {{.kind = CALL_MKDIR, .name = "d", .mode = 0755}, false, 0},
                {{.kind = CALL_UNLINK, .name = "l"}, false, 0},
                {{.kind = CALL_RENAME, .name = "l", .other = INO_ROOT, .target = "m"}, false, 0},
                {{.kind = CALL_SETATTR, .set = {.set = FS_SET_MODE, .mode = 0666}}, false, 0},
                {{.kind = CALL_SETATTR, .set = {.set = FS_SET_MODE, .mode = 0666}}, true, 2},
                {{.kind = CALL_SETATTR, .set = {.set = FS_SET_SIZE, .size = 5}}, false, 2},
                {{.kind = CALL_OPEN, .flags = O_WRONLY}, false, 2},
        };

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                struct scene s = scene_new(false, 0);
                struct fs_call x = cases[i].call;
                struct answer a;
                s.k->has_datagrams = true;
                if (cases[i].is_open)
                        (void)do_open(s.k, s.ino, O_RDONLY);
                x.caller = root_caller;
                x.ino = x.name ? INO_ROOT : s.ino;
                answer_init(s.k, &a);
                fs_call(s.k->fs, &x, &a.reply);
                ck_assert_int_eq(outcome(&s, &a), 0);
                ck_assert_uint_eq(s.k->echo_trips, cases[i].trips);
                fake_free(s.k);
        }
}
END_TEST

/* It is admitted, and then refused without an operation. */
static void mkdir_too_long(const struct scene *s) {
        g_autofree char *name = g_strnfill(300, 'n');
        const struct fs_call x = {
                .kind = CALL_MKDIR, .caller = root_caller, .ino = INO_ROOT, .name = name};
        struct answer a;

        answer_init(s->k, &a);
        fs_call(s->k->fs, &x, &a.reply);
        ck_assert_int_eq(outcome(s, &a), -ENAMETOOLONG);
}

START_TEST(only_the_ring_opens_the_window) {
        for (unsigned has_datagrams = 0; has_datagrams < 2; has_datagrams++) {
                struct scene s = scene_new(false, 0);
                struct answer a;
                s.k->has_datagrams = has_datagrams;
                mkdir_too_long(&s);
                ck_assert_uint_eq(s.k->echo_trips, has_datagrams ? 0 : 2);
                ck_assert_int_eq(call(&s, CALL_OPEN, &a), 0);
                ck_assert_uint_eq(s.k->echo_trips, 2);
                fake_free(s.k);
        }
}
END_TEST

START_TEST(many_calls_without_an_operation_get_a_window) {
        struct scene s = scene_new(false, 0);

        s.k->has_datagrams = true;
        for (int i = 0; i < 10; i++) {
                mkdir_too_long(&s);
                ck_assert_uint_eq(s.k->echo_trips, i < 2 ? 0 : 2);
        }
        fake_advance(s.k, 100);
        mkdir_too_long(&s);
        ck_assert_uint_eq(s.k->echo_trips, 2);
        fake_free(s.k);
}
END_TEST

START_TEST(an_open_fails_if_the_echo_does) {
        struct scene s = scene_new(false, 0);
        struct answer a;

        s.k->refuse = -EIO;
        ck_assert_int_eq(call(&s, CALL_OPEN, &a), -EROFS); /* it has surely not happened */
        fake_free(s.k);
}
END_TEST

START_TEST(an_interrupted_call_never_happens) {
        struct scene s = scene_new(false, 0);
        struct answer a;

        start(&s, CALL_SETATTR, &a);
        fs_interrupt(s.k->fs, a.reply.unique);
        fake_advance(s.k, 1000);
        ck_assert(answer_there(&a));
        ck_assert_int_eq(outcome(&s, &a), -EINTR);
        ck_assert_uint_eq(fake_attr(s.k, s.ino).mode & 0777, 0600);
        fake_free(s.k);
}
END_TEST

START_TEST(a_call_is_restarted_once_if_its_path_may_have_changed) {
        for (int i = 0; i < 2 * MISSED_KINDS; i++) {
                const bool blocked = i % 2; /* in the kernel, until the node is back */
                struct scene s = scene_new(false, 0);
                struct answer a;
                (void)do_open(s.k, s.ino, O_RDONLY);
                if (!blocked)
                        start(&s, CALL_OPEN, &a);
                miss(&s, i / 2);
                if (blocked) {
                        (void)do_mkdir(s.k, INO_ROOT, "first", 0700);
                        start(&s, CALL_OPEN, &a);
                }
                ck_assert_int_eq(outcome(&s, &a), i / 2 == MISSED_CONTENT ? 0 : -ESTALE);
                ck_assert_int_eq(call(&s, CALL_OPEN, &a), 0);
                fake_free(s.k);
        }
}
END_TEST

START_TEST(a_second_try_fails_only_for_a_directory_on_its_path) {
        struct scene s = scene_new(false, 0);
        const uint64_t other = do_mkdir(s.k, INO_ROOT, "other", 0700);
        struct answer a;

        for (uint32_t i = 0; i < 3; i++) {
                fake_advance(s.k, 100);
                start(&s, CALL_OPEN, &a);
                remote_chown(&(struct scene){s.k, i < 2 ? other : INO_ROOT}, i + 1);
                s.k->epoch++;
                ck_assert_int_eq(outcome(&s, &a), i == 1 ? 0 : -ESTALE);
        }
        fake_free(s.k);
}
END_TEST

START_TEST(a_call_on_a_descriptor_is_judged_instead) {
        for (int what = MISSED_SYMLINK; what <= MISSED_OWNER; what++) {
                struct scene s = scene_new(false, 0);
                struct answer a;
                answer_init(s.k, &a);
                fs_open(s.k->fs, &user, s.ino, O_RDONLY, false, &a.reply);
                start(&s, CALL_SETATTR, &a);
                miss(&s, what);
                ck_assert_int_eq(outcome(&s, &a), what == MISSED_OWNER ? -EPERM : 0);
                fake_free(s.k);
        }
}
END_TEST

START_TEST(with_a_stopped_clock_the_write_fails_and_is_kept) {
        for (int what = 0; what < MISSED_KINDS; what++) {
                const bool stale = what != MISSED_CONTENT;
                struct scene s = scene_new(true, 0);
                cleanup_free char *path = xstrdup("");
                struct answer a;
                ck_assert_int_eq(call(&s, CALL_OPEN, &a), 0);
                ck_assert_uint_eq(s.k->echo_trips, 0);
                ck_assert_int_eq(do_text(s.k, s.ino, a.open.fh, 0, "line"), 0);
                miss(&s, what);
                ck_assert_int_eq(do_flush(s.k, s.ino, a.open.fh), stale ? -ESTALE : 0);
                ck_assert_uint_eq(s.k->kept_bytes, stale ? 4 : 0);
                fs_stale_path(s.k->fs, s.ino, &path);
                ck_assert_str_eq(path, stale ? "/f" : "");
                fake_free(s.k);
        }
}
END_TEST

START_TEST(an_idle_writer_outlasts_missed_symlinks_and_owners) {
        for (int in_window = 0; in_window < 2; in_window++) {
                struct scene s = scene_new(in_window, 0);
                struct answer a;
                ck_assert_int_eq(call(&s, CALL_OPEN, &a), 0);
                fake_advance(s.k, 1000);
                fake_all(s.k);
                miss(&s, MISSED_SYMLINK);
                miss(&s, MISSED_OWNER);
                ck_assert_int_eq(do_text(s.k, s.ino, a.open.fh, 0, "line"), 0);
                ck_assert_int_eq(do_flush(s.k, s.ino, a.open.fh), 0);
                fake_free(s.k);
        }
}
END_TEST

START_TEST(a_file_that_was_removed_early_is_not_opened) {
        for (int arrived = 0; arrived < 2; arrived++) {
                struct scene s = scene_new(true, EARLY_ELSEWHERE);
                struct answer a;
                (void)do_open(s.k, s.ino, O_RDONLY);
                if (arrived)
                        start(&s, CALL_OPEN, &a);
                fake_remote_unlink(s.k, INO_ROOT, "f");
                if (!arrived)
                        start(&s, CALL_OPEN, &a);
                ck_assert_int_eq(outcome(&s, &a), -ESTALE);
                ck_assert_int_eq(call(&s, CALL_OPEN, &a), 0); /* through /proc/self/fd */
                ck_assert_uint_eq(s.k->echo_trips, 1);
                fake_free(s.k);
        }
}
END_TEST

START_TEST(a_chown_that_is_ordered_first_wins) {
        struct scene s = scene_new(true, 0);
        struct answer a;

        start(&s, CALL_SETATTR, &a);
        remote_chown(&s, 0);
        ck_assert_int_eq(outcome(&s, &a), -EPERM);
        ck_assert_uint_eq(fake_attr(s.k, s.ino).mode & 0777, 0600);
        fake_free(s.k);
}
END_TEST

START_TEST(an_open_that_the_kernel_could_not_check_is_judged) {
        struct scene s = scene_new(true, 0);
        const struct fs_call reads = {
                .kind = CALL_OPEN, .caller = user, .ino = s.ino, .unchecked = true};
        struct answer a;

        for (int owns = 1; owns >= 0; owns--) {
                answer_init(s.k, &a);
                fs_call(s.k->fs, &reads, &a.reply);
                ck_assert_int_eq(outcome(&s, &a), owns ? 0 : -EACCES);
                remote_chown(&s, 0);
        }
        fake_free(s.k);
}
END_TEST

static Suite *suite_admit(void) {
        const TTest *const tests[] = {only_the_first_call_of_a_burst_waits,
                                      datagrams_admit_only_calls_that_report_their_operation,
                                      only_the_ring_opens_the_window,
                                      many_calls_without_an_operation_get_a_window,
                                      an_open_fails_if_the_echo_does,
                                      an_interrupted_call_never_happens,
                                      a_call_is_restarted_once_if_its_path_may_have_changed,
                                      a_second_try_fails_only_for_a_directory_on_its_path,
                                      a_call_on_a_descriptor_is_judged_instead,
                                      with_a_stopped_clock_the_write_fails_and_is_kept,
                                      an_idle_writer_outlasts_missed_symlinks_and_owners,
                                      a_file_that_was_removed_early_is_not_opened,
                                      an_open_that_the_kernel_could_not_check_is_judged,
                                      a_chown_that_is_ordered_first_wins};
        return suite_of("admit", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_admit)
