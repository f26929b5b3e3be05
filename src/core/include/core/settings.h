/* settings.h: replicated settings: a table of names with type, unit, range and default; values live in the tree and change by
 * OP_SETTING. Unknown names and bad values are refused at apply (-EINVAL), alike on all nodes. Pure. */
#pragma once

#include "base/codec.h"
#include "core/attr.h"
#include "core/author.h"
#include "core/feature.h"
#include "core/history_settings.h"
#include "core/limits.h"

/* X(field, "name", feature level that it needs, default, min, max, "unit", "help") */
#define SETTINGS_TABLE(X)                                                                                                                  \
        X(file_size_max, "file_size_max", 1, LIMIT_FILE_SIZE_DEFAULT, 0, LIMIT_FILE_SIZE_MAX, "bytes", "maximum size of a file")                        \
        X(tree_size_max, "tree_size_max", 1, LIMIT_TREE_SIZE_DEFAULT, MIB, LIMIT_TREE_SIZE_MAX, "bytes", "maximum size of the tree, as df counts it")     \
        X(inodes_max, "inodes_max", 1, LIMIT_INODES_DEFAULT, 16, LIMIT_INODES_MAX, "", "limit on the number of inodes")                                         \
        X(user_size_max, "user_size_max", 1, 0, 0, LIMIT_TREE_SIZE_MAX, "bytes", "space quota for each user other than root, as df counts it; 0: no limit") \
        X(user_inodes_max, "user_inodes_max", 1, 0, 0, LIMIT_INODES_MAX, "", "inode quota for each user other than root; 0: no limit") \
        X(xattr_inode_max, "xattr_inode_max", 1, LIMIT_XATTR_INODE, 0, 2 * LIMIT_XATTR_INODE, "bytes", "maximum encoded size of an inode's extended attributes") \
        X(locks_max, "locks_max", 1, LIMIT_LOCKS_DEFAULT, 0, LIMIT_LOCKS_MAX, "", "maximum number of locks and leases held in the cluster") \
        X(lock_waits_max, "lock_waits_max", 1, LIMIT_LOCK_WAITS_DEFAULT, 0, LIMIT_LOCK_WAITS_MAX, "", "maximum number of waiting lock requests in the cluster") \
        X(log_entries_max, "log_entries_max", 1, LIMIT_LOG_ENTRIES_DEFAULT, 16, LIMIT_LOG_ENTRIES_MAX, "", "maximum number of entries in the cluster log") \
        X(log_bytes_max, "log_bytes_max", 1, LIMIT_LOG_BYTES_DEFAULT, 4 * KIB, LIMIT_LOG_BYTES_MAX, "bytes", "maximum size of the cluster log, with 80 bytes added per entry") \
        X(history, "history", FEATURE_LEVEL_HISTORY, 1, 0, 1, "", "keep old versions of files; 0 or off drops them") \
        X(history_age_max, "history_age_max", FEATURE_LEVEL_HISTORY, 30 * 86400, 1, UINT64_C(3650) * 86400, "seconds", "how long a version is kept") \
        X(history_versions_max, "history_versions_max", FEATURE_LEVEL_HISTORY, 64, 1, HISTORY_VERSIONS_MAX, "", "maximum number of versions per path") \
        X(history_bytes_max, "history_bytes_max", FEATURE_LEVEL_HISTORY, 256 * MIB, 64 * KIB, 1024 * GIB, "bytes", "maximum size of the history on each node's disk") \
        X(feature_level, FEATURE_LEVEL_NAME, 1, FEATURE_LEVEL_FIRST, FEATURE_LEVEL_FIRST, FEATURE_LEVEL_NEWEST, "", "raised by coterie cluster upgrade")

/* Settings whose value is a text of at most LIMIT_NAME bytes, empty by default.
 * X(field, "name", feature level, function that finds a fault in a value, "valid values", "help") */
#define SETTINGS_TEXT_TABLE(X)                                                                                                             \
        X(history_exclude, "history_exclude", FEATURE_LEVEL_HISTORY, history_exclude_fault, "comma-separated patterns of names or /paths", "paths that get no history") \
        X(history_forget, HISTORY_FORGET_NAME, FEATURE_LEVEL_HISTORY, history_forget_fault, "a request", "set by coterie history forget") \
        X(temp_names, "temp_names", FEATURE_LEVEL_TEMP, temp_names_fault, "common, or comma-separated patterns", "further names of files that stay on their node until they are closed")
#define SETTING_TEXT_MAX (LIMIT_NAME + 1)

struct settings {
#define X(field, name, level, def, min, max, unit, help) uint64_t field;
        SETTINGS_TABLE(X)
#undef X
#define X(field, name, level, fault, valid, help) char field[SETTING_TEXT_MAX];
        SETTINGS_TEXT_TABLE(X)
#undef X
};
struct setting_info {
        const char *name, *unit, *help;
        uint64_t def, min, max;
        size_t offset; /* in struct settings */
        unsigned level; /* feature level that it needs */
        /* Of a text; NULL for a number. */
        const char *(*fault)(const char *text, size_t len);
        const char *valid;
};
size_t settings_count(void);
size_t settings_index(const struct setting_info *info);
const struct setting_info *settings_info(size_t i); /* below settings_count */
const struct setting_info *settings_find(const char *name, size_t len); /* NULL: no such name */
void settings_default(struct settings *ret);
/* A number is decimal with an optional suffix K, M, G (powers of 1024). Empty: the default. -EINVAL: no such name, not a number, out of range. */
errint_t settings_set(struct settings *s, const char *name, size_t name_len, const char *text, size_t len);
uint64_t settings_get(const struct settings *s, const struct setting_info *info); /* of a text: its hash; 0 if it is empty */
void settings_text(const struct settings *s, const struct setting_info *info, char ret[SETTING_TEXT_MAX]); /* as settings_set takes it */

/* Who set a setting last. Encoded: v sequence · s seconds, u32 nanoseconds · v node · v uid · v gid · s pid · bytes program · [v login uid]. */
struct setting_change {
        uint64_t seq;          /* of the operation; 0: nobody did */
        struct timestamp time; /* by the clock of its node */
        uint32_t node, uid, gid;
        int32_t pid;
        struct login login;
        char program[LIMIT_PROGRAM + 1];
};
#define SETTING_CHANGE_MAX 96u /* encoded */
errint_t setting_change_encode(const struct setting_change *c, struct enc *e);
errint_t setting_change_decode(const void *p, size_t n, struct setting_change *ret); /* -EBADMSG */
