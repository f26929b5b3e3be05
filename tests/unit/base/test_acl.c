/* test_acl.c: who gets which access, by the algorithm of acl(5). */
#include "base/acl.h"
#include "unit.h"

enum { OWNER = 10, NAMED_USER, STRANGER, OWN_GROUP = 20, NAMED_GROUP, OTHER_GROUP };

/* A request must fit one of the two sets of rights: those of several groups do not add up. */
static void has_rights(struct acl_file file, struct acl_user who, uint32_t either, uint32_t other) {
        for (unsigned want = 1; want <= 7; want++)
                if (acl_permits(file, who, want) != (!(want & ~either) || !(want & ~other)))
                        ck_abort_msg("mode %o: user %u:%u wants %o, and should have %o or %o",
                                     file.mode, who.uid, who.gid, want, either, other);
}

static struct acl_user user(uint32_t uid, uint32_t gid) {
        return (struct acl_user){.uid = uid, .gid = gid};
}

static const uint32_t groups[] = {NAMED_GROUP, OWN_GROUP};
static const struct acl_user in_both = {STRANGER, OTHER_GROUP, groups, ARRAY_LEN(groups)};

static void only_the_mode_counts(struct acl_file file) {
        has_rights(file, user(OWNER, OWN_GROUP), file.mode >> 6, 0);
        has_rights(file, user(STRANGER, OWN_GROUP), file.mode >> 3 & 7, 0);
        has_rights(file, in_both, file.mode >> 3 & 7, 0);
        has_rights(file, user(NAMED_USER, NAMED_GROUP), file.mode & 7, 0);
        has_rights(file, user(0, 0), file.mode & 7, 0);
}

START_TEST(every_mode) {
        for (uint32_t mode = 0; mode <= 0777; mode++)
                only_the_mode_counts(
                        (struct acl_file){.mode = mode, .uid = OWNER, .gid = OWN_GROUP});
}
END_TEST

static void check_acl(uint32_t named_user, uint32_t own_group, uint32_t named_group, uint32_t mask,
                      uint32_t other) {
        const uint32_t owner = 7 - other;
        const struct acl_entry entries[] = {
                {ACL_OWNER, owner, ACL_NO_ID},         {ACL_USER, named_user, NAMED_USER},
                {ACL_OWN_GROUP, own_group, ACL_NO_ID}, {ACL_GROUP, named_group, NAMED_GROUP},
                {ACL_MASK, mask, ACL_NO_ID},           {ACL_OTHER, other, ACL_NO_ID}};
        CLEANUP(enc_done) struct enc acl;

        enc_init(&acl, 128);
        for (size_t i = 0; i < ARRAY_LEN(entries); i++)
                acl_put(&acl, i, entries[i]);
        const struct acl_file file = {owner << 6 | mask << 3 | other, OWNER, OWN_GROUP, acl.data,
                                      acl.len};
        if (mask == 0) { /* Linux differs from acl(5) here */
                only_the_mode_counts(file);
                return;
        }
        has_rights(file, user(OWNER, NAMED_GROUP), owner, 0);
        has_rights(file, user(NAMED_USER, OWN_GROUP), named_user & mask, 0);
        has_rights(file, user(STRANGER, OWN_GROUP), own_group & mask, 0);
        has_rights(file, user(STRANGER, NAMED_GROUP), named_group & mask, 0);
        has_rights(file, in_both, own_group & mask, named_group & mask);
        has_rights(file, user(NAMED_GROUP, NAMED_USER), other, 0); /* a uid is no gid */
}

START_TEST(every_acl) {
        for (uint32_t i = 0; i <= 077777; i++)
                check_acl(i >> 12, i >> 9 & 7, i >> 6 & 7, i >> 3 & 7, i & 7);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {every_mode, every_acl};

        return suite_of("base.acl", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
