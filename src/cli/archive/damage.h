/* damage.h (private to cli): what the state of a rescue mount lacks, for `coterie dump`.
 * Functions that return int return an exit status. */
#pragma once

#include "cli.h"

#define EXIT_INCOMPLETE 6

struct damage;

/* *ret stays NULL if the database is sound, or the daemon too old to tell. */
int damage_ask(const struct cli *cli, struct damage **ret);
void damage_free(struct damage *d);
DEFINE_FREEP(damage_free, struct damage)
/* True, after naming the path: the file's content is lost. `d` may be NULL. */
bool damage_leaves_out(const struct damage *d, uint64_t ino, const char *path);
int damage_report(const struct damage *d); /* prints the database's faults */
