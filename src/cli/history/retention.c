/* retention.c: see retention.h. */
#include "retention.h"

#include "config/settings_units.h"

#include <glib.h>

/* With the unit spelled out, since 6M is six minutes. */
static char *value_text(const struct setting_info *info, uint64_t value) {
        static const struct {
                uint64_t seconds;
                const char *name;
        } units[] = {{86400, "day"}, {3600, "hour"}, {60, "minute"}, {1, "second"}};
        char bytes[32];

        for (size_t i = 0; i < ARRAY_LEN(units) && strcmp(info->unit, "seconds") == 0; i++)
                if (value % units[i].seconds == 0)
                        return g_strdup_printf("%ju %s%s", (uintmax_t)(value / units[i].seconds),
                                               units[i].name, value == units[i].seconds ? "" : "s");
        if (info->max == 1)
                return g_strdup(value ? "on" : "off");
        cli_bytes(value, bytes, sizeof(bytes));
        return info->unit[0] ? g_strdup(bytes) : g_strdup_printf("%ju", (uintmax_t)value);
}

int retention_confirm(const struct cli *cli, const char *assignment) {
        const size_t len = strcspn(assignment, "=");
        const struct setting_info *info = settings_find(assignment, len);
        json_auto_t *list = NULL;
        struct settings next = {0};
        char number[SETTING_TEXT_MAX];

        if (!info || info->fault || !g_str_has_prefix(info->name, "history"))
                return 0;
        const char *plain = settings_without_unit(info, assignment + len + 1, number);
        int exit = cli_ask_json(cli, 2, (const char *const[]){"get", info->name}, &list);
        const uint64_t present = cli_number(json_array_get(list, 0), "value");
        if (exit != 0 || settings_set(&next, assignment, len, plain, strlen(plain)) < 0 ||
            settings_get(&next, info) >= present)
                return exit;
        g_autofree char *from = value_text(info, present),
                        *to = value_text(info, settings_get(&next, info));
        (void)cli_fail(cli, 0,
                       "warning: this changes %s from %s to %s; all nodes permanently drop %s",
                       info->name, from, to,
                       info->max == 1 ? "all old versions" : "the versions beyond that limit");
        const bool lacks_unit = strcmp(info->unit, "seconds") == 0 &&
                                g_ascii_isdigit(assignment[strlen(assignment) - 1]);
        return !lacks_unit || cli_confirm("The age has no unit. Go on?", UNATTENDED_YES)
                       ? 0
                       : cli_fail(cli, CTL_FAILED, "canceled; nothing was changed");
}
