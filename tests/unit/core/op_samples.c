/* One operation of each kind with every field in use, and some short ones. */
#include "op_samples.h"

static const struct extent write_extents[] = {{0, 5, EXTENT_DATA}, {100, 16384, EXTENT_ZERO}, {20000, 6, EXTENT_DATA}};
static const uint8_t adopt_xattrs[] = "\6user.a\3abc\6user.b"; /* an empty value: its length is the NUL at the end */
static const struct extent append_extent = {0, 12, EXTENT_DATA};

static struct op base(enum op_kind kind) {
        struct op op = op_of(kind);
        op.origin = (struct op_origin){.node = 3, .incarnation = 0x0123456789abcdef, .number = 1000, .lowest_waiting = 998};
        op.caller = (struct op_caller){.uid = 1000, .gid = 100, .pid = 4321, .program = "bash"};
        op.time = (struct timestamp){1760000000, 123456789};
        return op;
}

static struct op sample_create(void) {
        struct op op = base(OP_CREATE);
        op.create.parent = 17;
        op.create.name = name_of("interfaces");
        op.create.mode = S_IFREG | 0644;
        op.create.uid = 1000;
        op.create.gid = 100;
        op.create.or_open = true;
        op.create.acl_access.data = (const uint8_t *)"\2\0\0\0access";
        op.create.acl_access.len = 10;
        op.create.acl_default.data = (const uint8_t *)"\2\0\0\0default";
        op.create.acl_default.len = 11;
        return op;
}

static struct op sample_device(void) {
        struct op op = base(OP_CREATE);
        op.create.parent = 1;
        op.create.name = name_of("null");
        op.create.mode = S_IFCHR | 0666;
        op.create.rdev = 0x103;
        return op;
}

static struct op sample_symlink(void) {
        struct op op = base(OP_CREATE);
        op.create.parent = 1;
        op.create.name = name_of("local");
        op.create.mode = S_IFLNK | 0777;
        op.create.target.text = "nodes/a";
        op.create.target.len = 7;
        return op;
}

static struct op sample_rename(void) {
        struct op op = base(OP_RENAME);
        op.rename.parent = 300;
        op.rename.name = name_of("config.tmp");
        op.rename.new_parent = 17;
        op.rename.new_name = name_of("config");
        op.rename.flags = 1;
        return op;
}

static struct op sample_setattr(void) {
        struct op op = base(OP_SETATTR);
        op.setattr.ino = 77;
        op.setattr.mask = 63;
        op.setattr.mode = 04755;
        op.setattr.uid = 1;
        op.setattr.gid = UINT32_MAX - 1;
        op.setattr.atime = (struct timestamp){-315619200, 1};
        op.setattr.mtime = (struct timestamp){4417977600, 999999999};
        return op;
}

static struct op sample_write(void) {
        struct op op = base(OP_WRITE);
        op.write.ino = 77;
        op.write.flags = WRITE_KILL_SUID | WRITE_NO_MTIME;
        op.write.keep = 5000;
        op.write.size = 30000;
        op.write.extents = write_extents;
        op.write.n_extents = ARRAY_LEN(write_extents);
        op.payload = (struct op_payload){.raw_len = 11, .data = (const uint8_t *)"hello world", .len = 11};
        return op;
}

static struct op sample_append(void) {
        struct op op = base(OP_WRITE);
        op.write.ino = 77;
        op.write.flags = WRITE_APPEND;
        op.write.keep = op.write.size = BLOB_KEEP_ALL;
        op.write.extents = &append_extent;
        op.write.n_extents = 1;
        op.payload = (struct op_payload){.raw_len = 12, .data = (const uint8_t *)"one log line", .len = 12};
        return op;
}

static struct op sample_setxattr(void) {
        struct op op = base(OP_SETXATTR);
        op.setxattr.ino = 77;
        op.setxattr.name = name_of("system.posix_acl_access");
        op.setxattr.value = (const uint8_t *)"\2\0\0\0value";
        op.setxattr.len = 9;
        op.setxattr.flags = XATTR_REPLACE;
        op.setxattr.set_mode = true;
        op.setxattr.mode = 0640;
        op.setxattr.kill_sgid = true;
        return op;
}

static struct op sample_adopt(void) {
        struct op op = base(OP_ADOPT);
        op.adopt.ino = 500;
        op.adopt.parent = 17;
        op.adopt.name = name_of("late");
        op.adopt.attr = (struct attr){
                .ino = 500, .mode = S_IFREG | 0600, .uid = 1, .gid = 2, .atime = {1, 2}, .mtime = {3, 4}, .ctime = {5, 6}, .size = 7};
        op.adopt.xattrs = adopt_xattrs;
        op.adopt.xattrs_len = sizeof(adopt_xattrs);
        op.payload = (struct op_payload){.raw_len = 7, .data = (const uint8_t *)"content", .len = 7};
        return op;
}

static struct op sample_temp(enum adopt_how how, uint32_t reserve) {
        struct op op = sample_adopt();
        op.adopt.how = how;
        op.adopt.reserve = reserve;
        if (adopt_has_source(how)) {
                op.adopt.from_parent = 12;
                op.adopt.from = name_of("late.tmp.1");
        }
        return op;
}

static struct op sample_reserve_many(void) {
        struct op op = base(OP_RESERVE_INO);
        op.reserve_ino.extra = 127;
        return op;
}

static struct op with_facts(struct op op) {
        op.caller.facts = (struct author_facts){.group = 4000, .job = 3990, .at_prompt = true, .login = {true, 1001}};
        return op;
}

static struct op as_owner(struct op op) {
        op.as_owner = true;
        return op;
}

static struct op with_victim(struct op op) {
        op.victim = 301;
        return op;
}

static struct op sample_break_lock(void) {
        struct op op = base(OP_RMDIR);
        op.rmdir.parent = 17;
        op.rmdir.name = name_of("lock");
        op.rmdir.lock = 77;
        op.rmdir.renewed = 300;
        return op;
}

static struct op sample_named(enum op_kind kind) {
        struct op op = base(kind);
        if (kind == OP_LINK) {
                op.link.ino = 77;
                op.link.parent = 17;
                op.link.name = name_of("second");
        } else if (kind == OP_REMOVEXATTR) {
                op.removexattr.ino = 77;
                op.removexattr.name = name_of("user.a/b");
        } else if (kind == OP_SETTING) {
                op.setting.name = name_of("file_size_max");
                op.setting.text = "32M";
                op.setting.len = 3;
        } else if (kind == OP_LOG) {
                op.log.severity = 4;
                op.log.tag = "backup";
                op.log.tag_len = 6;
                op.log.text = "it takes long";
                op.log.text_len = 13;
        } else if (kind == OP_UNLINK || kind == OP_RMDIR) {
                op.unlink.parent = 17;
                op.unlink.name = name_of("gone");
        }
        return op;
}

static struct op sample_lock(enum op_kind kind, uint32_t flags) {
        struct op op = base(kind);
        bool whole = flags & LOCK_WHOLE;
        op.lock.ino = 77;
        op.lock.owner = 0xfedcba9876543210;
        op.lock.flags = flags;
        op.lock.start = whole ? 0 : 1000;
        op.lock.end = whole ? UINT64_MAX : INT64_MAX; /* to the end of the file, as fcntl(2) has it */
        return op;
}

static struct op sample_lease(enum op_kind kind) {
        struct op op = base(kind);
        if (kind == OP_LEASE_TAKE) {
                op.lease_take.name = name_of("backup");
                op.lease_take.owner = 0x1122334455667788;
                op.lease_take.ttl_ms = 30000;
                op.lease_take.flags = LOCK_WAIT;
                return op;
        }
        op.lease_keep.name = name_of("backup");
        op.lease_keep.token = 5000;
        op.lease_keep.kept = kind == OP_LEASE_DROP ? 5100 : 0;
        return op;
}

static struct op sample_request(enum op_kind kind) {
        struct op op = base(kind);
        if (kind == OP_WITHDRAW) {
                op.withdraw.number = 999;
                return op;
        }
        op.member_gone.node = 2;
        op.member_gone.incarnation = 0x0fedcba987654321;
        op.member_gone.epoch = 13;
        return op;
}

/* Kinds from LOCK to LEASE_DROP. */
static struct op_sample sample_of_locks(size_t i) {
        switch (i) {
        case 17:
                return (struct op_sample){"lock", sample_lock(OP_LOCK, LOCK_EXCLUSIVE | LOCK_WAIT)};
        case 18:
                return (struct op_sample){"lock-flock", sample_lock(OP_LOCK, LOCK_EXCLUSIVE | LOCK_WHOLE | LOCK_WAIT)};
        case 19:
                return (struct op_sample){"unlock", sample_lock(OP_UNLOCK, 0)};
        case 20:
                return (struct op_sample){"unlock-flock", sample_lock(OP_UNLOCK, LOCK_WHOLE)};
        case 21:
                return (struct op_sample){"withdraw", sample_request(OP_WITHDRAW)};
        case 22:
                return (struct op_sample){"member-gone", sample_request(OP_MEMBER_GONE)};
        case 23:
                return (struct op_sample){"lease-take", sample_lease(OP_LEASE_TAKE)};
        case 24:
                return (struct op_sample){"lease-keep", sample_lease(OP_LEASE_KEEP)};
        case 25:
                return (struct op_sample){"lease-drop", sample_lease(OP_LEASE_DROP)};
        default:
                UNREACHABLE();
        }
}

/* Deletes /f, and makes /new with three bytes if it is absent. */
static struct op sample_txn(void) {
        static const uint8_t table[] = "\0\2/f\1\0\1\3new\2\1\41\244\203\2\0\0\3\3";
        struct op op = base(OP_TXN);
        op.txn.table = table;
        op.txn.table_len = sizeof(table) - 1;
        op.payload = (struct op_payload){.raw_len = 3, .data = (const uint8_t *)"abc", .len = 3};
        return op;
}

static struct op sample_txn_atime(void) {
        static const uint8_t table[] = "\0\4/new\2\1\151\244\203\2\0\0\2\2\0\0\0\6\4\0\0\0\3\3";
        struct op op = sample_txn();
        op.txn.table = table;
        op.txn.table_len = sizeof(table) - 1;
        return op;
}

static struct op sample_txn_revoke(void) {
        static const uint8_t table[] = "\0\4/new\2\0\241\244\203\2\0\0\3\3";
        struct op op = sample_txn();
        op.txn.table = table;
        op.txn.table_len = sizeof(table) - 1;
        return op;
}

struct op_sample op_sample(size_t i) {
        switch (i) {
        case 0:
                return (struct op_sample){"nothing", sample_named(OP_NOTHING)};
        case 1:
                return (struct op_sample){"create", sample_create()};
        case 2:
                return (struct op_sample){"create-device", sample_device()};
        case 3:
                return (struct op_sample){"create-symlink", sample_symlink()};
        case 4:
                return (struct op_sample){"link", sample_named(OP_LINK)};
        case 5:
                return (struct op_sample){"unlink", sample_named(OP_UNLINK)};
        case 6:
                return (struct op_sample){"rmdir", sample_named(OP_RMDIR)};
        case 7:
                return (struct op_sample){"rename", sample_rename()};
        case 8:
                return (struct op_sample){"setattr", sample_setattr()};
        case 9:
                return (struct op_sample){"write", sample_write()};
        case 10:
                return (struct op_sample){"write-append", sample_append()};
        case 11:
                return (struct op_sample){"setxattr", sample_setxattr()};
        case 12:
                return (struct op_sample){"removexattr", sample_named(OP_REMOVEXATTR)};
        case 13:
                return (struct op_sample){"reserve-ino", sample_named(OP_RESERVE_INO)};
        case 14:
                return (struct op_sample){"adopt", sample_adopt()};
        case 15:
                return (struct op_sample){"setting", sample_named(OP_SETTING)};
        case 16:
                return (struct op_sample){"log", sample_named(OP_LOG)};
        case 26:
                return (struct op_sample){"adopt-publish", sample_temp(ADOPT_PUBLISH, 0)};
        case 27:
                return (struct op_sample){"adopt-rename", sample_temp(ADOPT_RENAME, 128)};
        case 28:
                return (struct op_sample){"adopt-link", sample_temp(ADOPT_LINK, 0)};
        case 29:
                return (struct op_sample){"reserve-ino-many", sample_reserve_many()};
        case 30:
                return (struct op_sample){"txn", sample_txn()};
        case 31:
                return (struct op_sample){"rmdir-lock", sample_break_lock()};
        case 32:
                return (struct op_sample){"rmdir-victim", with_victim(sample_break_lock())};
        case 33:
                return (struct op_sample){"rename-victim", with_victim(sample_rename())};
        case 34:
                return (struct op_sample){"txn-atime", sample_txn_atime()};
        case 35:
                return (struct op_sample){"setattr-as-owner", as_owner(sample_setattr())};
        case 36:
                return (struct op_sample){"setattr-with-facts", with_facts(sample_setattr())};
        case 37:
                return (struct op_sample){"txn-revoke", sample_txn_revoke()};
        default:
                return sample_of_locks(i);
        }
}
