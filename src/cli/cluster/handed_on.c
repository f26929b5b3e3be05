/* handed_on.c: see handed_on.h. */
#include "handed_on.h"

#include "base/text.h"

#include <grp.h>
#include <inttypes.h>
#include <string.h>

static uint64_t port_of(const json_t *status) {
        return cli_number(json_object_get(status, "cluster"), "direct_port");
}

/* This machine's name for a group that is given as a number; otherwise, or if it has none, "". */
static const char *name_of_number(const char *group) {
        guint64 gid = 0;

        if (!g_ascii_string_to_unsigned(group, 10, 0, GROUP_NONE - 1, &gid, nullptr))
                return "";
        const struct group *entry = getgrgid((gid_t)gid);
        return entry ? entry->gr_name : "";
}

void handed_on_offer(const json_t *status, json_t *request) {
        const char *group = cli_text(status, "control_group");

        (void)json_object_set_new(request, "direct_port",
                                  json_integer((json_int_t)port_of(status)));
        (void)json_object_set_new(request, "control_group", json_string(group));
        (void)json_object_set_new(request, "group_name", json_string(name_of_number(group)));
}

/* A file that names an unknown group fails `coteried --check-config`. And a number must not admit
 * the members of an unrelated group. */
static const char *group_problem(const char *group, const char *name_on_member) {
        uint64_t gid = 0;

        if (!text_is_printable(group, strlen(group)) || parse_group(group, &gid) < 0)
                return "it has no such group";
        if (strcmp(name_of_number(group), name_on_member) != 0)
                return "that number is not the same group there";
        return nullptr;
}

struct host_settings handed_on_take(const struct host *h, const json_t *request, json_t *reply) {
        const uint64_t port = cli_number(request, "direct_port");
        const char *group = cli_text(request, "control_group");
        const char *problem = nullptr;
        struct host_settings s = {};

        /* Nodes may have different ports. */
        if (!h->options.direct_port.set && port != 0 && port <= UINT16_MAX)
                s.direct_port = host_choose_port(cli_text(request, "conf"), (uint16_t)port);
        if (!h->options.control_group.set && group[0]) {
                problem = group_problem(group, cli_text(request, "group_name"));
                s.control_group = problem ? nullptr : group;
        }
        (void)json_object_set_new(reply, "settings",
                                  json_pack("{siss*ss*}", "direct_port", s.direct_port,
                                            "control_group", s.control_group, "group_problem",
                                            problem));
        return s;
}

static void report_port(const struct cli *cli, uint64_t offered, const json_t *settings,
                        const char *node, bool dry_run) {
        const uint64_t port = cli_number(settings, "direct_port");

        if (port == 0)
                return;
        if (dry_run)
                (void)cli_done(cli, "would set direct_port = %" PRIu64 " on %s", port, node);
        if (port != offered)
                (void)cli_fail(cli, 0,
                               "note that UDP port %" PRIu64 " is taken on %s, so its direct_port "
                               "is %" PRIu64 "; let the other nodes reach it there",
                               offered, node, port);
}

void handed_on_report(const struct cli *cli, const json_t *status, const json_t *reply,
                      const char *node, bool dry_run) {
        const json_t *settings = json_object_get(reply, "settings");
        cleanup_free char *group = cli_shown(cli_text(status, "control_group"));
        cleanup_free char *problem = cli_shown(cli_text(settings, "group_problem"));

        report_port(cli, port_of(status), settings, node, dry_run);
        if (cli_text(settings, "control_group")[0])
                (void)cli_done(cli, "%s control_group = %s on %s", dry_run ? "would set" : "set",
                               group, node);
        else if (group[0] && problem[0])
                (void)cli_fail(cli, 0,
                               "warning: control_group = %s is not passed on to %s: %s; to admit "
                               "a group there, set the option in its coterie.conf, and run "
                               "`systemctl reload coterie`",
                               group, node, problem);
}
