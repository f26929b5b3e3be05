/* text.h: text that came from outside, made fit to be shown: what a terminal, a line or a reader of JSON would stumble over is escaped. Pure. */
#pragma once

#include "base/base.h"

/* Length of the unit at p (of left > 0 bytes): a character that can be shown as it is, alone or as a well-formed UTF-8 sequence (RFC 3629); 0: a
 * byte to be escaped: control characters, C1 controls, line separators, bidirectional overrides, what is no UTF-8. */
size_t text_unit(const uint8_t *p, size_t left);
bool text_is_printable(const void *p, size_t n);
/* Appends "\xNN" for each byte to be escaped, the rest as it is: the result is printable. It has no zero byte at its end. -E2BIG: longer than
 * max; *ret_len is what fits, and whole units. */
errint_t text_escape(const void *p, size_t n, char *out, size_t max, size_t *ret_len);
/* The text itself if it is printable; else escaped, between quotes. malloc'ed. */
char *text_shown(const char *s);

/* "1 backup", "2 backups". */
struct counted {
        char text[64];
};
struct counted counted(uint64_t n, const char *one, const char *several);
