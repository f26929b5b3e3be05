/* gain_text.h: says in one line who gains what. Main thread only, as it looks up accounts. */
#pragma once

#include "gain.h"

struct gain_report {
        struct gain gain;
        const char *path;
        const char *barrier; /* if gain.by_origin: a directory as it is shown; NULL: the file */
        struct acl_file before, after, origin;
};

/* The path is shown below `top`. `origin` is as in struct exposure_options. g_free the results. */
char *gain_text(const struct gain_report *r, const char *top, const char *origin);
/* For the reverse of a change: r->gain is what somebody has with r->before, and would lose. */
char *gain_text_of_loss(const struct gain_report *r, const char *top);
/* A path below `top`, not yet escaped. */
char *gain_text_path(const char *top, const char *path);
/* `uid` has owned the path at its origin, and `way_in` is from way_in_find. */
char *gain_text_of_way_in(uint32_t uid, const char *top, const char *path, const char *way_in);
