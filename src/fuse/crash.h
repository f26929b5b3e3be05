/* crash.h: what the guardian (fuse/interim.h) and the next daemon (fuse/crash.h) both send to the
 * kernel. None of it waits, except for dropping pages. Private to src/fuse. */
#pragma once

#include "base/crash_table.h"

/* Answers a request with an error, or with 0. */
void crash_fail(int connection, uint64_t unique, uint64_t opcode, errint_t error);
void crash_invalidate(int connection, uint64_t ino, bool pages);
/* Fails the requests that the dead daemon had read and not answered. */
void crash_fail_taken(int connection, const struct crash_view *v);
void crash_expire_attributes(int connection, const struct crash_view *v);
