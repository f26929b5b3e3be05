/* pax.h (private to cli): parses the pax records that libarchive does not pass on unchanged.
 *
 * libarchive normalises Unicode in names, clamps ACL ids to INT_MAX and leaves xattr names
 * percent-encoded; no option turns that off. These functions do no I/O and keep no state. */
#pragma once

#include "base/acl.h"

#include <time.h>

/* Key and value end with a NUL and last for the call. The value may contain further NULs. */
typedef void (*pax_record_fn)(void *ctx, const char *key, const char *value, size_t len);
/* Calls fn for each record of the member whose headers start at data. Returns the member's
 * typeflag, or -EBADMSG. */
int pax_each_record(const uint8_t *data, size_t len, pax_record_fn fn, void *ctx);

/* The same for the records of the global headers among them. */
int pax_each_global(const uint8_t *data, size_t len, pax_record_fn fn, void *ctx);
/* Seconds with an optional sign and fraction. -EBADMSG. */
errint_t pax_parse_time(const char *text, struct timespec *ret);

/* Decodes, in place, the escapes that libarchive and GNU tar write in xattr names. */
void pax_decode_name(char *name);

/* Returns the id of a user or group; fallback is the archive's, or -1. -1 drops the ACL entry. */
typedef int64_t (*pax_lookup_fn)(void *ctx, bool group, const char *name, int64_t fallback);
/* Appends an ACL, given in the text form of acl(5), in the kernel's xattr format. -EBADMSG. */
errint_t pax_encode_acl(const char *text, pax_lookup_fn lookup, void *ctx, struct enc *out);
