/* target_acl.c: see target_acl.h. As an xattr, an ACL is a u32 version and entries of u16 tag, u16
 * permissions and u32 id; see acl(5) for their meaning. */
#include "target_acl.h"

#include <sys/stat.h>

#define ACL_ACCESS  "system.posix_acl_access"
#define ACL_VERSION 2U
#define ENTRY_SIZE  8U

enum tag { USER_OBJ = 1, USER = 2, GROUP_OBJ = 4, GROUP = 8, MASK = 0x10, OTHER = 0x20 };

static const char *const labels[] = {"security.SMACK64", "security.selinux"};

static bool find(const struct txn_node *node, const char *wanted, struct dec *ret_value) {
        struct dec d;

        for (dec_init(&d, node->xattrs, node->xattrs_len); dec_left(&d) > 0 && !d.err;) {
                size_t name_len = 0, len = 0;
                const uint8_t *name = dec_bytes(&d, dec_left(&d), &name_len);
                const uint8_t *value = dec_bytes(&d, dec_left(&d), &len);
                if (!d.err && name_len == strlen(wanted) && memcmp(name, wanted, name_len) == 0) {
                        dec_init(ret_value, value, len);
                        return true;
                }
        }
        return false;
}

static uint32_t permissions_of(struct dec acl, enum tag wanted) {
        for ((void)dec_u32(&acl); dec_left(&acl) >= ENTRY_SIZE; (void)dec_u32(&acl)) {
                const unsigned tag = dec_u16(&acl);
                const uint32_t bits = dec_u16(&acl) & 7U;
                if (tag == wanted)
                        return bits;
        }
        return 7;
}

bool acl_is_present(const struct txn_node *node, uint32_t *ret_mode) {
        struct dec acl;

        if (!find(node, ACL_ACCESS, &acl))
                return false;
        if (ret_mode)
                *ret_mode = node->mode & (~(uint32_t)S_IRWXG | permissions_of(acl, GROUP_OBJ) << 3);
        return true;
}

static uint32_t granted(const struct txn_node *node, unsigned wanted, uint32_t id) {
        struct dec acl;

        if (!find(node, ACL_ACCESS, &acl))
                return 0;
        const uint32_t mask = permissions_of(acl, MASK);
        for ((void)dec_u32(&acl); dec_left(&acl) >= ENTRY_SIZE;) {
                const unsigned tag = dec_u16(&acl), bits = dec_u16(&acl);
                if (dec_u32(&acl) == id && tag == wanted)
                        return bits & mask;
        }
        return 0;
}

bool acl_grants_more(const struct txn_node *a, const struct txn_node *b) {
        struct dec acl;

        if (!find(a, ACL_ACCESS, &acl))
                return false;
        for ((void)dec_u32(&acl); dec_left(&acl) >= ENTRY_SIZE;) {
                const uint32_t tag = dec_u32(&acl) & UINT16_MAX, id = dec_u32(&acl);
                if ((tag == USER || tag == GROUP) && granted(a, tag, id) & ~granted(b, tag, id))
                        return true;
        }
        return false;
}

/* The mask grows to admit the group, so the named entries are reduced to what it let through. */
static uint32_t carried(unsigned tag, uint32_t bits, uint32_t mask, uint32_t mode) {
        switch (tag) {
        case USER_OBJ:
                return mode >> 6 & 7;
        case GROUP_OBJ:
                return mode >> 3 & 7;
        case MASK:
                return mask | (mode >> 3 & 7);
        case OTHER:
                return mode & 7;
        default:
                return bits & mask;
        }
}

void acl_carry_over(const struct target_file *local, uint32_t mode, bool keeps_acl, struct enc *e) {
        struct dec value;

        if (!local || !S_ISREG(local->node.mode) || !S_ISREG(mode))
                return;
        for (size_t i = 0; i < ARRAY_LEN(labels); i++)
                if (find(&local->node, labels[i], &value)) {
                        enc_text(e, labels[i]);
                        enc_bytes(e, value.p, dec_left(&value));
                }
        if (!keeps_acl || !find(&local->node, ACL_ACCESS, &value) ||
            dec_left(&value) % ENTRY_SIZE != sizeof(uint32_t))
                return;
        const uint32_t mask = permissions_of(value, MASK);
        enc_text(e, ACL_ACCESS);
        enc_varint(e, dec_left(&value));
        enc_u32(e, dec_u32(&value));
        while (dec_left(&value) > 0) {
                const uint16_t tag = dec_u16(&value);
                enc_u16(e, tag);
                enc_u16(e, (uint16_t)carried(tag, dec_u16(&value), mask, mode));
                enc_u32(e, dec_u32(&value));
        }
}

void acl_append(const struct txn_node *node, struct enc *e) {
        static const enum tag tags[] = {USER_OBJ, GROUP_OBJ, OTHER};
        struct dec acl;

        enc_text(e, ACL_ACCESS);
        if (find(node, ACL_ACCESS, &acl)) {
                enc_bytes(e, acl.p, dec_left(&acl));
                return;
        }
        enc_varint(e, sizeof(uint32_t) + (ARRAY_LEN(tags) * ENTRY_SIZE));
        enc_u32(e, ACL_VERSION);
        for (size_t i = 0; i < ARRAY_LEN(tags); i++) {
                enc_u16(e, (uint16_t)tags[i]);
                enc_u16(e, (uint16_t)carried(tags[i], 0, 0, node->mode));
                enc_u32(e, UINT32_MAX);
        }
}

bool acl_equal(const struct txn_node *a, const struct txn_node *b) {
        struct dec x, y;
        const bool in_a = find(a, ACL_ACCESS, &x), in_b = find(b, ACL_ACCESS, &y);

        if (!in_a || !in_b)
                return in_a == in_b;
        return dec_left(&x) == dec_left(&y) && memcmp(x.p, y.p, dec_left(&x)) == 0;
}

/* The permissions in which the group or a named entry differs from others. */
static uint32_t exceptions(const struct txn_node *node) {
        struct dec acl;
        uint32_t differing = 0;

        if (!find(node, ACL_ACCESS, &acl))
                return 0;
        const uint32_t mask = permissions_of(acl, MASK);
        for ((void)dec_u32(&acl); dec_left(&acl) >= ENTRY_SIZE; (void)dec_u32(&acl)) {
                const unsigned tag = dec_u16(&acl);
                const uint32_t bits = dec_u16(&acl) & mask;
                if (tag != USER_OBJ && tag != MASK && tag != OTHER)
                        differing |= bits ^ (node->mode & S_IRWXO);
        }
        return differing;
}

bool acl_decides_reading(const struct txn_node *node) {
        return exceptions(node) & (S_IROTH | S_IXOTH);
}

uint32_t acl_mode_without(const struct txn_node *node) {
        const uint32_t common = node->mode & S_IRWXO & ~exceptions(node);

        return acl_is_present(node, NULL) ? (node->mode & ~077U) | common << 3 | common
                                          : node->mode;
}
