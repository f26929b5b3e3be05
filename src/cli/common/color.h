/* color.h: colors for standard output, if it goes to a terminal, also through the pager.
 * NO_COLOR (https://no-color.org) and TERM=dumb turn them off. Main thread only. */
#pragma once

#include "base/base.h"

enum color { COLOR_NONE, COLOR_BOLD, COLOR_RED, COLOR_GREEN, COLOR_YELLOW, COLOR_CYAN };

/* Standard output goes to a terminal that understands escape sequences. */
bool terminal_is_capable(void);
/* What to print before and after the text; "" without colors. End a color before a newline. */
const char *color_on(enum color color);
const char *color_off(enum color color);
