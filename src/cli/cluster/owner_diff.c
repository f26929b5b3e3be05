/* owner_diff.c: see owner_diff.h. */
#include "owner_diff.h"

#include "ctl/accounts.h"

#include <glib.h>

char *owner_diff(const json_t *owners, const char *id, json_t *nodes, const char *mountpoint,
                 bool *ret_exposed) {
        g_autoptr(GHashTable) distinct = g_hash_table_new(g_str_hash, g_str_equal);
        g_autoptr(GString) list = g_string_new(NULL);
        const json_t *file = json_object_get(owners, id);
        const json_t *names = NULL;
        const char *node = NULL;

        json_object_foreach(nodes, node, names) {
                const char *name = json_string_value(json_object_get(names, id));
                if (!name)
                        continue;
                (void)g_hash_table_add(distinct, (void *)(uintptr_t)name);
                g_string_append_printf(list, "%s%s on %s", list->len > 0 ? ", " : "",
                                       name[0] ? name : "not in use", node);
        }
        if (g_hash_table_size(distinct) < 2)
                return NULL;
        (void)g_hash_table_remove(distinct, "");
        *ret_exposed = g_hash_table_size(distinct) > 1 && cli_flag(file, "privileged");
        return g_strdup_printf("%s%s belongs to %cid %s, which is %s", mountpoint,
                               cli_text(file, "path"), id[0], id + 1, list->str);
}

void owner_diff_warn(struct cli *cli, struct remote *remote, const char *name,
                     const char *mountpoint) {
        json_auto_t *owners =
                cli_ask_quietly(cli, cli->timeout_ms, 1, (const char *const[]){"owners"});
        g_autoptr(GString) ids = g_string_new(NULL);
        g_autofree char *error = NULL;
        const json_t *file = NULL;
        const char *id = NULL;
        bool differ = false;

        json_object_foreach(owners, id, file) {
                g_string_append_printf(ids, "%s ", id);
        }
        if (ids->len == 0)
                return;
        cli->error = &error;
        json_auto_t *reply =
                remote_ask(remote, json_pack("{ssss}", "request", "accounts", "ids", ids->str));
        cli->error = NULL;
        if (error)
                (void)cli_fail(cli, 0, "warning: cannot compare the owners of files: %s", error);
        json_auto_t *nodes = json_pack("{sosO*}", "this node", accounts_look_up(ids->str, SIZE_MAX),
                                       name, json_object_get(reply, "accounts"));
        json_object_foreach(owners, id, file) {
                g_autofree char *text = owner_diff(owners, id, nodes, mountpoint, &(bool){false});
                cleanup_free char *shown = text ? cli_shown(text) : NULL;
                if (shown)
                        (void)cli_fail(cli, 0, "warning: %s", shown);
                differ = differ || shown;
        }
        if (differ)
                (void)cli_fail(cli, 0, OWNER_REMEDY);
}
