/* op.h: everything that changes the tree, as plain data.
 *
 * An operation is a head (encoded here, at most OP_HEAD_MAX bytes) and, for content, a payload that travels, is logged and is
 * stored as it is. Encoding is explicit little-endian with varints; docs/internals/format.md has the layout and tests/data the golden bytes.
 * Pure, any thread. */
#pragma once

#include "base/codec.h"
#include "base/compress.h"
#include "core/attr.h"
#include "core/author.h"
#include "core/blob.h"
#include "core/limits.h"

enum op_kind {
        OP_NOTHING = 0,    /* takes a position, changes nothing (barriers, tests) */
        OP_CREATE = 1,     /* a new inode of any type under a name */
        OP_LINK = 2,       /* a further name for an inode */
        OP_UNLINK = 3,     /* -EISDIR for a directory */
        OP_RMDIR = 4,      /* -ENOTDIR, -ENOTEMPTY */
        OP_RENAME = 5,     /* flags as renameat2(2): RENAME_NOREPLACE, RENAME_EXCHANGE, RENAME_WHITEOUT; others -EINVAL */
        OP_SETATTR = 6,    /* mode (an access ACL follows it, as chmod(2) does), owner, times; sizes go through OP_WRITE */
        OP_WRITE = 7,      /* content: extents, truncation, append */
        OP_SETXATTR = 8,   /* flags XATTR_CREATE, XATTR_REPLACE; may change the mode with it (POSIX ACLs) */
        OP_REMOVEXATTR = 9,
        OP_RESERVE_INO = 10, /* takes numbers from the counter for files that are local at first: O_TMPFILE, temporary names */
        OP_ADOPT = 11,       /* links such a file: the inode with all its attributes, xattrs and content (the payload), under a name */
        OP_SETTING = 12,     /* a replicated setting: name and text; empty text: back to the default */
        /* Locks (core/lock.h). Whoever holds or waits is (origin.node, origin.incarnation, owner); result.offset of LOCK and LEASE_TAKE is 0 if
         * granted, the origin's number if queued. */
        OP_LOCK = 13,         /* flock(2), or a range of fcntl(2); -EAGAIN, -EDEADLK, -ENOLCK */
        OP_UNLOCK = 14,       /* what the owner holds of that range, or its flock; not to hold it is no error */
        OP_WITHDRAW = 15,     /* a request of this origin waits no more; -ENOENT: it does not wait (it may have been granted) */
        OP_MEMBER_GONE = 16,  /* all that an incarnation of a node holds or waits for; leases with a time to live run on. -ESTALE: not that epoch */
        OP_LEASE_TAKE = 17,   /* result.ino: the fencing token. Who holds it already keeps it. -EAGAIN, -ENOLCK */
        OP_LEASE_KEEP = 18,   /* its time begins anew; -ESTALE: another token's, or nobody's */
        OP_LEASE_DROP = 19,   /* its holder's, or (with `kept`) a member's that found its time passed; -ESTALE: it was kept since, or is gone */
        OP_LOG = 20,          /* a message for all nodes, in the cluster log */
        OP_TXN = 21,          /* several paths, all or none (core/txn.h) */
        OP_KIND_COUNT
};

/* Who asked. A request is (node, incarnation, number); numbers have no gaps within an incarnation. */
struct op_origin {
        uint32_t node;
        uint64_t incarnation;
        uint64_t number;
        uint64_t lowest_waiting; /* every request below this one has been answered: its result may be forgotten */
};
struct op_caller {
        uint32_t uid, gid;
        int32_t pid; /* the process (up to 0.5.0, the thread); 0: the kernel itself (writeback) */
        char program[LIMIT_PROGRAM]; /* zero-terminated if shorter */
        struct author_facts facts;
};
struct op_name {
        const char *text; /* not zero-terminated */
        size_t len;       /* 1..LIMIT_NAME; any byte but '/' and NUL; not "." or ".." */
};
struct op_payload {
        enum content_form form;
        uint64_t raw_len;    /* bytes after decompression */
        const uint8_t *data; /* as stored and sent */
        size_t len;
        struct blob *source; /* ADOPT, and WRITE without APPEND, where it was made: a content with these bytes at their places; NULL: unknown */
};

enum { SETATTR_MODE = 1, SETATTR_UID = 2, SETATTR_GID = 4, SETATTR_ATIME = 8, SETATTR_MTIME = 16,
       SETATTR_KILL_SUID = 32, /* drop setuid always, setgid if group-executable (as Linux's chown and write by others) */
};
enum { WRITE_APPEND = 1, /* extent offsets count from the end of the file at apply; only EXTENT_DATA, keep and size are KEEP_ALL */
       WRITE_KILL_SUID = 2,
       WRITE_NO_MTIME = 4 /* fallocate that keeps times */
};

enum { LOCK_EXCLUSIVE = 1, /* exclusive */
       LOCK_WHOLE = 2, /* flock(2) */
       LOCK_WAIT = 4 };

/* How an adopted file gets its name. All but the first are for files with a temporary name, and need feature level 2. */
enum adopt_how {
        ADOPT_TMPFILE = 0,          /* -EEXIST if the name is taken */
        ADOPT_PUBLISH = 1,          /* under the temporary name; if that is taken, under temp_names_aside.
                                     * attr.ctime is zero unless a call has set attributes since the create */
        ADOPT_RENAME = 2,           /* replaces what has the name. Only logs and members of earlier releases have these three */
        ADOPT_RENAME_NOREPLACE = 3,
        ADOPT_LINK = 4,             /* and is published under `from` as well */
};
static inline bool adopt_has_source(enum adopt_how how) { return how >= ADOPT_RENAME; }

struct op {
        enum op_kind kind;
        struct op_origin origin;
        struct op_caller caller;
        struct timestamp time; /* the origin's wall clock; ctime of whatever changes, mtime of directories and content */
        union {
                struct {
                        uint64_t parent;
                        struct op_name name;
                        uint32_t mode; /* type and permissions; final (umask, default ACL and setgid directory already counted) */
                        uint32_t uid, gid;
                        uint32_t rdev;
                        struct { const char *text; size_t len; } target; /* symlink */
                        struct { const uint8_t *data; size_t len; } acl_access, acl_default; /* inherited ACLs as xattr values; len 0: none */
                        bool or_open; /* O_CREAT without O_EXCL: an existing name is a success that changes nothing, result.ino names it */
                } create;
                struct { uint64_t ino, parent; struct op_name name; } link;
                struct { uint64_t parent; struct op_name name;
                         uint64_t lock, renewed; /* RMDIR, if lock is not 0: only that lock directory, last renewed then (rule.h) */ } unlink, rmdir;
                struct { uint64_t parent; struct op_name name; uint64_t new_parent; struct op_name new_name; uint32_t flags; } rename;
                struct { uint64_t ino; uint32_t mask; uint32_t mode /* permissions */, uid, gid; struct timestamp atime, mtime; } setattr;
                struct {
                        uint64_t ino;
                        uint32_t flags;
                        uint64_t keep, size; /* as blob_edit */
                        const struct extent *extents; /* sorted, none empty */
                        size_t n_extents;
                } write; /* payload: the bytes of all EXTENT_DATA extents, one after the other; mtime = op.time */
                struct { uint64_t ino; struct op_name name; const uint8_t *value; size_t len; uint32_t flags;
                         bool set_mode; uint32_t mode; /* permissions that go with a POSIX ACL; only 0777 count */
                         bool kill_sgid; } setxattr;
                struct { uint64_t ino; struct op_name name; } removexattr;
                struct { uint64_t ino; uint64_t parent; struct op_name name; struct attr attr;
                         const uint8_t *xattrs; size_t xattrs_len; /* as tree_xattrs_encode gives */
                         enum adopt_how how;
                         uint64_t from_parent; struct op_name from; /* the temporary name, if adopt_has_source */
                         uint32_t reserve; /* also reserves so many numbers; not with ADOPT_TMPFILE */ } adopt; /* payload: the content */
                struct { uint32_t extra; /* numbers beyond the first; needs feature level 2 */ } reserve_ino;
                struct { struct op_name name; const char *text; size_t len; } setting;
                struct { uint64_t ino, owner; uint32_t flags; /* LOCK_* */ uint64_t start, end; /* inclusive; 0 and UINT64_MAX for flock */ } lock, unlock;
                struct { uint64_t number; } withdraw;
                struct { uint32_t node; uint64_t incarnation, epoch; } member_gone;
                struct { struct op_name name; uint64_t owner, ttl_ms; uint32_t flags; /* LOCK_WAIT */ } lease_take;
                struct { struct op_name name; uint64_t token, kept; /* DROP: if not 0, only unless kept after that position */ } lease_keep, lease_drop;
                struct { uint8_t severity; const char *tag, *text; size_t tag_len, text_len; } log; /* as clusterlog_check_text likes them */
                struct { const uint8_t *table; size_t table_len; } txn; /* a long table is the end of the payload */
        };
        /* RMDIR and RENAME; 0: none. The directory that the caller's kernel has under the name, and will treat as removed. -ESTALE if it
         * has moved to another name. Needs feature level 2. */
        uint64_t victim;
        bool as_owner; /* SETATTR, SETXATTR and REMOVEXATTR: -EPERM unless the caller owns the inode. Needs feature level 4. */
        struct op_payload payload;
};

static inline bool op_has_victim(const struct op *op) { return (op->kind == OP_RMDIR || op->kind == OP_RENAME) && op->victim != 0; }
static inline bool op_breaks_lock(const struct op *op) { return op->kind == OP_RMDIR && op->rmdir.lock != 0; }

/* Appends the head. Refuses (-EINVAL, -ENAMETOOLONG, -E2BIG) what apply would have to abort on; a decoded op always encodes to the
 * same bytes. */
errint_t op_encode_head(const struct op *op, struct enc *e);
/* Decodes one head; names, values and ret->write.extents point into `head` or into `scratch` (freed by the caller with free()).
 * payload_data/len: the payload's stored bytes. -EBADMSG: not an operation, or one that breaks a limit or rule above. */
errint_t op_decode(const void *head, size_t head_len, const void *payload_data, size_t payload_len, struct op *ret, void **ret_scratch);
bool op_names_number(const struct op *op, uint64_t first, uint64_t end); /* an inode whose number is in [first, end) */
const char *op_kind_text(enum op_kind kind); /* "create", … */
bool op_name_valid(const char *text, size_t len);

/* What apply answered; recorded and replicated. */
struct op_result {
        int32_t error; /* 0 or a negative errno */
        bool by_datagrams; /* only of an echo: they have ended it (SUBMIT_BY_DATAGRAMS) */
        uint64_t ino;  /* CREATE, LINK, ADOPT, RESERVE_INO; of the inode written, changed or locked otherwise; LEASE_TAKE: the token */
        uint64_t offset; /* WRITE_APPEND: where the first byte went; ADOPT: the first reserved number; LOCK, LEASE_TAKE: 0 granted, else queued */
};
