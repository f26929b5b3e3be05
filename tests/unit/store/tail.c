/* tail.c: a lone copy of the database has what was appended to its tail, and the store loses
 * nothing whatever happens to the tail. */
#include "home/home_private.h"
#include "store/whole.h"
#include "store_helper.h"
#include "store_private.h"
#include "tail/tail_frames.h"
#include "unit.h"

#include "base/hold.h"
#include "base/io.h"
#include "base/log.h"
#include <sys/mman.h>
#include <unistd.h>

#define SECTOR 512u

static struct sqlite_store *store_of(struct bed *b) {
        return STORE_OF(b->r.store);
}

static void checkpoint(struct bed *b) {
        (void)whole_maintain(b->r.store); /* also if it is not behind */
        OK(rig_checkpoint(&b->r, CHECKPOINT_NORMAL));
}

static void begin(struct bed *b) {
        log_set_level(LOG_LEVEL_ERROR);
        bed_begin(b, 4 * MIB);
        bed_file(b, "first", 100);
        checkpoint(b);
}

static bool append(struct bed *b) {
        return whole_prepare_refresh(b->r.store, &b->r.state) && whole_run_refresh(b->r.store) == 0;
}

static void edit(struct bed *b, const char *name, size_t size) {
        bed_file(b, name, size);
        OK(rig_barrier(&b->r));
        ck_assert(append(b));
}

static GByteArray *copy_of(const struct simdisk *disk) {
        GByteArray *copy = g_byte_array_new();
        uint64_t size = 0;

        OK(simdisk_file_size(disk, DB, &size));
        g_byte_array_set_size(copy, (guint)size);
        OK(simdisk_peek(disk, DB, 0, copy->data, copy->len));
        return copy;
}

static errint_t load(const GByteArray *copy, struct state *state) {
        cleanup_fd int fd = memfd_create("copy", MFD_CLOEXEC);

        OK(io_pwrite_all(fd, copy->data, copy->len, 0));
        state_init(state);
        return whole_load(fd, state, &(struct store_loaded){0});
}

/* The position that a copy restores, or -1 if it is refused. */
static int64_t restored_by(struct bed *b, const GByteArray *copy) {
        CLEANUP(state_done) struct state state;
        errint_t r = load(copy, &state);

        if (r == -EBADMSG)
                return -1;
        OK(r);
        ck_assert(hash128_equal(state_digest(&state),
                                g_array_index(b->r.digests, struct hash128, state.pos.seq)));
        return (int64_t)state.pos.seq;
}

static void expect_fresh(struct bed *b) {
        g_autoptr(GByteArray) copy = copy_of(b->disk);
        CLEANUP(state_done) struct state state;
        CLEANUP(enc_done) struct enc found;
        CLEANUP(enc_done) struct enc wanted;

        OK(load(copy, &state));
        ck_assert(hash128_equal(state_digest(&state), state_digest(&b->r.state)));
        ck_assert_uint_eq(whole_maintain(b->r.store), 0);
        enc_init(&found, LINEAGE_ENCODED_MAX);
        enc_init(&wanted, LINEAGE_ENCODED_MAX);
        lineage_encode(&state.lineage, state.history, &found);
        lineage_encode(&b->r.state.lineage, b->r.state.history, &wanted);
        ck_assert_uint_eq(found.len, wanted.len);
        ck_assert_mem_eq(found.data, wanted.data, wanted.len);
}

/* A power cut may tear the last record of the log. */
static void fail_on_fault(void *ctx, const char *line) {
        (void)ctx;
        ck_assert_msg(g_str_has_prefix(line, DB "-oplog: the log is truncated"), "%s", line);
}

/* The files of `disk` pass the check, and have all that was flushed. */
static void expect_sound(struct bed *b, struct simdisk *disk, uint64_t durable) {
        struct store_check_result result;

        OK(store_check(DB, simdisk_disk(disk), fail_on_fault, NULL, NULL, &result));
        ck_assert_uint_ge(result.pos.seq, durable);
        ck_assert(hash128_equal(result.digest,
                                g_array_index(b->r.digests, struct hash128, result.pos.seq)));
}

static size_t offset_in(const GByteArray *copy, const void *p, size_t n) {
        const uint8_t *found = memmem(copy->data, copy->len, p, n);

        return found ? (size_t)(found - copy->data) : SIZE_MAX;
}

START_TEST(a_copy_has_any_changes) {
        unsigned appended = 0;
        struct bed b;

        begin(&b);
        b.r.random = (uint64_t)_i;
        for (int round = 0; round < 25; round++) {
                for (uint64_t n = 1 + rig_random(&b.r, 5); n > 0; n--) {
                        OK(rig_any(&b.r, 40 * KIB));
                        OK(rig_settle(&b.r));
                }
                b.r.epoch += rig_random(&b.r, 8) == 0;
                if (rig_random(&b.r, 20) == 0)
                        bed_reopen(&b);
                if (append(&b))
                        appended++;
                else
                        checkpoint(&b);
                expect_fresh(&b);
        }
        ck_assert_uint_ge(appended, 5);
        bed_end(&b);
}
END_TEST

START_TEST(an_append_writes_only_its_pages) {
        struct bed b;

        begin(&b);
        for (b.r.epoch = 2; b.r.epoch < 200; b.r.epoch++) /* a lineage of 16 KiB */
                bed_file(&b, "first", 10);
        checkpoint(&b);
        for (int i = 0; i < 20; i++) {
                const size_t used = store_of(&b)->tail.used;
                bed_file(&b, "file", KIB);
                const uint64_t written = simdisk_bytes_written(b.disk, NULL);
                const uint64_t flushes = simdisk_calls(b.disk, SIMDISK_SYNC | SIMDISK_SYNC_DIR);
                ck_assert(append(&b));
                ck_assert_uint_le(store_of(&b)->tail.used - used, KIB + 512);
                ck_assert_uint_le(simdisk_bytes_written(b.disk, NULL) - written,
                                  UINT64_C(2) * HOME_PAGE_SIZE);
                ck_assert_uint_eq(simdisk_calls(b.disk, SIMDISK_SYNC | SIMDISK_SYNC_DIR), flushes);
        }
        expect_fresh(&b);
        bed_end(&b);
}
END_TEST

START_TEST(what_does_not_fit_takes_a_checkpoint) {
        unsigned appended = 0;
        struct bed b;

        begin(&b);
        OK(rig_setting(&b.r, "file_size_max", "2M"));
        OK(b.r.result.error);
        ck_assert(!append(&b));
        checkpoint(&b);
        OK(rig_log(&b.r, 5, "an entry"));
        ck_assert(!append(&b));
        checkpoint(&b);
        for (size_t size = 100 * KIB; size < MIB; size *= 8) {
                bed_file(&b, "large", size);
                ck_assert(!append(&b));
                bed_file(&b, "small", 10);
                ck_assert(!append(&b)); /* it would lack the large file */
                ck_assert_uint_ne(whole_maintain(b.r.store), 0);
                checkpoint(&b);
                expect_fresh(&b);
        }
        for (bed_file(&b, "file", 30 * KIB); append(&b); bed_file(&b, "file", 30 * KIB)) {
                appended++;
                expect_fresh(&b);
        }
        ck_assert_uint_ge(appended, HOME_TAIL_SIZE / (31 * KIB));
        checkpoint(&b);
        edit(&b, "file", 30 * KIB);
        expect_fresh(&b);
        bed_end(&b);
}
END_TEST

/* Takes each sector from one of the two. */
static GByteArray *mix(struct bed *b, const GByteArray *old, const GByteArray *new) {
        GByteArray *mixed = g_byte_array_new();

        ck_assert_uint_eq(old->len, new->len);
        for (guint at = 0; at < old->len; at += SECTOR)
                g_byte_array_append(mixed, (rig_random(&b->r, 4) == 0 ? old : new)->data + at,
                                    SECTOR);
        return mixed;
}

START_TEST(a_copy_during_an_append_is_before_or_after_it) {
        bool seen_before = false, seen_after = false;
        struct bed b;

        begin(&b);
        for (int i = 0; i < 60; i++) {
                const int64_t before = (int64_t)b.r.state.pos.seq;
                g_autoptr(GByteArray) old = copy_of(b.disk);
                edit(&b, "file", 1 + rig_random(&b.r, 3000));
                g_autoptr(GByteArray) new = copy_of(b.disk);
                g_autoptr(GByteArray) mixed = mix(&b, old, new);
                const int64_t found = restored_by(&b, mixed);
                seen_before |= found == before;
                seen_after |= found != before;
                ck_assert(found == before || found == (int64_t)b.r.state.pos.seq);
        }
        ck_assert(seen_before && seen_after);
        bed_end(&b);
}
END_TEST

START_TEST(a_copy_that_lacks_earlier_frames_is_refused) {
        uint8_t content[3000];
        struct bed b;

        begin(&b);
        rig_bytes(&b.r, content, sizeof(content));
        OK(rig_replace(&b.r, "first", content, sizeof(content)));
        ck_assert(append(&b));
        edit(&b, "second", 100);
        g_autoptr(GByteArray) old = copy_of(b.disk);
        const size_t page = offset_in(old, content + 2500, 16) / HOME_PAGE_SIZE * HOME_PAGE_SIZE;
        old->data[page + 100] ^= 1;
        ck_assert_int_eq(restored_by(&b, old), -1);
        old->data[page + 100] ^= 1;

        checkpoint(&b); /* the copy gets to the last frames only after they have been erased */
        g_autoptr(GByteArray) new = copy_of(b.disk);
        memcpy(old->data + page, new->data + page, (size_t)2 * HOME_PAGE_SIZE);
        ck_assert_int_eq(restored_by(&b, old), -1);
        bed_end(&b);
}
END_TEST

START_TEST(a_checkpoint_erases_it) {
        uint8_t secret[200];
        struct bed b;

        begin(&b);
        rig_bytes(&b.r, secret, sizeof(secret));
        OK(rig_replace(&b.r, "first", secret, sizeof(secret)));
        ck_assert(append(&b));
        edit(&b, "first", 10);
        g_autoptr(GByteArray) before = copy_of(b.disk);
        ck_assert_uint_ne(offset_in(before, secret + 50, 16), SIZE_MAX);
        if (_i == 1) /* as the ordinary daemon, which does not keep the file whole */
                bed_reopen(&b);
        OK(rig_checkpoint(&b.r, _i == 2 ? CHECKPOINT_CLEAN_STOP : CHECKPOINT_NORMAL));
        CLEANUP(simdisk_freep)
        struct simdisk *cut = simdisk_crashed(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW});
        g_autoptr(GByteArray) after = copy_of(cut);
        ck_assert_uint_eq(offset_in(after, secret + 50, 16), SIZE_MAX);
        bed_end(&b);
}
END_TEST

/* Two rounds, so that the second checkpoint runs after the journal was off. */
static void edit_and_checkpoint_twice(struct bed *b) {
        for (int round = 0; round < 2; round++) {
                bed_file(b, "file", 3000);
                if (rig_barrier(&b->r) == 0)
                        (void)append(b); /* the callers let it fail */
                (void)rig_checkpoint(&b->r, CHECKPOINT_NORMAL);
        }
}

static void begin_with_journal(struct bed *b) {
        const struct simdisk_config disk = {.history = true, .capacity = 4 * RIG_SMALL_DISK};

        log_set_level(LOG_LEVEL_ERROR);
        *b = (struct bed){.disk = simdisk_new(&disk)};
        rig_init(&b->r, &(struct store_config){.path = DB,
                                               .level = LEVEL_FILESYSTEM,
                                               .log_size = RIG_SMALL_LOG,
                                               .boot_id = "1",
                                               .disk = simdisk_disk(b->disk)});
        OK(rig_open(&b->r));
        bed_file(b, "first", 100);
        OK(rig_barrier(&b->r));
        (void)whole_maintain(b->r.store); /* the callers' first checkpoint follows */
}

static void cut_everywhere(struct bed *b, uint64_t from, uint64_t step, uint64_t durable) {
        for (uint64_t at = from; at <= simdisk_position(b->disk); at += step) {
                const struct simdisk_crash how = {at, SIMDISK_TORN, rig_random(&b->r, UINT32_MAX)};
                CLEANUP(simdisk_freep) struct simdisk *cut = simdisk_crashed(b->disk, &how);
                expect_sound(b, cut, durable);
        }
}

START_TEST(a_power_cut_harms_nothing) {
        struct bed b;

        begin_with_journal(&b);
        b.r.random = (uint64_t)_i;
        const uint64_t from = simdisk_position(b.disk), durable = b.r.durable;
        checkpoint(&b); /* creates the tail */
        edit_and_checkpoint_twice(&b);
        ck_assert_uint_eq(metric_get(&b.r.metrics, METRIC_REFRESHES), 2);
        cut_everywhere(&b, from, 1, durable);
        bed_end(&b);
}
END_TEST

/* Returns whether the fault was reached. */
static bool fail_once(const struct simdisk_fault *fault, bool in_append) {
        struct bed b;

        begin_with_journal(&b);
        checkpoint(&b);
        edit(&b, "file", 3000);
        bed_file(&b, "file", 3000);
        OK(rig_barrier(&b.r));
        simdisk_fail(b.disk, fault);
        if (in_append) {
                const bool appended = append(&b);
                ck_assert(appended || simdisk_fault_hits(b.disk) > 0);
                g_autoptr(GByteArray) copy = copy_of(b.disk);
                ck_assert_int_ge(restored_by(&b, copy), (int64_t)b.r.state.pos.seq - !appended);
        } else {
                HOLD(&store_of(&b)->home_lock);
                tail_renew(store_of(&b), false);
        }
        const bool reached = simdisk_fault_hits(b.disk) > 0;
        simdisk_fail(b.disk, NULL);
        const uint64_t from = simdisk_position(b.disk), durable = b.r.durable;
        checkpoint(&b);
        cut_everywhere(&b, from, 3, durable); /* the journal is in use again */
        edit(&b, "file", 100);
        expect_fresh(&b);
        bed_end(&b);
        return reached;
}

START_TEST(a_failing_call_harms_nothing) {
        const bool in_append = _i < 2; /* else in erasing, which first reads each page */
        struct simdisk_fault fault = {.kinds = _i == 0 ? SIMDISK_ALL : SIMDISK_CHANGES,
                                      .sticky = _i % 2 == 1,
                                      .error = _i % 2 == 0 ? -EIO : -ENOSPC};

        for (fault.nth = 1; fail_once(&fault, in_append);)
                fault.nth++;
        ck_assert_uint_gt(fault.nth, 1);
}
END_TEST

START_TEST(a_full_disk_gets_no_tail) {
        struct bed b;

        begin_with_journal(&b);
        simdisk_set_capacity(b.disk, simdisk_used(b.disk) + 100 * KIB);
        checkpoint(&b);
        expect_fresh(&b);
        ck_assert(ballast_is_held(store_of(&b)->ballast));
        bed_file(&b, "file", 100);
        ck_assert(!append(&b));
        simdisk_set_capacity(b.disk, 0);
        checkpoint(&b);
        simdisk_set_capacity(b.disk, simdisk_used(b.disk));
        edit(&b, "file", 100);
        expect_fresh(&b);
        bed_end(&b);
}
END_TEST

/* The checkpoint erases the frame that had the content, and finds no room for a spare. */
START_TEST(a_content_that_is_left_out_needs_another_refresh) {
        struct bed b;

        begin(&b);
        edit(&b, "large", 60000);
        leave_free(&b, 0);
        (void)store_make_room(store_of(&b)); /* and another program takes the reserve's room */
        leave_free(&b, 32 * KIB);
        checkpoint(&b);
        g_autoptr(GByteArray) copy = copy_of(b.disk);
        ck_assert_int_eq(restored_by(&b, copy), -1);
        ck_assert_uint_ne(whole_maintain(b.r.store), 0);
        simdisk_set_capacity(b.disk, 0);
        checkpoint(&b);
        expect_fresh(&b);
        bed_end(&b);
}
END_TEST

START_TEST(the_store_does_not_depend_on_it) {
        static const char *const changes[] = {
                "DROP TABLE tail",
                "DELETE FROM tail",
                "UPDATE tail SET data = randomblob(524288)",
                "UPDATE tail SET data = 'short'",
                "UPDATE tail SET data = NULL",
                "ALTER TABLE tail RENAME COLUMN data TO other",
        };
        struct bed b;

        begin(&b);
        edit(&b, "file", 100);
        OK(home_exec(store_of(&b)->home, changes[_i]));
        bed_kill(&b);
        expect_sound(&b, b.disk, b.r.state.pos.seq);
        OK(rig_open(&b.r));
        ck_assert(!b.r.loaded.read_only);
        checkpoint(&b);
        edit(&b, "file", 100);
        expect_fresh(&b);
        bed_end(&b);
}
END_TEST

enum log_harm { LOG_BAD_BYTE, LOG_ZEROED, LOG_NO_HEADER, LOG_HARMS };

static void harm_log(struct bed *b, enum log_harm harm, const char *name) {
        uint64_t size = 0;

        OK(simdisk_file_size(b->disk, DB "-oplog", &size));
        g_autoptr(GByteArray) log = g_byte_array_set_size(g_byte_array_new(), (guint)size);
        OK(simdisk_peek(b->disk, DB "-oplog", 0, log->data, log->len));
        const size_t at = offset_in(log, name, strlen(name));
        ck_assert_uint_ne(at, SIZE_MAX);
        memset(log->data, 0, log->len);
        if (harm == LOG_BAD_BYTE)
                OK(simdisk_poke(b->disk, DB "-oplog", at, "?", 1));
        else if (harm == LOG_ZEROED)
                OK(simdisk_poke(b->disk, DB "-oplog", OPLOG_PAGE, log->data, size - OPLOG_PAGE));
        else
                OK(simdisk_poke(b->disk, DB "-oplog", 0, log->data, OPLOG_PAGE));
}

START_TEST(a_damaged_log_costs_nothing_that_the_tail_has) {
        struct bed b;

        begin(&b);
        edit(&b, "earlier", 30000);
        edit(&b, "later", 100);
        const struct hash128 wanted = state_digest(&b.r.state);
        bed_kill(&b);
        harm_log(&b, (enum log_harm)_i, "later");
        OK(rig_open(&b.r));
        ck_assert(b.r.loaded.from_tail);
        ck_assert_int_eq(b.r.loaded.read_only, _i == LOG_NO_HEADER);
        ck_assert(hash128_equal(state_digest(&b.r.state), wanted));
        if (!b.r.loaded.read_only) {
                bed_reopen(&b);
                ck_assert(!b.r.loaded.from_tail);
                bed_file(&b, "earlier", 50000);
                bed_reopen(&b);
                checkpoint(&b);
                edit(&b, "file", 100);
                expect_fresh(&b);
                bed_kill(&b);
                expect_sound(&b, b.disk, b.r.state.pos.seq);
        }
        bed_end(&b);
}
END_TEST

static errint_t count_frame(void *n, const struct tail_frame *frame) {
        ck_assert_uint_eq(frame->number, ++*(unsigned *)n);
        return 0;
}

START_TEST(only_frames_of_this_checkpoint_count) {
        const struct tail_base base = {.database_id = {1}, .generation = 5, .history = 7};
        const struct tail_frame frame = {1, (const uint8_t *)"body", 4, 4};
        const struct {
                struct tail_base written;
                uint8_t version;
                errint_t result;
                unsigned frames;
        } cases[] = {
                {base, 1, 0, 1},
                {{{1}, 4, 7}, 1, 0, 1}, /* a start has come since */
                {{{1}, 4, 8}, 1, 0, 0},
                {{{2}, 6, 7}, 1, 0, 0}, /* the content of a file may look like a frame */
                {{{1}, 6, 8}, 1, -EBADMSG, 0},
                {base, 2, -ENOTSUP, 0},
        };

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                cleanup_free uint8_t *tail = xcalloc(1, HOME_TAIL_SIZE);
                CLEANUP(enc_done) struct enc e;
                unsigned frames = 0;
                enc_init(&e, TAIL_CELL);
                tail_frame_encode(&cases[i].written, &frame, &e);
                e.data[0] = cases[i].version;
                enc_patch_u32(&e, 31,
                              crc32c(crc32c(0, cases[i].written.database_id, 16), e.data, 31));
                memcpy(tail, e.data, e.len);
                ck_assert_int_eq(tail_each_frame(tail, &base, count_frame, &frames),
                                 cases[i].result);
                ck_assert_uint_eq(frames, cases[i].frames);
                ck_assert_uint_eq(tail_bytes_in_use(tail, &base), TAIL_CELL);
        }
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("tail");
        TCase *c = tcase_create("tail");

        tcase_set_timeout(c, 60);
        tcase_add_loop_test(c, a_copy_has_any_changes, 0, 12);
        tcase_add_test(c, an_append_writes_only_its_pages);
        tcase_add_test(c, what_does_not_fit_takes_a_checkpoint);
        tcase_add_test(c, a_copy_during_an_append_is_before_or_after_it);
        tcase_add_test(c, a_copy_that_lacks_earlier_frames_is_refused);
        tcase_add_loop_test(c, a_checkpoint_erases_it, 0, 3);
        tcase_add_loop_test(c, a_power_cut_harms_nothing, 0, 2);
        tcase_add_loop_test(c, a_failing_call_harms_nothing, 0, 4);
        tcase_add_test(c, a_full_disk_gets_no_tail);
        tcase_add_test(c, a_content_that_is_left_out_needs_another_refresh);
        tcase_add_loop_test(c, the_store_does_not_depend_on_it, 0, 6);
        tcase_add_loop_test(c, a_damaged_log_costs_nothing_that_the_tail_has, 0, LOG_HARMS);
        tcase_add_test(c, only_frames_of_this_checkpoint_count);
        suite_add_tcase(s, c);
        return s;
}
UNIT_SUITE(suite)
