/* definition.h: the files that define services: NAME.conf in /etc/coterie/services.d, or in
 * $COTERIE_SERVICES_DIR. They hold commands that root runs, so a file counts only if it is local
 * and nobody else can have written it. Main thread only. */
#pragma once

#include "base/base.h"

#include <glib.h>
#include <stdio.h>

#define SERVICE_NAME_MAX  48U
#define SERVICE_PATHS_MAX 16U
#define USUAL_MOUNT       "/etc/cluster.d" /* as examples and other nodes name the tree */

/* A local copy of one path. No target of a service is at or below another. */
struct definition_target {
        const char *path;   /* one of the definition's paths */
        char *local;        /* absolute and not "/"; without ".", ".." and needless slashes */
        char *user, *group; /* both NULL without `owner` */
        bool merges;        /* `install = merge` */
        bool names_install; /* the key `install` is given */
};

struct definition {
        char *name;
        char *problem;                 /* one line: why it cannot be used; else NULL */
        GPtrArray *paths;              /* as written; with a problem, those that could be read */
        char *check, *reload, *health; /* only `reload` is required */
        char *standby;                 /* succeeds if the service is stopped on purpose */
        struct definition_target targets[SERVICE_PATHS_MAX];
        size_t n_targets;
        struct definition_target defaults; /* has the keys that come before all targets */
        uint64_t settle_ms, timeout_ms;
        bool reverts;
};

const char *definitions_directory(void);
/* All of them, sorted by name. A missing directory has none. NULL if it cannot be read; errno says
 * why. */
GPtrArray *definitions_load(void);

/* `file` is the name for messages. */
struct definition *definition_parse(const char *name, const char *file, FILE *f);
void definition_free(void *definition);
bool definition_name_is_valid(const char *name);
