/* compare.c: see base/compare.h. */
#include "base/compare.h"

#include <string.h>

int compare_string_elements(const void *a, const void *b) {
        return strcmp(*(char *const *)a, *(char *const *)b);
}

int compare_string_keys(const void *a, const void *b, void *unused) {
        (void)unused;
        return strcmp(a, b);
}
