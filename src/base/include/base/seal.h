/* seal.h: encrypts a short text for those who know a secret. Wraps Nettle's AES-SIV (RFC 5297), so
 * equal texts give equal results, and a wrong secret is noticed. Pure, any thread. */
#pragma once

#include "base/base.h"

/* `purpose` keeps the key apart from all other uses of the secret. The result is Base64. */
char *seal_text(const void *secret, size_t n, const char *purpose, const char *text); /* g_free */
/* NULL if it was sealed with another secret or purpose, or was changed. */
char *seal_open(const void *secret, size_t n, const char *purpose, const char *sealed);
