/* history_read.h (private to store): what views of the history share with
 * history_restore.c. Other modules read through store/history.h. */
#pragma once

#include "history/history_private.h"

#define UNPACKED_KEPT_BYTES (2 * MIB) /* of each table, between requests */

errint_t history_wait_for(struct history *h, struct position live);
guint history_first_pending(const struct history *h, uint64_t serial, bool *ret_tables_count);
errint_t history_read_meta(struct history *h, struct history_meta *meta);
errint_t noting_damage(struct history *h, errint_t r);
