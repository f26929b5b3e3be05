/* logbook.h: the log behind .clusterlog: a ring in memory, ordered by time. Any thread.
 *
 * It is separate from Coterie's replicated log because it has to take entries without a quorum. */
#pragma once

#include "bulletin.h"

#define LOGBOOK_BYTES (128 * KIB)

struct logbook;

struct logbook *logbook_new(const char *self); /* borrows the node's name */
void logbook_free(struct logbook *l);

/* An entry of this node. Its uid and node are filled in, and a long text is cut. */
void logbook_write(struct logbook *l, const struct log_entry *x);
/* The same for an entry that the daemon itself makes now. */
void logbook_write_own(struct logbook *l, uint8_t priority, const char *tag, const char *text);
/* An entry from a bulletin. One that is already there is ignored. */
void logbook_merge(struct logbook *l, const struct log_entry *x);
/* The newest entries first. Count 0 means 50; user "" means all. */
void logbook_json(struct logbook *l, uint32_t count, const char *user, struct enc *out);

/* As in status.h. Resending covers the entries of all nodes. */
void logbook_take_unsent(struct logbook *l, struct enc *bulletin);
void logbook_resend(struct logbook *l);
void logbook_save(struct logbook *l, struct enc *out);
