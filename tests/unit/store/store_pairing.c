/* store_pairing.c: an older copy of one file costs no synced change without a word. */
#include "store_helper.h"
#include "store_private.h"
#include "unit.h"

#include "base/log.h"
#include <string.h>

#define STEPS 8

static struct simdisk *copy_of(struct simdisk *disk) {
        return simdisk_crashed(disk,
                               &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_KEPT});
}

static void put_back(struct simdisk *to, const struct simdisk *from, const char *path) {
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        uint64_t size = 0;

        OK(simdisk_file_size(from, path, &size));
        cleanup_free void *bytes = xmalloc(size);
        OK(simdisk_peek(from, path, 0, bytes, size));
        OK(disk_open(simdisk_disk(to), path, 0, &f));
        OK(f->ops->truncate(f, 0));
        OK(disk_pwrite(f, bytes, size, 0));
}

/* A start or a checkpoint, and perhaps a change. */
static void step(struct bed *b) {
        if (b->r.store) {
                bed_file(b, "other", 20);
                OK(rig_checkpoint(&b->r, CHECKPOINT_NORMAL));
        } else {
                OK(rig_open(&b->r));
                OK(rig_verify(&b->r, b->r.durable, UINT64_MAX));
        }
        if (rig_random(&b->r, 4) > 0)
                bed_file(b, "file", 20);
        OK(rig_barrier(&b->r));
}

static void expect_whole_or_noticed(struct bed *b, struct hash128 digest, const struct simdisk *old,
                                    const char *path) {
        CLEANUP(simdisk_freep) struct simdisk *mixed = copy_of(b->disk);
        struct store_config config = b->r.config;
        struct rig r;

        put_back(mixed, old, path);
        const uint64_t written = simdisk_bytes_written(mixed, NULL);
        config.disk = simdisk_disk(mixed);
        rig_init(&r, &config);
        OK(rig_open(&r));
        if (r.loaded.read_only) {
                g_autofree char *blamed = g_strconcat(path, ": is older than", NULL);
                ck_assert_msg(g_str_has_prefix(r.loaded.reason, blamed), "%s", r.loaded.reason);
                ck_assert_uint_eq(simdisk_bytes_written(mixed, NULL), written);
        } else {
                ck_assert_msg(hash128_equal(state_digest(&r.state), digest), "%s", path);
        }
        rig_done(&r);
}

START_TEST(any_earlier_copy) {
        struct simdisk *copies[STEPS];
        struct bed b;

        log_set_level(LOG_LEVEL_ERROR);
        bed_begin(&b, 64 * KIB);
        b.r.random = (uint64_t)_i;
        for (size_t i = 0; i < STEPS; i++) {
                step(&b);
                const struct hash128 digest = state_digest(&b.r.state);
                const uint64_t end = rig_random(&b.r, 3);
                if (end == 0)
                        OK(rig_stop(&b.r));
                else if (end == 1)
                        bed_kill(&b);
                for (size_t j = 0; j < i; j++) {
                        expect_whole_or_noticed(&b, digest, copies[j], DB);
                        expect_whole_or_noticed(&b, digest, copies[j], DB "-oplog");
                }
                copies[i] = copy_of(b.disk);
        }
        for (size_t i = 0; i < STEPS; i++)
                simdisk_free(copies[i]);
        bed_end(&b);
}
END_TEST

START_TEST(golden_record) {
        const struct pairing p = {0x7abcdef, 0x6123456, 1000, {0x1122334455667788, 0}};
        g_autofree char *golden = NULL;
        uint8_t bytes[PAIRING_SIZE];
        size_t n = 0;

        ck_assert(g_file_get_contents(unit_data("oplog/pairing-v1"), &golden, &n, NULL));
        const struct pairing back = pairing_decode(golden, n);
        ck_assert(memcmp(&back, &p, sizeof(p)) == 0);
        pairing_encode(&p, bytes);
        ck_assert_mem_eq(bytes, golden, sizeof(bytes));
        for (size_t bit = 0; bit < 8 * sizeof(bytes); bit++) {
                memcpy(bytes, golden, sizeof(bytes));
                bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
                ck_assert_uint_eq(pairing_decode(bytes, sizeof(bytes)).generation, 0);
        }
}
END_TEST

static Suite *suite_pairing(void) {
        Suite *s = suite_create("pairing");
        TCase *t = tcase_create("all");
        tcase_set_timeout(t, 60);
        tcase_add_loop_test(t, any_earlier_copy, 1, 9);
        tcase_add_test(t, golden_record);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite_pairing)
