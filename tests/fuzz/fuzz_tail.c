/* fuzz_tail.c: any bytes as the rows of a frame, and as the tail of a database, where the checksums
 * of each header are made to fit. What is accepted must be loadable, with or without faults. */
#include "simdisk.h"
#include "tail/tail.h"
#include "tail/tail_frames.h"
#include "tail/tail_rows.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { AT_LENGTH = 19, AT_BODY_CRC = 27, AT_HEADER_CRC = 31, AT_BODY = 35 };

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

        for (size_t at = 0; at + AT_BODY <= size; at += TAIL_CELL) {
                uint8_t *header = tail + at;
                struct dec d;
                dec_init(&d, header + AT_LENGTH, 4);
                const size_t len = dec_u32(&d);
                if (len <= size - at - AT_BODY) {
                        le_put(header + AT_BODY_CRC, crc32c(0, header + AT_BODY, len), 4);
                        at += (AT_BODY + len - 1) / TAIL_CELL * TAIL_CELL;
                }
                le_put(header + AT_HEADER_CRC, crc32c(seed, header, AT_HEADER_CRC), 4);
        }
}

static errint_t as_tail(struct home *h, struct home_meta *meta, const uint8_t *data, size_t size) {
        cleanup_free uint8_t *tail = xcalloc(1, HOME_TAIL_SIZE);
        const struct tail_base base = tail_base_of(meta);

        size = MIN_OF(size, HOME_TAIL_SIZE);
        memcpy(tail, data, size);
        mend_checksums(tail, size, meta);
        POST(tail_bytes_in_use(tail, &base) < size + TAIL_CELL);
        POST(home_create_tail(h) == 0);
        POST(home_write_tail(h, tail, size, 0, false) == 0);
        return tail_apply(h, meta);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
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
        else
                r = as_tail(h, &meta, data + 1, size - 1);
        POST(r == 0 || r == -EBADMSG || r == -ENOTSUP);
        if (r == 0)
                load(h, &meta);
        home_close(h);
        return 0;
}
