/* diff_queue.h: holds standard output back while a command prints many diffs, so that one run of
 * diff(1) can make hundreds of them. The order of the output stays, also among messages.
 * Main thread only. */
#pragma once

#include "cli.h"
#include "core/blob.h"

void diff_queue_begin(struct cli *cli);
/* Prints the rest. Returns `exit`, or if that is 0, the status of a diff that has failed. */
int diff_queue_end(int exit);

/* These also work outside begin and end, and then print at once. */
FILE *diff_queue_output(void); /* in place of stdout; ask anew after any other call or message */
/* As cli_unified_diff. A failure may be that of an earlier diff. */
int diff_queue_add(const struct cli *cli, const char *old_label, struct blob *old,
                   const char *new_label, struct blob *new);
/* Call this after each item of a list, so that its beginning appears soon even without diffs. */
void diff_queue_step(void);
