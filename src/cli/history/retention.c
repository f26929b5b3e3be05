/* retention.c: see retention.h. */
#include "retention.h"

#include "base/units.h"
#include "config/settings_units.h"

#include <glib.h>

#define AGE_PREFIX "history_age_max="
#define DAY_MS     UINT64_C(86400000)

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

bool retention_looks_like_months(const char *assignment) {
        return g_regex_match_simple("^" AGE_PREFIX ".*[0-9] *M(?![A-Za-z])", assignment,
                                    G_REGEX_RAW, 0);
}

char *retention_for_daemon(const char *assignment) {
        uint64_t ms = 0;

        if (!g_str_has_prefix(assignment, AGE_PREFIX))
                return g_strdup(assignment);
        const char *value = assignment + strlen(AGE_PREFIX);
        if (parse_duration(value, &ms) == 0 || parse_age(value, &ms) < 0 || ms % 1000 != 0)
                return g_strdup(assignment);
        if (ms % DAY_MS == 0)
                return g_strdup_printf(AGE_PREFIX "%jud", (uintmax_t)(ms / DAY_MS));
        return g_strdup_printf(AGE_PREFIX "%jus", (uintmax_t)(ms / 1000));
}

/* NULL if the value leaves no doubt. */
static const char *question_for(const char *assignment) {
        if (retention_looks_like_months(assignment))
                return "The age is in minutes. Go on?";
        if (g_str_has_prefix(assignment, AGE_PREFIX) &&
            g_ascii_isdigit(assignment[strlen(assignment) - 1]))
                return "The age has no unit. Go on?";
        return NULL;
}

int retention_confirm(const struct cli *cli, const char *assignment, bool may_ask) {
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
        if (retention_looks_like_months(assignment))
                (void)cli_fail(cli, 0, "M means minutes; for months, write 3months or 90d");
        const char *question = question_for(assignment);
        if (may_ask && question && !cli_confirm(question, UNATTENDED_YES))
                return cli_fail(cli, CTL_FAILED, "canceled; nothing was changed");
        return 0;
}
