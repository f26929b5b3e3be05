/* settings_units.c: see config/settings_units.h. */
#include "config/settings_units.h"

#include "base/units.h"

#include <stdio.h>
#include <string.h>

const char *settings_without_unit(const struct setting_info *info, const char *value,
                                  char number[SETTING_TEXT_MAX]) {
        bool seconds = strcmp(info->unit, "seconds") == 0;
        uint64_t n = 0;

        if (info->fault)
                return value;
        if (info->max == 1 && (strcmp(value, "on") == 0 || strcmp(value, "yes") == 0))
                return "1";
        if (info->max == 1 && (strcmp(value, "off") == 0 || strcmp(value, "no") == 0))
                return "0";
        if (seconds ? parse_age(value, &n) < 0 || n % 1000 != 0 : parse_bytes(value, &n) < 0)
                return value;
        (void)snprintf(number, SETTING_TEXT_MAX, "%llu",
                       (unsigned long long)(seconds ? n / 1000 : n));
        return number;
}
