/* tail.c: a lone copy of the database has what was appended to its tail, and the store loses
 * nothing whatever happens to the tail. */
#include "files/origin.h"
#include "home/home_private.h"
#include "oplog/oplog_format.h"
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
        whole_prepare_refresh(b->r.store, &b->r.state);
        return whole_run_refresh(b->r.store) == 0;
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

static struct home *open_copy(struct simdisk *disk, const GByteArray *copy,
                              struct home_meta *meta) {
        static struct metrics metrics;
        const struct store_config config = {
                .path = DB, .read_only = true, .disk = simdisk_disk(disk), .metrics = &metrics};
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        struct home *h = NULL;
        char reason[256];

        OK(disk_open(simdisk_disk(disk), DB, DISK_CREATE, &f));
        OK(disk_pwrite(f, copy->data, copy->len, 0));
        OK(home_open(&config, &h, meta, &(bool){false}, reason, sizeof(reason)));
        return h;
}

static size_t head_offset(const GByteArray *copy) {
        CLEANUP(simdisk_freep) struct simdisk *disk = simdisk_new(NULL);
        struct home *h = open_copy(disk, copy, &(struct home_meta){0});
        uint8_t head[TAIL_HEADER_SIZE];

        OK(home_read_tail_head(h, head, sizeof(head)));
        home_close(h);
        return offset_in(copy, head, sizeof(head));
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

/* The log's page is the one that has the edit. */
static uint64_t written_to_database(const struct bed *b) {
        return simdisk_bytes_written(b->disk, NULL) - simdisk_bytes_written(b->disk, "-oplog");
}

START_TEST(an_append_writes_only_its_pages) {
        struct bed b;

        begin(&b);
        for (b.r.epoch = 2; b.r.epoch < 200; b.r.epoch++) /* a lineage of 16 KiB */
                bed_file(&b, "first", 10);
        checkpoint(&b);
        edit(&b, "file", KIB); /* the first one writes the head too */
        for (int i = 0; i < 20; i++) {
                const size_t cells = store_of(&b)->tail.written.cells;
                bed_file(&b, "file", KIB);
                const uint64_t written = written_to_database(&b);
                const uint64_t flushes = simdisk_calls(b.disk, SIMDISK_SYNC | SIMDISK_SYNC_DIR);
                ck_assert(append(&b));
                ck_assert_uint_le((store_of(&b)->tail.written.cells - cells) * TAIL_CELL,
                                  KIB + 512);
                ck_assert_uint_le(written_to_database(&b) - written, UINT64_C(2) * HOME_PAGE_SIZE);
                ck_assert_uint_eq(simdisk_calls(b.disk, SIMDISK_SYNC | SIMDISK_SYNC_DIR),
                                  flushes + 1);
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
        for (size_t size = 300 * KIB; size < MIB; size *= 3) {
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
        ck_assert_uint_ge(appended, HOME_TAIL_MAX / (33 * KIB));
        checkpoint(&b);
        edit(&b, "file", 30 * KIB);
        expect_fresh(&b);
        bed_end(&b);
}
END_TEST

/* The offset of the page that has the tail's head. */
static guint head_page(const GByteArray *copy) {
        const size_t at = head_offset(copy);

        return (guint)(at / HOME_PAGE_SIZE * HOME_PAGE_SIZE);
}

/* Takes each sector from one of the two. */
static GByteArray *mix(struct bed *b, const GByteArray *old, const GByteArray *new) {
        GByteArray *mixed = g_byte_array_new();

        ck_assert_uint_eq(old->len, new->len);
        for (guint at = 0; at < old->len; at += SECTOR)
                g_byte_array_append(mixed, (rig_random(&b->r, 4) == 0 ? old : new)->data + at,
                                    SECTOR);
        return mixed;
}

static void expect_tolerated_tears(struct bed *b, int appends) {
        bool seen_before = false, seen_after = false;

        for (int i = 0; i < appends; i++) {
                const int64_t before = (int64_t)b->r.state.pos.seq;
                g_autoptr(GByteArray) old = copy_of(b->disk);
                edit(b, "file", 1 + rig_random(&b->r, 3000));
                g_autoptr(GByteArray) new = copy_of(b->disk);
                g_autoptr(GByteArray) mixed = mix(b, old, new);
                const int64_t found = restored_by(b, mixed);
                seen_before |= found == before;
                seen_after |= found != before;
                ck_assert(found == before || found == (int64_t)b->r.state.pos.seq);
        }
        ck_assert(seen_before && seen_after);
}

START_TEST(a_copy_during_an_append_is_before_or_after_it) {
        struct bed b;

        begin(&b);
        expect_tolerated_tears(&b, 60);
        bed_end(&b);
}
END_TEST

/* The offsets at which the two differ. */
static GArray *differences(const GByteArray *old, const GByteArray *new) {
        GArray *offsets = g_array_new(false, false, sizeof(guint));

        ck_assert_uint_eq(old->len, new->len);
        for (guint at = 0; at < old->len; at++)
                if (old->data[at] != new->data[at])
                        g_array_append_val(offsets, at);
        ck_assert_uint_gt(offsets->len, 0);
        return offsets;
}

static guint middle_of(const GArray *offsets, guint unit) {
        return g_array_index(offsets, guint, offsets->len / 2) / unit * unit;
}

START_TEST(a_copy_that_lacks_earlier_frames_is_refused) {
        struct bed b;

        begin(&b);
        edit(&b, "first", 100);
        g_autoptr(GByteArray) early = copy_of(b.disk);
        edit(&b, "first", 3000);
        g_autoptr(GByteArray) later = copy_of(b.disk);
        g_autoptr(GArray) second = differences(early, later);
        edit(&b, "second", 100);
        g_autoptr(GByteArray) gap = copy_of(b.disk);
        const guint sector = middle_of(second, SECTOR);
        memcpy(gap->data + sector, early->data + sector, SECTOR);
        ck_assert_int_eq(restored_by(&b, gap), -1);

        checkpoint(&b); /* a copy gets to the tail only now */
        g_autoptr(GByteArray) new = copy_of(b.disk);
        const guint head = head_page(new);
        memcpy(later->data + head, new->data + head, HOME_PAGE_SIZE);
        ck_assert_int_eq(restored_by(&b, later), -1);
        bed_end(&b);
}
END_TEST

static size_t compressed_size(const GByteArray *copy) {
        cleanup_free uint8_t *packed = NULL;
        size_t len = 0;

        OK(compress_zstd(copy->data, copy->len, &packed, &len));
        return len;
}

/* The frames fill more than a row. A slow copy has the tables and the head from before the
 * checkpoint, and the cells from some page on from after it. */
START_TEST(on_zfs_a_checkpoint_blanks_the_frames) {
        struct bed b = {.disk = simdisk_new(&(struct simdisk_config){.zfs = true})};
        CLEANUP(enc_done) struct enc blank;

        rig_init(&b.r, &(struct store_config){.path = DB,
                                              .level = LEVEL_FILESYSTEM,
                                              .log_size = 4 * MIB,
                                              .boot_id = "1",
                                              .disk = simdisk_disk(b.disk)});
        OK(rig_open(&b.r));
        checkpoint(&b);
        for (unsigned i = 0; i < 30; i++)
                edit(&b, "first", 20000);
        g_autoptr(GByteArray) slow = copy_of(b.disk);
        ck_assert_uint_gt(compressed_size(slow), 600000);
        checkpoint(&b);
        g_autoptr(GByteArray) after = copy_of(b.disk);
        ck_assert_uint_lt(compressed_size(after), 120000);

        const guint head = head_page(after);
        enc_init(&blank, TAIL_CELL);
        tail_blank_encode(&blank);
        for (guint at = slow->len - HOME_PAGE_SIZE; at > 0; at -= HOME_PAGE_SIZE) {
                if (at == head || memcmp(slow->data + at, after->data + at, HOME_PAGE_SIZE) == 0 ||
                    !memmem(after->data + at, HOME_PAGE_SIZE, blank.data, blank.len))
                        continue;
                memcpy(slow->data + at, after->data + at, HOME_PAGE_SIZE);
                if (at / HOME_PAGE_SIZE % 8 == 0)
                        ck_assert_int_eq(restored_by(&b, slow), -1);
        }
        ck_assert_int_eq(restored_by(&b, slow), -1);
        edit(&b, "second", 100);
        expect_fresh(&b);
        bed_end(&b);
}
END_TEST

/* Also of the first frame, with its head. Damage to a mark or to padding may cost nothing. */
START_TEST(damage_to_the_last_frame_is_never_taken_for_its_end) {
        unsigned refused = 0;
        struct bed b;

        begin(&b);
        if (_i == 1)
                edit(&b, "first", 100);
        g_autoptr(GByteArray) old = copy_of(b.disk);
        edit(&b, "file", 700);
        g_autoptr(GByteArray) new = copy_of(b.disk);
        g_autoptr(GArray) offsets = differences(old, new);
        for (guint i = 0; i < offsets->len; i += 1 + (guint)rig_random(&b.r, 12)) {
                const guint at = g_array_index(offsets, guint, i);
                g_autoptr(GByteArray) copy = copy_of(b.disk);
                if (i % 4 == 0 && at / HOME_PAGE_SIZE != head_page(new) / HOME_PAGE_SIZE)
                        memset(copy->data + ((size_t)at / SECTOR * SECTOR) + 4, 0, SECTOR - 4);
                else
                        copy->data[at] ^= (guint8)(1u << rig_random(&b.r, 8));
                const int64_t found = restored_by(&b, copy);
                ck_assert(found == -1 || found == (int64_t)b.r.state.pos.seq);
                refused += found == -1;
        }
        ck_assert_uint_gt(refused, 100);
        bed_end(&b);
}
END_TEST

START_TEST(a_copy_during_an_append_over_old_frames_is_before_or_after_it) {
        struct bed b;

        begin(&b);
        for (int i = 0; i < 10; i++)
                edit(&b, "file", 9000);
        checkpoint(&b);
        expect_tolerated_tears(&b, 30);
        bed_end(&b);
}
END_TEST

START_TEST(a_checkpoint_erases_it) {
        uint8_t secret[200], key[TAIL_KEY_SIZE];
        struct bed b;

        begin(&b);
        rig_bytes(&b.r, secret, sizeof(secret));
        OK(rig_replace(&b.r, "first", secret, sizeof(secret)));
        ck_assert(append(&b));
        edit(&b, "first", 10);
        memcpy(key, store_of(&b)->tail.written.key, sizeof(key));
        g_autoptr(GByteArray) before = copy_of(b.disk);
        ck_assert_uint_ne(offset_in(before, key, sizeof(key)), SIZE_MAX);
        if (_i == 1) /* as the ordinary daemon, which does not keep the file whole */
                bed_reopen(&b);
        OK(rig_checkpoint(&b.r, _i == 2 ? CHECKPOINT_CLEAN_STOP : CHECKPOINT_NORMAL));
        CLEANUP(simdisk_freep)
        struct simdisk *cut = simdisk_crashed(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW});
        g_autoptr(GByteArray) after = copy_of(cut);
        ck_assert_uint_eq(offset_in(after, secret + 50, 16), SIZE_MAX);
        ck_assert_uint_eq(offset_in(after, key, sizeof(key)), SIZE_MAX);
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
                tail_mark_if_stale(store_of(&b));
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
        const bool in_append = _i < 3; /* else in marking the file as stale */
        struct simdisk_fault fault = {.kinds = _i == 0 ? SIMDISK_ALL : SIMDISK_CHANGES,
                                      .sticky = _i % 2 == 1,
                                      .error = _i % 2 == 0 ? -EIO : -ENOSPC};

        for (fault.nth = 1; fail_once(&fault, in_append);)
                fault.nth += _i == 0 ? 1 + (fault.nth / 2) : 1; /* the tail takes 2,000 reads */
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

static void fail_a_checkpoint(struct bed *b) {
        (void)store_make_room(store_of(b)); /* and another program takes the reserve's room */
        leave_free(b, 0);
        (void)whole_maintain(b->r.store);
        ck_assert_int_eq(rig_checkpoint(&b->r, CHECKPOINT_NORMAL), -ENOSPC);
}

static void make_many_files(struct bed *b) {
        for (int i = 0; i < 200; i++) {
                g_autofree char *name = g_strdup_printf("guest%d", i);
                bed_file(b, name, 1500);
        }
}

START_TEST(frames_go_on_while_checkpoints_fail) {
        struct bed b;

        begin(&b);
        edit(&b, "earlier", 100);
        make_many_files(&b);
        if (_i == 0)
                ck_assert(!append(&b)); /* too large for one frame among others */
        if (_i == 1) {
                OK(rig_barrier(&b.r));
                bed_kill(&b);
                OK(rig_open(&b.r));
        }
        fail_a_checkpoint(&b);
        ck_assert(append(&b));
        expect_fresh(&b);
        bed_file(&b, "between", 100);
        fail_a_checkpoint(&b);
        edit(&b, "later", 100);
        expect_fresh(&b);
        bed_end(&b);
}
END_TEST

START_TEST(a_copy_that_cannot_be_refreshed_is_refused_until_there_is_room) {
        struct bed b;

        begin(&b);
        make_many_files(&b);
        OK(rig_log(&b.r, 5, "no frame can have this"));
        ck_assert(!append(&b));
        fail_a_checkpoint(&b);
        whole_prepare_refresh(b.r.store, &b.r.state);
        ck_assert_int_eq(whole_run_refresh(b.r.store), -ENOSPC);
        g_autoptr(GByteArray) copy = copy_of(b.disk);
        ck_assert_int_eq(restored_by(&b, copy), -1);

        simdisk_set_capacity(b.disk, 0);
        whole_prepare_refresh(b.r.store, &b.r.state);
        ck_assert_int_eq(whole_run_refresh(b.r.store), -EAGAIN);
        checkpoint(&b);
        expect_fresh(&b);
        bed_end(&b);
}
END_TEST

static enum origin_verdict verdict_on(struct simdisk *disk) {
        const struct store_config config = {
                .path = DB, .read_only = true, .for_scrub = true, .disk = simdisk_disk(disk)};
        CLEANUP(sqlite_store_freep) struct sqlite_store *s = sqlite_store_new(&config);
        struct store_loaded loaded = {0};
        CLEANUP(state_done) struct state state;

        state_init(&state);
        OK(store_load_quietly(s, &config, &state, &loaded));
        free(loaded.damaged);
        return origin_judge(s, 0, 0);
}

/* Whatever a power cut keeps, the files are not taken for a copy that was put in place. */
START_TEST(the_log_never_claims_more_than_the_tail_has) {
        struct bed b;

        begin_with_journal(&b);
        b.r.random = (uint64_t)_i;
        checkpoint(&b);
        const uint64_t from = simdisk_position(b.disk);
        edit(&b, "file", 3000);
        edit(&b, "file", 3000);
        edit_and_checkpoint_twice(&b);
        for (uint64_t at = from; at <= simdisk_position(b.disk); at++) {
                const struct simdisk_crash how = {at, SIMDISK_TORN, rig_random(&b.r, UINT32_MAX)};
                CLEANUP(simdisk_freep) struct simdisk *cut = simdisk_crashed(b.disk, &how);
                ck_assert_int_eq(verdict_on(cut), ORIGIN_OWN);
        }
        bed_end(&b);
}
END_TEST

START_TEST(a_file_that_lacks_a_flushed_frame_was_put_in_place) {
        struct bed b;

        begin(&b);
        if (_i == 1)
                edit(&b, "earlier", 100);
        g_autoptr(GByteArray) copy = copy_of(b.disk);
        edit(&b, "mistake", 100);
        OK(rig_barrier(&b.r));
        CLEANUP(simdisk_freep)
        struct simdisk *cut = simdisk_crashed(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW});
        ck_assert_int_eq(verdict_on(cut), ORIGIN_OWN);
        OK(simdisk_poke(cut, DB, 0, copy->data, copy->len));
        ck_assert_int_eq(verdict_on(cut), ORIGIN_PLACED);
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

START_TEST(a_start_without_room_keeps_the_tail_that_it_goes_on_from) {
        struct bed b;

        begin(&b);
        edit(&b, "later", 100);
        const struct hash128 wanted = state_digest(&b.r.state);
        bed_kill(&b);
        harm_log(&b, LOG_ZEROED, "later");
        b.r.config.may_wait = true;
        simdisk_fail(b.disk, &(struct simdisk_fault){SIMDISK_WRITE, "-journal", 1, true, -ENOSPC});
        for (int start = 0; start < 2; start++) {
                OK(rig_open(&b.r));
                ck_assert(b.r.loaded.from_tail && b.r.loaded.waits_for_room);
                ck_assert(hash128_equal(state_digest(&b.r.state), wanted));
                (void)whole_maintain(b.r.store);
                ck_assert_int_eq(rig_checkpoint(&b.r, CHECKPOINT_RESCUE), -ENOSPC);
                expect_fresh(&b);
                bed_kill(&b);
        }
        bed_end(&b);
}
END_TEST

static errint_t count_frame(void *n, const struct tail_frame *frame) {
        ck_assert_uint_eq(frame->number, ++*(unsigned *)n);
        return 0;
}

START_TEST(only_frames_of_this_checkpoint_count) {
        static const uint8_t key[TAIL_KEY_SIZE] = "key";
        const struct tail_base base = {.database_id = {1}, .generation = 5, .history = 7};
        const struct {
                struct tail_base written;
                unsigned version, number;
                errint_t result;
                unsigned frames;
        } cases[] = {
                {base, 1, 1, 0, 1},
                {{{1}, 4, 7}, 1, 1, 0, 1}, /* a start has come since */
                {{{1}, 4, 8}, 1, 1, 0, 0},
                {{{2}, 6, 7}, 1, 1, 0, 0}, /* the content of a file may look like a frame */
                {{{1}, 6, 8}, 1, 1, -EBADMSG, 0},
                {base, 2, TAIL_HAS_FRAMES, 0, 1},
                {{{1}, 4, 7}, 2, TAIL_HAS_FRAMES, 0, 1},
                {{{1}, 4, 8}, 2, TAIL_HAS_FRAMES, 0, 0},
                {{{2}, 5, 7}, 2, TAIL_HAS_FRAMES, -EBADMSG, 0},
                {{{1}, 6, 8}, 2, TAIL_EMPTY, -EBADMSG, 0},
                {base, 2, TAIL_EMPTY, 0, 0},
                {base, 2, TAIL_STALE, -ESTALE, 0},
                {base, 3, 1, -ENOTSUP, 0},
        };

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                const struct tail_frame frame = {cases[i].number, key, sizeof(key), 0};
                CLEANUP(home_tail_done)
                struct home_tail tail = {xcalloc(1, HOME_TAIL_ROW), HOME_TAIL_ROW};
                CLEANUP(enc_done) struct enc e;
                unsigned frames = 0;
                enc_init(&e, HOME_TAIL_ROW);
                tail_header_encode(&cases[i].written, cases[i].version, &frame, &e);
                enc_raw(&e, tail.data, TAIL_CELL - e.len);
                if (cases[i].version > 1) {
                        tail_frame_encode(key, &(struct tail_frame){1, key, 4, 4}, &e);
                        tail_blank_encode(&e);
                }
                memcpy(tail.data, e.data, e.len);
                ck_assert_int_eq(tail_each_frame(&tail, &base, count_frame, &frames),
                                 cases[i].result);
                ck_assert_uint_eq(frames, cases[i].frames);
        }
}
END_TEST

static void expect_hex(const uint8_t *p, size_t n, const char *wanted) {
        g_autoptr(GString) found = g_string_new("");

        for (size_t i = 0; i < n; i++)
                g_string_append_printf(found, "%02x", p[i]);
        ck_assert_str_eq(found->str, wanted);
}

START_TEST(the_records_in_the_log_keep_their_bytes) {
        const struct identities files = {0x0102030405060709, 0x1112131415161719};
        const struct oplog_record refreshed = {.kind = OPLOG_REFRESHED, .pos.epoch = 0x0a0b0c0d};
        uint8_t bytes[IDENTITIES_SIZE];
        CLEANUP(enc_done) struct enc e;
        struct oplog_walk walk;

        identities_encode(&files, bytes);
        expect_hex(bytes, sizeof(bytes), "01090706050403020119171615141312119b74b5df");
        ck_assert_uint_eq(identities_decode(bytes).log, files.log);
        for (size_t i = 0; i < sizeof(bytes); i++) {
                bytes[i] ^= 4;
                ck_assert_uint_eq(identities_decode(bytes).database, 0);
                bytes[i] ^= 4;
        }
        enc_init(&e, KIB);
        oplog_walk_init(&walk, 7);
        OK(oplog_encode_front(&walk, &refreshed, &e, &(size_t){0}));
        expect_hex(e.data, e.len, "0507000d0c0b0a52656631");
}
END_TEST

START_TEST(the_record_of_the_tally_keeps_its_bytes) {
        const struct tally_record record = {0x3abcdef, 1042, 400, {7, 8}, 1800000000000000};
        struct tally_record found;
        uint8_t bytes[TALLY_RECORD_SIZE];
        g_autofree char *golden = nullptr;
        gsize n = 0;

        ck_assert(g_file_get_contents(unit_data("tally-v1"), &golden, &n, nullptr));
        tally_record_encode(&record, bytes);
        ck_assert_mem_eq(bytes, golden, sizeof(bytes));
        OK(tally_record_decode(golden, n, &found));
        ck_assert_mem_eq(&found, &record, sizeof(record));
        for (size_t i = 0; i < n; i++) {
                golden[i] ^= 1;
                ck_assert_int_eq(tally_record_decode(golden, n, &found), -EBADMSG);
                golden[i] ^= 1;
        }
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("tail");
        TCase *c = tcase_create("tail");

        tcase_set_timeout(c, 60);
        tcase_add_loop_test(c, a_copy_has_any_changes, 0, unit_volume(4, 12));
        tcase_add_test(c, an_append_writes_only_its_pages);
        tcase_add_test(c, what_does_not_fit_takes_a_checkpoint);
        tcase_add_test(c, a_copy_during_an_append_is_before_or_after_it);
        tcase_add_test(c, a_copy_that_lacks_earlier_frames_is_refused);
        tcase_add_loop_test(c, damage_to_the_last_frame_is_never_taken_for_its_end, 0, 2);
        tcase_add_test(c, a_copy_during_an_append_over_old_frames_is_before_or_after_it);
        tcase_add_loop_test(c, frames_go_on_while_checkpoints_fail, 0, 2);
        tcase_add_test(c, a_copy_that_cannot_be_refreshed_is_refused_until_there_is_room);
        tcase_add_loop_test(c, the_log_never_claims_more_than_the_tail_has, 0, unit_volume(1, 2));
        tcase_add_loop_test(c, a_file_that_lacks_a_flushed_frame_was_put_in_place, 0, 2);
        tcase_add_loop_test(c, a_checkpoint_erases_it, 0, 3);
        tcase_add_loop_test(c, a_power_cut_harms_nothing, 0, unit_volume(1, 2));
        tcase_add_loop_test(c, a_failing_call_harms_nothing, 0, 5);
        tcase_add_test(c, a_full_disk_gets_no_tail);
        tcase_add_test(c, on_zfs_a_checkpoint_blanks_the_frames);
        tcase_add_test(c, a_content_that_is_left_out_needs_another_refresh);
        tcase_add_loop_test(c, the_store_does_not_depend_on_it, 0, 6);
        tcase_add_loop_test(c, a_damaged_log_costs_nothing_that_the_tail_has, 0, LOG_HARMS);
        tcase_add_test(c, only_frames_of_this_checkpoint_count);
        tcase_add_test(c, the_records_in_the_log_keep_their_bytes);
        tcase_add_test(c, the_record_of_the_tally_keeps_its_bytes);
        tcase_add_test(c, a_start_without_room_keeps_the_tail_that_it_goes_on_from);
        suite_add_tcase(s, c);
        return s;
}
UNIT_SUITE(suite)
