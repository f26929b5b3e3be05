/* target_files.h: a listing of the files in a service's targets.
 *
 * It is a GTree from absolute local paths to struct target_file, in the order of txn_path_cmp, so a
 * directory comes right before its entries. Pure, any thread. */
#pragma once

#include "base/sha256.h"
#include "core/txn.h"

#include <glib.h>

#define TARGET_BYTES_MAX ((size_t)1 << 30)
#define TARGET_NO_ID     UINT32_MAX /* a record of version 1 does not have the tree's owner */

/* SHA-256 of a file's content or a symlink's text. It is all zeros if there are no bytes. */
struct target_digest {
        uint8_t bytes[SHA256_SIZE];
};

/* Why an entry is in the listing of what a turn found (target_plan.h). */
enum target_found {
        TARGET_NOT_FOUND, /* it is in another listing */
        TARGET_REPLACED,  /* the turn changes this path */
        TARGET_ABOVE,     /* the turn changes something below this directory */
};

struct target_file {
        char *path;
        /* Mode and owner at the target. Times are not kept. Of the tree's xattrs, it has at most
         * the ACL. The content is usually not in memory; see target_content in target.h. */
        struct txn_node node;
        struct target_digest digest;
        /* Then a file's group bits are the group's own, not the mask. A directory that exists is
         * given the ACL of `node`, or loses its own, only if this is set. */
        bool has_acl;
        bool is_own_work; /* it is saved before it goes, although it is no local change; not
                             recorded */

        char *source; /* its path in the tree; "" for a local file */
        uint32_t source_mode, source_uid, source_gid; /* as the tree or `owner` asks for them */
        bool named_owner;                             /* the target has the key `owner` */
        bool merges;                                  /* the target has `install = merge` */
        enum target_found found;
};

#define FOR_FILES_(f, files, first, next)                                                          \
        for (GTreeNode *f##_at = first(files); f##_at; f##_at = next(f##_at))                      \
                for (const struct target_file *f = g_tree_node_value(f##_at); f; f = NULL)
/* `break` does not end these. */
#define FOR_FILES(f, files)          FOR_FILES_(f, files, g_tree_node_first, g_tree_node_next)
#define FOR_FILES_BACKWARD(f, files) FOR_FILES_(f, files, g_tree_node_last, g_tree_node_previous)

GTree *target_files_new(void);
/* Adds a copy of the entry, in place of any other at its path, and returns the copy. A source of
 * NULL is "". */
struct target_file *target_files_put(GTree *files, const struct target_file *f);
/* The same for a node with its content. It gets the other fields of `like`, which may be NULL. */
void target_files_add(GTree *files, const char *path, const struct txn_node *node,
                      const struct target_file *like);
GPtrArray *target_files_roots(GTree *files); /* the topmost paths, which it borrows */

struct target_digest target_digest_of(const struct blob *content);
bool target_digest_equal(const struct target_digest *a, const struct target_digest *b);
bool target_file_has_bytes(const struct target_file *f);
/* Whether type, mode and content agree. Owners are local, and so are directories' modes. NULL is a
 * missing file. */
bool target_file_same(const struct target_file *a, const struct target_file *b);
