/* sizes_chart.h: shows results of `bench sizes`, as bars in the terminal or as a chart in SVG.
 * Both show bytes to disk per byte of content, on a logarithmic scale. */
#pragma once

#include "sizes_result.h"

struct sizes_shown {
        const struct sizes_result *result;
        const char *origin; /* the file or directory that it comes from */
};
constexpr size_t SIZES_SHOWN_MAX = 2;

void sizes_print(const struct sizes_shown *shown, size_t n);
char *sizes_svg(const struct sizes_shown *shown, size_t n); /* g_free it */
