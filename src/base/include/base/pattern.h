/* pattern.h: finds what makes a shell pattern mean something else than it seems to: characters
 * that cannot be seen, and the syntax of other programs. Both would be taken literally, and match
 * nothing. Every pattern that a user gives passes pattern_mistake. What is stored must stay usable,
 * so there a mistake only causes a warning, or stops the commands that rely on the pattern. Pure,
 * any thread. */
#pragma once

/* For a pattern in a file. An argument has the encoding of the names, whatever that is. */
#define PATTERN_NOT_UTF8 "this is not in UTF-8; save the file as UTF-8, or write ? for such a byte"

enum pattern_syntax {
        PATTERN_LIST,    /* of a setting, with commas between the patterns */
        PATTERN_EXCLUDE, /* one of a service's exclusions */
        PATTERN_RULE,    /* one of a path rule, which may have braces */
};

/* Returns the cause and the remedy, or NULL. A backslash makes the character after it plain,
 * unless that is a control character of ASCII. */
const char *pattern_mistake(const char *text, enum pattern_syntax syntax);
/* Only its first step, for characters that cannot be seen or that look like a space. */
const char *pattern_invisible_mistake(const char *text);
/* The last space, comma, ; or | of one pattern that may be meant to separate two; else NULL. One in
 * braces does not count, nor that of "*.conf (copy)" or of RCS's "*,v". */
const char *pattern_last_separator(const char *pattern, enum pattern_syntax syntax);
