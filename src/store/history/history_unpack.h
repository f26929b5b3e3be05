/* history_unpack.h (private to store): reads the bytes of a stored content or patch, and
 * decompresses them. The caller holds home_lock. */
#pragma once

#include "history_rows.h"

/* Leaves the raw bytes in *data. *memory owns them, if they are not the caller's. Damaged bytes are
 * no error, but set *damaged. */
errint_t history_unpack(struct content *content, const struct history_place *place,
                        const uint8_t **data, uint8_t **memory, bool *damaged);
/* The bytes of a stored patch, malloc'ed; NULL if they cannot be read. */
uint8_t *history_read_patch(struct content *content, const struct history_row *row);
