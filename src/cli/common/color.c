/* color.c: see color.h. */
#include "color.h"

#include "cli.h"

bool terminal_is_capable(void) {
        const char *type = getenv("TERM");

        return cli_terminal_width() > 0 && type && type[0] && strcmp(type, "dumb") != 0;
}

static bool is_wanted(void) {
        static int wanted = -1; /* a diff asks for each line */

        if (wanted < 0)
                wanted = terminal_is_capable() && !(getenv("NO_COLOR") ?: "")[0];
        return wanted;
}

const char *color_on(enum color color) {
        static const char *const codes[] = {
                [COLOR_NONE] = "",          [COLOR_BOLD] = "\033[1m",    [COLOR_RED] = "\033[31m",
                [COLOR_GREEN] = "\033[32m", [COLOR_YELLOW] = "\033[33m", [COLOR_CYAN] = "\033[36m"};

        return is_wanted() ? codes[color] : "";
}

const char *color_off(enum color color) {
        return color != COLOR_NONE && is_wanted() ? "\033[0m" : "";
}
