/* rrd_schema.h: which RRD file a metric goes to, and in which form. Pure. */
#pragma once

#include <glib.h>

struct rrd_sample {
        char *file;                 /* relative to the directory of all RRD files */
        char *update;               /* "TIME:COLUMN:..." */
        const char *const *columns; /* static, and ends in NULL */
};

/* Returns false if the key is of no known kind, or if the key or the value is malformed. */
bool rrd_sample_parse(const char *key, const char *value, struct rrd_sample *ret);
void rrd_sample_done(struct rrd_sample *s);
/* The definitions of data sources and archives for rrd_create. Free them with g_strfreev. */
char **rrd_sample_definitions(const struct rrd_sample *s);
