/* test_permit.c: the daemon's own permission checks, as tables of calls and callers. */
#include "fake.h"
#include "unit.h"

#include "base/acl.h"
#include "call/permit.h"
#include "create_race.h"

#include <linux/capability.h>

#define OPEN_FOR_EXEC 0x20
#define CAP(name)     (UINT64_C(1) << CAP_##name)

enum { OWNER = 1000, FORMER_OWNER, USER, GROUP = 2000, OWNERS_GROUP, OTHER_GROUP, FIRST_GROUP };

/* A verdict has one letter for each of these callers, in three groups. A dot means that the call is
 * permitted; A is EACCES, P is EPERM, and S is ESTALE. */
static const struct {
        uint64_t capabilities;
        uint32_t uid, group;
        bool hidden; /* /proc does not show it */
} callers[] = {
        /* ordinary users */
        {.uid = OWNER, .group = OWNERS_GROUP},
        {.uid = USER, .group = GROUP},
        {.uid = USER},
        {.uid = 0},
        /* with capabilities */
        {.uid = USER, .capabilities = CAP(FOWNER)},
        {.uid = USER, .capabilities = CAP(CHOWN)},
        {.uid = USER, .capabilities = CAP(DAC_OVERRIDE)},
        {.uid = USER, .capabilities = CAP(DAC_READ_SEARCH)},
        {.uid = 0, .capabilities = UINT64_MAX},
        /* hidden */
        {.uid = FORMER_OWNER, .hidden = true},
        {.uid = USER, .hidden = true},
};
#define EVERYBODY ".... ..... .."
#define THE_OWNER ".PPP .PPP. P."
#define WRITERS   "..AA AA.A. A." /* owner and group */

/* The pid is the index of the caller. */
static bool credentials(const struct fs_caller *c, uint32_t file_uid, struct fs_credentials *ret) {
        ck_assert_uint_eq(file_uid, OWNER);
        if (callers[c->pid].hidden)
                return false;
        *ret = (struct fs_credentials){c->uid, c->gid, NEW(uint32_t), 1,
                                       callers[c->pid].capabilities};
        ret->groups[0] = callers[c->pid].group;
        return true;
}

static struct fake *k;
static uint64_t dir, file;

static void set_rights(uint64_t ino, uint32_t mode, uint32_t uid) {
        struct op op = {.kind = OP_SETATTR,
                        .setattr = {.ino = ino,
                                    .mask = SETATTR_MODE | SETATTR_UID | SETATTR_GID,
                                    .mode = mode,
                                    .uid = uid,
                                    .gid = GROUP}};

        ck_assert_int_eq(fake_remote(k, &op).error, 0);
}

static void set_mode(uint64_t ino, uint32_t mode) {
        set_rights(ino, mode, FORMER_OWNER);
        set_rights(ino, mode, OWNER);
}

static void begin(uint32_t mode) {
        uint64_t fh = 0;

        k = fake_new(FAKE_AT_ONCE);
        dir = do_mkdir(k, INO_ROOT, "dir", 0777);
        file = do_create(k, dir, "file", 0600, &fh);
        do_release(k, file, fh);
        set_mode(file, mode);
}

static char letter(errint_t result) {
        switch ((int)result) {
        case 0:
                return '.';
        case -EACCES:
                return 'A';
        case -EPERM:
                return 'P';
        case -ESTALE:
                return 'S';
        default:
                return '?';
        }
}

static const char *verdict(struct fs_call call) {
        static const struct fs_reply_ops ops = {.credentials = credentials};
        static char text[] = EVERYBODY;
        struct fs_reply reply = {.ops = &ops};
        int32_t i = 0;

        for (char *at = text; *at; at++) {
                if (*at == ' ')
                        continue;
                call.caller =
                        (struct fs_caller){.uid = callers[i].uid, .gid = FIRST_GROUP, .pid = i};
                if (call.kind == CALL_CREATE)
                        *at = letter(create_race_permit(k->fs, &call.caller, &reply, dir, file,
                                                        call.flags));
                else
                        *at = letter(permit_call(k->fs, &call, &reply));
                i++;
        }
        return text;
}

#define CALL(expected, ...) ck_assert_str_eq(verdict((struct fs_call){__VA_ARGS__}), expected)
#define OPEN(expected, how)                                                                        \
        CALL(expected, CALL_OPEN, .ino = file, .flags = (how), .unchecked = true)
#define CREATE(expected, how) CALL(expected, CALL_CREATE, .flags = (how))
#define SET(expected, ...)                                                                         \
        CALL(expected, CALL_SETATTR, .ino = file, .set = {.set = __VA_ARGS__}, .unchecked = true)

START_TEST(who_may_open) {
        begin(0641);
        OPEN("..AA AA... A.", O_RDONLY);
        OPEN(".AAA AA.A. A.", O_RDONLY | O_TRUNC);
        OPEN(".AAA AA.A. A.", O_WRONLY);
        OPEN(".AAA AA.A. A.", O_RDWR);
        OPEN("AA.. ..... ..", O_RDONLY | OPEN_FOR_EXEC);
        set_mode(file, 0426);
        OPEN(".A.. ..... ..", O_RDONLY);
        OPEN("A... ..... ..", O_WRONLY);
        OPEN("AA.. ..... ..", O_RDWR);
        CALL(EVERYBODY, CALL_OPEN, .ino = file, .flags = O_RDWR); /* the kernel has checked */
        fake_free(k);
}
END_TEST

START_TEST(an_acl_decides_who_may_open) {
        const struct acl_entry entries[] = {{ACL_OWNER, 6, ACL_NO_ID},
                                            {ACL_USER, 6, USER},
                                            {ACL_OWN_GROUP, 0, ACL_NO_ID},
                                            {ACL_MASK, 4, ACL_NO_ID},
                                            {ACL_OTHER, 0, ACL_NO_ID}};
        CLEANUP(enc_done) struct enc acl;

        begin(0600);
        enc_init(&acl, 128);
        for (size_t i = 0; i < ARRAY_LEN(entries); i++)
                acl_put(&acl, i, entries[i]);
        ck_assert_int_eq(do_setxattr(k, file, ACL_ACCESS, acl.data, acl.len, 0), 0);
        OPEN("...A ..... A.", O_RDONLY);
        OPEN(".AAA AA.A. A.", O_WRONLY);
        fake_free(k);
}
END_TEST

START_TEST(who_may_open_what_another_node_has_just_created) {
        begin(0642);
        CREATE("..AA AASA. SS", O_RDONLY);
        CREATE(".A.. ..... SS", O_WRONLY | O_TRUNC);
        CREATE(".AAA AASA. SS", O_RDWR);
        CREATE(".AAA AASA. SS", O_RDONLY | O_TRUNC);
        CREATE(".SSS SSSSS SS", O_RDONLY | O_NOATIME);
        set_mode(file, 0466);
        set_rights(dir, 01777, 0);
        CREATE("A... ..... SS", O_WRONLY);
        CREATE("ASSS SSSSS SS", O_WRONLY | O_TRUNC);
        set_rights(dir, 01777, OWNER);
        CREATE("A... ..... SS", O_WRONLY | O_TRUNC);
        fake_free(k);
}
END_TEST

START_TEST(a_users_truncation_of_such_a_file_drops_setuid) {
        for (uint32_t uid = 0; uid <= USER; uid += USER) {
                begin(04777);
                const uint64_t fh = do_open(k, file, O_WRONLY);
                ck_assert_int_eq(
                        create_race_truncate(k->fs, &(struct fs_caller){.uid = uid}, file, fh), 0);
                ck_assert_int_eq(do_flush(k, file, fh), 0);
                do_release(k, file, fh);
                ck_assert_uint_eq(fake_attr(k, file).mode & 07777, uid == 0 ? 04777 : 0777);
                fake_free(k);
        }
}
END_TEST

START_TEST(who_may_set_attributes) {
        const unsigned times = FS_SET_ATIME | FS_SET_MTIME;

        begin(04664);
        SET(WRITERS, FS_SET_SIZE);
        SET(THE_OWNER, FS_SET_MODE, .mode = 04664);
        SET(THE_OWNER, FS_SET_MODE, .mode = 06664);
        SET(THE_OWNER, FS_SET_MODE, .mode = 0660);
        SET(EVERYBODY, FS_SET_MODE, .mode = 0664); /* how old kernels drop setuid for a writer */
        SET(THE_OWNER, FS_SET_ATIME);
        SET(THE_OWNER, FS_SET_MTIME);
        SET(THE_OWNER, times | FS_SET_MTIME_NOW);
        SET("..AA .A.A. A.", times | FS_SET_ATIME_NOW | FS_SET_MTIME_NOW);
        SET(".PPP P.PP. P.", FS_SET_UID, .uid = OWNER);
        SET("PPPP P.PP. P.", FS_SET_UID, .uid = USER);
        SET(".PPP P.PP. P.", FS_SET_GID, .gid = GROUP);
        SET(".PPP P.PP. P.", FS_SET_GID, .gid = FIRST_GROUP);
        SET(".PPP P.PP. P.", FS_SET_GID, .gid = OWNERS_GROUP);
        SET("PPPP P.PP. P.", FS_SET_GID, .gid = OTHER_GROUP);
        fake_free(k);
}
END_TEST

START_TEST(who_may_change_xattrs) {
        const enum fs_call_kind kinds[] = {CALL_SETXATTR, CALL_REMOVEXATTR};

        begin(01664);
        set_mode(dir, 01777);
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
                CALL(WRITERS, kinds[i], .ino = file, .name = "user.a");
                CALL(THE_OWNER, kinds[i], .ino = dir, .name = "user.a");
                CALL(THE_OWNER, kinds[i], .ino = file, .name = ACL_ACCESS);
                CALL(THE_OWNER, kinds[i], .ino = dir, .name = ACL_DEFAULT);
        }
        fake_free(k);
}
END_TEST

static void removals(const char *expected) {
        CALL(expected, CALL_UNLINK, .ino = dir, .name = "file");
        CALL(expected, CALL_RMDIR, .ino = dir, .name = "file");
        CALL(expected, CALL_RENAME, .ino = dir, .name = "file", .other = INO_ROOT, .target = "a");
        CALL(expected, CALL_RENAME, .ino = INO_ROOT, .name = "a", .other = dir, .target = "file");
}

START_TEST(who_may_remove_a_name) {
        begin(0666);
        removals(EVERYBODY);
        set_rights(dir, 01777, OWNER);
        removals(THE_OWNER);
        set_rights(dir, 01777, USER);
        removals("...P ..... P.");
        fake_free(k);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {who_may_open,
                                an_acl_decides_who_may_open,
                                who_may_open_what_another_node_has_just_created,
                                a_users_truncation_of_such_a_file_drops_setuid,
                                who_may_set_attributes,
                                who_may_change_xattrs,
                                who_may_remove_a_name};

        return suite_of("fs.permit", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
