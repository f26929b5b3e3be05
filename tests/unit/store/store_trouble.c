/* store_trouble.c: what a failed write or flush leaves behind, for this life of the store and for the next. */
#include "store_helper.h"
#include "store_private.h"
#include "unit.h"

#include "base/failpoint.h"
#include "base/log.h"
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* A record that a newer program wrote is not a torn tail. */
START_TEST(an_unknown_operation_is_never_cut_off) {
        struct bed b;
        bed_begin(&b, 0);
        bed_file(&b, "before", 100);
        const uint8_t head[] = {OP_KIND_COUNT, 0};
        b.r.state.pos.seq++;
        OK(b.r.store->ops->append(b.r.store, &(struct store_record){.pos = b.r.state.pos,
                                                                    .op = &(struct op){0},
                                                                    .head = head,
                                                                    .head_len = sizeof(head),
                                                                    .changes = &(struct change_set){0},
                                                                    .state = &b.r.state}));
        OK(rig_barrier(&b.r));
        for (int start = 0; start < 2; start++) {
                rig_close(&b.r);
                ck_assert_int_eq(rig_open(&b.r), -ENOTSUP);
                ck_assert_ptr_nonnull(strstr(b.r.loaded.reason, "upgrade Coterie"));
        }
        bed_end(&b);
}
END_TEST

/* A content flush that failed: what it may have lost is written again elsewhere. */
START_TEST(lost_contents_are_written_again) {
        for (uint64_t seed = 0; seed < 10; seed++) {
                struct bed b;
                bed_begin(&b, 0);
                bed_file(&b, "before", 30000);
                OK(rig_barrier(&b.r));
                bed_file(&b, "lost", 30000);
                bed_file(&b, "before", 30000);
                simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = SIMDISK_SYNC, .path_part = "-content", .nth = 1, .error = -EIO});
                ck_assert_int_eq(rig_barrier(&b.r), -EIO);
                OK(rig_checkpoint(&b.r, CHECKPOINT_RESCUE));
                uint64_t end = b.r.state.pos.seq;
                rig_close(&b.r);
                simdisk_crash(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_ANY, .seed = seed});
                OK(rig_open(&b.r));
                ck_assert(!b.r.loaded.read_only);
                OK(rig_verify(&b.r, end, end));
                bed_end(&b);
        }
}
END_TEST

/* A checkpoint was prepared, then a flush fails, then the checkpoint runs: its own flush succeeds, as the kernel takes what it has lost for
 * written, and the home must not name that. */
START_TEST(a_checkpoint_behind_a_failed_flush) {
        for (uint64_t seed = 0; seed < 20; seed++) {
                struct bed b;
                bed_begin(&b, 0);
                bed_file(&b, "before", 30000);
                OK(rig_barrier(&b.r));
                bed_file(&b, "lost", 30000);
                struct store *s = b.r.store;
                OK(s->ops->checkpoint_prepare(s, &b.r.state, CHECKPOINT_NORMAL));
                simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = SIMDISK_SYNC, .path_part = "-content", .nth = 1, .error = -EIO});
                ck_assert_int_eq(rig_barrier(&b.r), -EIO);
                (void)s->ops->checkpoint_run(s);
                OK(rig_checkpoint(&b.r, CHECKPOINT_RESCUE));
                uint64_t end = b.r.state.pos.seq;
                rig_close(&b.r);
                simdisk_crash(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_ANY, .seed = seed});
                OK(rig_open(&b.r));
                ck_assert_msg(!b.r.loaded.read_only, "%s", b.r.loaded.reason);
                OK(rig_verify(&b.r, end, end));
                bed_end(&b);
        }
}
END_TEST

/* The flush of a checkpoint that finds no room, as on a thin device: no trouble to the executor, but what it should have brought to the
 * medium is lost, and nobody is told that it is there before it was written again. */
START_TEST(a_flush_without_room) {
        for (uint64_t seed = 0; seed < 40; seed++) {
                struct bed b;
                bed_begin(&b, 0);
                bed_file(&b, "before", 30000);
                OK(rig_barrier(&b.r));
                bed_file(&b, "lost", 30000);
                simdisk_fail(b.disk,
                             &(struct simdisk_fault){
                                     .kinds = SIMDISK_SYNC, .path_part = seed % 2 ? "-content" : "-oplog", .nth = 1, .error = -ENOSPC});
                ck_assert_int_eq(rig_checkpoint(&b.r, CHECKPOINT_NORMAL), -ENOSPC);
                simdisk_fail(b.disk, NULL);
                errint_t e = seed % 4 < 2 ? rig_barrier(&b.r) : rig_checkpoint(&b.r, CHECKPOINT_NORMAL);
                if (e < 0)
                        OK(rig_checkpoint(&b.r, CHECKPOINT_RESCUE));
                uint64_t end = b.r.state.pos.seq;
                rig_close(&b.r);
                simdisk_crash(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_ANY, .seed = seed});
                OK(rig_open(&b.r));
                ck_assert_msg(!b.r.loaded.read_only, "%s", b.r.loaded.reason);
                OK(rig_verify(&b.r, end, end));
                bed_end(&b);
        }
}
END_TEST

/* A place of the content file that cannot be written: the rescue goes elsewhere. */
static struct {
        uint64_t first, again;
        bool failing;
} places;
static void watch_places(void *ctx, const char *path, uint64_t offset, uint64_t n, bool direct) {
        (void)ctx;
        (void)n;
        (void)direct;
        if (strstr(path, "-content"))
                *(places.failing ? &places.first : &places.again) = offset;
        places.failing = places.failing && !strstr(path, "-content");
}
START_TEST(a_place_that_cannot_be_written) {
        struct bed b;
        uint8_t p[30000];
        bed_begin(&b, 0);
        bed_file(&b, "before", 30000);
        OK(rig_create(&b.r, "f", S_IFREG | 0644));
        rig_bytes(&b.r, p, sizeof(p));
        places.failing = true;
        simdisk_watch(b.disk, watch_places, NULL);
        simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = SIMDISK_WRITE, .path_part = "-content", .nth = 1, .error = -EIO});
        ck_assert_int_eq(rig_replace(&b.r, "f", p, sizeof(p)), -EIO);
        OK(rig_checkpoint(&b.r, CHECKPOINT_RESCUE));
        simdisk_watch(b.disk, NULL, NULL);
        ck_assert_uint_ne(places.first, 0);
        ck_assert_uint_ne(places.again, 0);
        ck_assert_uint_ne(places.first, places.again);
        bed_reopen(&b);
        bed_end(&b);
}
END_TEST

/* Between the flush that finds no room and the store's hearing of it an operation comes: the log's half is not full, the disk is. */
START_TEST(a_full_disk_is_no_full_half) {
        struct bed b;
        bed_begin(&b, 0);
        OK(rig_create(&b.r, "a", S_IFREG | 0644));
        simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = SIMDISK_WRITE, .path_part = "-oplog", .nth = 1, .error = -ENOSPC});
        ck_assert_int_eq(oplog_flush(STORE_OF(b.r.store)->log, NULL), -ENOSPC);
        errint_t e = rig_create(&b.r, "b", S_IFREG | 0644);
        if (e == 0)
                e = rig_write_out(&b.r);
        uint64_t told = b.r.written;
        bed_kill(&b);
        OK(rig_open(&b.r));
        OK(rig_verify(&b.r, told, 2));
        ck_assert_int_eq(e, -ENOSPC);
        bed_end(&b);
}
END_TEST

/* The flush fails and the daemon is killed before its rescue: to the next one log and content look as if they were on the medium. */
START_TEST(a_failed_flush_of_an_earlier_life) {
        for (uint64_t seed = 0; seed < 20; seed++) {
                struct bed b;
                bed_begin(&b, 0);
                bed_file(&b, "before", 30000);
                OK(rig_barrier(&b.r));
                bed_file(&b, "lost", 30000);
                bed_file(&b, "before", 30000);
                simdisk_fail(b.disk,
                             &(struct simdisk_fault){
                                     .kinds = SIMDISK_SYNC, .path_part = seed % 2 ? "-content" : "-oplog", .nth = 1, .error = -EIO});
                ck_assert_int_eq(rig_barrier(&b.r), -EIO);
                uint64_t end = b.r.state.pos.seq;
                bed_kill(&b);
                OK(rig_open(&b.r));
                OK(rig_verify(&b.r, end, end));
                rig_close(&b.r);
                simdisk_crash(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_ANY, .seed = seed});
                OK(rig_open(&b.r));
                ck_assert(!b.r.loaded.read_only);
                OK(rig_verify(&b.r, end, end));
                bed_end(&b);
        }
}
END_TEST

/* No memory for what a checkpoint captures: nothing is lost by it, and the next one is as good. */
START_TEST(a_failed_capture_takes_nothing) {
        errint_t e = -ENOMEM;
        unsigned failed = 0;
        for (unsigned n = 1; e < 0; n++) {
                struct bed b;
                char spec[32];
                bed_begin(&b, 0);
                bed_file(&b, "f", 30000);
                bed_file(&b, "small", 100);
                OK(rig_setxattr(&b.r, "f", "user.x", "v", 1));
                (void)snprintf(spec, sizeof(spec), "alloc=ENOMEM@%u", n);
                OK(failpoint_set(spec));
                e = b.r.store->ops->checkpoint_prepare(b.r.store, &b.r.state, CHECKPOINT_NORMAL);
                OK(failpoint_set(NULL));
                failed += e == -ENOMEM;
                OK(e == 0 ? b.r.store->ops->checkpoint_run(b.r.store) : rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
                bed_reopen(&b);
                bed_end(&b);
        }
        ck_assert_uint_ge(failed, 2);
}
END_TEST

/* A kill or a copy has left a ballast that holds no room: at the next start it is whole again. */
START_TEST(a_ballast_is_made_whole) {
        struct bed b;
        struct disk_file *f = NULL;
        uint64_t size = 0;
        bed_begin(&b, 0);
        bed_kill(&b);
        OK(disk_open(simdisk_disk(b.disk), DB "-ballast", 0, &f));
        OK(f->ops->truncate(f, 4096));
        disk_close(f);
        OK(rig_open(&b.r));
        OK(simdisk_file_size(b.disk, DB "-ballast", &size));
        ck_assert_uint_eq(size, 256 * KIB);
        bed_end(&b);
}
END_TEST

/* At level file another boot has taken nothing: that may be said of what an earlier life left only once it is on the medium. */
START_TEST(a_failed_flush_before_level_file) {
        for (uint64_t seed = 0; seed < 4; seed++) {
                struct simdisk *d = simdisk_new(&(struct simdisk_config){.seed = seed, .history = true});
                struct rig r;
                rig_init(&r, &(struct store_config){
                                     .path = DB, .level = LEVEL_FILESYSTEM, .log_size = 64 * KIB, .boot_id = "1", .disk = simdisk_disk(d)});
                OK(rig_open(&r));
                OK(r.store->ops->set_adopted(r.store, 3));
                OK(rig_create(&r, "lost", S_IFREG | 0644));
                simdisk_fail(d, &(struct simdisk_fault){.kinds = SIMDISK_SYNC, .path_part = "-oplog", .nth = 1, .error = -EIO});
                ck_assert_int_eq(rig_barrier(&r), -EIO);
                uint64_t end = r.state.pos.seq;
                rig_close(&r);
                simdisk_kill(d);
                uint64_t from = simdisk_position(d);
                r.config.level = LEVEL_FILE;
                OK(rig_open(&r));
                OK(rig_verify(&r, end, end));
                rig_close(&r);
                r.config.boot_id = "2";
                for (uint64_t at = from; at <= simdisk_position(d); at++) {
                        CLEANUP(simdisk_freep)
                        struct simdisk *cut = simdisk_crashed(d, &(struct simdisk_crash){.at = at, .keep = SIMDISK_LOST, .seed = seed});
                        r.config.disk = simdisk_disk(cut);
                        OK(rig_open(&r));
                        ck_assert_msg(r.loaded.forgetful || r.state.pos.seq == end, "%ju: forgot, and does not say so", (uintmax_t)at);
                        rig_close(&r);
                }
                rig_done(&r);
                simdisk_free(d);
        }
}
END_TEST

/* Where each write is a flush, a start after a kill does not take one for each page of the log. */
static void count_log_writes(void *ctx, const char *path, uint64_t offset, uint64_t n, bool direct) {
        (void)offset;
        (void)n;
        (void)direct;
        *(unsigned *)ctx += strstr(path, "-oplog") != NULL;
}
START_TEST(a_start_takes_few_flushes) {
        struct bed b;
        unsigned writes = 0;
        bed_begin(&b, 4 * MIB);
        OK(rig_create(&b.r, "f", S_IFREG | 0644));
        for (unsigned i = 0; i < 400; i++)
                bed_file(&b, "f", 3000);
        bed_kill(&b);
        b.r.config.level = LEVEL_FILE;
        b.r.config.method = SYNC_OPEN_DATASYNC;
        simdisk_watch(b.disk, count_log_writes, &writes);
        OK(rig_open(&b.r));
        simdisk_watch(b.disk, NULL, NULL);
        ck_assert_uint_ge(writes, 1);
        ck_assert_uint_le(writes, 3);
        bed_end(&b);
}
END_TEST

/* Checkpoints are tried again as long as the disk is full: that is one line, not one for each. */
static void count_failures(enum log_level level, const char *line, void *ctx) {
        (void)level;
        *(unsigned *)ctx += strstr(line, "checkpoint failed") != NULL;
}
START_TEST(a_full_disk_is_told_once) {
        struct bed b;
        unsigned lines = 0;
        bed_begin(&b, 0);
        log_set_sink(count_failures, &lines);
        for (unsigned time = 1; time <= 2; time++) {
                OK(rig_create(&b.r, time == 1 ? "a" : "b", S_IFREG | 0644));
                simdisk_fail(b.disk, &(struct simdisk_fault){
                                             .kinds = SIMDISK_WRITE, .path_part = "-journal", .nth = 1, .sticky = true, .error = -ENOSPC});
                for (unsigned i = 0; i < 5; i++)
                        ck_assert_int_eq(rig_checkpoint(&b.r, CHECKPOINT_NORMAL), -ENOSPC);
                ck_assert_uint_eq(lines, time);
                simdisk_fail(b.disk, NULL);
                OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
        }
        log_set_sink(NULL, NULL);
        bed_end(&b);
}
END_TEST

/* The flush that ends a transaction fails. The same one again changes nothing that SQLite would write, and must not leave a journal on the
 * medium that takes both back. */
START_TEST(a_journal_that_looks_finished) {
        static const uint8_t id[CLUSTER_ID_SIZE] = {1, 2, 3};
        for (uint64_t seed = 0; seed < 40; seed++) {
                struct bed b;
                struct simdisk_fault fault = {.kinds = SIMDISK_SYNC, .path_part = "-journal", .nth = 1 + seed % 4, .error = -ENOSPC};
                bed_begin(&b, 0);
                OK(rig_create(&b.r, "a", S_IFREG | 0644));
                simdisk_fail(b.disk, &fault);
                OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL)); /* once more without the ballast */
                simdisk_fail(b.disk, &fault);
                if (b.r.store->ops->set_cluster_id(b.r.store, id) < 0)
                        OK(b.r.store->ops->set_cluster_id(b.r.store, id));
                rig_close(&b.r);
                simdisk_crash(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_ANY, .seed = seed});
                OK(rig_open(&b.r));
                OK(rig_verify(&b.r, 1, 1));
                ck_assert_mem_eq(b.r.loaded.cluster_id, id, sizeof(id));
                bed_end(&b);
        }
}
END_TEST

/* Likewise the first transaction of a start, by which the log counts from then on. */
START_TEST(a_start_that_looks_finished) {
        for (uint64_t seed = 0; seed < 40; seed++) {
                struct bed b;
                bed_begin(&b, 0);
                OK(rig_create(&b.r, "a", S_IFREG | 0644));
                OK(rig_stop(&b.r));
                simdisk_fail(b.disk, &(struct simdisk_fault){
                                             .kinds = SIMDISK_SYNC, .path_part = "-journal", .nth = 1 + seed % 4, .error = -ENOSPC});
                OK(rig_open(&b.r));
                simdisk_fail(b.disk, NULL);
                OK(rig_create(&b.r, "b", S_IFREG | 0644));
                OK(rig_barrier(&b.r));
                rig_close(&b.r);
                simdisk_crash(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_ANY, .seed = seed});
                OK(rig_open(&b.r));
                OK(rig_verify(&b.r, 2, 2));
                bed_end(&b);
        }
}
END_TEST

/* The write that made the content file was torn behind the header: its unit is nobody's all the same. */
START_TEST(a_content_file_of_half_a_unit) {
        struct bed b;
        struct disk_file *f = NULL;
        bed_begin(&b, 0);
        bed_kill(&b);
        OK(disk_open(simdisk_disk(b.disk), DB "-content", 0, &f));
        OK(f->ops->truncate(f, CONTENT_UNIT / 2));
        disk_close(f);
        OK(rig_open(&b.r));
        bed_file(&b, "f", 30000);
        bed_reopen(&b);
        bed_end(&b);
}
END_TEST

/* A barrier was under way when the rescue was prepared, and fails before it runs. */
START_TEST(a_flush_fails_behind_a_rescue) {
        struct bed b;
        bed_begin(&b, 0);
        bed_file(&b, "f", 30000);
        OK(b.r.store->ops->checkpoint_prepare(b.r.store, &b.r.state, CHECKPOINT_RESCUE));
        simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = SIMDISK_SYNC, .path_part = "-content", .nth = 1, .error = -EIO});
        ck_assert_int_eq(rig_barrier(&b.r), -EIO);
        ck_assert_int_eq(b.r.store->ops->checkpoint_run(b.r.store), -EAGAIN);
        OK(rig_checkpoint(&b.r, CHECKPOINT_RESCUE));
        uint64_t end = b.r.state.pos.seq;
        rig_close(&b.r);
        simdisk_crash(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_LOST});
        OK(rig_open(&b.r));
        OK(rig_verify(&b.r, end, end));
        bed_end(&b);
}
END_TEST

/* Where a filesystem copies on write, any write of a start may find it full: the ballast is for each of them. */
static void count_replayed(void *ctx, struct position before, const struct store_record *r, const struct op_result *result) {
        (void)before;
        (void)result;
        ck_assert_uint_eq(r->pos.seq, ++*(uint64_t *)ctx);
}
START_TEST(a_start_that_finds_the_disk_full) {
        for (uint64_t nth = 1, hits = 1; hits > 0; nth++) {
                struct bed b;
                uint64_t told = 0;
                bed_begin(&b, 0);
                bed_file(&b, "f", 30000);
                if (_i == 1) /* records in both halves: the start is a checkpoint */
                        OK(b.r.store->ops->checkpoint_prepare(b.r.store, &b.r.state, CHECKPOINT_NORMAL));
                bed_file(&b, "g", 30000);
                b.r.config.replayed = count_replayed;
                b.r.config.replayed_ctx = &told;
                bed_kill(&b);
                simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = SIMDISK_WRITE | SIMDISK_SYNC, .nth = nth, .error = -ENOSPC});
                ck_assert_msg(rig_open(&b.r) == 0, "call %ju: %s", (uintmax_t)nth, b.r.loaded.reason);
                hits = simdisk_fault_hits(b.disk);
                OK(rig_verify(&b.r, 4, 4));
                ck_assert_uint_eq(told, 4);
                bed_end(&b);
        }
}
END_TEST

/* A failed flush loses the growth of the content file. The next start writes the last content again
 * without padding, so on the medium the file ends where that content ends. Bit 0 of _i is the
 * feature level; with bit 1 the database names the content, without it the log. */
START_TEST(a_content_file_that_ends_within_a_unit) {
        unsigned unaligned = 0;
        for (uint64_t seed = 0; seed < 10; seed++) {
                struct bed b = {.disk = simdisk_new(&(struct simdisk_config){
                                        .seed = seed, .capacity = RIG_SMALL_DISK})};
                rig_init(&b.r, &(struct store_config){.path = DB,
                                                      .level = LEVEL_FILESYSTEM,
                                                      .feature_level = 1 + (_i & 1),
                                                      .log_size = 64 * KIB,
                                                      .boot_id = "1",
                                                      .disk = simdisk_disk(b.disk)});
                OK(rig_open(&b.r));
                bed_file(&b, "first", 5000);
                bed_file(&b, "last", 5000);
                simdisk_fail(b.disk, &(struct simdisk_fault){
                                             .kinds = SIMDISK_SYNC, .nth = 1, .error = -EIO});
                ck_assert_int_eq(rig_barrier(&b.r), -EIO);
                uint64_t end = b.r.state.pos.seq, size = 0;
                bed_kill(&b);
                OK(rig_open(&b.r));
                OK(_i & 2 ? rig_checkpoint(&b.r, CHECKPOINT_NORMAL) : rig_barrier(&b.r));
                rig_close(&b.r);
                simdisk_crash(b.disk, &(struct simdisk_crash){.at = SIMDISK_NOW});
                OK(simdisk_file_size(b.disk, DB "-content", &size));
                unaligned += size % CONTENT_UNIT != 0;

                OK(rig_open(&b.r));
                ck_assert_msg(!b.r.loaded.read_only, "%s", b.r.loaded.reason);
                OK(rig_verify(&b.r, end, end));
                bed_file(&b, "next", 5000); /* the file grows behind that unit */
                bed_reopen(&b);
                bed_end(&b);
        }
        ck_assert_uint_gt(unaligned, 0);
}
END_TEST

/* The last unit counts, but its missing bytes are still missed. */
START_TEST(a_content_file_that_ends_within_a_content) {
        struct bed b;
        struct disk_file *f = NULL;
        bed_begin(&b, 0);
        bed_file(&b, "cut", 5000);
        OK(rig_stop(&b.r));
        OK(disk_open(simdisk_disk(b.disk), DB "-content", 0, &f));
        OK(f->ops->truncate(f, CONTENT_UNIT + 4999));
        disk_close(f);
        OK(rig_open(&b.r));
        ck_assert(b.r.loaded.read_only);
        ck_assert_uint_eq(b.r.loaded.n_damaged, 1);
        bed_end(&b);
}
END_TEST

static Suite *suite_trouble(void) {
        Suite *s = suite_create("trouble");
        TCase *t = tcase_create("all");
        tcase_add_test(t, lost_contents_are_written_again);
        tcase_add_test(t, a_checkpoint_behind_a_failed_flush);
        tcase_add_test(t, a_flush_without_room);
        tcase_add_test(t, a_place_that_cannot_be_written);
        tcase_add_test(t, a_full_disk_is_no_full_half);
        tcase_add_test(t, a_failed_flush_of_an_earlier_life);
        tcase_add_test(t, an_unknown_operation_is_never_cut_off);
        tcase_add_test(t, a_failed_capture_takes_nothing);
        tcase_add_test(t, a_ballast_is_made_whole);
        tcase_add_test(t, a_failed_flush_before_level_file);
        tcase_add_test(t, a_start_takes_few_flushes);
        tcase_add_test(t, a_full_disk_is_told_once);
        tcase_add_test(t, a_journal_that_looks_finished);
        tcase_add_test(t, a_start_that_looks_finished);
        tcase_add_test(t, a_content_file_of_half_a_unit);
        tcase_add_loop_test(t, a_content_file_that_ends_within_a_unit, 0, 4);
        tcase_add_test(t, a_content_file_that_ends_within_a_content);
        tcase_add_test(t, a_flush_fails_behind_a_rescue);
        tcase_add_loop_test(t, a_start_that_finds_the_disk_full, 0, 2);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite_trouble)
