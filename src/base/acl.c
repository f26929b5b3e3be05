/* acl.c: see base/acl.h. */
#include "base/acl.h"

bool acl_get(const uint8_t *value, size_t len, size_t i, struct acl_entry *ret) {
        struct dec d;

        dec_init(&d, value, len);
        if (dec_u32(&d) != ACL_VERSION || i >= dec_left(&d) / ACL_ENTRY_SIZE)
                return false;
        (void)dec_raw(&d, i * ACL_ENTRY_SIZE); /* the entries before it */
        ret->tag = dec_u16(&d);
        ret->perm = dec_u16(&d);
        ret->id = dec_u32(&d);
        return true;
}

void acl_put(struct enc *e, size_t i, struct acl_entry entry) {
        if (i == 0)
                enc_u32(e, ACL_VERSION);
        enc_u16(e, (uint16_t)entry.tag);
        enc_u16(e, (uint16_t)entry.perm);
        enc_u32(e, entry.id);
}

errint_t acl_check(const uint8_t *value, size_t len) {
        const unsigned named = ACL_USER | ACL_GROUP;
        unsigned seen = 0, before = 0, needed = ACL_OWNER | ACL_OWN_GROUP | ACL_OTHER;
        struct acl_entry e;

        if (len < ACL_ENTRY_SIZE || len % ACL_ENTRY_SIZE != ACL_HEADER_SIZE)
                return -EINVAL;
        for (size_t i = 0; acl_get(value, len, i, &e); i++) {
                const bool known = e.tag <= ACL_OTHER && __builtin_popcount(e.tag) == 1;
                if (!known || e.perm > 7 || e.tag < before ||
                    (e.tag & named ? e.id == ACL_NO_ID : e.tag == before))
                        return -EINVAL;
                needed |= e.tag & named ? ACL_MASK : 0U;
                seen |= e.tag;
                before = e.tag;
        }
        return seen == 0 ? -EOPNOTSUPP : needed & ~seen ? -EINVAL : 0;
}

bool acl_permissions(const uint8_t *value, size_t len, uint32_t *ret_mode, bool *ret_extended) {
        struct acl_entry e;
        struct dec d;

        dec_init(&d, value, len);
        if (len % ACL_ENTRY_SIZE != ACL_HEADER_SIZE || dec_u32(&d) != ACL_VERSION)
                return false;
        *ret_mode = 0;
        *ret_extended = false;
        for (size_t i = 0; acl_get(value, len, i, &e); i++) {
                if (e.tag == ACL_OWNER || e.tag == ACL_OTHER)
                        *ret_mode |= (e.perm & 7) << (e.tag == ACL_OWNER ? 6 : 0);
                else if (e.tag == ACL_OWN_GROUP || e.tag == ACL_MASK) /* the mask comes later */
                        *ret_mode = (*ret_mode & ~070U) | (e.perm & 7) << 3;
                *ret_extended |= e.tag == ACL_MASK;
        }
        return true;
}

bool acl_chmod(uint8_t *value, size_t len, uint32_t mode) {
        bool extended = false, changed = false;
        struct acl_entry e;

        if (!acl_permissions(value, len, &(uint32_t){0}, &extended))
                return false;
        const uint32_t group = extended ? ACL_MASK : ACL_OWN_GROUP;
        for (size_t i = 0; acl_get(value, len, i, &e); i++) {
                if (e.tag != ACL_OWNER && e.tag != group && e.tag != ACL_OTHER)
                        continue;
                uint8_t *perm = value + ACL_HEADER_SIZE + (i * ACL_ENTRY_SIZE) + sizeof(uint16_t);
                perm[0] = mode >> (e.tag == ACL_OWNER ? 6 : e.tag == group ? 3 : 0) & 7;
                perm[1] = 0;
                changed |= perm[0] != e.perm;
        }
        return changed;
}

bool acl_in_group(struct acl_user who, uint32_t gid) {
        for (size_t i = 0; i < who.n_groups; i++)
                if (who.groups[i] == gid)
                        return true;
        return who.gid == gid;
}

/* The mode's group bits are the mask. Linux ignores an ACL whose mask is empty. */
bool acl_permits(struct acl_file file, struct acl_user who, unsigned want) {
        const uint32_t mask = file.mode >> 3 & 7;
        bool by_group = false;
        struct acl_entry e;

        if (who.uid == file.uid)
                return (file.mode >> 6 & want) == want;
        if (!file.acl || mask == 0)
                return ((acl_in_group(who, file.gid) ? mask : file.mode) & want) == want;
        for (size_t i = 0; acl_get(file.acl, file.len, i, &e); i++) {
                const bool enough = (e.perm & mask & want) == want;
                const bool member = (e.tag == ACL_OWN_GROUP || e.tag == ACL_GROUP) &&
                                    acl_in_group(who, e.tag == ACL_GROUP ? e.id : file.gid);
                if ((e.tag == ACL_USER && e.id == who.uid) || (member && enough))
                        return enough;
                by_group |= member;
        }
        return !by_group && (file.mode & want) == want;
}
