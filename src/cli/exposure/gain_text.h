/* gain_text.h: says in one line who gains what. Main thread only, as it looks up accounts. */
#pragma once

#include "gain.h"

struct gain_report {
        struct gain gain;
        const char *path;
        const char *barrier; /* the directory, if gain.by_origin */
        struct acl_file before, after;
};

/* The paths are shown below `top`. `origin` is as in struct exposure_options. g_free it. */
char *gain_text(const struct gain_report *r, const char *top, const char *origin);
