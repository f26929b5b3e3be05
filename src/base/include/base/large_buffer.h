/* large_buffer.h: frees a buffer that may hold a whole file. Any thread.
 *
 * After malloc has unmapped one large buffer, it takes the next ones from the heap, where they stay
 * resident when they are freed. */
#pragma once

/* As free(3), but the pages of a buffer of several MiB go back to the system at once. */
void large_buffer_free(void *p);
