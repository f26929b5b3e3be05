/* oplog_batch.c: lazy records that are written compressed together. */
#include "oplog/oplog_batch.h"
#include "oplog/oplog_lazy.h"
#include "oplog_rig.h"

#include <glib.h>
#include <string.h>

#define LAZY "/run/lazy"

constexpr size_t LOG_SIZE = 1 * MIB;
constexpr size_t PAYLOAD_MAX = 20 * KIB;
constexpr size_t RECORDS_MAX = 200;

/* What a test has appended, by sequence. Of each 64 bytes of a payload, `noise` are random. */
struct appended {
        size_t len;
        unsigned noise;
        uint64_t offset;
        uint32_t log_len;
};
static struct appended appended[RECORDS_MAX];
static uint64_t last;

static void fill_payload(uint64_t seq, uint8_t *to) {
        g_autoptr(GRand) generator = g_rand_new_with_seed((guint32)seq);

        for (size_t i = 0; i < appended[seq].len; i++)
                to[i] = (uint8_t)(i % 64 < appended[seq].noise ? g_rand_int(generator) : i % 61);
}

static struct oplog *open_log(struct simdisk *disk, bool create) {
        const struct oplog_config config = {.path = PATH,
                                            .lazy_path = LAZY,
                                            .level = LEVEL_FILESYSTEM,
                                            .size = LOG_SIZE,
                                            .disk = simdisk_disk(disk)};
        struct oplog *l = nullptr;

        ck_assert_int_eq(oplog_open(&config, create, &l), 0);
        ck_assert_int_eq(oplog_lazy_load(l), 0);
        return l;
}

static errint_t append(struct oplog *l, bool lazy, size_t len, unsigned noise) {
        uint8_t payload[PAYLOAD_MAX];
        struct oplog_record r = {.kind = OPLOG_OP,
                                 .pos = {1, ++last},
                                 .head = "head",
                                 .head_len = 4,
                                 .payload = payload,
                                 .payload_len = len,
                                 .lazy = lazy};

        ck_assert_uint_lt(last, RECORDS_MAX);
        appended[last] = (struct appended){.len = len, .noise = noise};
        fill_payload(last, payload);
        ck_assert_int_eq(oplog_append(l, &r), 0);
        appended[last].offset = r.log_offset;
        appended[last].log_len = r.log_len;
        return oplog_write_out(l, nullptr);
}

static void beats(struct oplog *l, unsigned count) {
        for (unsigned i = 0; i < count; i++)
                ck_assert_int_eq(append(l, true, 3000, 12), 0);
}

/* The half has the records of an earlier salt, which skipped pages will keep. */
static struct oplog *begin(struct simdisk *disk) {
        struct oplog *l = open_log(disk, true);

        oplog_start(l, 0, SALT + 0x3000, 0, 0);
        for (last = 0; last < 16;)
                ck_assert_int_eq(append(l, false, PAYLOAD_MAX, 64), 0);
        ck_assert_int_eq(oplog_flush(l, nullptr), 0);
        oplog_start(l, 0, SALT, 0, 0);
        simdisk_settle(disk);
        last = 0;
        return l;
}

static struct simdisk *new_disk() {
        return simdisk_new(&(struct simdisk_config){.history = true});
}

static errint_t compare(void *count, const struct oplog_record *r) {
        const struct appended *x = &appended[r->pos.seq];
        uint8_t payload[PAYLOAD_MAX];

        ck_assert_uint_eq(r->pos.seq, ++*(uint64_t *)count);
        fill_payload(r->pos.seq, payload);
        ck_assert(r->log_offset == x->offset && r->log_len == x->log_len);
        ck_assert(r->payload_len == x->len && memcmp(r->payload, payload, x->len) == 0);
        return 0;
}

static void reads_back(struct oplog *l, uint64_t count) {
        for (uint64_t seq = 0; seq < count;) {
                const struct appended *x = &appended[seq + 1];
                cleanup_free void *buffer = nullptr;
                struct oplog_record r;
                ck_assert_int_eq(oplog_read(l, x->offset, x->log_len, &r, &buffer), 0);
                ck_assert_int_eq(compare(&seq, &r), 0);
        }
}

struct replay {
        uint64_t count, end;
        uint32_t chain;
        char torn[128];
};

static struct replay replay(struct oplog *l) {
        struct replay x = {};

        ck_assert_int_eq(oplog_replay(l, 0, SALT, compare, &x.count, &x.end, &x.chain, x.torn,
                                      sizeof(x.torn)),
                         0);
        return x;
}

/* Starts as the store does, appends another batch, and loses the power after its flush. Returns
 * how many records the start has found. */
static uint64_t goes_on(struct simdisk *disk) {
        struct appended saved[RECORDS_MAX];
        struct oplog *l = open_log(disk, false);
        const struct replay found = replay(l);

        memcpy(saved, appended, sizeof(saved));
        reads_back(l, found.count);
        ck_assert_int_eq(oplog_write_again(l, 0, found.end), 0);
        oplog_lazy_remove(l);
        oplog_start(l, 0, SALT, found.end, found.chain);
        last = found.count;
        for (unsigned i = 0; i < 4; i++)
                ck_assert_int_eq(append(l, true, 2500, 8), 0);
        ck_assert_int_eq(oplog_flush(l, nullptr), 0);
        reads_back(l, last);
        simdisk_crash(disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_LOST});
        oplog_close(l);
        l = open_log(disk, false);
        ck_assert_uint_eq(replay(l).count, last);
        oplog_close(l);
        memcpy(appended, saved, sizeof(saved));
        return found.count;
}

static uint64_t pages_of_flush(struct simdisk *disk, struct oplog *l) {
        const uint64_t before = simdisk_bytes_written(disk, PATH);

        ck_assert_int_eq(oplog_flush(l, nullptr), 0);
        return (simdisk_bytes_written(disk, PATH) - before) / OPLOG_PAGE;
}

START_TEST(a_batch_takes_fewer_pages) {
        CLEANUP(simdisk_freep) struct simdisk *disk = new_disk();
        struct oplog *l = begin(disk);

        beats(l, 12); /* 9 pages, with 6,768 random bytes */
        ck_assert_uint_le(pages_of_flush(disk, l), 3);
        beats(l, 60); /* three batches */
        ck_assert_uint_le(pages_of_flush(disk, l), 12);
        for (unsigned i = 0; i < 4; i++)
                ck_assert_int_eq(append(l, true, 3000, 64), 0);
        ck_assert_uint_eq(pages_of_flush(disk, l), 3);
        beats(l, 5);
        ck_assert_uint_eq(pages_of_flush(disk, l), 1);
        reads_back(l, last);
        oplog_close(l);
        l = open_log(disk, false);
        const struct replay found = replay(l);
        ck_assert(found.count == last && !found.torn[0]);
        reads_back(l, last);
        oplog_close(l);
}
END_TEST

START_TEST(other_records_stay_out) {
        CLEANUP(simdisk_freep) struct simdisk *disk = new_disk();
        struct oplog *l = begin(disk);
        uint8_t wanted[3000], found[sizeof(wanted)];

        beats(l, 12);
        const uint64_t before = simdisk_bytes_written(disk, PATH);
        ck_assert_int_eq(append(l, false, sizeof(wanted), 12), 0);
        ck_assert_uint_le(simdisk_bytes_written(disk, PATH) - before, 5 * OPLOG_PAGE);
        const uint64_t end = appended[last].offset + appended[last].log_len;
        fill_payload(last, wanted);
        ck_assert_int_eq(simdisk_peek(disk, PATH, end - sizeof(found), found, sizeof(found)), 0);
        ck_assert_mem_eq(found, wanted, sizeof(found));
        oplog_close(l);
}
END_TEST

/* Leaves lazy records pending: one batch or two, at the start of a page or behind another record.
 * Returns the last record that is durable. */
static uint64_t prepare(struct oplog *l, unsigned shape) {
        beats(l, 5);
        ck_assert_int_eq(oplog_flush(l, nullptr), 0);
        const uint64_t durable = last;
        if (shape & 1)
                ck_assert_int_eq(append(l, false, 700, 64), 0);
        for (unsigned i = 0; shape & 2 && i < 4; i++)
                ck_assert_int_eq(append(l, true, 17 * KIB, 1), 0);
        beats(l, 8);
        return durable;
}

/* They are written for a flush, or for an ordinary record. */
static void finish(struct oplog *l, unsigned shape) {
        if (!(shape & 4) || append(l, false, 5000, 64) == 0)
                (void)oplog_flush(l, nullptr); /* it fails where the daemon is killed */
}

constexpr unsigned SHAPES = 8;

static void put_bytes(struct simdisk *disk, const uint8_t *bytes, uint64_t offset, size_t n) {
        CLEANUP(disk_closep) struct disk_file *f = nullptr;

        ck_assert_int_eq(disk_open(simdisk_disk(disk), PATH, 0, &f), 0);
        ck_assert_int_eq(disk_pwrite(f, bytes + offset, n, offset), 0);
}

static uint8_t *contents(const struct simdisk *disk) {
        uint8_t *bytes = xmalloc(LOG_SIZE / 2);

        ck_assert_int_eq(simdisk_peek(disk, PATH, 0, bytes, LOG_SIZE / 2), 0);
        return bytes;
}

/* The write ends after each of its sectors in turn. Nothing that was acknowledged is lost. */
START_TEST(a_kill_at_any_point_loses_nothing) {
        CLEANUP(simdisk_freep) struct simdisk *disk = new_disk();
        const struct simdisk_crash as_it_is = {.at = SIMDISK_NOW, .keep = SIMDISK_KEPT};
        struct oplog *l = begin(disk);
        unsigned points = 0;

        (void)prepare(l, (unsigned)_i);
        const uint64_t acknowledged = last;
        CLEANUP(simdisk_freep) struct simdisk *partial = simdisk_crashed(disk, &as_it_is);
        cleanup_free uint8_t *before = contents(disk);
        finish(l, (unsigned)_i);
        oplog_close(l);
        cleanup_free uint8_t *after = contents(disk);
        for (uint64_t at = 0; at < LOG_SIZE / 2; at += OPLOG_SECTOR) {
                if (memcmp(before + at, after + at, OPLOG_SECTOR) == 0)
                        continue;
                put_bytes(partial, after, at, OPLOG_SECTOR);
                CLEANUP(simdisk_freep) struct simdisk *killed = simdisk_crashed(partial, &as_it_is);
                ck_assert_uint_ge(goes_on(killed), acknowledged);
                points++;
        }
        ck_assert_uint_gt(points, 8);
}
END_TEST

/* At each event of the disk, with any choice of the sectors that were not flushed. */
START_TEST(a_power_cut_at_any_point_leaves_a_prefix) {
        CLEANUP(simdisk_freep) struct simdisk *disk = new_disk();
        struct oplog *l = begin(disk);
        const uint64_t durable = prepare(l, (unsigned)_i), first = simdisk_position(disk);

        finish(l, (unsigned)_i);
        const uint64_t all = last, end = simdisk_position(disk);
        oplog_close(l);
        for (uint64_t at = first; at <= end; at++) {
                for (uint64_t seed = 0; seed < 8; seed++) {
                        const enum simdisk_keep keep = seed < 2 ? seed : SIMDISK_WHOLE + (seed % 2);
                        CLEANUP(simdisk_freep)
                        struct simdisk *cut =
                                simdisk_crashed(disk, &(struct simdisk_crash){at, keep, seed});
                        struct disk *d = simdisk_disk(cut);
                        (void)d->ops->unlink(d, LAZY); /* there may be none */
                        ck_assert_uint_ge(goes_on(cut), at == end ? all : durable);
                }
        }
}
END_TEST

START_TEST(a_damaged_batch_is_noticed) {
        CLEANUP(simdisk_freep) struct simdisk *disk = new_disk();
        struct oplog *l = begin(disk);
        cleanup_free void *buffer = nullptr;
        struct oplog_record r;

        beats(l, 8);
        ck_assert_int_eq(oplog_flush(l, nullptr), 0);
        ck_assert_int_eq(append(l, false, 100, 0), 0);
        cleanup_free uint8_t *bytes = contents(disk);
        bytes[OPLOG_PAGE + 1000] ^= 1;
        put_bytes(disk, bytes, OPLOG_PAGE, OPLOG_PAGE);
        ck_assert_int_eq(oplog_read(l, appended[8].offset, appended[8].log_len, &r, &buffer),
                         -EBADMSG);
        oplog_close(l);
        l = open_log(disk, false);
        const struct replay found = replay(l);
        ck_assert(found.count == 0 && strstr(found.torn, "damaged or torn"));
        oplog_close(l);
}
END_TEST

/* Another version of zstd may write other bytes, so the golden file is only read. */
START_TEST(a_batch_of_version_1_is_read) {
        CLEANUP(simdisk_freep) struct simdisk *disk = new_disk();
        struct oplog *l = begin(disk);
        g_autofree char *golden = nullptr;
        CLEANUP(disk_closep) struct disk_file *f = nullptr;
        size_t n = 0;

        for (unsigned i = 0; i < 3; i++)
                ck_assert_int_eq(append(l, true, 3000, 1), 0);
        oplog_lazy_remove(l);
        oplog_close(l);
        ck_assert(g_file_get_contents(unit_data("oplog/batch-v1"), &golden, &n, nullptr));
        ck_assert_int_eq(disk_open(simdisk_disk(disk), PATH, 0, &f), 0);
        ck_assert_int_eq(disk_pwrite(f, golden, n, OPLOG_PAGE), 0);
        l = open_log(disk, false);
        ck_assert_uint_eq(replay(l).count, 3);
        oplog_close(l);
}
END_TEST

/* Any mix of records, flushes and kills. */
START_TEST(any_records_come_back) {
        CLEANUP(simdisk_freep) struct simdisk *disk = new_disk();
        g_autoptr(GRand) dice = g_rand_new_with_seed((guint32)_i);
        struct oplog *l = begin(disk);

        while (oplog_used(l) < 300 * KIB && last < RECORDS_MAX - 10) {
                const gint32 most = g_rand_int_range(dice, 0, 10) > 0 ? 4000 : (gint32)PAYLOAD_MAX;
                ck_assert_int_eq(append(l, g_rand_int_range(dice, 0, 16) > 0,
                                        (size_t)g_rand_int_range(dice, 1, most),
                                        (unsigned)g_rand_int_range(dice, 0, 65)),
                                 0);
                if (g_rand_int_range(dice, 0, 30) == 0)
                        ck_assert_int_eq(oplog_flush(l, nullptr), 0);
        }
        const uint64_t all = last;
        reads_back(l, all);
        simdisk_kill(disk);
        oplog_close(l);
        ck_assert_uint_eq(goes_on(disk), all);
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("oplog_batch");
        TCase *t = tcase_create("oplog_batch");

        tcase_set_timeout(t, 120);
        tcase_add_test(t, a_batch_takes_fewer_pages);
        tcase_add_test(t, other_records_stay_out);
        tcase_add_loop_test(t, a_kill_at_any_point_loses_nothing, 0, SHAPES);
        tcase_add_loop_test(t, a_power_cut_at_any_point_leaves_a_prefix, 0, SHAPES);
        tcase_add_test(t, a_damaged_batch_is_noticed);
        tcase_add_test(t, a_batch_of_version_1_is_read);
        tcase_add_loop_test(t, any_records_come_back, 0, 20);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
