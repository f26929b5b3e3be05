/* program.h: runs system tools, without a shell. Any thread; the calls block. */
#pragma once

/* Looks in PATH, then in the sbin directories. Returns NULL or a path, which the caller frees. */
char *program_find(const char *name);
/* Runs argv with `input` (or nothing) on its standard input. Returns NULL if it exits with 0;
 * otherwise what it printed, or why it could not be run. The caller frees that. */
char *program_run(const char *const *argv, const char *input);
/* Makes one line of such a text, in place, and returns it. */
char *program_one_line(char *output);
