/* history_unpack.c: see history_unpack.h. */
#include "history_unpack.h"

#include "base/compress.h"
#include "content/content.h"

errint_t history_unpack(struct content *content, const struct history_place *place,
                        const uint8_t **data, uint8_t **memory, bool *damaged) {
        if (place->n_extents > 0) {
                if (!(*memory = try_malloc(place->stored_len)))
                        return -ENOMEM;
                *data = memset(*memory, 0, place->stored_len);
                *damaged |= content_read(content, place->extents, place->n_extents, *memory,
                                         place->stored_len, place->crc) < 0;
        }
        if (place->form != FORM_ZSTD)
                return 0;
        uint8_t *raw = try_malloc(place->raw_len);
        if (!raw)
                return -ENOMEM;
        memset(raw, 0, place->raw_len);
        errint_t r = decompress_zstd(*data, place->stored_len, raw, place->raw_len);
        *damaged |= r < 0;
        free(*memory);
        *data = *memory = raw;
        return r == -ENOMEM ? r : 0;
}

uint8_t *history_read_patch(struct content *content, const struct history_row *row) {
        cleanup_free uint8_t *memory = NULL;
        const uint8_t *data = row->inlined;
        bool damaged = false;

        if (history_unpack(content, &row->place, &data, &memory, &damaged) < 0 || damaged)
                return NULL;
        return memcpy(xmalloc(row->place.raw_len), data, row->place.raw_len);
}
