/* fuzz_tail.c: any bytes as the rows of a frame, as changes to the cells of a tail, and as a tail
 * in which the checksums of each header are made to fit. What is accepted must be loadable, with or
 * without faults. */
#include "simdisk.h"
#include "tail/tail.h"
#include "tail/tail_frames.h"
#include "tail/tail_rows.h"
#include "tail/tally_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { AT_LENGTH = 19, AT_BODY_CRC = 27, AT_HEADER_CRC = 31, AT_BODY = 35, V1_CELL = 64 };

static void ignore_fault(void *ctx, const char *line) {
        (void)ctx, (void)line;
}

static void load(struct home *h, const struct home_meta *meta) {
        struct home_loaded loaded = {0};
        struct state state;

        if (home_load(h, meta, NULL, &(struct home_load_ops){.fault = ignore_fault}, 1, &state,
                      &loaded) < 0)
                return;
        free(loaded.bad);
        state_done(&state);
}

static void mend_checksums(uint8_t *tail, size_t size, const struct home_meta *meta) {
        const uint32_t seed = crc32c(0, meta->database_id, sizeof(meta->database_id));

        for (size_t at = 0; at + AT_BODY <= size; at += V1_CELL) {
                uint8_t *header = tail + at;
                struct dec d;
                dec_init(&d, header + AT_LENGTH, 4);
                const size_t len = dec_u32(&d);
                if (len <= size - at - AT_BODY) {
                        le_put(header + AT_BODY_CRC, crc32c(0, header + AT_BODY, len), 4);
                        at += (AT_BODY + len - 1) / V1_CELL * V1_CELL;
                }
                le_put(header + AT_HEADER_CRC, crc32c(seed, header, AT_HEADER_CRC), 4);
        }
}

static errint_t apply(struct home *h, struct home_meta *meta, const uint8_t *tail) {
        POST(home_extend_tail(h, tail, 0) == 0);
        return tail_apply(h, meta);
}

static errint_t as_tail(struct home *h, struct home_meta *meta, const uint8_t *data, size_t size) {
        cleanup_free uint8_t *tail = xcalloc(1, HOME_TAIL_MAX);

        size = MIN_OF(size, HOME_TAIL_ROW);
        memcpy(tail, data, size);
        mend_checksums(tail, size, meta);
        return apply(h, meta, tail);
}

/* The first half is the body of a frame, and the second half is XORed into its cells. */
static errint_t as_cells(struct home *h, struct home_meta *meta, const uint8_t *data, size_t size) {
        static const uint8_t key[TAIL_KEY_SIZE];
        const struct tail_base base = tail_base_of(meta);
        const size_t half = MIN_OF(size / 2, HOME_TAIL_ROW);
        cleanup_free uint8_t *tail = xcalloc(1, HOME_TAIL_MAX);
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, HOME_TAIL_MAX);
        tail_head_encode(&base, TAIL_HAS_FRAMES, key, &e);
        enc_raw(&e, tail, TAIL_CELL - e.len);
        tail_frame_encode(key, &(struct tail_frame){1, data, half, size}, &e);
        tail_blank_encode(&e);
        memcpy(tail, e.data, e.len);
        for (size_t i = 0; i < half; i++)
                tail[TAIL_CELL + i] ^= data[half + i];
        return apply(h, meta, tail);
}

static void as_tally_record(const uint8_t *data, size_t size) {
        struct tally_record record;
        uint8_t again[TALLY_RECORD_SIZE];

        if (tally_record_decode(data, size, &record) < 0)
                return;
        tally_record_encode(&record, again);
        POST(size == sizeof(again) && memcmp(again, data, size) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        as_tally_record(data, size);
        if (size < 2)
                return 0;
        CLEANUP(simdisk_freep) struct simdisk *d = simdisk_new(NULL);
        struct metrics metrics = {0};
        const struct store_config config = {
                .path = "/db", .disk = simdisk_disk(d), .metrics = &metrics};
        struct home_meta meta = {.next_ino = INO_ROOT + 1, .pairing.generation = 1};
        struct home *h = NULL;
        char reason[256];

        POST(home_open(&config, &h, &meta, &(bool){false}, reason, sizeof(reason)) == 0);
        errint_t r;
        if (data[0] == 'r')
                r = home_begin(h) ?: tail_rows_put(h, &meta, data + 1, size - 1);
        else if (data[0] == 'c')
                r = as_cells(h, &meta, data + 1, size - 1);
        else
                r = as_tail(h, &meta, data + 1, size - 1);
        POST(r == 0 || r == -EBADMSG || r == -ENOTSUP || r == -ESTALE);
        if (r == 0)
                load(h, &meta);
        home_close(h);
        return 0;
}
