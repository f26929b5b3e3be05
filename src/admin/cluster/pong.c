/* pong.c: the daemon's answer to the pings of `coterie doctor` (ctl/ping.h). */
#include "admin/nodekeys.h"

#include "core/nodestatus.h"
#include "ctl/ping.h"

#include <glib.h>
#include <string.h>

static_assert(FS_MEMBERS_MAX * (PING_VALUE_LEN + 1) <= NODESTATUS_VALUE_MAX, "all pings fit");

void pong_answer(struct nodekeys *nodekeys) {
        struct fs_member members[FS_MEMBERS_MAX];
        size_t n = nodekeys_members(nodekeys, members);
        g_autoptr(GString) pong = g_string_new(NULL);
        g_autofree char *published = nodekeys_value(nodekeys, nodekeys_self(nodekeys), PONG_KEY);

        for (size_t i = 0; i < n; i++) {
                g_autofree char *ping = nodekeys_value(nodekeys, members[i].node, PING_KEY);
                if (!members[i].self && strlen(ping) == PING_VALUE_LEN)
                        g_string_append_printf(pong, "%s%s", pong->len > 0 ? " " : "", ping);
        }
        if (strcmp(pong->str, published) != 0) /* fails only if the node has no room for a key */
                (void)nodekeys_set(nodekeys, PONG_KEY, pong->len > 0 ? pong->str : NULL, pong->len);
}
