/* owner_diff.c: see owner_diff.h. */
#include "owner_diff.h"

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
