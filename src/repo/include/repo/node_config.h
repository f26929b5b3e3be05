/* node_config.h: the local files that a node needs beside its tree: the daemon's options, and the
 * definitions of services. A backup holds them in one chunk; docs/internals/format.md has the
 * bytes.
 *
 * A file has a kind and a name, but no path or owner. So whatever a backup holds, the program that
 * restores it chooses the directories. Pure. */
#pragma once

#include "base/codec.h"
#include "repo/chunks.h"

#include <glib.h>

constexpr size_t NODE_FILE_MAX = (size_t)1 << 20;
constexpr char NODE_FILE_SUFFIX[] = ".conf";

enum node_file_kind : uint8_t { NODE_FILE_OPTIONS, NODE_FILE_SERVICE, NODE_FILE_KINDS };

struct node_file {
        enum node_file_kind kind;
        char *name;
        bool is_public; /* every user could read it */
        GBytes *content;
};

/* An empty array that owns its struct node_file. */
GPtrArray *node_config_new(void);
/* Copies the arguments, and keeps the files in order of kind and name. -EINVAL: the name is hidden,
 * is no single component, or lacks NODE_FILE_SUFFIX. -EEXIST: it is there already, or is a second
 * file of options. -EFBIG: the file is above NODE_FILE_MAX, or all would not fit into a chunk. */
errint_t node_config_add(GPtrArray *files, const struct node_file *file);

errint_t node_config_encode(const GPtrArray *files, struct enc *e);
/* -EBADMSG; -ENOTSUP: a newer version. */
errint_t node_config_decode(const void *p, size_t n, GPtrArray **ret);
