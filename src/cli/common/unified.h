/* unified.h: a unified diff of two contents, as diff(1) makes it. */
#pragma once

#include "cli.h"
#include "core/blob.h"

#include <glib.h>

/* Prints it to standard output. For a terminal it is colored, and what the terminal would act on
 * is escaped. Returns 0, or the exit status after one line. */
int cli_unified_diff(const struct cli *cli, const char *old_label, const struct blob *old,
                     const char *new_label, const struct blob *new);

/* These print to `out` what is meant for standard output, colored and escaped in the same way. */
void unified_print(FILE *out, const GString *text); /* of diff(1), for one pair */
/* Makes the diff without diff(1) if one side is empty. Returns false if it has printed nothing. */
bool unified_print_one_sided(FILE *out, const char *old_label, const struct blob *old,
                             const char *new_label, const struct blob *new);
