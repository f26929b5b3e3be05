/* workdir.h: an empty working directory for one test, which libcheck runs in its own process. */
#pragma once

#include <stddef.h>

/* Creates the directory and enters it. It is removed when the test has passed. */
void workdir_enter(void);
/* Creates or overwrites a file, without a flush. */
void workdir_put(const char *path, const void *p, size_t n);
