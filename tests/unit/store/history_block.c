/* history_block.c: the checks in a block of versions: their bytes, and what they save. */
#include "core/clusterlog.h"
#include "core/conflict_record.h"
#include "history/grant_starts.h"
#include "history/history_format.h"
#include "history/history_messages.h"
#include "history/prune/history_gaps.h"
#include "unit.h"

#include <glib.h>

#define VERSIONS    3u
#define CONTENT_LEN 40u

/* Its bytes are random, so that no version of zstd compresses them. */
static void encode_sample(struct enc *e) {
        CLEANUP(history_block_done) struct history_block b = {0};
        uint64_t seed = 1;

        for (uint64_t id = 1; id <= VERSIONS; id++) {
                uint8_t bytes[CONTENT_LEN + 8];
                for (size_t i = 0; i < sizeof(bytes); i++)
                        bytes[i] = (uint8_t)next_random(&seed);
                history_block_add(&b, id, bytes + CONTENT_LEN, 8, bytes, CONTENT_LEN);
        }
        enc_init(e, HISTORY_VALUE_MAX);
        history_block_encode(&b, e);
        ck_assert_int_eq(e->err, 0);
}

static void assert_golden(const struct enc *e, const char *file) {
        g_autoptr(GString) hex = g_string_new("");
        g_autofree char *golden = NULL;

        for (size_t i = 0; i < e->len; i++)
                g_string_append_printf(hex, "%02x", e->data[i]);
        ck_assert(g_file_get_contents(file, &golden, NULL, NULL));
        ck_assert_str_eq(hex->str, g_strstrip(golden));
}

START_TEST(the_bytes_are_those_of_the_golden_file) {
        CLEANUP(enc_done) struct enc e;

        encode_sample(&e);
        assert_golden(&e, unit_data("history/block-checks-1.hex"));
}
END_TEST

/* A version, an entry of the cluster log, a conflict record and a setting's change, in a row. */
START_TEST(authors_have_the_bytes_of_the_golden_file) {
        const struct login alice = {true, 1000};
        const struct op_caller caller = {.pid = 310, .facts = {310, 300, false, alice}};
        struct history_version v = {.at.pos = {3, 7}, .what = VERSION_CREATED, .caller = caller};
        struct clusterlog_entry entry = {.seq = 7,
                                         .count = 1,
                                         .login = alice,
                                         .severity = 6,
                                         .tag = "t",
                                         .tag_len = 1,
                                         .text = "x",
                                         .text_len = 1};
        char path[] = "/conf";
        const struct conflict_record lost = {.item = {.kind = DISCARDED_ENTRY,
                                                      .path = path,
                                                      .has_caller = true,
                                                      .caller = caller}};
        struct setting_change change = {.seq = 7, .login = alice};
        CLEANUP(conflict_record_done) struct conflict_record record = {0};
        CLEANUP(enc_done) struct enc e;
        struct dec d;

        enc_init(&e, HISTORY_VALUE_MAX);
        history_version_encode(&v, &e);
        ck_assert_int_eq(clusterlog_entry_encode(&entry, &e), 0);
        ck_assert_int_eq(conflict_record_encode(&lost, &e), 0);
        ck_assert_int_eq(setting_change_encode(&change, &e), 0);
        assert_golden(&e, unit_data("history/authors-level-4.hex"));

        dec_init(&d, e.data, e.len);
        const struct author_facts f = history_version_decode(&d).caller.facts;
        ck_assert(f.group == 310 && f.job == 300 && f.login.uid == alice.uid);
        ck_assert_int_eq(clusterlog_entry_decode(&d, &entry), 0);
        ck_assert(entry.severity == 6 && entry.login.uid == alice.uid);
        ck_assert_int_eq(conflict_record_decode(&d, &record), 0);
        ck_assert_uint_eq(record.item.caller.facts.login.uid, alice.uid);
        ck_assert_int_eq(setting_change_decode(d.p, dec_left(&d), &change), 0);
        ck_assert_uint_eq(change.login.uid, alice.uid);
}
END_TEST

/* The row of a path with two saves, and the record of a step that borrows its content. */
START_TEST(saves_have_the_bytes_of_the_golden_file) {
        static struct history_entry entry = {.n = 10}, decoded;
        struct history_version v = {.at = {{3, 1042}, {1800000000, 5}},
                                    .what = VERSION_DELETED,
                                    .was = {.mode = 0100644, .ino = 7, .size = 9, .check = 11},
                                    .step_back = 300};
        struct history_place place = {.borrows = true};
        CLEANUP(enc_done) struct enc e, version;
        struct dec d;

        enc_init(&e, HISTORY_VALUE_MAX);
        enc_init(&version, HISTORY_VALUE_MAX);
        for (size_t i = 0; i < entry.n; i++)
                entry.refs[i] = (struct history_ref){i + 1, 50, i % 7 != 0};
        history_entry_encode("/conf", &entry, &e);
        const size_t entry_len = e.len;
        history_version_encode(&v, &version);
        dec_init(&d, version.data, version.len);
        history_record_encode(d, &place, &e);
        assert_golden(&e, unit_data("history/saves-2.hex"));

        ck_assert_int_eq(history_entry_decode("/conf", e.data, entry_len, &decoded), 0);
        for (size_t i = 0; i < entry.n; i++)
                ck_assert_int_eq(decoded.refs[i].continues, entry.refs[i].continues);
        ck_assert_int_eq(
                history_record_decode(e.data + entry_len, e.len - entry_len, NULL, 0, &v, &place),
                0);
        ck_assert(place.borrows && v.step_back == 300);
}
END_TEST

START_TEST(a_message_has_the_bytes_of_the_golden_file) {
        CLEANUP(enc_done) struct enc value;
        uint8_t key[MESSAGE_KEY_BYTES];

        enc_init(&value, HISTORY_VALUE_MAX);
        message_row_encode((struct position){3, 1042}, "commit 4f2a", key, &value);
        enc_raw(&value, key, sizeof(key));
        assert_golden(&value, unit_data("history/message-1.hex"));
}
END_TEST

START_TEST(a_gap_has_the_bytes_of_the_golden_file) {
        struct history_version v = {.at = {{3, 1042}, {1800000000, 5}},
                                    .node = 2,
                                    .caller = {.uid = 1000, .pid = 310, .program = "sh"},
                                    .what = VERSION_CONTENT,
                                    .was = {.mode = 0100644, .ino = 7, .check = 11},
                                    .step_back = 300};
        CLEANUP(enc_done) struct enc e;
        struct dec d;

        enc_init(&e, HISTORY_VALUE_MAX);
        v = gaps_placeholder(&v);
        history_version_encode(&v, &e);
        assert_golden(&e, unit_data("history/gap-1.hex"));
        dec_init(&d, e.data, e.len);
        v = history_version_decode(&d);
        ck_assert(d.err == 0 && gaps_is_placeholder(&v));
}
END_TEST

START_TEST(labels_have_the_bytes_of_the_golden_file) {
        const struct history_label labels[] = {{{0, QUEUE_SMALL}, "/app/conf"},
                                               {{1000, QUEUE_LARGE}, "/app/data"},
                                               {{1000, QUEUE_MEDIUM}, "/app/data"}};
        CLEANUP(history_block_done) struct history_block b = {0};
        CLEANUP(enc_done) struct enc e;

        for (size_t i = 0; i < ARRAY_LEN(labels); i++) {
                history_block_add(&b, i + 1, "r", 1, "old", i);
                history_item_set_label(&b, &b.items[i], labels[i]);
        }
        enc_init(&e, HISTORY_VALUE_MAX);
        history_block_encode(&b, &e);
        assert_golden(&e, unit_data("history/labels-1.hex"));
}
END_TEST

START_TEST(random_labels_come_back) {
        const char *const paths[] = {"", "/", "/a", "/a/b", "/a/\xff\n", "/ab"};

        for (uint64_t round = 1, seed = 1; round <= 500; round++) {
                CLEANUP(history_block_done) struct history_block b = {0}, decoded = {0};
                CLEANUP(enc_done) struct enc e;
                for (uint64_t id = 1; id <= 1 + round % 7; id++) {
                        struct history_label label = {.path = paths[next_random(&seed) % 6]};
                        label.queue.uid = UINT32_MAX * (uint32_t)(next_random(&seed) % 2);
                        label.queue.kind = (enum queue_kind)(next_random(&seed) % 4);
                        history_block_add(&b, id, "r", 1, "old", next_random(&seed) % 2);
                        history_item_set_label(&b, &b.items[id - 1], label);
                }
                enc_init(&e, HISTORY_VALUE_MAX);
                history_block_encode(&b, &e);
                ck_assert_int_eq(history_block_decode(b.n, e.data, e.len, &decoded), 0);
                for (size_t i = 0; i < b.n; i++) {
                        ck_assert(queue_key_equal(decoded.items[i].queue, b.items[i].queue));
                        ck_assert_str_eq(history_item_label(&decoded, &decoded.items[i]).path,
                                         history_item_label(&b, &b.items[i]).path);
                }
        }
}
END_TEST

START_TEST(the_usage_has_the_bytes_of_the_golden_file_and_a_checksum) {
        CLEANUP(history_usage_done) struct history_usage u = {0};
        CLEANUP(enc_done) struct enc e;
        uint32_t meta_crc = 0x01020304;

        history_usage_reset(&u, true);
        history_usage_add(&u, (struct history_queue){{1000, QUEUE_LARGE}, 70100, 70000, 9, 0});
        history_usage_add(&u, (struct history_queue){{0, QUEUE_SMALL}, 80, 0, 7, 0});
        history_usage_add(&u, (struct history_queue){{0, QUEUE_SMALL}, 90, 0, 8, 0});
        history_usage_promote(&u, (struct history_queue){{0, QUEUE_SMALL}, 80, 0, 7, 0});
        history_usage_note_busy(&u, "/busy", 5000);
        u.bare_bytes = 45;
        u.bare_floor = (struct position){3, 1042};
        u.sweep = (struct history_sweep){true, false, 2, 64, 44, "/app"};
        enc_init(&e, HISTORY_VALUE_MAX);
        for (int round = 0; round < 2; round++) {
                enc_reset(&e);
                history_usage_encode(&u, meta_crc, &e);
                assert_golden(&e, unit_data("history/usage-1.hex"));
                ck_assert_int_eq(history_usage_decode(e.data, e.len, &u, &meta_crc), 0);
        }
        for (size_t at = 0; at < e.len; at++) {
                e.data[at] ^= 1;
                ck_assert_int_eq(history_usage_decode(e.data, e.len, &u, &meta_crc), -EBADMSG);
                ck_assert(u.queues->len == 0 && u.counted_to == 1 && u.sweep.counts);
                e.data[at] ^= 1;
        }
}
END_TEST

static void update_starts(struct grant_starts *f, uint64_t first, size_t n, uint64_t seq) {
        cleanup_free struct grant_stamps *stamps =
                xcalloc(1, sizeof(*stamps) + n * sizeof(stamps->items[0]));

        for (; stamps->n < n; stamps->n++)
                stamps->items[stamps->n] = (struct hash128){first + stamps->n, 77};
        grant_starts_update(f, stamps, (struct history_mark){{3, seq}, {1700000000, 5}});
}

static uint64_t start_seq_of(const struct grant_starts *f, uint64_t stamp) {
        struct history_mark mark = {0};

        (void)grant_starts_find(f, (struct hash128){stamp, 77}, &mark);
        return mark.pos.seq;
}

START_TEST(a_grant_start_stays_only_without_a_break) {
        cleanup_free struct grant_starts *f = grant_starts_new();

        update_starts(f, 1, 2, 10);
        update_starts(f, 2, 2, 20);
        ck_assert_uint_eq(start_seq_of(f, 1), 0);
        update_starts(f, 1, 3, 30);
        ck_assert(start_seq_of(f, 1) == 30 && start_seq_of(f, 2) == 10 && start_seq_of(f, 3) == 20);
}
END_TEST

START_TEST(grant_starts_have_the_bytes_of_the_golden_file_and_hold_at_one_position) {
        cleanup_free struct grant_starts *f = grant_starts_new(), *read = NULL;
        const struct position end = {3, 900};
        CLEANUP(enc_done) struct enc e;

        update_starts(f, 1, 1, 10);
        update_starts(f, 1, 2, 800);
        enc_init(&e, HISTORY_VALUE_MAX);
        grant_starts_encode(f, end, &e);
        assert_golden(&e, unit_data("history/floors-1.hex"));
        ck_assert_int_eq(grant_starts_decode(e.data, e.len, (struct position){3, 901}, &read),
                         -ESTALE);
        for (size_t at = 0; at < e.len; at++) {
                e.data[at] ^= 1;
                ck_assert_int_eq(grant_starts_decode(e.data, e.len, end, &read), -EBADMSG);
                e.data[at] ^= 1;
        }
        ck_assert_int_eq(grant_starts_decode(e.data, e.len, end, &read), 0);
        ck_assert(start_seq_of(read, 1) == 10 && start_seq_of(read, 2) == 800);
}
END_TEST

START_TEST(a_damaged_byte_costs_one_content_or_is_refused) {
        CLEANUP(enc_done) struct enc e;
        unsigned confined = 0;

        encode_sample(&e);
        for (size_t at = 4; at < e.len; at++) {
                CLEANUP(history_block_done) struct history_block b = {0};
                unsigned damaged = 0;
                e.data[at] ^= 0xff;
                ck_assert_int_eq(history_block_decode(VERSIONS, e.data, e.len, &b), -EBADMSG);
                if (history_block_salvage(VERSIONS, e.data, e.len, &b) == 0) {
                        for (size_t i = 0; i < b.n; i++)
                                damaged += b.items[i].damaged;
                        ck_assert_uint_eq(damaged, 1);
                        confined++;
                }
                e.data[at] ^= 0xff;
        }
        ck_assert_uint_eq(confined, (size_t)VERSIONS * CONTENT_LEN);
}
END_TEST

static Suite *history_block_suite(void) {
        const TTest *const tests[] = {
                authors_have_the_bytes_of_the_golden_file,
                the_bytes_are_those_of_the_golden_file,
                saves_have_the_bytes_of_the_golden_file,
                a_message_has_the_bytes_of_the_golden_file,
                a_gap_has_the_bytes_of_the_golden_file,
                labels_have_the_bytes_of_the_golden_file,
                random_labels_come_back,
                a_grant_start_stays_only_without_a_break,
                grant_starts_have_the_bytes_of_the_golden_file_and_hold_at_one_position,
                the_usage_has_the_bytes_of_the_golden_file_and_a_checksum,
                a_damaged_byte_costs_one_content_or_is_refused};

        return suite_of("history_block", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(history_block_suite)
