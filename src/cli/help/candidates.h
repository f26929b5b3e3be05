/* candidates.h: `coterie completion candidates -- LINE`, which the scripts of completion.c run with
 * the command line up to the cursor. The parser of arguments.h says what may come next. It prints:
 *
 *   what the shell adds itself: files, directories, programs, hosts or nothing
 *   the word at the cursor, without quotes
 *   WORD, a tab and a description, for each candidate that begins with that word
 *
 * No WORD needs quotes. Main thread only. */
#pragma once

#include "cli.h"

int candidates_print(struct cli *cli);
