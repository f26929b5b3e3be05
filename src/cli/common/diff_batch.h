/* diff_batch.h: has one run of diff(1) compare many pairs of contents. Main thread only. */
#pragma once

#include "core/blob.h"

#include <glib.h>

struct diff_pair {
        char *labels[2]; /* of the old side, then of the new one */
        struct blob *contents[2];
        GString *text; /* what `diff -u` prints for this pair with these labels; NULL: not known */
};

/* How many pairs one run can take. */
size_t diff_batch_max(void);
/* Sets the `text` of each pair that differs; the caller frees it. After a failure, some or all
 * remain NULL. Prints nothing. */
void diff_batch_run(struct diff_pair *pairs, size_t n);
