/* fuzz_lazy_log.c: any bytes as the lazy file of an empty log, with a header checksum that fits.
 * What replay takes from it must be in the log after the start. */
#include "oplog/oplog_lazy.h"
#include "simdisk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static errint_t count(void *n, const struct oplog_record *r) {
        (void)r;
        ++*(int *)n;
        return 0;
}

/* The number of records, or an error. */
static int start(struct disk *disk, bool create) {
        const struct oplog_config config = {
                .path = "/log", .lazy_path = "/lazy", .size = OPLOG_SIZE_MIN, .disk = disk};
        struct oplog *l = NULL;
        uint64_t end = 0;
        char torn[128];
        int n = 0;

        POST(oplog_open(&config, create, &l) == 0 && oplog_lazy_load(l) == 0);
        errint_t r = oplog_replay(l, 0, 1, count, &n, &end, &(uint32_t){0}, torn, sizeof(torn));
        POST(r == -ENOTSUP || (r == 0 && !torn[0] && oplog_write_again(l, 0, end) == 0));
        oplog_lazy_remove(l);
        oplog_close(l);
        return r < 0 ? r : n;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        CLEANUP(simdisk_freep) struct simdisk *d = simdisk_new(NULL);
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        uint8_t crc[4];
        const size_t summed = OPLOG_LAZY_HEADER - sizeof(crc);

        POST(disk_open(simdisk_disk(d), "/lazy", DISK_CREATE, &f) == 0);
        POST(size == 0 || disk_pwrite(f, data, size, 0) == 0);
        if (size >= summed) {
                le_put(crc, crc32c(0, data, summed), sizeof(crc));
                POST(disk_pwrite(f, crc, sizeof(crc), summed) == 0);
        }
        const int n = start(simdisk_disk(d), true);
        POST(n < 0 || start(simdisk_disk(d), false) == n);
        return 0;
}
