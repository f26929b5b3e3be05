/* change_messages.h: the messages that their authors have given the listed changes with -m. */
#pragma once

#include "recent.h"

/* After recent_read. Maps a struct user_change to its text; one without a message has no entry. If
 * a job has made one change with several messages, they follow each other as lines, oldest first.
 * If the daemon does not send them, it warns, and the table is empty. Unref it. */
GHashTable *change_messages_fetch(const struct recent *r);
/* Indented, and with all escaped that a terminal would act on. `text` may be NULL. */
void change_messages_print(const char *text, FILE *out);
