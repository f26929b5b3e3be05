/* wear.h: what `status` shares with `wear`. */
#pragma once

#include "cli.h"

/* The daily figures of a status report, for people; NULL if they are too young. g_free it. */
char *wear_mean_text(const json_t *status);
