/* doctor_conf.c: are the running, the installed and the newest corosync.conf the same? corosync
 * exits when it joins nodes that have a higher config_version. */
#include "cluster/conf_files.h"
#include "cluster/conf_keys.h"
#include "cluster/running_conf.h"
#include "common/command_line.h"
#include "common/profile_host.h"
#include "config/options.h"
#include "doctor.h"

#include <glib.h>
#include <inttypes.h>
#include <string.h>
#include <sys/xattr.h>

static char *urgent_remedy(const struct doctor *d) {
        return g_strdup_printf("%s before corosync restarts",
                               remedies_for(d->cli->run_dir)->apply_conf);
}

static bool has_installed(const char *copy, uint64_t node) {
        g_autofree char *mark = g_strdup_printf(CONF_MARK "%" PRIu64, node);

        return lgetxattr(copy, mark, NULL, 0) >= 0;
}

/* Returns whether the installed file is the one that the tree's copy at `path` records. */
static bool check_copy(struct doctor *d, const char *path) {
        char reason[RESOLVE_WHY];
        const char *doubt = NULL;
        CLEANUP(conf_file_freep) struct conf_file *shared = conf_shared_read(path, &doubt, reason);
        g_autofree char *apply = urgent_remedy(d);

        if (shared && strcmp(shared->text, d->text) == 0)
                return true;
        const char *fault = cli_text(d->status, "corosync_conf_fault");
        if (!doubt && json_object_get(d->status, "corosync_conf_fault"))
                found(d, LEVEL_ADVICE, "corosync", remedies_for(d->cli->run_dir)->apply_conf, "%s",
                      fault);
        else if (doubt)
                found(d, LEVEL_ADVICE, "corosync",
                      "remove it, or replace it with `coterie cluster conf put FILE`",
                      "%s is not trusted: %s", path, doubt);
        else if (shared && shared->conf.version > d->conf.version)
                found(d, LEVEL_ADVICE, "corosync", apply,
                      "%s has version %" PRIu64 ", but the tree's copy has %" PRIu64, d->corosync,
                      d->conf.version, shared->conf.version);
        else if (shared && shared->conf.version == d->conf.version)
                found(d, LEVEL_ADVICE, "corosync", remedies_for(d->cli->run_dir)->choose_conf,
                      "%s differs from %s, but has the same config_version", d->corosync, path);
        return false;
}

static void check_members_versions(struct doctor *d, const json_t *running) {
        const json_t *members = json_object_get(d->status, "members");
        const uint64_t own = running_conf_version(running);
        g_autofree char *apply = urgent_remedy(d);

        g_autofree char *change =
                own < d->conf.version ? conf_keys_failing_reload(running, &d->conf) : NULL;
        if (change)
                found(d, LEVEL_ADVICE, "corosync",
                      "restart corosync on all nodes, which interrupts the cluster, or take the "
                      "change back with a higher config_version",
                      "%s changes %s, which corosync cannot reload", d->corosync, change);
        else if (own != d->conf.version)
                found(d, LEVEL_ADVICE, "corosync",
                      own > d->conf.version ? apply : remedies_for(d->cli->run_dir)->apply_conf,
                      "%s has config_version %" PRIu64 ", but corosync runs %" PRIu64, d->corosync,
                      d->conf.version, own);
        for (size_t i = 0; i < json_array_size(members); i++) {
                const json_t *m = json_array_get(members, i);
                uint64_t theirs = 0;
                if (running_conf_version_of(running, cli_number(m, "node"), &theirs) &&
                    theirs != own && cli_number(m, "node") != cli_number(cluster_of(d), "node"))
                        found(d, LEVEL_ADVICE, "corosync", apply,
                              "node %" PRIu64 " (%s) runs config_version %" PRIu64
                              ", and this node %" PRIu64,
                              cli_number(m, "node"), cli_text(m, "name"), theirs, own);
        }
}

/* copy: NULL, or the tree's copy, if its marks say who has installed the present file. */
static void check_absent(struct doctor *d, const json_t *running, const char *copy) {
        const json_t *offline = json_object_get(d->status, "offline");
        const uint64_t own = running_conf_version(running);

        for (size_t i = 0; i < json_array_size(offline); i++) {
                const json_t *m = json_array_get(offline, i);
                const uint64_t id = cli_number(m, "node");
                g_autofree char *number = g_strdup_printf("%" PRIu64, id);
                const struct conf_node *node = conf_node_by(&d->conf, number);
                uint64_t theirs = 0;
                const bool outdated = running_conf_version_of(running, id, &theirs)
                                              ? theirs < own
                                              : copy && !has_installed(copy, id);
                if (!node || !outdated)
                        continue;
                g_autofree char *address = conf_span_text(&d->conf, node->address[0]);
                const bool plain = g_hostname_is_ip_address(address) || conf_name_is_plain(address);
                const char *host = plain && address[0] != '-' ? address : "HOST";
                g_autofree char *file = shell_word(d->corosync);
                g_autofree char *remedy = g_strdup_printf("`ssh %s 'cat >" COROSYNC_CONF
                                                          " && systemctl restart corosync' <%s`",
                                                          host, file);
                found(d, LEVEL_ADVICE, "corosync", remedy,
                      "node %" PRIu64 " (%s) has missed config_version %" PRIu64
                      " of corosync.conf, and cannot join without it",
                      id, cli_text(m, "name"), own);
        }
}

void check_conf_versions(struct doctor *d) {
        g_autofree char *copy = g_strconcat(d->mountpoint, "/corosync.conf", NULL);
        /* Elsewhere the mount may keep us waiting. */
        const bool recorded = cli_flag(d->status, "primary") && check_copy(d, copy) &&
                              has_installed(copy, cli_number(cluster_of(d), "node"));

        if (!cli_flag(cluster_of(d), "connected") || cli_flag(d->status, "stalled"))
                return;
        json_auto_t *running = running_conf_read();
        if (!running)
                return; /* check_ring says why */
        check_members_versions(d, running);
        check_absent(d, running, recorded ? copy : NULL);
}
