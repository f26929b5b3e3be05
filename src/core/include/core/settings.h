/* settings.h: replicated settings: a table of names with type, unit, range and default; values live in the tree and change by
 * OP_SETTING. Unknown names and bad values are refused at apply (-EINVAL), alike on all nodes. Pure. */
#pragma once

#include "base/codec.h"
#include "core/attr.h"
#include "core/feature.h"
#include "core/limits.h"

/* X(field, "name", feature level that it needs, default, min, max, "unit", "help") */
#define SETTINGS_TABLE(X)                                                                                                                  \
        X(file_size_max, "file_size_max", 1, LIMIT_FILE_SIZE_DEFAULT, 0, LIMIT_FILE_SIZE_MAX, "bytes", "largest file")                        \
        X(tree_size_max, "tree_size_max", 1, LIMIT_TREE_SIZE_DEFAULT, MIB, LIMIT_TREE_SIZE_MAX, "bytes", "largest tree, as df counts it")     \
        X(inodes_max, "inodes_max", 1, LIMIT_INODES_DEFAULT, 16, LIMIT_INODES_MAX, "", "most inodes")                                         \
        X(user_size_max, "user_size_max", 1, 0, 0, LIMIT_TREE_SIZE_MAX, "bytes", "most that a user other than root may own, as df counts it; 0: no limit") \
        X(user_inodes_max, "user_inodes_max", 1, 0, 0, LIMIT_INODES_MAX, "", "most inodes that a user other than root may own; 0: no limit") \
        X(xattr_inode_max, "xattr_inode_max", 1, LIMIT_XATTR_INODE, 0, 2 * LIMIT_XATTR_INODE, "bytes", "extended attributes of one inode, as encoded") \
        X(locks_max, "locks_max", 1, LIMIT_LOCKS_DEFAULT, 0, LIMIT_LOCKS_MAX, "", "most locks and leases held at a time, in the cluster") \
        X(lock_waits_max, "lock_waits_max", 1, LIMIT_LOCK_WAITS_DEFAULT, 0, LIMIT_LOCK_WAITS_MAX, "", "most requests that wait for a lock at a time, in the cluster") \
        X(log_entries_max, "log_entries_max", 1, LIMIT_LOG_ENTRIES_DEFAULT, 16, LIMIT_LOG_ENTRIES_MAX, "", "most entries of the cluster log") \
        X(log_bytes_max, "log_bytes_max", 1, LIMIT_LOG_BYTES_DEFAULT, 4 * KIB, LIMIT_LOG_BYTES_MAX, "bytes", "largest cluster log, 80 bytes per entry counted") \
        X(feature_level, FEATURE_LEVEL_NAME, 1, FEATURE_LEVEL_FIRST, FEATURE_LEVEL_FIRST, FEATURE_LEVEL_NEWEST, "", "raised by coterie cluster upgrade")

struct settings {
#define X(field, name, level, def, min, max, unit, help) uint64_t field;
        SETTINGS_TABLE(X)
#undef X
};
struct setting_info {
        const char *name, *unit, *help;
        uint64_t def, min, max;
        size_t offset; /* in struct settings */
        unsigned level; /* feature level that it needs */
};
size_t settings_count(void);
size_t settings_index(const struct setting_info *info);
const struct setting_info *settings_info(size_t i); /* below settings_count */
const struct setting_info *settings_find(const char *name, size_t len); /* NULL: no such name */
void settings_default(struct settings *ret);
/* Text: decimal with an optional suffix K, M, G (powers of 1024). Empty: the default. -EINVAL: no such name, not a number, out of range. */
errint_t settings_set(struct settings *s, const char *name, size_t name_len, const char *text, size_t len);
uint64_t settings_get(const struct settings *s, const struct setting_info *info);

/* Who set a setting last. Encoded: v sequence · s seconds, u32 nanoseconds · v node · v uid · v gid · s pid · bytes program. */
struct setting_change {
        uint64_t seq;          /* of the operation; 0: nobody did */
        struct timestamp time; /* by the clock of its node */
        uint32_t node, uid, gid;
        int32_t pid;
        char program[LIMIT_PROGRAM + 1];
};
#define SETTING_CHANGE_MAX 96u /* encoded */
errint_t setting_change_encode(const struct setting_change *c, struct enc *e);
errint_t setting_change_decode(const void *p, size_t n, struct setting_change *ret); /* -EBADMSG */
