/* check.h (private to cli): the store's own check, with its steps shown. */
#pragma once

#include "cli.h"
#include "store/store.h"

errint_t check_database(const struct cli *cli, const char *path, void (*fault)(void *ctx, const char *line), void *ctx,
                        struct store_check_result *ret); /* as store_check */
