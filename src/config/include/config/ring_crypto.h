/* ring_crypto.h: how corosync protects its traffic. Any thread; the calls may run `corosync -v`,
 * since the default depends on how corosync was built. */
#pragma once

#include "config/corosync_conf.h"

/* The values of these keys of the section totem; NULL or "" for one that is absent. */
struct ring_crypto_keys {
        const char *transport, *secauth, *crypto_cipher, *crypto_hash;
};

struct ring_crypto {
        bool encrypts, authenticates;
};

struct ring_crypto ring_crypto_of(const struct ring_crypto_keys *keys);
struct ring_crypto ring_crypto_of_conf(const struct conf *c);
