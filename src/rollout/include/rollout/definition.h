/* definition.h: the files that define services: NAME.conf in /etc/coterie/services.d, or in
 * $COTERIE_SERVICES_DIR. They hold commands that root runs, so a file counts only if it is local
 * and nobody else can have written it. Main thread only. */
#pragma once

#include "base/keyfile.h"

#include <glib.h>
#include <stdio.h>

#define SERVICE_NAME_MAX  48U
#define SERVICE_PATHS_MAX 16U
#define SERVICE_GROUP_MAX 127U
#define USUAL_MOUNT       "/etc/cluster.d" /* as examples and other nodes name the tree */
/* After "#", it means "exclude =", and takes every character as it is. */
#define EXCLUDE_COMMENT " adopt excludes: "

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
        char *mistake;                 /* likewise: an exclusion that is not understood */
        GPtrArray *paths;              /* as written; with a problem, those that could be read */
        char *check, *reload, *health; /* only `reload` is required */
        char *standby;                 /* succeeds if the service is stopped on purpose */
        char *check_readers;           /* the group that may read the check's output, or NULL */
        char **excluded;               /* patterns of local files; with the example's */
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
/* One of them, without listing the directory. NULL if it has no file. */
struct definition *definition_load(const char *name);
const struct definition *definitions_find(const GPtrArray *all, const char *name); /* or NULL */

/* `file` is the name for messages. */
struct definition *definition_parse(const char *name, const char *file, FILE *f);
struct definition *definition_of_text(const char *name, const char *file, char *text);
void definition_free(void *definition);
DEFINE_FREEP(definition_free, struct definition)
/* Why the file does not count, whatever it holds; else NULL. g_free it. */
char *definition_distrust(const char *path);
bool definition_name_is_valid(const char *name);
/* Whether a pattern matches a path relative to the target, its name, or a directory above it. */
bool definition_excludes(char *const *patterns, const char *relative);

const char *definition_example(const char *name); /* its text, or "" */
const char *definition_example_name(size_t i);    /* NULL after the last */

/* One line of a definition's text, for those who rewrite it. */
struct definition_line {
        const char *text;
        size_t len;              /* with the line's end */
        const char *key, *value; /* both "" unless it is an assignment */
        struct keyfile reader;
};
bool definition_next_line(struct definition_line *line);
#define FOR_LINES(line, all)                                                                       \
        for (struct definition_line line = {.text = (all)}; definition_next_line(&(line));)
char *definition_value(const char *text, const char *key); /* the first, or NULL; g_free it */
