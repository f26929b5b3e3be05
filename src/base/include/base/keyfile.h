/* keyfile.h: files of `name = value` lines, as people write them and their editors save them: lines end with LF, CR LF or CR, a byte order mark may
 * stand in front, blanks may be those that web pages and other scripts have, a value may stand between quotes. What can be meant in two ways is
 * refused. One thread. */
#pragma once

#include "base/base.h"

#include <stdio.h>

#define KEYFILE_LINE   4352u /* bytes, with the zero at the end */
#define KEYFILE_LINES  10000u
#define KEYFILE_REASON 256u

struct keyfile {
        FILE *f;       /* the caller's */
        unsigned line; /* that was read last; from 1 */
        bool ended;    /* no text: nothing behind it is read */
        char text[KEYFILE_LINE];
        const char *comment; /* the rest of that line if it begins with '#'; else NULL */
};
static inline void keyfile_begin(struct keyfile *k, FILE *f) {
        k->f = f;
        k->line = 0;
        k->ended = false;
}
/* The next assignment, in k->text; *ret_name NULL: there is none any more, or the stream has failed (ferror(3)). -EINVAL, with one line in reason:
 * k->line holds none; one may go on behind it. */
errint_t keyfile_next(struct keyfile *k, const char **ret_name, const char **ret_value, char reason[KEYFILE_REASON]);
/* The same for one line, until k->ended; *ret_name NULL: it is blank or a comment. The stream then stands at the start of the next. */
errint_t keyfile_line(struct keyfile *k, const char **ret_name, const char **ret_value, char reason[KEYFILE_REASON]);
errint_t keyfile_bool(const char *text, bool *ret); /* yes no true false on off 1 0, in any case; -EINVAL */
