/* reftree_private.h: between the sources of the reference tree. */
#pragma once

#include "reftree.h"

void ref_xattrs_free(struct ref_xattr *x);
const char *ref_path(const struct reftree *r, const struct ref_file *f); /* the oldest name; NULL: none */
bool ref_is_dir(const struct ref_file *f);
bool ref_is_child(const char *path, const char *dir);
bool ref_is_under(const char *path, const char *dir);
size_t ref_children(const struct reftree *r, const char *dir, bool dirs_only);
struct ref_name *ref_name_add(struct reftree *r, const char *dir, const struct op_name *name, struct ref_file *f, uint64_t cookie);
void ref_name_remove(struct reftree *r, struct ref_name *gone);
struct ref_file *ref_file_add(struct reftree *r, uint64_t ino);
void ref_file_collect(struct reftree *r, struct ref_file *gone);
char *ref_join(const char *dir, const struct op_name *name);
size_t ref_xattrs_bytes(const struct ref_xattr *x);
uint64_t ref_allocated(const uint8_t *bytes, size_t size);
size_t ref_inodes(const struct reftree *r);
bool ref_parse_xattrs(struct ref_file *f, const uint8_t *p, size_t len);
void ref_chmod_acl(struct ref_file *f);
void ref_kill_suid(struct ref_file *f);
void ref_txn(struct reftree *r, const struct op *op, struct op_result *ret);
int ref_op_rule(const struct op *op); /* what needs no tree: 0 or an error */

/* Where an adopted file goes: the new name, and the temporary one. An empty name only has its directory stamped. */
struct ref_spot {
        struct ref_file *dir; /* NULL: none */
        char name[256];
};
int ref_adopt_spots(const struct reftree *r, const struct op *op, struct ref_spot spots[2]); /* they are zeroed */
int ref_adopt_taken(const struct reftree *r, const struct op *op, const struct ref_spot spots[2]);
void ref_adopt_place(struct reftree *r, const struct ref_spot *s, struct ref_file *f, struct timestamp now);
