/* copy.h: checks a copy of the pmxcfs profile's config.db, by loading it as a start does
 * (src/profile/start/placed.h). Old versions of files are not restored, so they are not checked. */
#pragma once

#include "cli.h"
#include "store/store.h"

/* `fd` is from whole_open_copy or source_unpack. The rest is as for store_check. */
errint_t copy_check(const struct cli *cli, const char *path, int fd,
                    void (*fault)(void *ctx, const char *line), void *ctx,
                    struct store_check_result *ret);
