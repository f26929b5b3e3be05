/* op_traits.c: see core/op_traits.h. */
#include "core/op_traits.h"

#include "core/feature.h"
#include "op_internal.h"

#define INODE(field)         .ino = offsetof(struct op, field)
#define ENTRY(parent, field) INODE(parent), .name = offsetof(struct op, field)

static const struct op_traits traits[] = {
        [OP_NOTHING] = {.name = "nothing", .flags = OP_USES_BALLAST},
        [OP_CREATE] = {.name = "create",
                       .flags = OP_ALLOCATES_INO | OP_KEPT_IF_LOST,
                       .head_bits = HEAD_CREATE_OR_OPEN | HEAD_CREATE_ACL_ACCESS |
                                    HEAD_CREATE_ACL_DEFAULT,
                       .n_paths = 1,
                       .targets = {{ENTRY(create.parent, create.name)}}},
        [OP_LINK] = {.name = "link",
                     .flags = OP_KEPT_IF_LOST,
                     .n_paths = 2,
                     .targets = {{INODE(link.ino)}, {ENTRY(link.parent, link.name)}}},
        [OP_UNLINK] = {.name = "unlink",
                       .flags = OP_USES_BALLAST | OP_KEPT_IF_LOST,
                       .n_paths = 1,
                       .targets = {{ENTRY(unlink.parent, unlink.name)}}},
        [OP_RMDIR] = {.name = "rmdir",
                      .flags = OP_USES_BALLAST | OP_KEPT_IF_LOST,
                      .head_bits = HEAD_RMDIR_LOCK | HEAD_VICTIM,
                      .n_paths = 1,
                      .targets = {{ENTRY(rmdir.parent, rmdir.name)}}},
        [OP_RENAME] = {.name = "rename",
                       .flags = OP_ALLOCATES_INO | OP_KEPT_IF_LOST,
                       .head_bits = HEAD_VICTIM,
                       .n_paths = 2,
                       .targets = {{ENTRY(rename.parent, rename.name)},
                                   {ENTRY(rename.new_parent, rename.new_name)}}},
        [OP_SETATTR] = {.name = "setattr",
                        .flags = OP_EDITS_INODE | OP_KEPT_IF_LOST,
                        .head_bits = HEAD_AS_OWNER,
                        .n_paths = 1,
                        .targets = {{INODE(setattr.ino)}}},
        [OP_WRITE] = {.name = "write",
                      .flags = OP_HAS_PAYLOAD | OP_EDITS_INODE | OP_KEPT_IF_LOST,
                      .head_bits = HEAD_ZSTD | HEAD_WRITE_KEEP | HEAD_WRITE_SIZE |
                                   HEAD_WRITE_APPEND | HEAD_WRITE_KILL_SUID | HEAD_WRITE_NO_MTIME,
                      .n_paths = 1,
                      .targets = {{INODE(write.ino)}}},
        [OP_SETXATTR] = {.name = "setxattr",
                         .flags = OP_EDITS_INODE | OP_KEPT_IF_LOST,
                         .head_bits = HEAD_XATTR_SET_MODE | HEAD_XATTR_KILL_SGID | HEAD_AS_OWNER,
                         .n_paths = 1,
                         .targets = {{INODE(setxattr.ino)}}},
        [OP_REMOVEXATTR] = {.name = "removexattr",
                            .flags = OP_EDITS_INODE | OP_USES_BALLAST | OP_KEPT_IF_LOST,
                            .head_bits = HEAD_AS_OWNER,
                            .n_paths = 1,
                            .targets = {{INODE(removexattr.ino)}}},
        [OP_RESERVE_INO] = {.name = "reserve-ino",
                            .flags = OP_ALLOCATES_INO,
                            .head_bits = HEAD_RESERVE_EXTRA},
        [OP_ADOPT] = {.name = "adopt",
                      .flags = OP_HAS_PAYLOAD | OP_KEPT_IF_LOST,
                      .head_bits = HEAD_ZSTD | HEAD_ADOPT_TEMP,
                      .n_paths = 1,
                      .targets = {{ENTRY(adopt.parent, adopt.name)}, {INODE(adopt.ino)}}},
        [OP_SETTING] = {.name = "setting", .flags = OP_USES_BALLAST | OP_KEPT_IF_LOST},
        [OP_LOCK] = {.name = "lock",
                     .flags = OP_EDITS_LOCKS | OP_USES_BALLAST,
                     .head_bits = HEAD_LOCK_EXCLUSIVE | HEAD_LOCK_WHOLE | HEAD_LOCK_WAIT,
                     .targets = {{INODE(lock.ino)}}},
        [OP_UNLOCK] = {.name = "unlock",
                       .flags = OP_EDITS_LOCKS | OP_USES_BALLAST,
                       .head_bits = HEAD_LOCK_WHOLE,
                       .targets = {{INODE(unlock.ino)}}},
        [OP_WITHDRAW] = {.name = "withdraw", .flags = OP_EDITS_LOCKS | OP_USES_BALLAST},
        [OP_MEMBER_GONE] = {.name = "member-gone", .flags = OP_EDITS_LOCKS | OP_USES_BALLAST},
        [OP_LEASE_TAKE] = {.name = "lease-take",
                           .flags = OP_EDITS_LOCKS | OP_USES_BALLAST,
                           .head_bits = HEAD_LOCK_WAIT},
        [OP_LEASE_KEEP] = {.name = "lease-keep", .flags = OP_EDITS_LOCKS | OP_USES_BALLAST},
        [OP_LEASE_DROP] = {.name = "lease-drop", .flags = OP_EDITS_LOCKS | OP_USES_BALLAST},
        [OP_LOG] = {.name = "log"},
        [OP_TXN] = {.name = "txn",
                    .flags = OP_HAS_PAYLOAD | OP_ALLOCATES_INO | OP_KEPT_IF_LOST | OP_SKIPS_KERNEL,
                    .level = FEATURE_LEVEL_TXN},
};
static_assert(ARRAY_LEN(traits) == OP_KIND_COUNT, "every kind needs a row");

const struct op_traits *op_traits(enum op_kind kind) {
        static const struct op_traits unknown = {.name = "unknown"};

        return (unsigned)kind < OP_KIND_COUNT ? &traits[kind] : &unknown;
}

bool op_kind_has(enum op_kind kind, enum op_trait trait) {
        return (op_traits(kind)->flags & trait) != 0;
}

static const void *field_at(const struct op *op, size_t offset) {
        return offset ? (const char *)op + offset : NULL;
}

struct op_target op_target(const struct op *op, unsigned i) {
        PRE(i < OP_TARGETS_MAX);
        const struct op_traits *t = op_traits(op->kind);
        const uint64_t *ino = field_at(op, t->targets[i].ino);

        return (struct op_target){.ino = ino ? *ino : 0, .name = field_at(op, t->targets[i].name)};
}
