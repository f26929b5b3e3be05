/* color.c: see color.h. */
#include "color.h"

#include "cli.h"

bool terminal_is_capable(void) {
        const char *type = getenv("TERM");

        return cli_terminal_width() > 0 && type && type[0] && strcmp(type, "dumb") != 0;
}

static bool wanted;

void color_init(enum color_mode mode) {
        wanted = mode == COLORS_AUTO ? terminal_is_capable() && !(getenv("NO_COLOR") ?: "")[0]
                                     : mode == COLORS_ALWAYS;
}

const char *color_on(enum color color) {
        static const char *const codes[] = {[COLOR_NONE] = "",           [COLOR_BOLD] = "\033[1m",
                                            [COLOR_RED] = "\033[31m",    [COLOR_GREEN] = "\033[32m",
                                            [COLOR_YELLOW] = "\033[33m", [COLOR_CYAN] = "\033[36m"};

        return wanted ? codes[color] : "";
}

const char *color_off(enum color color) {
        return color != COLOR_NONE && wanted ? "\033[0m" : "";
}
