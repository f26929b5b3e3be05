/* conf_crypto.c: see conf_crypto.h, and corosync.conf(5) for the keys. */
#include "conf_crypto.h"

#include "cli.h"
#include "config/conf_needs.h"

#include <glib.h>
#include <string.h>

/* `secauth: on` only changes the default of the other two keys. */
static bool is_on(const char *algorithm, const char *secauth) {
        if (algorithm[0] == '\0')
                return strcmp(secauth, "on") == 0;
        return strcmp(algorithm, "none") != 0;
}

/* A key that is absent is "". Only knet, the default transport, has any protection. */
static struct conf_crypto judge(const char *transport, const char *secauth, const char *cipher,
                                const char *hash) {
        if (transport[0] != '\0' && strcmp(transport, "knet") != 0)
                return (struct conf_crypto){0};
        return (struct conf_crypto){.encrypts = is_on(cipher, secauth),
                                    .authenticates = is_on(hash, secauth)};
}

struct conf_crypto conf_crypto_of(const struct conf *c) {
        g_autofree char *transport = conf_value(c, "totem", "transport", "");
        g_autofree char *secauth = conf_value(c, "totem", "secauth", "");
        g_autofree char *cipher = conf_value(c, "totem", "crypto_cipher", "");
        g_autofree char *hash = conf_value(c, "totem", "crypto_hash", "");

        return judge(transport, secauth, cipher, hash);
}

struct conf_crypto conf_crypto_running(const json_t *running) {
        return judge(cli_text(running, "totem.transport"), cli_text(running, "totem.secauth"),
                     cli_text(running, "totem.crypto_cipher"),
                     cli_text(running, "totem.crypto_hash"));
}
