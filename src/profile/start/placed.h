/* placed.h: starts from a config.db that somebody has put in place, in either format.
 *
 * A new database is made from that file alone. It and the files beside it get second names in
 * replaced-TIME-RANDOM, and are then exchanged as in a repair (store/exchange.h). So after an
 * interruption, the next start either begins again or completes the exchange. That directory has
 * the former config.db only if an earlier version has left its hard link. */
#pragma once

#define PLACED_REMEDY "put another copy there, or on a member of a running cluster remove it"

/* Call it before anything else opens the database. `local` is the flag -l. False: the daemon must
 * not start, and stderr says why. */
bool placed_accept(bool local);
/* The exit status after the start has refused config.db, here or later. It is 1, which scripts
 * expect, unless the unit asks for EX_DATAERR and a restart cannot help. */
int placed_refusal_status(void);
void placed_report(void); /* logs where that file is kept, once the daemon has a log */
