/* check_outputs.h: lets the group that a definition names in `check_readers` read what the
 * service's check has printed.
 *
 * An output can quote a secret, so reports carry it encrypted for root (secret.h). Each node's
 * runner copies the outputs of failed checks to a file in the run directory, which belongs to that
 * group. So the kernel decides who is a member, and no user gets a key. An output is copied only if
 * the node that has run the check names the same group. Main thread only. */
#pragma once

#include "view.h"

/* --- The runner's side. */

struct check_outputs { /* begins as zeros */
        char *text;    /* that the file should have */
        char *problem; /* of the last attempt to write it, or NULL */
        uint64_t tried_ms;
};
/* Brings the file up to date with the view's reports. `own` is the runner's. Returns a problem when
 * it is new, else NULL; g_free it. */
char *check_outputs_share(struct check_outputs *o, const struct view *v, const struct report *own);
void check_outputs_withdraw(const struct cli *cli, const char *service); /* removes the file */
void check_outputs_done(struct check_outputs *o);

/* --- The reader's side. */

/* Puts the outputs that this user may read into the view's reports. Returns false if this node's
 * runner has yet to copy one of them. */
bool check_outputs_reveal(struct view *v);
/* Tells a user other than root why the output of a failed check is not shown, if it is not. */
void check_outputs_advise(const struct view *v, const struct failure *failure);
