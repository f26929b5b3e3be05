/* seal.h: encrypts a short text for those who know a secret. Wraps Nettle's AES-SIV (RFC 5297), so
 * equal texts give equal results, and a wrong secret is noticed. Pure, any thread. */
#pragma once

#include "base/base.h"

/* `purpose` keeps the key apart from all other uses of the secret. The result is Base64. */
char *seal_text(const void *secret, size_t n, const char *purpose, const char *text); /* g_free */
/* NULL if it was sealed with another secret or purpose, or was changed. */
char *seal_open(const void *secret, size_t n, const char *purpose, const char *sealed);

/* The same for `n` bytes, which grow by SEAL_OVERHEAD. `head` is authenticated, but not included.
 * A key is freed with free(), and threads can share it. */
#define SEAL_OVERHEAD 16u
struct seal_key *seal_key_new(const void *secret, size_t n, const char *purpose);
void seal_bytes(struct seal_key *k, const void *head, size_t head_len, const void *p, size_t n,
                void *ret);
bool seal_open_bytes(struct seal_key *k, const void *head, size_t head_len, const void *sealed,
                     size_t n, void *ret);
