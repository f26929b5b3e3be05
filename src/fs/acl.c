/* acl.c: what a new inode gets from a default ACL; see acl(5), "object creation". */
#include "internal.h"

errint_t fs_acl_inherit(const uint8_t *def, size_t len, uint32_t mode, struct acl_inherited *ret) {
        uint32_t allowed = 0;
        bool extended = false;
        if (acl_check(def, len) < 0 || !acl_permissions(def, len, &allowed, &extended))
                return -EINVAL;
        struct acl_inherited a = {.mode = mode & (allowed | ~0777u)};
        if (extended) {
                a.access = memcpy(xmalloc(len), def, len);
                a.access_len = len;
                (void)acl_chmod(a.access, len, a.mode); /* it may agree already */
        }
        if (S_ISDIR(mode)) {
                a.def = xmalloc(len);
                memcpy(a.def, def, len);
                a.def_len = len;
        }
        *ret = a;
        return 0;
}

void acl_inherited_done(struct acl_inherited *a) {
        free(a->access);
        free(a->def);
        *a = (struct acl_inherited){0};
}
