/* fuzz_history.c: the values of the history's tables, and its settings. The input is given to each
 * decoder, with a CRC that fits.
 *
 * Checked: what is decoded encodes to something that decodes again; a patch between the input's
 * halves gives the first from the second; a flipped bit in a block is corrected. */
#include "history/grant_starts.h"
#include "history/history_format.h"
#include "history/history_messages.h"
#include "history/history_usage.h"
#include "history/prune/history_patches.h"

/* A joined patch does what its two parts do. */
static void check_join(const uint8_t *data, size_t size) {
        CLEANUP(blob_unrefp) struct blob *next = NULL, *middle = NULL, *old = NULL, *made = NULL;
        const size_t half = size / 2;
        cleanup_free uint8_t *joined = memcpy(xmalloc(half + 1), data, half);
        uint64_t len = half;

        POST(blob_from_bytes(data, size, &next) == 0);
        if (patches_join(&joined, &len, data + half, size - half) &&
            history_patch_apply(data + half, size - half, next, &middle) == 0 &&
            history_patch_apply(data, half, middle, &old) == 0)
                POST(history_patch_apply(joined, len, next, &made) == 0 && blob_equal(made, old));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void sealed(struct enc *e, uint32_t key_crc, const uint8_t *data, size_t size) {
        enc_reset(e);
        enc_u32(e, crc32c(key_crc, data, size));
        enc_raw(e, data, size);
}

/* Of a sound block with the key 2. */
static void check_damage(const struct enc *sound, size_t seed) {
        cleanup_free uint8_t *value = memcpy(xmalloc(sound->len), sound->data, sound->len);
        const size_t bit = seed % (8 * sound->len);
        uint8_t key[8] = {2};
        struct history_block block;

        value[bit / 8] ^= (uint8_t)(1u << bit % 8);
        if (history_block_salvage(2, value, sound->len, &block) == 0) {
                const struct history_item *last = &block.items[block.n - 1];
                POST(last->inlined_at + last->inlined_len <= block.contents.len);
                history_block_done(&block);
        }
        if (sound->len <= 64 * KIB)
                POST(history_value_correct(key, sizeof(key), value, sound->len) &&
                     memcmp(value, sound->data, sound->len) == 0);
}

static void check_values(const uint8_t *data, size_t size) {
        static struct history_meta meta;
        static struct history_entry entry;
        CLEANUP(enc_done) struct enc in, out;
        struct history_place place;
        struct history_version v;
        struct history_block block;
        struct path_state temporary;

        enc_init(&in, HISTORY_VALUE_MAX);
        enc_init(&out, HISTORY_VALUE_MAX);
        sealed(&in, 0, data, size);
        if (history_meta_decode(in.data, in.len, &meta) == 0) {
                history_meta_encode(&meta, &out);
                POST(history_meta_decode(out.data, out.len, &meta) == 0);
        }
        sealed(&in, crc32c(0, "/a", 2), data, size);
        enc_reset(&out);
        if (history_entry_decode("/a", in.data, in.len, &entry) == 0) {
                history_entry_encode("/a", &entry, &out);
                POST(history_entry_decode("/a", out.data, out.len, &entry) == 0);
        }
        enc_reset(&out);
        if (history_place_decode(data, size, &place) == 0) {
                history_place_encode(&place, &out);
                POST(out.len == size && memcmp(out.data, data, size) == 0);
                free(place.extents);
        }
        enc_reset(&out);
        if (history_record_decode(data, size, data, 1, &v, &place) == 0) {
                history_version_encode(&v, &out);
                POST(out.err == 0);
                (void)history_temporary_at(&v, (struct position){0}, &temporary);
        }
        sealed(&in, crc32c(0, (const uint8_t[8]){2}, 8), data, size);
        enc_reset(&out);
        if (history_block_decode(2, in.data, in.len, &block) == 0) {
                const struct history_item *last = &block.items[block.n - 1];
                POST(last->record_at + last->record_len <= block.records.len);
                POST(last->inlined_at + last->inlined_len <= block.contents.len);
                history_block_encode(&block, &out);
                history_block_done(&block);
                POST(history_block_decode(2, out.data, out.len, &block) == 0);
                history_block_done(&block);
                check_damage(&out, data[0] * (size_t)257 + data[size - 1]);
        }
        if (history_block_salvage(2, data, size, &block) == 0)
                history_block_done(&block);
}

static void check_usage(const uint8_t *data, size_t size) {
        CLEANUP(history_usage_done) struct history_usage usage = {0};
        CLEANUP(enc_done) struct enc e;
        uint32_t meta_crc = 0;

        enc_init(&e, HISTORY_VALUE_MAX);
        sealed(&e, 0, data, size);
        if (history_usage_decode(e.data, e.len, &usage, &meta_crc) < 0)
                return;
        const struct history_queue *largest = history_usage_largest(&usage, USAGE_BY_LIMIT);
        POST(!largest || history_usage_find(&usage, largest->key) == largest);
        history_usage_note_busy(&usage, "/a", size);
        enc_reset(&e);
        history_usage_encode(&usage, meta_crc, &e);
        POST(history_usage_decode(e.data, e.len, &usage, &meta_crc) == 0);
}

static void check_grant_starts(const uint8_t *data, size_t size) {
        cleanup_free struct grant_starts *starts = NULL, *again = NULL;
        const struct position end = {data[1 % size], data[2 % size]};
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, HISTORY_VALUE_MAX);
        sealed(&e, 0, data, size);
        if (grant_starts_decode(e.data, e.len, end, &starts) < 0)
                return;
        enc_reset(&e);
        grant_starts_encode(starts, end, &e);
        POST(grant_starts_decode(e.data, e.len, end, &again) == 0);
}

static void check_message(const uint8_t *data, size_t size) {
        g_autoptr(GTree) messages = history_messages_new();
        uint8_t key[MESSAGE_KEY_BYTES] = {};
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, HISTORY_VALUE_MAX);
        sealed(&e, crc32c(0, key, sizeof(key)), data, size);
        const struct history_raw_row row = {key, e.data, sizeof(key), e.len};
        if (message_row_decode(&row, messages) != MESSAGE_SOUND)
                return;
        enc_reset(&e);
        message_row_encode((struct position){}, g_tree_lookup(messages, &(struct position){}), key,
                           &e);
        POST(e.len == 4 + size && memcmp(e.data + 4, data, size) == 0);
}

static void check_labels(const uint8_t *data, size_t size) {
        CLEANUP(history_block_done) struct history_block block = {0};
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, HISTORY_VALUE_MAX);
        for (uint64_t id = 1; id <= 3; id++)
                history_block_add(&block, id, "r", 1, NULL, 0);
        if (history_labels_decode(data, size, &block) < 0)
                return;
        history_labels_encode(&block, &e);
        POST(e.len == 0 || history_labels_decode(e.data, e.len, &block) == 0);
}

/* Whatever was stored, the timeline goes on, and can be stored again. */
static void check_timeline(const uint8_t *data, size_t size) {
        CLEANUP(timeline_freep) struct timeline *t = NULL, *again = NULL;
        const struct clock_reading now = {INT64_C(1) << data[size - 1] % 63, (int64_t)size, 0};
        const struct position end = {1, size};
        CLEANUP(enc_done) struct enc out;
        struct history_moment first, last;
        struct timestamp begin;
        struct dec d;

        enc_init(&out, HISTORY_VALUE_MAX);
        dec_init(&d, data, size);
        if (timeline_decode(&d, &t) < 0)
                return;
        (void)timeline_stamp_replayed(t, end, 1, now.wall / 2, now);
        (void)timeline_observe(t, end, now);
        (void)timeline_stamp(t, now.wall);
        (void)timeline_find(t, timeline_timestamp(now.wall / 2), size % 2, &first, &last);
        (void)timeline_expired(t, size, &first, &begin);
        timeline_encode(t, &out);
        dec_init(&d, out.data, out.len);
        POST(timeline_decode(&d, &again) == 0);
}

static void check_patches(const uint8_t *data, size_t size) {
        CLEANUP(blob_unrefp) struct blob *old = NULL, *next = NULL, *made = NULL, *any = NULL;
        CLEANUP(enc_done) struct enc patch;
        size_t half = data[0] * size / 256;

        enc_init(&patch, HISTORY_VALUE_MAX);
        POST(blob_from_bytes(data, half, &old) == 0);
        POST(blob_from_bytes(data + half, size - half, &next) == 0);
        (void)history_patch_apply(data, size, next, &any); /* may be refused */
        if (history_patch_encode(old, next, &patch))
                POST(history_patch_apply(patch.data, patch.len, next, &made) == 0 &&
                     blob_equal(made, old));
        else
                POST(half <= size - half && memcmp(data, data + half, half) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        if (size == 0 || size > MIB)
                return -1;
        check_values(data, size);
        check_timeline(data, size);
        check_usage(data, size);
        check_grant_starts(data, size);
        check_message(data, size);
        check_labels(data, size);
        check_patches(data, size);
        check_join(data, size);
        g_autofree char *text = g_strndup((const char *)data, size);
        if (!history_exclude_fault((const char *)data, size))
                (void)history_excludes(text, "/a/b.log");
        if (!history_forget_fault((const char *)data, size))
                (void)history_forget_covers(text, "/a/b.log");
        return 0;
}
