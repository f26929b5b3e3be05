/* wear_advice.h: what the user should know about the figures of a watch, and what would lower
 * them. The caller owns the results. */
#pragma once

#include "wear_watch.h"

/* Both are arrays of objects with "name" and "text". */
json_t *wear_notes(const struct wear_result *r);
json_t *wear_advice(const struct cli *cli, const struct wear_result *r);
