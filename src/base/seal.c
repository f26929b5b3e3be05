/* seal.c: see seal.h. */
#include "base/seal.h"

#include <glib.h>
#include <nettle/siv-cmac.h>
#include <string.h>

static const uint8_t nonce[SIV_MIN_NONCE_SIZE];

static void set_key(struct siv_cmac_aes128_ctx *ctx, const void *secret, size_t n,
                    const char *purpose) {
        g_autoptr(GHmac) hmac = g_hmac_new(G_CHECKSUM_SHA256, secret, n);
        uint8_t key[SIV_CMAC_AES128_KEY_SIZE];
        gsize size = sizeof(key);

        g_hmac_update(hmac, (const guchar *)purpose, -1);
        g_hmac_get_digest(hmac, key, &size);
        siv_cmac_aes128_set_key(ctx, key);
}

char *seal_text(const void *secret, size_t n, const char *purpose, const char *text) {
        const size_t size = strlen(text) + SIV_DIGEST_SIZE;
        g_autofree uint8_t *sealed = g_malloc(size);
        struct siv_cmac_aes128_ctx ctx;

        set_key(&ctx, secret, n, purpose);
        siv_cmac_aes128_encrypt_message(&ctx, sizeof(nonce), nonce, 0, nonce, size, sealed,
                                        (const uint8_t *)text);
        return g_base64_encode(sealed, size);
}

char *seal_open(const void *secret, size_t n, const char *purpose, const char *sealed) {
        gsize size = 0;
        g_autofree uint8_t *bytes = g_base64_decode(sealed, &size);
        struct siv_cmac_aes128_ctx ctx;

        if (size < SIV_DIGEST_SIZE)
                return NULL;
        g_autofree char *text = g_malloc0(size - SIV_DIGEST_SIZE + 1);
        set_key(&ctx, secret, n, purpose);
        return siv_cmac_aes128_decrypt_message(&ctx, sizeof(nonce), nonce, 0, nonce,
                                               size - SIV_DIGEST_SIZE, (uint8_t *)text, bytes)
                       ? g_steal_pointer(&text)
                       : NULL;
}
