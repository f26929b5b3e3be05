/* user_lease.c: see ctl/user_lease.h. */
#include "ctl/user_lease.h"

#include <glib.h>
#include <inttypes.h>
#include <string.h>

#define PREFIX "coterie.user."

char *user_lease_name(uint32_t uid, const char *path) {
        g_autofree char *escaped = g_uri_escape_string(path, "/", true); /* also : and % */

        return g_strdup_printf(PREFIX "%" PRIu32 "%s", uid, g_strdelimit(escaped, "/", ':'));
}

bool user_lease_is_of(const char *name, uint32_t uid) {
        g_autofree char *prefix = user_lease_name(uid, "/");

        return g_str_has_prefix(name, prefix);
}

char *user_lease_path(const char *name, uint32_t *ret_uid) {
        if (!g_str_has_prefix(name, PREFIX))
                return nullptr;
        const uint32_t uid = (uint32_t)g_ascii_strtoull(name + strlen(PREFIX), nullptr, 10);
        if (!user_lease_is_of(name, uid))
                return nullptr;
        g_autofree char *escaped = g_strdup(strchr(name, ':'));
        char *path = g_uri_unescape_string(g_strdelimit(escaped, ":", '/'), nullptr);
        if (path)
                *ret_uid = uid;
        return path;
}
