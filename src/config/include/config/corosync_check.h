/* corosync_check.h: asks corosync itself whether it could start with a configuration. Any
 * thread; the call blocks. */
#pragma once

#include <stdbool.h>

/* Returns NULL, or corosync's complaint in one line, which the caller frees. key_file: NULL, or the
 * key to use instead of the installed one. */
char *corosync_check(const char *text, const char *key_file);
/* Whether such a complaint is about the text alone, and so holds on any machine. */
bool corosync_complaint_is_syntax(const char *complaint);
