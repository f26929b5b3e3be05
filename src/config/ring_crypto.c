/* ring_crypto.c: see ring_crypto.h, and corosync.conf(5) for the keys. */
#include "config/ring_crypto.h"

#include "base/child.h"
#include "base/program.h"
#include "config/conf_needs.h"

#include <glib.h>
#include <string.h>

constexpr uint64_t VERSION_TIMEOUT_MS = 10000;

static bool is_set(const char *value) {
        return value && value[0] != '\0';
}

/* No key of the running corosync shows this. */
static bool corosync_enforces_encryption(void) {
        g_autofree char *path = program_find("corosync");
        char version[1024] = "";
        int status = -1;
        const struct child c = {.argv = CHILD_ARGV(path, "-v"),
                                .fds = {CHILD_NULL},
                                .isolated = true,
                                .timeout_ms = VERSION_TIMEOUT_MS,
                                .output = version,
                                .output_size = sizeof(version)};

        return path && child_run(&c, &status) == 0 && strstr(version, " enforce_encryption");
}

/* Of crypto_cipher and crypto_hash. */
static bool is_on_by_default(const struct ring_crypto_keys *keys) {
        if (is_set(keys->secauth))
                return strcmp(keys->secauth, "on") == 0;
        return corosync_enforces_encryption();
}

static bool is_on(const char *algorithm, bool by_default) {
        return is_set(algorithm) ? strcmp(algorithm, "none") != 0 : by_default;
}

/* Only knet, the default transport, has any protection. */
struct ring_crypto ring_crypto_of(const struct ring_crypto_keys *keys) {
        if (is_set(keys->transport) && strcmp(keys->transport, "knet") != 0)
                return (struct ring_crypto){};
        const bool names_both = is_set(keys->crypto_cipher) && is_set(keys->crypto_hash);
        const bool by_default = !names_both && is_on_by_default(keys);
        return (struct ring_crypto){.encrypts = is_on(keys->crypto_cipher, by_default),
                                    .authenticates = is_on(keys->crypto_hash, by_default)};
}

struct ring_crypto ring_crypto_of_conf(const struct conf *c) {
        g_autofree char *transport = conf_value(c, "totem", "transport", nullptr);
        g_autofree char *secauth = conf_value(c, "totem", "secauth", nullptr);
        g_autofree char *cipher = conf_value(c, "totem", "crypto_cipher", nullptr);
        g_autofree char *hash = conf_value(c, "totem", "crypto_hash", nullptr);

        return ring_crypto_of(&(struct ring_crypto_keys){transport, secauth, cipher, hash});
}
