/* fuzz_election_info.c: any bytes as a stored lineage, as election info and as a note. What decodes
 * must encode to the same bytes. */
#include "member/election_info.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void as_lineage(const uint8_t *data, size_t size, struct enc *e) {
        CLEANUP(lineage_done) struct lineage l = {0};
        struct dec d;

        if (size < 16)
                return;
        dec_init(&d, data + size - 16, 16);
        struct hash128 history = dec_hash128(&d);
        if (lineage_decode(data, size, history, &l) < 0)
                return;
        lineage_encode(&l, history, e);
        POST(e->len == size && memcmp(e->data, data, size) == 0);
}

static void as_election_info(const uint8_t *data, size_t size, struct enc *e) {
        struct election_info c;

        if (election_info_decode(data, size, &c) < 0)
                return;
        election_info_encode(&c, e);
        /* Unknown flags and trailing bytes belong to later versions. */
        POST(e->len <= size && memcmp(e->data + 1, data + 1, e->len - 1) == 0);
        lineage_done(&c.lineage);
}

static void as_note(const uint8_t *data, size_t size) {
        uint8_t bytes[REPL_NOTE_SIZE] = {0}, again[REPL_NOTE_SIZE];
        struct epoch_note note;

        memcpy(bytes, data, MIN_OF(size, sizeof(bytes)));
        le_put(bytes + sizeof(bytes) - 4, crc32c(0, bytes, sizeof(bytes) - 4), 4);
        if (epoch_note_decode(bytes, &note) < 0)
                return;
        epoch_note_encode(&note, again);
        POST(memcmp(bytes, again, 32 + 4 * note.peers.n) == 0); /* the shortest such note */
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, LINEAGE_ENCODED_MAX);
        as_lineage(data, size, &e);
        enc_reset(&e);
        as_election_info(data, size, &e);
        if (size > 0)
                as_note(data, size);
        return 0;
}
