/* user_lease.c: see ctl/user_lease.h. */
#include "ctl/user_lease.h"

#include <glib.h>
#include <inttypes.h>

char *user_lease_name(uint32_t uid, const char *path) {
        g_autofree char *escaped = g_uri_escape_string(path, "/", true); /* also : and % */

        return g_strdup_printf("coterie.user.%" PRIu32 "%s", uid, g_strdelimit(escaped, "/", ':'));
}

bool user_lease_is_of(const char *name, uint32_t uid) {
        g_autofree char *prefix = user_lease_name(uid, "/");

        return g_str_has_prefix(name, prefix);
}
