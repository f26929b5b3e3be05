/* settings_units.h: the values of settings as people write them. Pure. */
#pragma once

#include "core/settings.h"

/* Operations carry plain numbers, which every version reads alike. Other text is returned as it is.
 */
const char *settings_without_unit(const struct setting_info *info, const char *value,
                                  char number[SETTING_TEXT_MAX]);
