/* contract_bench.c: see contract_store.h; and the program that runs all of it. */
#include "contract_store.h"

void bench_begin(struct bench *b, int which, enum sync_level level) {
        *b = (struct bench){0};
        struct store_config config = {.path = "d/db", .level = level, .log_size = 256 * KIB, .boot_id = "boot-1"};
        if (which == SQLITE) {
                b->disk = simdisk_new(NULL);
                config.disk = simdisk_disk(b->disk);
        } else {
                b->backing = store_backing_new();
        }
        rig_init(&b->r, &config);
        b->r.memory = which == MEMORY;
        b->r.backing = b->backing;
}
void bench_open(struct bench *b, int which, enum sync_level level) {
        bench_begin(b, which, level);
        OK(rig_open(&b->r));
}
void bench_end(struct bench *b) {
        rig_done(&b->r);
        simdisk_free(b->disk);
        store_backing_free(b->backing);
}
void bench_power_cut(struct bench *b, uint64_t seed) {
        rig_close(&b->r);
        if (b->disk)
                simdisk_crash(b->disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_ANY, .seed = seed});
        else
                store_backing_power_cut(b->backing, seed);
}
void bench_kill(struct bench *b) {
        rig_close(&b->r);
        if (b->disk)
                simdisk_kill(b->disk);
}
void bench_operations(struct bench *b, int n) {
        for (int i = 0; i < n; i++)
                ck_assert_int_eq(rig_any(&b->r, 20000), 0);
}

void bench_add(TCase *t, const TTest *const *tests, size_t n) {
        for (size_t i = 0; i < n; i++)
                tcase_add_loop_test(t, tests[i], 0, IMPLEMENTATIONS);
}

static Suite *contract(void) {
        Suite *s = suite_create("store contract");
        TCase *t = tcase_create("both");
        tcase_set_timeout(t, 120);
        contract_of_keeping(t);
        contract_of_refusal(t);
        suite_add_tcase(s, t);
        return s;
}

int main(void) {
        SRunner *runner = srunner_create(contract());
        srunner_run_all(runner, CK_ENV);
        int failed = srunner_ntests_failed(runner);
        srunner_free(runner);
        return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
