/* conf_crypto.h: how a configuration of corosync protects its traffic. Private to the command. */
#pragma once

#include "config/corosync_conf.h"

#include <jansson.h>

struct conf_crypto {
        bool encrypts, authenticates;
};
struct conf_crypto conf_crypto_of(const struct conf *c);
struct conf_crypto conf_crypto_running(const json_t *running); /* see running_conf.h */
