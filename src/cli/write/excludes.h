/* excludes.h: the patterns of `coterie apply --exclude`, which are those of rsync(1).
 *
 * A pattern matches the last components of a path, or with a leading slash all of them. With a
 * trailing slash, it matches only directories. `*`, `?` and `[...]` stay within a name, and `**`
 * does not. Three stars after a directory's name match the directory too. Any thread. */
#pragma once

#include "cli.h"

#include <glib.h>

/* Returns the cause and the remedy if the pattern would not do what it seems to; else NULL. */
const char *excludes_mistake(const char *pattern);
/* Appends the patterns of a file for --exclude-from; g_free them. It has one per line, apart from
 * blank lines and those that begin with # or ;. The file "-" is standard input. All have passed
 * excludes_mistake. A problem names the file and the line, and nothing is appended then. */
struct cli_problem excludes_read_file(const char *file, GPtrArray *into);
/* The path is "a/b", below the top of the copy. The directories above it are not tried. */
bool excludes_match(const char *pattern, const char *path, bool is_directory);
