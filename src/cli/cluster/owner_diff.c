/* owner_diff.c: see owner_diff.h. */
#include "owner_diff.h"

#include "common/consent.h"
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

/* Names each file to which another account has rights on the machine, and returns their number. */
static size_t list_exposed(const struct cli *cli, json_t *owners, json_t *nodes, const char *name,
                           const char *mountpoint) {
        const json_t *file = NULL;
        const char *id = NULL;
        size_t n = 0;

        json_object_foreach(owners, id, file) {
                if (!cli_flag(file, "privileged") || !cli_text(json_object_get(nodes, name), id)[0])
                        continue;
                g_autofree char *text = owner_diff(owners, id, nodes, mountpoint, &(bool){false});
                if (!text)
                        continue;
                cleanup_free char *shown = cli_shown(text);
                (void)cli_fail(cli, 0, "%s", shown);
                n++;
        }
        return n;
}

int owner_diff_confirm(const struct cli *cli, struct remote *remote, const char *name,
                       const char *mountpoint) {
        const struct consent consent = {.option = "--force",
                                        .dry_run = arg_given(&cli->args, "--dry-run")};
        g_autoptr(GString) ids = g_string_new(NULL);
        json_auto_t *owners = NULL;
        const json_t *file = NULL;
        const char *id = NULL;

        if (arg_given(&cli->args, consent.option))
                return 0;
        int exit = cli_ask_json(cli, 1, (const char *const[]){"owners"}, &owners);
        json_object_foreach(owners, id, file) {
                g_string_append_printf(ids, "%s ", id);
        }
        if (exit != 0 || ids->len == 0)
                return exit;
        json_auto_t *reply =
                remote_ask(remote, json_pack("{ssss}", "request", "accounts", "ids", ids->str));
        if (!reply)
                return consent_ask(cli, consent, "the owners of files cannot be compared with %s",
                                   name);
        json_auto_t *nodes = json_pack("{sosO*}", "this node", accounts_look_up(ids->str, SIZE_MAX),
                                       name, json_object_get(reply, "accounts"));
        if (list_exposed(cli, owners, nodes, name, mountpoint) == 0)
                return 0;
        return consent_ask(cli, consent,
                           "other accounts would get access to files on %s; " OWNER_REMEDY, name);
}
