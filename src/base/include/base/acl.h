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
