/* recorder.h: records the real system calls that make files durable.
 *
 * A simulated disk cannot see whether the code below it, or beside it, asks the kernel for a flush.
 * Here the linker redirects those calls. Flushes are only recorded, so the tests never wait for a
 * disk; the other calls are also carried out. One thread. */
#pragma once

#include "unit.h"

struct recorder {
        bool plain_writes; /* also record writes that are no flush; a run of them counts once */
        unsigned failing_flush; /* the n-th flush from now fails with EIO; 0: none */
        bool few_features;      /* fchown, fallocate, linkat and RENAME_NOREPLACE are refused */
};
extern struct recorder recorder;

/* Returns the calls since the last time, such as "write a, fsync a, rename b, fsync .". Paths are
 * relative to the working directory, and a rename shows its target as the caller named it. The text
 * is valid until the next time. */
const char *recorder_take(void);

#define CALLS(expected) ck_assert_str_eq(recorder_take(), expected)
#define OK(result)      ck_assert_int_eq(result, 0)
