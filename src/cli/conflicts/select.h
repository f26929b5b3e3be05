/* select.h: finds the records that ids and paths on the command line mean. Main thread only. */
#pragma once

#include "print.h"

struct conflict_selection {
        char **words; /* ids and paths; none: every record */
        size_t n;
        const char *mount; /* a path may begin with it */
        bool kept;         /* paths and "every" mean kept records instead of open ones */
        bool subtrees;     /* a path also means what is below it */
        bool implied;      /* the id of a version 1 record also means the records it implies */
        bool newest;       /* of the kept records of a path, only the newest */
        bool optional;     /* a word that matches nothing is no error */
};

/* All rows, pointing into the arguments. `foldings` may be NULL. */
GPtrArray *rows_new(const struct conflict_dir *dir, const GPtrArray *foldings);
/* Appends the selected rows to `found`. Prints the error and returns the exit code. */
int rows_select(const struct cli *cli, const GPtrArray *rows, const struct conflict_selection *s,
                GPtrArray *found);
