/* corosync_check.h: asks corosync itself whether it could start with a configuration. Any
 * thread; the call blocks. */
#pragma once

/* Returns NULL, or corosync's complaint in one line, which the caller frees. key_file: NULL, or the
 * key to use instead of the installed one. only_syntax: ignore complaints that depend on this
 * machine. */
char *corosync_check(const char *text, const char *key_file, bool only_syntax);
