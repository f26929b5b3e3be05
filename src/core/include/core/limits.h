/* limits.h: every limit in one place, with asserts between them. Numbers that an administrator can change are settings
 * (settings.h); here are their bounds and the compiled-in ones. */
#pragma once

#include <assert.h>
#include <stdint.h>

#define KIB UINT64_C(1024)
#define MIB (KIB * KIB)
#define GIB (KIB * MIB)

#define LIMIT_NAME 255u                /* bytes in one name, as NAME_MAX */
#define LIMIT_PATH 4096u               /* bytes in a path and in a symlink target, as PATH_MAX */
#define LIMIT_LINKS 65000u             /* names of one inode, as ext4's */
#define LIMIT_XATTR_NAME 255u
#define LIMIT_XATTR_VALUE (64 * KIB)   /* one value, as Linux's XATTR_SIZE_MAX */
#define LIMIT_XATTR_INODE (64 * KIB)   /* names and values of one inode together: default of the setting */
#define LIMIT_FILE_SIZE_DEFAULT (16 * MIB)
#define LIMIT_FILE_SIZE_MAX (64 * MIB) /* the setting's upper end: one operation can carry a whole file */
#define LIMIT_TREE_SIZE_DEFAULT (1 * GIB)
#define LIMIT_TREE_SIZE_MAX (64 * GIB)
#define LIMIT_INODES_DEFAULT 1048576u
#define LIMIT_INODES_MAX 16777216u
#define LIMIT_LOCKS_DEFAULT 65536u     /* held locks and leases */
#define LIMIT_LOCKS_MAX 262144u
#define LIMIT_LOCK_WAITS_DEFAULT 16384u
#define LIMIT_LOCK_WAITS_MAX 65536u
#define LIMIT_TEXT_POOL (64 * MIB)     /* open virtual files of a node; src/fs/limits/budget.h divides pools among users */
#define LIMIT_UNLINKED_POOL_FILES 16u  /* unlinked files of a node, in files of the largest size */
#define LIMIT_TEMP_FILES 1024u         /* of a node with a temporary name; further ones are created like any file */
#define LIMIT_RESERVED_INOS 4096u      /* inode numbers that one operation may reserve */
#define LIMIT_LEASE_TTL_MS (UINT64_C(1000) * 86400 * 365) /* a year */
#define LIMIT_LOG_TAG 32u              /* bytes of a tag in the cluster log */
#define LIMIT_LOG_TEXT 1024u           /* of a message, escaped */
#define LIMIT_LOG_ENTRIES_DEFAULT 2000u
#define LIMIT_LOG_ENTRIES_MAX 20000u
#define LIMIT_LOG_BYTES_DEFAULT (512 * KIB)
#define LIMIT_LOG_BYTES_MAX (4 * MIB)
#define LIMIT_PROGRAM 16u              /* bytes of a process name kept with an operation, as TASK_COMM_LEN */
#define LIMIT_TXN_PATHS 16384u         /* entries of a transaction */
#define LIMIT_TXN_CONTENT (64 * MIB)   /* its contents together, before compression */
#define LIMIT_TXN_TABLE (16 * MIB)     /* its paths and attributes, encoded */

#define HISTORY_VERSIONS_MAX 1024u     /* upper end of the setting */
#define BLOB_CHUNK (16 * KIB)          /* unit of sharing between versions of a content */
#define OP_HEAD_MAX (192 * KIB)        /* an encoded operation without its payload; holds a whole xattr and a full extent list */
#define OP_EXTENTS_MAX 8192u           /* extents in one write operation: more are merged or flushed by the gatherer */
#define OP_CONTENT_MAX LIMIT_FILE_SIZE_MAX /* the payload of an operation on one file */
#define OP_PAYLOAD_MAX (LIMIT_TXN_CONTENT + LIMIT_TXN_TABLE)

static_assert(LIMIT_XATTR_VALUE + LIMIT_XATTR_NAME + 1024 < OP_HEAD_MAX, "a SETXATTR fits in a head");
static_assert(OP_CONTENT_MAX <= LIMIT_TXN_CONTENT, "a transaction holds the largest file");
static_assert(OP_EXTENTS_MAX * 20 < OP_HEAD_MAX, "an extent takes at most 20 bytes encoded");
