/* status.c: status values, the log and their bulletins, under a clock of the test's. */
#include "profile_rig.h"
#include "unit.h"

static errint_t set(struct profile_rig *rig, const char *node, const char *key, const char *value,
                    uint64_t age_ms) {
        struct status_value v = {key, (const uint8_t *)value, strlen(value), age_ms};

        return status_set(rig->service.status, node, &v);
}

static void expect_metrics(struct profile_rig *rig, const char *wanted) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, MIB);
        (void)status_metrics(rig->service.status, &e);
        enc_u8(&e, 0);
        ck_assert_str_eq((const char *)e.data, wanted);
}

START_TEST(the_latest_metric_counts_for_five_minutes) {
        CLEANUP(profile_rig_done) struct profile_rig rig;

        profile_rig_init(&rig, "", 0);
        ck_assert_int_eq(set(&rig, "birch", "rrd/vm/1", "new:1", 0), 0);
        ck_assert_int_eq(set(&rig, "cedar", "rrd/vm/1", "old:1", 5000), 0);
        ck_assert_int_eq(set(&rig, "birch", "rrd/vm/1", "new:1", 0), 0);
        ck_assert_uint_eq(rig.rrd_updates, 1);
        rig.now_ms = 299999;
        expect_metrics(&rig, "vm/1:new:1\n");
        rig.now_ms = 300000;
        expect_metrics(&rig, "");
}
END_TEST

START_TEST(a_repeated_reply_misses_no_change_and_no_expiry) {
        CLEANUP(profile_rig_done) struct profile_rig rig;

        profile_rig_init(&rig, "", 0);
        ck_assert_int_eq(set(&rig, "birch", "rrd/vm/1", "a:1", 1000), 0);
        expect_metrics(&rig, "vm/1:a:1\n");
        expect_metrics(&rig, "vm/1:a:1\n");
        ck_assert_int_eq(set(&rig, "birch", "rrd/vm/1", "b:1", 1000), 0);
        expect_metrics(&rig, "vm/1:b:1\n");
        rig.now_ms = 5000;
        ck_assert_int_eq(set(&rig, "birch", "rrd/vm/1", "b:1", 0), 0);
        rig.now_ms = 304999;
        expect_metrics(&rig, "vm/1:b:1\n");
        rig.now_ms = 305000;
        expect_metrics(&rig, "");
        ck_assert_int_eq(set(&rig, "birch", "rrd/vm/2", "c:1", 0), 0);
        expect_metrics(&rig, "vm/2:c:1\n");
        ck_assert_int_eq(set(&rig, "birch", "rrd/vm/2", "", 0), 0);
        expect_metrics(&rig, "");
}
END_TEST

START_TEST(a_reply_that_did_not_fit_is_not_repeated) {
        CLEANUP(profile_rig_done) struct profile_rig rig;
        CLEANUP(enc_done) struct enc small;

        profile_rig_init(&rig, "", 0);
        enc_init(&small, 6);
        ck_assert_int_eq(set(&rig, "birch", "rrd/vm/1", "a:1", 0), 0);
        ck_assert(status_metrics(rig.service.status, &small));
        ck_assert_int_eq(small.err, -EMSGSIZE);
        expect_metrics(&rig, "vm/1:a:1\n");
}
END_TEST

START_TEST(a_version_does_not_come_again_after_a_deletion) {
        CLEANUP(profile_rig_done) struct profile_rig rig;
        CLEANUP(enc_done) struct enc e;

        profile_rig_init(&rig, "", 0);
        enc_init(&e, MIB);
        const char *const values[] = {"a", "b", "", "c"};
        for (size_t i = 0; i < ARRAY_LEN(values); i++)
                ck_assert_int_eq(set(&rig, "alder", "k", values[i], 0), 0);
        status_versions_json(rig.service.status, &e);
        enc_u8(&e, 0);
        ck_assert_str_eq((const char *)e.data, "{\n\"alder\": {\n\"k\": 3}\n}");
}
END_TEST

START_TEST(keys_are_limited_and_deleted_ones_make_room) {
        CLEANUP(profile_rig_done) struct profile_rig rig;
        unsigned refused = 0;

        profile_rig_init(&rig, "", 0);
        for (unsigned i = 0; i <= STATUS_KEYS_MAX; i++) {
                g_autofree char *key = g_strdup_printf("%u", i);
                refused += set(&rig, "birch", key, "v", 0) == -ENOSPC;
        }
        ck_assert_uint_eq(refused, 1);
        ck_assert_int_eq(set(&rig, "birch", "0", "", 0), 0);
        ck_assert_int_eq(set(&rig, "birch", "another", "v", 0), 0);
}
END_TEST

static void take_value(void *rig, const char *node, const struct status_value *v) {
        ck_assert_int_eq(status_set(((struct profile_rig *)rig)->service.status, node, v), 0);
}

static void take_entry(void *rig, const struct log_entry *x) {
        logbook_merge(((struct profile_rig *)rig)->service.logbook, x);
}

/* Returns the number of bulletins. */
static unsigned transfer(struct profile_rig *from, struct profile_rig *to) {
        for (unsigned n = 0;; n++) {
                CLEANUP(enc_done) struct enc e;
                enc_init(&e, BULLETIN_MAX);
                bulletin_begin(&e, "birch");
                size_t empty = e.len;
                logbook_take_unsent(from->service.logbook, &e);
                status_take_unsent(from->service.status, &e);
                ck_assert_int_eq(e.err, 0);
                if (e.len == empty)
                        return n;
                ck_assert_int_eq(
                        bulletin_read(e.data, e.len,
                                      &(struct bulletin_reader){take_value, take_entry, to}),
                        0);
        }
}

static void expect_same(struct profile_rig *from, struct profile_rig *to, const char *key) {
        CLEANUP(enc_done) struct enc sent, got;

        enc_init(&sent, MIB);
        enc_init(&got, MIB);
        ck_assert_int_eq(status_get(from->service.status, "", key, &sent),
                         status_get(to->service.status, "birch", key, &got));
        logbook_json(from->service.logbook, 1000, "", &sent);
        logbook_json(to->service.logbook, 1000, "", &got);
        ck_assert_uint_eq(sent.len, got.len);
        ck_assert_mem_eq(sent.data, got.data, sent.len);
}

START_TEST(random_changes_arrive_even_if_bulletins_are_lost) {
        CLEANUP(profile_rig_done) struct profile_rig from, to, nowhere;
        uint64_t seed = 1;

        profile_rig_init(&from, "", 0);
        profile_rig_init(&to, "", 0);
        profile_rig_init(&nowhere, "", 0);
        for (uint32_t step = 0; step < 300; step++) {
                char key[] = {(char)('a' + next_random(&seed) % 8), '\0'};
                const size_t sizes[] = {0, 1, next_random(&seed) % STATUS_VALUE_MAX,
                                        STATUS_VALUE_MAX};
                g_autofree char *value =
                        g_strnfill(sizes[next_random(&seed) % 4], (char)('a' + step % 26));
                ck_assert_int_eq(set(&from, "alder", key, value, 0), 0);
                logbook_write(
                        from.service.logbook,
                        &(struct log_entry){.time = step, .user = key, .tag = "t", .text = value});
                if (next_random(&seed) % 5 > 0)
                        continue;
                if (next_random(&seed) % 2 == 0) {
                        (void)transfer(&from, &nowhere);
                        status_resend(from.service.status);
                        logbook_resend(from.service.logbook);
                }
                (void)transfer(&from, &to);
                for (key[0] = 'a'; key[0] < 'a' + 8; key[0]++)
                        expect_same(&from, &to, key);
        }
}
END_TEST

START_TEST(metrics_of_many_guests_share_bulletins) {
        CLEANUP(profile_rig_done) struct profile_rig from, to;
        g_autofree char *value = g_strnfill(100, ':');

        profile_rig_init(&from, "", 0);
        profile_rig_init(&to, "", 0);
        for (unsigned i = 0; i < 10000; i++) {
                g_autofree char *key = g_strdup_printf("rrd/pve-vm-9.0/%u", 10000 + i);
                (void)set(&from, "alder", key, value, 0); /* counted below */
        }
        ck_assert_uint_eq(transfer(&from, &to), 39);
        ck_assert_uint_eq(to.rrd_updates, 10000);
}
END_TEST

START_TEST(a_bulletin_has_its_golden_bytes) {
        g_autofree char *golden = NULL;
        CLEANUP(enc_done) struct enc e;
        gsize len = 0;

        enc_init(&e, BULLETIN_MAX);
        bulletin_begin(&e, "birch");
        bulletin_put_value(&e, &(struct status_value){"rrd/pve2-storage/a/b",
                                                      (const uint8_t *)"1:2:3", 5, 300});
        bulletin_put_entry(&e, &(struct log_entry){1, 2, 3, 6, "cedar", "user", "tag", "text"});
        ck_assert(g_file_get_contents(unit_data("pmxcfs/bulletin-1"), &golden, &len, NULL));
        ck_assert_uint_eq(e.len, len);
        ck_assert_mem_eq(e.data, golden, len);
}
END_TEST

static Suite *suite_status(void) {
        const TTest *const tests[] = {the_latest_metric_counts_for_five_minutes,
                                      a_repeated_reply_misses_no_change_and_no_expiry,
                                      a_reply_that_did_not_fit_is_not_repeated,
                                      a_version_does_not_come_again_after_a_deletion,
                                      keys_are_limited_and_deleted_ones_make_room,
                                      random_changes_arrive_even_if_bulletins_are_lost,
                                      metrics_of_many_guests_share_bulletins,
                                      a_bulletin_has_its_golden_bytes};
        return suite_of("status", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_status)
