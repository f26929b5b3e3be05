/* pattern.h: finds the syntax of other programs in a shell pattern. It would be taken literally,
 * and match nothing. What is stored must stay usable, so this is only for new input and for
 * warnings. Pure, any thread. */
#pragma once

enum pattern_syntax {
        PATTERN_LIST,    /* of a setting, with commas between the patterns */
        PATTERN_EXCLUDE, /* one of a service's exclusions */
        PATTERN_RULE,    /* one of a path rule, which may have braces */
};

/* Returns the cause and the remedy, or NULL. A backslash before a character makes it plain. */
const char *pattern_mistake(const char *text, enum pattern_syntax syntax);
/* The last space, comma, ; or | of one pattern that may be meant to separate two; else NULL. One in
 * braces does not count, nor that of "*.conf (copy)" or of RCS's "*,v". */
const char *pattern_last_separator(const char *pattern, enum pattern_syntax syntax);
