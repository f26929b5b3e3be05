/* fuzz_log_batch.c: a batch with a good checksum as the first record of a log.
 * Input: u8 mode, u16 raw length, then any bytes as its zstd frame, or with an odd mode, as what
 * the frame holds. Each record that replay returns must read back. */
#include "oplog/oplog_batch.h"
#include "simdisk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

constexpr uint64_t SALT = UINT64_C(0x1122334455667788);
constexpr size_t FRAME_MAX = 16 * KIB;

static errint_t read_back(void *log, const struct oplog_record *r) {
        cleanup_free void *buffer = nullptr;
        struct oplog_record again;

        POST(oplog_read(log, r->log_offset, r->log_len, &again, &buffer) == 0);
        POST(again.kind == r->kind && again.payload_crc == r->payload_crc);
        return 0;
}

static void replay(const uint8_t *record, size_t len) {
        CLEANUP(simdisk_freep) struct simdisk *d = simdisk_new(nullptr);
        CLEANUP(disk_closep) struct disk_file *f = nullptr;
        const struct oplog_config config = {
                .path = "/log", .size = OPLOG_SIZE_MIN, .disk = simdisk_disk(d)};
        struct oplog *l = nullptr;
        uint64_t end = 0;
        char torn[128];

        POST(oplog_open(&config, true, &l) == 0 && disk_open(config.disk, "/log", 0, &f) == 0);
        POST(disk_pwrite(f, record, len, OPLOG_PAGE) == 0);
        const errint_t r =
                oplog_replay(l, 0, SALT, read_back, l, &end, &(uint32_t){}, torn, sizeof(torn));
        POST(r == -ENOTSUP || (r == 0 && end > len && end <= oplog_half_size(l)));
        oplog_close(l);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        uint8_t packed[FRAME_MAX], record[OPLOG_BATCH_FRONT_MAX + FRAME_MAX];
        struct oplog_walk walk;
        struct dec d;

        dec_init(&d, data, size);
        const bool is_raw = dec_u8(&d) & 1;
        size_t raw_len = dec_u16(&d), len = MIN_OF(dec_left(&d), FRAME_MAX);
        const uint8_t *frame = dec_raw(&d, len);
        if (d.err < 0 || len == 0)
                return 0;
        if (is_raw) {
                raw_len = len;
                if (compress_zstd_tightly(frame, raw_len, packed, sizeof(packed), &len) < 0)
                        return 0;
                frame = packed;
        }
        oplog_walk_init(&walk, SALT);
        replay(record, oplog_encode_batch(&walk, frame, len, raw_len, record));
        return 0;
}
