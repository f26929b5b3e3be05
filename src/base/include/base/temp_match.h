/* temp_match.h: which names the setting temp_names covers. Any thread. */
#pragma once

#include "base/base.h"

#define TEMP_NAMES_COMMON "common"

/* list: valid by core/temp_names.h. program: who creates the name, as in struct op_caller. */
bool temp_match(const char *list, const char *name, const char *program);
