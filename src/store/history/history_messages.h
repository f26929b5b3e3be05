/* history_messages.h (private to store): the messages of changes (core/txn_message.h), by position.
 *
 * A message is kept while any version has its position. It has a table of its own, because one
 * transaction can make thousands of versions, and because earlier releases refuse a version with a
 * field that they do not know. Those releases leave the table alone. docs/internals/format.md has
 * the layout. Whoever passes a `home` holds home_lock. */
#pragma once

#include "history_db.h"

#define MESSAGES_TABLE    "history_messages"
#define MESSAGE_KEY_BYTES 16u

/* A message's row. The key sorts as the positions do. */
void message_row_encode(struct position pos, const char *text, uint8_t key[MESSAGE_KEY_BYTES],
                        struct enc *value);
enum message_row { MESSAGE_SOUND, MESSAGE_CORRECTED, MESSAGE_UNKNOWN, MESSAGE_DAMAGED };
/* Adds the row's message to the tree if it is sound, or once a flipped bit is corrected. An unknown
 * row has a newer format. `messages` may be NULL. */
enum message_row message_row_decode(const struct history_raw_row *row, GTree *messages);

bool messages_have_table(struct home *h);
/* Adds those after that position. -EBADMSG: a row is damaged. */
errint_t messages_get(struct home *h, struct position after, GTree *messages);
errint_t messages_put(struct home *h, GTree *messages); /* NULL: none */

struct history_rows;
/* Deletes the messages whose versions are gone: those before the span of `meta`, and those at the
 * positions that `rows` has noted. With `thorough`, it examines all. The rows must be flushed. */
errint_t messages_prune(struct history_rows *rows, const struct history_meta *meta, bool thorough);
