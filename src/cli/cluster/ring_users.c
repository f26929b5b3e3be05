/* ring_users.c: see ring_users.h. */
#include "ring_users.h"

#include "common/consent.h"
#include "common/profile_host.h"
#include "running_conf.h"

#include <glib.h>
#include <string.h>

bool ring_is_foreign(void) {
        return g_file_test(RING_IS_FOREIGN, G_FILE_TEST_EXISTS);
}

static bool has_member(const json_t *processes, const json_t *status) {
        for (size_t i = 0; i < json_array_size(processes); i++) {
                const json_t *p = json_array_get(processes, i);
                const json_t *m =
                        cli_node(json_object_get(status, "members"), cli_number(p, "node"));
                if (m && cli_number(m, "pid") == cli_number(p, "pid"))
                        return true;
        }
        return false;
}

char *ring_users(const json_t *status, const char *own_group) {
        json_auto_t *groups = running_groups_read();
        GString *list = g_string_new(NULL);
        const char *name = NULL;
        json_t *processes = NULL;

        if (!groups && cli_flag(json_object_get(status, "cluster"), "connected"))
                g_string_append(list, "unknown, because corosync does not answer");
        json_object_foreach(groups, name, processes) {
                cleanup_free char *shown = cli_shown(name);
                if (g_strcmp0(name, own_group) != 0 && !has_member(processes, status))
                        g_string_append_printf(list, "%s%s", list->len > 0 ? ", " : "", shown);
        }
        if (list->len == 0 && ring_is_foreign())
                g_string_append(list, "none just now, but " RING_IS_FOREIGN " exists");
        return g_string_free(list, list->len == 0);
}

uint64_t ring_users_other_node(const char *group) {
        json_auto_t *groups = running_groups_read();
        json_auto_t *running = running_conf_read();
        const json_t *processes = json_object_get(groups, group);

        for (size_t i = 0; i < json_array_size(processes); i++)
                if (cli_number(json_array_get(processes, i), "node") != running_own_node(running))
                        return cli_number(json_array_get(processes, i), "node");
        return 0;
}

int ring_users_confirm(const struct cli *cli, const json_t *status, const char *own_group,
                       const char *harm) {
        g_autofree char *users = ring_users(status, own_group);

        if (!users)
                return 0;
        const struct consent consent = {.option = "--yes",
                                        .dry_run = arg_given(&cli->args, "--dry-run")};
        return consent_ask(cli, consent, "other programs use corosync (process groups: %s). %s",
                           users, harm);
}

int ring_users_check_reach(const struct cli *cli, const struct where *w, const struct conf *c) {
        g_autofree char *users = ring_users(w->status, NULL);

        for (size_t i = 0; users && i < c->n; i++)
                if (!where_member(w, c->nodes[i].id) && where_in_ring(w, c->nodes[i].id))
                        return cli_fail(cli, CTL_FAILED,
                                        "node %u is in the ring without coteried and would keep "
                                        "its old corosync.conf, and other programs use corosync "
                                        "(process groups: %s); start %s there, or make the "
                                        "change with their tool, such as pcs; nothing was changed",
                                        c->nodes[i].id, users, remedies_for(cli->run_dir)->daemon);
        return 0;
}
