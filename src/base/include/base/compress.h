/* compress.h: zstd behind one door. Pure (zstd is deterministic for a given library; the compressed form is made once, by the
 * origin, and never compared), thread-safe: contexts are lent to who calls. */
#pragma once

#include "base/base.h"

enum content_form { FORM_RAW = 0, FORM_ZSTD = 1 };

/* Compresses n bytes; *ret is malloc'ed. -ENODATA: does not shrink by at least n/16 (store it raw), or, from 64 KiB on, samples of it do
 * not shrink, or, up to 4 KiB, it looks random. -ENOMEM. */
errint_t compress_zstd(const void *p, size_t n, uint8_t **ret, size_t *ret_len);
/* Fills exactly raw_len bytes of out. -EBADMSG: not such a frame, or another length; an n or raw_len of 0 is that, too. -ENOMEM.
 * Never reads or writes out of bounds. */
errint_t decompress_zstd(const void *p, size_t n, void *out, size_t raw_len);

/* Bytes that both sides know. What repeats them costs almost nothing. */
struct zstd_prefix {
        const void *p;
        size_t n;
};
/* Compresses into `out`, with a checksum of the raw bytes. -ENODATA: the result would exceed `room`. -ENOMEM. */
errint_t compress_zstd_after(struct zstd_prefix prefix, const void *p, size_t n, void *out, size_t room, size_t *ret_len);
/* The same without a prefix or a checksum, at a level that takes several times longer. */
errint_t compress_zstd_tightly(const void *p, size_t n, void *out, size_t room, size_t *ret_len);
/* As decompress_zstd. Another prefix gives -EBADMSG, if it would change the result. */
errint_t decompress_zstd_after(struct zstd_prefix prefix, const void *p, size_t n, void *out, size_t raw_len);
