/* preview.h: shows this process, and its children, the tree as it would be after a transaction. */
#pragma once

#include "core/txn.h"

/* Enters a private mount namespace, so call it in a child. `mountpoint` is resolved. Returns NULL,
 * or a problem to g_free. */
char *preview_enter(const char *mountpoint, const struct txn_entry *entries, size_t n);
/* The same for a local directory. With `shares`, its other files are the real ones, not copies. */
char *preview_enter_local(const char *directory, bool shares, const struct txn_entry *entries,
                          size_t n);
