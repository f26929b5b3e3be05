/* fuzz_conflict.c: version 2 conflict records. The input is read as a header, as an index, as one
 * entry with a valid checksum, and as a content. What decodes must survive a round trip. */
#include "core/conflict_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void header(const uint8_t *p, size_t n) {
        CLEANUP(enc_done) struct enc e = {0};
        struct conflict_header h;

        if (conflict_header_decode(p, n, &h) < 0)
                return;
        enc_init(&e, n);
        conflict_header_encode(&h, &e);
        POST(e.len == CONFLICT_HEADER_SIZE && memcmp(e.data, p, e.len) == 0);
}

static void entry(const uint8_t *p, size_t n) {
        CLEANUP(conflict_record_done) struct conflict_record r = {0};
        CLEANUP(enc_done) struct enc e = {0};
        struct dec d;

        dec_init(&d, p, n);
        if (conflict_record_decode(&d, &r) < 0)
                return;
        enc_init(&e, n);
        POST(conflict_record_encode(&r, &e) == 0);
        POST(e.len == n - dec_left(&d) && memcmp(e.data, p, e.len) == 0);
}

static void content(const uint8_t *p, size_t n) {
        CLEANUP(blob_unrefp) struct blob *a = NULL, *b = NULL;
        CLEANUP(enc_done) struct enc e = {0};

        if (conflict_content_decode(p, n, 100000, &a) < 0)
                return;
        enc_init(&e, CONFLICT_CONTENT_MAX);
        POST(conflict_content_encode(a, &e) == 0);
        POST(conflict_content_decode(e.data, e.len, blob_size(a), &b) == 0 && blob_equal(a, b));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        CLEANUP(enc_done) struct enc framed;

        enc_init(&framed, size + 16);
        enc_bytes(&framed, data, size);
        enc_u32(&framed, crc32c(0, data, size));
        header(data, size);
        entry(data, size);
        entry(framed.data, framed.len);
        content(data, size);
        return 0;
}
