/* convert.h: builds a Coterie state from the rows of a pmxcfs database. The same rows always give
 * the same state. */
#pragma once

#include "rows.h"

#include "core/state.h"

/* rows: as rows_read gives them, without problems. *ret is always initialized, and complete only
 * if no problem was reported. with_rule: the tree keeps the rule that gave it its modes. */
void convert_rows(GPtrArray *rows, uint64_t version, bool with_rule, struct problems *problems,
                  struct state *ret);
