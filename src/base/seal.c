/* seal.c: see seal.h. */
#include "base/seal.h"

#include <glib.h>
#include <nettle/siv-cmac.h>
#include <string.h>

static const uint8_t nonce[SIV_MIN_NONCE_SIZE];

struct seal_key {
        struct siv_cmac_aes128_ctx ctx;
};

struct seal_key *seal_key_new(const void *secret, size_t n, const char *purpose) {
        struct seal_key *k = NEW(struct seal_key);
        g_autoptr(GHmac) hmac = g_hmac_new(G_CHECKSUM_SHA256, secret, n);
        uint8_t key[SIV_CMAC_AES128_KEY_SIZE];
        gsize size = sizeof(key);

        g_hmac_update(hmac, (const guchar *)purpose, -1);
        g_hmac_get_digest(hmac, key, &size);
        siv_cmac_aes128_set_key(&k->ctx, key);
        return k;
}

void seal_bytes(struct seal_key *k, const void *head, size_t head_len, const void *p, size_t n,
                void *ret) {
        siv_cmac_aes128_encrypt_message(&k->ctx, sizeof(nonce), nonce, head_len, head,
                                        n + SEAL_OVERHEAD, ret, p);
}

bool seal_open_bytes(struct seal_key *k, const void *head, size_t head_len, const void *sealed,
                     size_t n, void *ret) {
        return siv_cmac_aes128_decrypt_message(&k->ctx, sizeof(nonce), nonce, head_len, head, n,
                                               ret, sealed);
}

char *seal_text(const void *secret, size_t n, const char *purpose, const char *text) {
        cleanup_free struct seal_key *k = seal_key_new(secret, n, purpose);
        g_autofree uint8_t *sealed = g_malloc(strlen(text) + SEAL_OVERHEAD);

        seal_bytes(k, "", 0, text, strlen(text), sealed);
        return g_base64_encode(sealed, strlen(text) + SEAL_OVERHEAD);
}

char *seal_open(const void *secret, size_t n, const char *purpose, const char *sealed) {
        cleanup_free struct seal_key *k = seal_key_new(secret, n, purpose);
        gsize size = 0;
        g_autofree uint8_t *bytes = g_base64_decode(sealed, &size);

        if (size < SEAL_OVERHEAD)
                return NULL;
        g_autofree char *text = g_malloc0(size - SEAL_OVERHEAD + 1);
        return seal_open_bytes(k, "", 0, bytes, size - SEAL_OVERHEAD, text) ? g_steal_pointer(&text)
                                                                            : NULL;
}
