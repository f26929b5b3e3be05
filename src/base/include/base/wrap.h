/* wrap.h: breaks text into lines, for help and tables. */
#pragma once

#include <stddef.h>

/* The width of the terminal behind `fd`; 0 if there is none. */
size_t wrap_terminal_width(int fd);
size_t wrap_help_width(int fd); /* the same, but 100 for a file or pipe */

/* Columns that the first n bytes of UTF-8 text take. */
size_t wrap_columns(const char *text, size_t n);

/* Breaks one line of text, which starts at column `indent`, at spaces, so that it ends by column
 * `width`; the following lines are indented to `indent`. A word that is too long is left whole,
 * and so is a `command in backticks`. The result is malloc'ed and has no final newline. */
char *wrap_text(const char *text, size_t indent, size_t width);

/* `head`, and beside it `text`, wrapped under itself. The text goes below the head if that leaves
 * too little room. The result is as for wrap_text. */
char *wrap_beside(const char *head, const char *text, size_t width);

/* A shell command that is indented by two columns, broken with backslashes and never inside quotes.
 * The result is as for wrap_text, and includes the indentation. */
char *wrap_command(const char *command, size_t width);
