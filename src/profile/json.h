/* json.h: appends pieces of JSON to an encoder. Replies list up to 10,000 guests and are laid out
 * as pmxcfs's are, so they are written directly instead of through a document. Pure. */
#pragma once

#include "base/codec.h"

static inline void json_raw(struct enc *e, const char *text) {
        enc_raw(e, text, strlen(text));
}
static inline void json_number(struct enc *e, const char *prefix, uint64_t n) {
        json_raw(e, prefix);
        enc_decimal(e, n);
}
/* In quotes. A byte that is not part of valid UTF-8 is taken as Latin-1. */
void json_bytes(struct enc *e, const char *p, size_t n);
void json_text(struct enc *e, const char *text);
/* In quotes and in ASCII, as the cluster log shows text: a control character becomes #NNN, and a
 * byte that is not part of valid UTF-8 a question mark. Proxmox VE sends other characters as
 * \uXXXX, and such an escape is passed on if it is valid in JSON. */
void json_log_text(struct enc *e, const char *text);
