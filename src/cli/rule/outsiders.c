/* outsiders.c: see outsiders.h. */
#include "outsiders.h"

#include "config/options.h"

#include <glib.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>

#define OWNER "owner="

static bool is_outsider(uid_t uid, gid_t control_group) {
        const struct passwd *user = getpwuid(uid);
        cleanup_free gid_t *groups = xcalloc(NGROUPS_MAX, sizeof(gid_t));
        int n = NGROUPS_MAX;

        if (!user || getgrouplist(user->pw_name, user->pw_gid, groups, &n) < 0)
                return false;
        for (int i = 0; i < n; i++)
                if (groups[i] == control_group)
                        return false;
        return true;
}

static void add_outsiders(const char *text, gid_t control_group, GString *list) {
        g_auto(GStrv) words = g_strsplit_set(text, " \t\n", -1);

        for (char **word = words; *word; word++) {
                if (!g_str_has_prefix(*word, OWNER))
                        continue;
                const uid_t uid = (uid_t)g_ascii_strtoull(*word + strlen(OWNER), nullptr, 10);
                if (uid != 0 && is_outsider(uid, control_group))
                        g_string_append_printf(list, ",%u", uid);
        }
}

static uint64_t ask_control_group(const struct cli *cli) {
        json_auto_t *status =
                cli_ask_quietly(cli, cli->timeout_ms, 1, (const char *const[]){"status"});
        uint64_t group = GROUP_NONE;

        if (parse_group(cli_text(status, "control_group"), &group) < 0)
                return GROUP_NONE;
        return group;
}

bool outsiders_include(const struct cli *cli, uint32_t uid) {
        const uint64_t group = ask_control_group(cli);

        return group == GROUP_NONE || is_outsider(uid, (gid_t)group);
}

char *outsiders_word(const struct cli *cli, const char *new_rule) {
        g_autoptr(GString) list = g_string_new(nullptr);
        const uint64_t group = ask_control_group(cli);

        if (group == GROUP_NONE)
                return nullptr;
        json_auto_t *rules =
                cli_ask_quietly(cli, cli->timeout_ms, 2, (const char *const[]){"rule", "list"});
        for (size_t i = 0; i < json_array_size(rules); i++) {
                const json_t *lines = json_object_get(json_array_get(rules, i), "lines");
                for (size_t k = 0; k < json_array_size(lines); k++)
                        add_outsiders(json_string_value(json_array_get(lines, k)), (gid_t)group,
                                      list);
        }
        add_outsiders(new_rule, (gid_t)group, list);
        return list->len > 0 ? g_strconcat("outsiders=", list->str + 1, nullptr) : nullptr;
}
