/* target_acl.c: see target_acl.h. */
#include "target_acl.h"

#include "base/acl.h"

#include <sys/stat.h>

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

static uint32_t permissions_of(struct dec acl, unsigned wanted) {
        struct acl_entry e;

        for (size_t i = 0; acl_get(acl.p, dec_left(&acl), i, &e); i++)
                if (e.tag == wanted)
                        return e.perm & 7U;
        return 7;
}

bool acl_is_present(const struct txn_node *node, uint32_t *ret_mode) {
        struct dec acl;

        if (!find(node, ACL_ACCESS, &acl))
                return false;
        if (ret_mode)
                *ret_mode =
                        node->mode & (~(uint32_t)S_IRWXG | permissions_of(acl, ACL_OWN_GROUP) << 3);
        return true;
}

static uint32_t granted(const struct txn_node *node, unsigned wanted, uint32_t id) {
        struct dec acl;

        if (!find(node, ACL_ACCESS, &acl))
                return 0;
        const uint32_t mask = permissions_of(acl, ACL_MASK);
        struct acl_entry e;
        for (size_t i = 0; acl_get(acl.p, dec_left(&acl), i, &e); i++)
                if (e.id == id && e.tag == wanted)
                        return e.perm & mask;
        return 0;
}

bool acl_grants_more(const struct txn_node *a, const struct txn_node *b) {
        struct dec acl;

        if (!find(a, ACL_ACCESS, &acl))
                return false;
        struct acl_entry e;
        for (size_t i = 0; acl_get(acl.p, dec_left(&acl), i, &e); i++)
                if ((e.tag == ACL_USER || e.tag == ACL_GROUP) &&
                    granted(a, e.tag, e.id) & ~granted(b, e.tag, e.id))
                        return true;
        return false;
}

/* The mask grows to admit the group, so the named entries are reduced to what it let through. */
static uint32_t carried(unsigned tag, uint32_t bits, uint32_t mask, uint32_t mode) {
        switch (tag) {
        case ACL_OWNER:
                return mode >> 6 & 7;
        case ACL_OWN_GROUP:
                return mode >> 3 & 7;
        case ACL_MASK:
                return mask | (mode >> 3 & 7);
        case ACL_OTHER:
                return mode & 7;
        default:
                return bits & mask;
        }
}

void acl_carry_over(const struct target_file *local, uint32_t mode, bool keeps_acl, struct enc *e) {
        struct acl_entry entry;
        struct dec value;

        if (!local || !S_ISREG(local->node.mode) || !S_ISREG(mode))
                return;
        for (size_t i = 0; i < ARRAY_LEN(labels); i++)
                if (find(&local->node, labels[i], &value)) {
                        enc_text(e, labels[i]);
                        enc_bytes(e, value.p, dec_left(&value));
                }
        if (!keeps_acl || !find(&local->node, ACL_ACCESS, &value) ||
            dec_left(&value) % ACL_ENTRY_SIZE != ACL_HEADER_SIZE ||
            !acl_get(value.p, dec_left(&value), 0, &entry))
                return;
        const uint32_t mask = permissions_of(value, ACL_MASK);
        enc_text(e, ACL_ACCESS);
        enc_varint(e, dec_left(&value));
        for (size_t i = 0; acl_get(value.p, dec_left(&value), i, &entry); i++) {
                entry.perm = carried(entry.tag, entry.perm, mask, mode);
                acl_put(e, i, entry);
        }
}

void acl_append(const struct txn_node *node, struct enc *e) {
        static const unsigned tags[] = {ACL_OWNER, ACL_OWN_GROUP, ACL_OTHER};
        struct dec acl;

        enc_text(e, ACL_ACCESS);
        if (find(node, ACL_ACCESS, &acl)) {
                enc_bytes(e, acl.p, dec_left(&acl));
                return;
        }
        enc_varint(e, ACL_HEADER_SIZE + (ARRAY_LEN(tags) * ACL_ENTRY_SIZE));
        for (size_t i = 0; i < ARRAY_LEN(tags); i++)
                acl_put(e, i,
                        (struct acl_entry){tags[i], carried(tags[i], 0, 0, node->mode), ACL_NO_ID});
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
        const uint32_t mask = permissions_of(acl, ACL_MASK);
        struct acl_entry e;
        for (size_t i = 0; acl_get(acl.p, dec_left(&acl), i, &e); i++)
                if (e.tag != ACL_OWNER && e.tag != ACL_MASK && e.tag != ACL_OTHER)
                        differing |= (e.perm & mask) ^ (node->mode & S_IRWXO);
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
