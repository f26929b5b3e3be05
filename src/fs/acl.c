/* acl.c: what POSIX ACLs (base/acl.h) mean for modes, access and new files; see acl(5). */
#include "internal.h"

/* The rules of posix_acl_valid: owner first, then named users, owning group, named groups, mask, others; a mask where there is a named
 * entry. */
errint_t fs_acl_check(const uint8_t *value, size_t len) {
        struct acl_entry e, before = {0};
        unsigned seen = 0;
        if (len < ACL_HEADER_SIZE + ACL_ENTRY_SIZE || (len - ACL_HEADER_SIZE) % ACL_ENTRY_SIZE != 0)
                return -EINVAL;
        if (!acl_get(value, len, 0, &e))
                return -EOPNOTSUPP;
        for (size_t i = 0; acl_get(value, len, i, &e); i++) {
                bool named = e.tag == ACL_USER || e.tag == ACL_GROUP,
                     single = e.tag == ACL_OWNER || e.tag == ACL_OWN_GROUP || e.tag == ACL_MASK || e.tag == ACL_OTHER;
                if ((!named && !single) || (e.perm & ~7u) || e.tag < before.tag || (named && e.id == UINT32_MAX))
                        return -EINVAL;
                if (e.tag == before.tag && single)
                        return -EINVAL;
                seen |= e.tag;
                before = e;
        }
        bool needs_mask = (seen & (ACL_USER | ACL_GROUP)) != 0;
        if ((seen & (ACL_OWNER | ACL_OWN_GROUP | ACL_OTHER)) != (ACL_OWNER | ACL_OWN_GROUP | ACL_OTHER) || (needs_mask && !(seen & ACL_MASK)))
                return -EINVAL;
        return 0;
}

bool fs_acl_mode(const uint8_t *value, size_t len, uint32_t *mode) {
        struct acl_entry e;
        uint32_t bits = 0;
        bool all = true, mask = false;
        for (size_t i = 0; acl_get(value, len, i, &e); i++) {
                switch (e.tag) {
                case ACL_OWNER:
                        bits |= e.perm << 6;
                        break;
                case ACL_OWN_GROUP:
                        bits |= mask ? 0 : e.perm << 3;
                        break;
                case ACL_MASK:
                        bits = (bits & ~070u) | e.perm << 3;
                        mask = true;
                        all = false;
                        break;
                case ACL_OTHER:
                        bits |= e.perm;
                        break;
                default:
                        all = false;
                }
        }
        *mode = (*mode & ~0777u) | bits;
        return all;
}

bool fs_credentials_in_group(const struct fs_credentials *c, uint32_t gid) {
        for (size_t i = 0; i < c->n_groups; i++)
                if (c->groups[i] == gid)
                        return true;
        return c->gid == gid;
}

bool fs_acl_permits(const uint8_t *value, size_t len, uint32_t gid, const struct fs_credentials *c, unsigned want) {
        struct acl_entry e;
        bool named = false, matched = false, granted = false;
        for (size_t i = 0; acl_get(value, len, i, &e); i++) {
                bool enough = (e.perm & want) == want;
                if (e.tag == ACL_USER && e.id == c->uid && !named) {
                        named = matched = true;
                        granted = enough;
                } else if ((e.tag == ACL_OWN_GROUP || e.tag == ACL_GROUP) && !named && fs_credentials_in_group(c, e.tag == ACL_GROUP ? e.id : gid)) {
                        matched = true;
                        granted |= enough;
                } else if (e.tag == ACL_MASK) {
                        granted &= enough;
                } else if (e.tag == ACL_OTHER && !matched) {
                        granted = enough;
                }
        }
        return granted;
}

static void put_perm(uint8_t *value, size_t at, unsigned perm) {
        value[at + 2] = (uint8_t)perm;
        value[at + 3] = 0;
}

/* What creat(2) leaves of a default ACL: each class gets at most what the mode asks for, and the mode what is left. Writes into value. */
static bool mask_off(uint8_t *value, size_t len, uint32_t *mode) {
        size_t group = 0, mask = 0;
        bool all = true;
        uint32_t m = *mode;
        struct acl_entry e;
        for (size_t i = 0; acl_get(value, len, i, &e); i++) {
                const size_t at = ACL_HEADER_SIZE + i * ACL_ENTRY_SIZE;
                if (e.tag == ACL_OWNER) {
                        put_perm(value, at, e.perm & m >> 6);
                        m &= (e.perm << 6) | ~0700u;
                } else if (e.tag == ACL_OTHER) {
                        put_perm(value, at, e.perm & m);
                        m &= e.perm | ~07u;
                } else if (e.tag == ACL_OWN_GROUP) {
                        group = at;
                } else if (e.tag == ACL_MASK) {
                        mask = at;
                }
                all = all && e.tag != ACL_USER && e.tag != ACL_GROUP && e.tag != ACL_MASK;
        }
        size_t class = mask ? mask : group;
        unsigned perm = value[class + 2];
        put_perm(value, class, perm & (m >> 3 & 7));
        m &= (perm << 3) | ~070u;
        *mode = m;
        return all;
}

errint_t fs_acl_inherit(const uint8_t *def, size_t len, uint32_t mode, struct acl_inherited *ret) {
        if (fs_acl_check(def, len) < 0)
                return -EINVAL;
        struct acl_inherited a = {.mode = mode};
        a.access = xmalloc(len);
        memcpy(a.access, def, len);
        a.access_len = len;
        if (mask_off(a.access, len, &a.mode)) { /* the mode says it all */
                free(steal_pointer(&a.access));
                a.access_len = 0;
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
