/* scratch.h: the names of editors' swap files and of git's lock files. Files with such names get no
 * versions in the history. Backups such as FILE~ are not among them. Pure. */
#pragma once

#include "base/base.h"

bool scratch_is_swap(const char *name);
/* For an absolute path. The caller rules out directories, which are never scratch files. Nor is
 * #FILE#: a service's `include *` reads it, so a revert must be able to remove it. */
bool scratch_matches(const char *path);
/* The length of the edited file's name, which begins at *ret_start; 0 if this is no swap file. */
size_t scratch_edited_name(const char *name, size_t *ret_start);
