/* typed_line.h: splits the beginning of a shell command into words. It removes quotes, and expands
 * and runs nothing. No I/O; any thread. */
#pragma once

#include <glib.h>

struct typed_line {
        char **words;   /* the finished ones, without redirections; ended by NULL */
        char *current;  /* the one at the cursor; may be empty */
        bool redirects; /* that one is the file of a redirection */
};

struct typed_line typed_line_split(const char *line);
void typed_line_done(struct typed_line *l);
