/* problems.h: lists everything that stands in the way of an import or export, one line each. */
#pragma once

#include "base/base.h"

#include <stdio.h>

#define PROBLEMS_LISTED 1000u

struct problems {
        FILE *out; /* NULL: they are only counted */
        size_t count;
};

/* The path is quoted, because it may hold any bytes. */
void problem_add(struct problems *p, const char *path, size_t len, const char *format, ...)
        __attribute__((format(printf, 4, 5)));
