/* acl.h: POSIX ACLs as Linux keeps them in xattrs, which libacl does not read: u32 version, then
 * entries of u16 tag, u16 permissions and u32 id, in the order of their tags. See acl(5). Pure. */
#pragma once

#include "base/codec.h"

#define ACL_ACCESS  "system.posix_acl_access"
#define ACL_DEFAULT "system.posix_acl_default"
#define ACL_NO_ID   UINT32_MAX

enum { ACL_VERSION = 2, ACL_HEADER_SIZE = 4, ACL_ENTRY_SIZE = 8 };
enum {
        ACL_OWNER = 1,
        ACL_USER = 2,
        ACL_OWN_GROUP = 4,
        ACL_GROUP = 8,
        ACL_MASK = 16,
        ACL_OTHER = 32
};

struct acl_entry {
        uint32_t tag, perm, id; /* perm is rwx, as in the last digit of a mode */
};

/* Reads entry i. False if there is no such whole entry, or the version is unknown. */
bool acl_get(const uint8_t *value, size_t len, size_t i, struct acl_entry *ret);
/* Appends entry i, and before the first one the version. */
void acl_put(struct enc *e, size_t i, struct acl_entry entry);

/* Whether Linux would accept it. -EINVAL; -EOPNOTSUPP for an unknown version. */
errint_t acl_check(const uint8_t *value, size_t len);

/* Operations are applied with the next two, so their results must never change, for any bytes. */
/* The permission bits that it stands for. False: it is no ACL. Extended: it has a mask, and so says
 * more than the bits. */
bool acl_permissions(const uint8_t *value, size_t len, uint32_t *ret_mode, bool *ret_extended);
/* Does what chmod(2) does to an access ACL. False: nothing has changed, or it is no ACL. */
bool acl_chmod(uint8_t *value, size_t len, uint32_t mode);

struct acl_file {
        uint32_t mode, uid, gid;
        const uint8_t *acl; /* may be NULL */
        size_t len;
};
struct acl_user {
        uint32_t uid, gid;
        const uint32_t *groups;
        size_t n_groups;
};
bool acl_in_group(struct acl_user who, uint32_t gid);
/* Whether the mode and the ACL grant `want` (R_OK, W_OK, X_OK), without any capability. */
bool acl_permits(struct acl_file file, struct acl_user who, unsigned want);
