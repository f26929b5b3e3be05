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
