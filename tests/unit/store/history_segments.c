/* history_segments.c: rows in segments behave as one table with the others, and have fixed bytes.
 */
#include "history/history_segments.h"
#include "history/history_db.h"
#include "home/home_private.h"
#include "store_helper.h"
#include "store_private.h"
#include "unit.h"

#include "base/log.h"

#include <malloc.h>

#define NAMES 600u

static struct bed bed;
static struct history_entry entry;

static struct home *begin(void) {
        log_set_level(LOG_LEVEL_ERROR);
        bed.disk = simdisk_new(nullptr);
        rig_init(&bed.r, &(struct store_config){.path = DB,
                                                .level = LEVEL_FILESYSTEM,
                                                .log_size = RIG_LARGE_LOG,
                                                .feature_level = FEATURE_LEVEL_NEWEST,
                                                .history = true,
                                                .boot_id = "1",
                                                .disk = simdisk_disk(bed.disk)});
        OK(rig_open(&bed.r));
        struct home *home = STORE_OF(bed.r.store)->home;
        OK(home_begin(home));
        OK(history_db_drop(home));
        OK(history_db_create(home));
        return home;
}

static void end(struct home *home) {
        home_rollback(home);
        rig_done(&bed.r);
        simdisk_free(bed.disk);
}

static void put(struct home *home, const char *path, uint64_t id, bool into_segment) {
        entry.floor = (struct history_mark){};
        entry.deleted = true;
        entry.n = 1;
        entry.refs[0] = (struct history_ref){.id = id, .bytes = 60};
        if (into_segment)
                OK(segments_expect(home, 1, 20));
        OK(history_db_put_entry(home, path, &entry, into_segment));
}

/* The id in each name's row; 0: it has none. */
struct model {
        uint64_t ids[NAMES];
};

static const char *name_of(size_t i) {
        static char name[16];

        (void)g_snprintf(name, sizeof(name), "/d/%04zu", i);
        return name;
}

static void assert_row(struct home *home, const struct model *m, size_t i) {
        const errint_t r = history_db_get_entry(home, name_of(i), &entry);

        ck_assert_int_eq(r, m->ids[i] != 0 ? 0 : -ENOENT);
        POST(r < 0 || entry.refs[0].id == m->ids[i]);
}

/* Returns the index of the next row, or NAMES. */
static size_t assert_next(struct home *home, const struct model *m, size_t i) {
        char path[LIMIT_PATH + 1];
        const errint_t r = history_db_next_entry(home, name_of(i), path, &entry);

        do
                i++;
        while (i < NAMES && m->ids[i] == 0);
        POST(r == (i < NAMES ? 0 : -ENOENT));
        POST(r < 0 || (strcmp(path, name_of(i)) == 0 && entry.refs[0].id == m->ids[i]));
        return i;
}

static void change(struct home *home, struct model *m, size_t i, unsigned deletions_in_8) {
        const bool deletes = rig_random(&bed.r, 8) < deletions_in_8;

        m->ids[i] = deletes ? 0 : 1 + rig_random(&bed.r, 100000);
        if (deletes)
                OK(history_db_delete_entry(home, name_of(i)));
        else
                put(home, name_of(i), m->ids[i], rig_random(&bed.r, 8) > 0);
}

START_TEST(they_are_one_table_through_changes_and_rollbacks) {
        struct home *home = begin();
        struct model now = {}, committed = {};
        size_t cursor = 0;

        OK(home_commit(home, &STORE_OF(bed.r.store)->meta));
        for (unsigned round = 0; round < 120; round++) {
                const unsigned deletions = round % 40 < 20 ? 1 : 8; /* until segments are empty */
                OK(home_begin(home));
                for (unsigned step = 0; step < 200; step++) {
                        cursor = assert_next(home, &now, cursor) % NAMES;
                        const size_t near = (cursor + rig_random(&bed.r, 4)) % NAMES;
                        change(home, &now, step % 2 ? near : rig_random(&bed.r, NAMES), deletions);
                        assert_row(home, &now, rig_random(&bed.r, NAMES));
                }
                if (rig_random(&bed.r, 4) == 0) {
                        home_rollback(home);
                        now = committed;
                } else {
                        OK(home_commit(home, &STORE_OF(bed.r.store)->meta));
                        committed = now;
                }
                for (size_t i = 0; i < NAMES;)
                        i = assert_next(home, &now, i);
        }
        end(home);
}
END_TEST

/* Most names of a flood are pruned early. The few that stay keep each segment in use for long. */
START_TEST(a_thinned_segment_keeps_little_memory) {
        enum { SEGMENTS = 200, ROWS = 100, KEPT = 4 };
        struct home *home = begin();
        char cursor[LIMIT_PATH + 1] = "";
        unsigned found = 0;

        for (unsigned i = 0; i < SEGMENTS * ROWS; i++) {
                g_autofree char *path = g_strdup_printf("/d/%03u.%03u", i % ROWS, i / ROWS);
                if (i % ROWS == 0)
                        OK(segments_expect(home, SEGMENT_ROWS, SEGMENT_ROWS));
                entry = (struct history_entry){.deleted = true, .n = 1, .refs = {{i + 1, 60}}};
                OK(history_db_put_entry(home, path, &entry, true));
        }
        for (unsigned i = KEPT * SEGMENTS; i < SEGMENTS * ROWS; i++) {
                g_autofree char *path = g_strdup_printf("/d/%03u.%03u", i / SEGMENTS, i % SEGMENTS);
                OK(history_db_delete_entry(home, path));
        }
        ck_assert_int_eq(history_db_get_entry(home, "/d/001.x", &entry), -ENOENT);
        while (segments_next(home, cursor, nullptr, &entry) == 0)
                found++;
        ck_assert_uint_eq(found, KEPT * SEGMENTS);
        const size_t with_index = mallinfo2().uordblks;
        home->history_index_free(steal_pointer(&home->history_index));
        ck_assert_uint_le(with_index - mallinfo2().uordblks, SEGMENTS * 300);
        end(home);
}
END_TEST

static void append_hex(GString *text, const void *p, size_t n) {
        for (size_t i = 0; i < n; i++)
                g_string_append_printf(text, "%02x", ((const uint8_t *)p)[i]);
        g_string_append_c(text, '\n');
}

static void append_row(void *text, const struct history_raw_row *row) {
        append_hex(text, row->key, row->key_len);
        append_hex(text, row->value, row->len);
}

START_TEST(the_bytes_are_those_of_the_golden_file) {
        struct home *home = begin();
        g_autoptr(GString) text = g_string_new("");
        g_autofree char *golden = nullptr;
        struct history_meta meta = {.serial = 1, .next_id = 3, .count = 2, .has_segments = true};
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, HISTORY_VALUE_MAX);
        history_meta_encode(&meta, &e);
        append_hex(text, e.data, e.len);
        put(home, "/tmp.b", 1, true);
        OK(segments_expect(home, SEGMENT_ROWS, SEGMENT_ROWS));
        entry.refs[0].id = 2;
        OK(history_db_put_entry(home, "/tmp.a", &entry, true));
        OK(history_db_each(home, "history_segments", false, append_row, text));
        ck_assert(g_file_get_contents(unit_data("history/segments-3.hex"), &golden, nullptr,
                                      nullptr));
        ck_assert_str_eq(text->str, golden);
        end(home);
}
END_TEST

START_TEST(a_damaged_key_hides_no_row) {
        struct home *home = begin();

        put(home, "/a", 1, true);
        put(home, "/m", 2, true);
        put(home, "/z", 3, true);
        OK(home_exec(home, "UPDATE history_segments SET key = CAST('000000/n' AS BLOB)"
                           " WHERE key = CAST('000000/m' AS BLOB)"));
        segments_forget(home);
        ck_assert_int_eq(history_db_get_entry(home, "/m", &entry), -EBADMSG);
        end(home);
}
END_TEST

static Suite *history_segments_suite(void) {
        const TTest *const tests[] = {they_are_one_table_through_changes_and_rollbacks,
                                      a_thinned_segment_keeps_little_memory,
                                      the_bytes_are_those_of_the_golden_file,
                                      a_damaged_key_hides_no_row};

        return suite_of("history_segments", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(history_segments_suite)
