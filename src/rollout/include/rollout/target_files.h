/* target_files.h: a state of a service's targets, in memory and as bytes.
 *
 * It is a GTree from absolute local paths to struct target_file, in the order of txn_path_cmp.
 * docs/internals/format.md has the bytes. Pure, any thread. */
#pragma once

#include "base/codec.h"
#include "core/txn.h"

#include <glib.h>

#define TARGET_BYTES_MAX ((size_t)1 << 30)

struct target_file {
        char *path;
        char *source;         /* its path in the tree; "" for a local file that was replaced */
        uint32_t source_mode; /* its mode there */
        struct txn_node node; /* mode, owner and content */
};

#define FOR_FILES_(f, files, first, next)                                                          \
        for (GTreeNode *f##_at = first(files); f##_at; f##_at = next(f##_at))                      \
                for (const struct target_file *f = g_tree_node_value(f##_at); f; f = NULL)
/* `break` does not end these. */
#define FOR_FILES(f, files)          FOR_FILES_(f, files, g_tree_node_first, g_tree_node_next)
#define FOR_FILES_BACKWARD(f, files) FOR_FILES_(f, files, g_tree_node_last, g_tree_node_previous)

GTree *target_files_new(void);
/* Adds or replaces an entry. It gets the source of `like`, which may be NULL. */
void target_files_add(GTree *files, const char *path, const struct txn_node *node,
                      const struct target_file *like);
/* Whether type, mode and content agree. Owners are local, and so are directories' modes. */
bool target_file_matches(const struct target_file *f, const struct txn_node *node);

void target_files_encode(GTree *files, struct enc *e);
/* -EBADMSG; -ENOTSUP: a newer version. */
errint_t target_files_decode(const void *p, size_t n, GTree **ret);
