/* color.h: colors for standard output, if it goes to a terminal, also through the pager.
 * NO_COLOR (https://no-color.org) and TERM=dumb turn them off; --color overrides. Main thread only.
 */
#pragma once

#include "base/base.h"

enum color { COLOR_NONE, COLOR_BOLD, COLOR_RED, COLOR_GREEN, COLOR_YELLOW, COLOR_CYAN };
enum color_mode { COLORS_ALWAYS, COLORS_NEVER, COLORS_AUTO }; /* the values of --color */

void color_init(enum color_mode mode); /* until then, there are no colors */
/* Standard output goes to a terminal that understands escape sequences. */
bool terminal_is_capable(void);
/* What to print before and after the text; "" without colors. End a color before a newline. */
const char *color_on(enum color color);
const char *color_off(enum color color);
