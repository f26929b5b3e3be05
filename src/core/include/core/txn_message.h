/* txn_message.h: the message that the author gives a transaction with -m.
 *
 * It travels as an entry that changes nothing and whose condition always holds, so it is applied
 * together with the change or not at all, and a release that knows no messages passes over it. The
 * entry's path spells the text; docs/internals/format.md has the layout. Pure, any thread. */
#pragma once

#include "core/txn.h"

#define TXN_MESSAGE_MAX    1024u /* bytes */
#define TXN_MESSAGE_PREFIX "/.coterie-message-1"

/* `text` has 1 to TXN_MESSAGE_MAX bytes. The entry's path points into `buffer`. */
struct txn_entry txn_message_entry(const char *text, char buffer[LIMIT_PATH]);
bool txn_is_message(const struct txn_entry *e);
/* NULL if the operation is no transaction, or has no valid message. g_free it. */
char *txn_message(const struct op *op);
