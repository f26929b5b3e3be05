/* chmod.h: the value of --chmod, which is that of rsync(1): clauses with commas between them. Each
 * is an octal mode, or one like chmod(1)'s "go-w". After D it applies only to directories, and
 * after F only to the rest. A clause that names nobody means all, whatever the umask is. Pure. */
#pragma once

#include "base/base.h"

#define CHMOD_SYNTAX "clauses as in rsync, such as D755,F644 or go-w,a+rX"

/* Applies the text to a mode with its type. -EINVAL for a wrong text, whatever the mode is. */
errint_t chmod_apply(const char *text, uint32_t mode, uint32_t *ret);
