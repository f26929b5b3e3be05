/* rule_text.h: makes the text of a rule from the arguments or the file of `coterie rule add`. Every
 * node must read it alike, so it holds numeric ids, plain units and ASCII. Main thread only. */
#pragma once

#include "cli.h"

#include <glib.h>

/* Fills the empty `text`. Returns an exit status, after printing one line if it is not 0. */
int rule_text_from_arguments(const struct cli *cli, GString *text);
