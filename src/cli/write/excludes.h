/* excludes.h: the patterns of `coterie apply --exclude`, which are those of rsync(1).
 *
 * A pattern matches the last components of a path, or with a leading slash all of them. With a
 * trailing slash, it matches only directories. `*`, `?` and `[...]` stay within a name, and `**`
 * does not. Three stars after a directory's name match the directory too. Pure, any thread. */
#pragma once

#include "base/base.h"

/* Returns the cause and the remedy if the pattern would not do what it seems to; else NULL. */
const char *excludes_mistake(const char *pattern);
/* The path is "a/b", below the top of the copy. The directories above it are not tried. */
bool excludes_match(const char *pattern, const char *path, bool is_directory);
