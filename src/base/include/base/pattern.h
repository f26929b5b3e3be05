/* pattern.h: finds the syntax of other programs in a shell pattern. It would be taken literally,
 * and match nothing. What is stored must stay usable, so this is only for new input and for
 * warnings. Pure, any thread. */
#pragma once

enum pattern_syntax {
        PATTERN_LIST,    /* of a setting, with commas between the patterns */
        PATTERN_EXCLUDE, /* one of a service's exclusions */
        PATTERN_RULE,    /* one of a path rule, which may have braces */
};

#define PATTERN_TWO_STARS "** matches one name only, as * does"

/* Returns the cause and the remedy, or NULL. A backslash before a character makes it plain. */
const char *pattern_mistake(const char *text, enum pattern_syntax syntax);
