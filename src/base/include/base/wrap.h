/* wrap.h: breaks text into lines, for help and tables. */
#pragma once

#include <stddef.h>

#define HELP_WIDTH 100u

/* Columns that the first n bytes of UTF-8 text take. */
size_t wrap_columns(const char *text, size_t n);

/* Breaks one line of text, which starts at column `indent`, at spaces, so that it ends by column
 * `width`; the following lines are indented to `indent`. A word that is too long is left whole.
 * The result is malloc'ed and has no final newline. */
char *wrap_text(const char *text, size_t indent, size_t width);
