/* losses.h (private to cli): what the state of a rescue mount lacks, for `coterie dump`.
 * Functions that return int return an exit status. */
#pragma once

#include "cli.h"

#define EXIT_INCOMPLETE 6

struct losses;

/* *ret stays NULL if the database is sound. */
int losses_ask(const struct cli *cli, struct losses **ret);
void losses_free(struct losses *d);
DEFINE_FREEP(losses_free, struct losses)
/* True, after naming the path: the file's content is lost. `d` may be NULL. */
bool losses_leaves_out(const struct losses *d, uint64_t ino, const char *path);
int losses_report(const struct losses *d); /* prints the database's faults */
