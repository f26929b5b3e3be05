/* op_decode.c: heads back into operations; the layout is in op_encode.c. Whatever comes out passes op_check and encodes to the very
 * bytes it came from, so a head can be compared, hashed and logged as it is. */
#include "op_internal.h"

#include "core/op_traits.h"
#include "core/txn.h"
#include <string.h>
#include <sys/stat.h>

static struct op_name dec_name(struct dec *d) {
        struct op_name name = {0};
        name.text = (const char *)dec_bytes(d, LIMIT_NAME, &name.len);
        return name;
}

static const uint8_t *dec_some(struct dec *d, size_t max, size_t *ret) {
        const uint8_t *p = dec_bytes(d, max, ret);
        if (*ret == 0) /* the bit says that there is something */
                dec_fail(d);
        return p;
}

static void decode_create(struct dec *d, unsigned bits, struct op *op) {
        op->create.or_open = (bits & HEAD_CREATE_OR_OPEN) != 0;
        op->create.parent = dec_varint(d);
        op->create.name = dec_name(d);
        op->create.mode = dec_varint32(d);
        op->create.uid = dec_varint32(d);
        op->create.gid = dec_varint32(d);
        uint32_t type = op->create.mode & S_IFMT;
        if (type == S_IFBLK || type == S_IFCHR)
                op->create.rdev = dec_varint32(d);
        if (type == S_IFLNK)
                op->create.target.text = (const char *)dec_bytes(d, LIMIT_PATH, &op->create.target.len);
        if (bits & HEAD_CREATE_ACL_ACCESS)
                op->create.acl_access.data = dec_some(d, LIMIT_XATTR_VALUE, &op->create.acl_access.len);
        if (bits & HEAD_CREATE_ACL_DEFAULT)
                op->create.acl_default.data = dec_some(d, LIMIT_XATTR_VALUE, &op->create.acl_default.len);
}

static void decode_victim(struct dec *d, unsigned bits, struct op *op) {
        if (!(bits & HEAD_VICTIM))
                return;
        op->victim = dec_varint(d);
        if (op->victim == 0)
                dec_fail(d);
}

static void decode_rename(struct dec *d, struct op *op) {
        op->rename.parent = dec_varint(d);
        op->rename.name = dec_name(d);
        op->rename.new_parent = op->rename.parent + (uint64_t)dec_svarint(d);
        op->rename.new_name = dec_name(d);
        op->rename.flags = dec_varint32(d);
}

static void decode_setattr(struct dec *d, struct op *op) {
        op->setattr.ino = dec_varint(d);
        op->setattr.mask = dec_varint32(d);
        if (op->setattr.mask & SETATTR_MODE)
                op->setattr.mode = dec_varint32(d);
        if (op->setattr.mask & SETATTR_UID)
                op->setattr.uid = dec_varint32(d);
        if (op->setattr.mask & SETATTR_GID)
                op->setattr.gid = dec_varint32(d);
        if (op->setattr.mask & SETATTR_ATIME)
                op->setattr.atime = dec_timestamp(d);
        if (op->setattr.mask & SETATTR_MTIME)
                op->setattr.mtime = dec_timestamp(d);
}

/* A value under a bit is never the one that the bit's absence means. */
static uint64_t dec_limit(struct dec *d) {
        uint64_t v = dec_varint(d);
        if (v == BLOB_KEEP_ALL)
                dec_fail(d);
        return v;
}

static errint_t decode_write(struct dec *d, unsigned bits, struct op *op, void **scratch) {
        op->write.flags = (bits & HEAD_WRITE_APPEND ? WRITE_APPEND : 0u) | (bits & HEAD_WRITE_KILL_SUID ? WRITE_KILL_SUID : 0u) |
                          (bits & HEAD_WRITE_NO_MTIME ? WRITE_NO_MTIME : 0u);
        op->write.ino = dec_varint(d);
        op->write.keep = bits & HEAD_WRITE_KEEP ? dec_limit(d) : BLOB_KEEP_ALL;
        op->write.size = bits & HEAD_WRITE_SIZE ? dec_limit(d) : BLOB_KEEP_ALL;
        uint64_t n = dec_varint(d), end = 0, bytes = 0;
        if (n > OP_EXTENTS_MAX || n > dec_left(d) / 2) /* an extent takes two bytes at least */
                dec_fail(d);
        if (d->err || n == 0)
                return 0;
        struct extent *extents = try_malloc((size_t)n * sizeof(struct extent));
        if (!extents)
                return -ENOMEM;
        *scratch = extents;
        for (uint64_t i = 0; i < n; i++) {
                uint64_t gap = dec_varint(d), length = dec_varint(d);
                extents[i].kind = length & 1 ? EXTENT_ZERO : EXTENT_DATA;
                length >>= 1;
                if (gap > UINT64_MAX - end || length > UINT64_MAX - end - gap) {
                        dec_fail(d);
                        return 0;
                }
                extents[i].offset = end + gap;
                extents[i].length = length;
                end += gap + length;
                if (extents[i].kind == EXTENT_DATA)
                        bytes += length;
        }
        op->write.extents = extents;
        op->write.n_extents = (size_t)n;
        op->payload.raw_len = bytes;
        return 0;
}

static void decode_setxattr(struct dec *d, unsigned bits, struct op *op) {
        op->setxattr.ino = dec_varint(d);
        op->setxattr.name = dec_name(d);
        op->setxattr.value = dec_bytes(d, LIMIT_XATTR_VALUE, &op->setxattr.len);
        op->setxattr.flags = dec_varint32(d);
        op->setxattr.set_mode = (bits & HEAD_XATTR_SET_MODE) != 0;
        op->setxattr.kill_sgid = (bits & HEAD_XATTR_KILL_SGID) != 0;
        if (op->setxattr.set_mode)
                op->setxattr.mode = dec_varint32(d);
}

static void decode_adopt(struct dec *d, unsigned bits, struct op *op) {
        struct attr *a = &op->adopt.attr;
        op->adopt.ino = a->ino = dec_varint(d);
        op->adopt.parent = dec_varint(d);
        op->adopt.name = dec_name(d);
        a->mode = dec_varint32(d);
        a->uid = dec_varint32(d);
        a->gid = dec_varint32(d);
        a->atime = dec_timestamp(d);
        a->mtime = dec_timestamp(d);
        a->ctime = dec_timestamp(d);
        op->payload.raw_len = a->size = dec_varint(d);
        op->adopt.xattrs = dec_bytes(d, OP_HEAD_MAX, &op->adopt.xattrs_len);
        if (!(bits & HEAD_ADOPT_TEMP))
                return;
        op->adopt.how = (enum adopt_how)dec_u8(d);
        op->adopt.reserve = dec_varint32(d);
        if (op->adopt.how == ADOPT_TMPFILE)
                dec_fail(d);
        if (!adopt_has_source(op->adopt.how))
                return;
        op->adopt.from_parent = op->adopt.parent + (uint64_t)dec_svarint(d);
        op->adopt.from = dec_name(d);
}

static void decode_txn(struct dec *d, struct op *op) {
        uint64_t len = dec_varint(d);
        op->payload.raw_len = op->payload.len;
        op->txn.table_len = (size_t)len;
        if (len <= TXN_TABLE_IN_HEAD)
                op->txn.table = dec_raw(d, (size_t)len);
        else if (len <= op->payload.len && op->payload.data)
                op->txn.table = op->payload.data + op->payload.len - len;
        else
                dec_fail(d);
}

static void decode_lock(struct dec *d, unsigned bits, struct op *op) {
        op->lock.flags = (bits & HEAD_LOCK_EXCLUSIVE ? LOCK_EXCLUSIVE : 0u) | (bits & HEAD_LOCK_WHOLE ? LOCK_WHOLE : 0u) |
                         (bits & HEAD_LOCK_WAIT ? LOCK_WAIT : 0u);
        op->lock.ino = dec_varint(d);
        op->lock.owner = dec_u64(d);
        op->lock.end = UINT64_MAX;
        if (!(bits & HEAD_LOCK_WHOLE)) {
                op->lock.start = dec_varint(d);
                uint64_t more = dec_varint(d);
                if (more > UINT64_MAX - op->lock.start)
                        dec_fail(d);
                op->lock.end = op->lock.start + more;
        }
}

/* Kinds from LOCK to LEASE_DROP. */
static void decode_locks(struct dec *d, unsigned bits, struct op *op) {
        switch (op->kind) {
        case OP_LOCK:
        case OP_UNLOCK:
                decode_lock(d, bits, op);
                break;
        case OP_WITHDRAW:
                op->withdraw.number = dec_varint(d);
                break;
        case OP_MEMBER_GONE:
                op->member_gone.node = dec_varint32(d);
                op->member_gone.incarnation = dec_u64(d);
                op->member_gone.epoch = dec_varint(d);
                break;
        case OP_LEASE_TAKE:
                op->lease_take.flags = bits & HEAD_LOCK_WAIT ? LOCK_WAIT : 0u;
                op->lease_take.name = dec_name(d);
                op->lease_take.owner = dec_u64(d);
                op->lease_take.ttl_ms = dec_varint(d);
                break;
        case OP_LEASE_KEEP:
        case OP_LEASE_DROP:
                op->lease_keep.name = dec_name(d);
                op->lease_keep.token = dec_varint(d);
                if (op->kind == OP_LEASE_DROP)
                        op->lease_drop.kept = dec_varint(d);
                break;
        default:
                break;
        }
}

static void decode_common(struct dec *d, unsigned bits, struct op *op) {
        op->origin.node = dec_varint32(d);
        op->origin.incarnation = dec_u64(d);
        op->origin.number = dec_varint(d);
        op->origin.lowest_waiting = op->origin.number - (uint64_t)dec_svarint(d);
        op->caller.uid = dec_varint32(d);
        op->caller.gid = dec_varint32(d);
        int64_t pid = dec_svarint(d);
        if (pid < INT32_MIN || pid > INT32_MAX)
                dec_fail(d);
        op->caller.pid = (int32_t)pid;
        size_t len = 0;
        const uint8_t *program = dec_bytes(d, LIMIT_PROGRAM, &len);
        if (len > 0) {
                memcpy(op->caller.program, program, len);
                if (memchr(program, '\0', len))
                        dec_fail(d);
        }
        if (bits & HEAD_FACTS)
                op->caller.facts = author_facts_decode(d, op->caller.pid);
        op->time = dec_timestamp(d);
}

static errint_t decode_body(struct dec *d, unsigned bits, struct op *op, void **scratch) {
        switch (op->kind) {
        case OP_CREATE:
                decode_create(d, bits, op);
                return 0;
        case OP_LINK:
                op->link.ino = dec_varint(d);
                op->link.parent = dec_varint(d);
                op->link.name = dec_name(d);
                return 0;
        case OP_UNLINK:
        case OP_RMDIR:
                op->unlink.parent = dec_varint(d);
                op->unlink.name = dec_name(d);
                if (bits & HEAD_RMDIR_LOCK) {
                        op->rmdir.lock = dec_varint(d);
                        op->rmdir.renewed = dec_varint(d);
                        if (op->rmdir.lock == 0)
                                dec_fail(d);
                }
                decode_victim(d, bits, op);
                return 0;
        case OP_RENAME:
                decode_rename(d, op);
                decode_victim(d, bits, op);
                return 0;
        case OP_SETATTR:
                decode_setattr(d, op);
                return 0;
        case OP_WRITE:
                return decode_write(d, bits, op, scratch);
        case OP_SETXATTR:
                decode_setxattr(d, bits, op);
                return 0;
        case OP_REMOVEXATTR:
                op->removexattr.ino = dec_varint(d);
                op->removexattr.name = dec_name(d);
                return 0;
        case OP_ADOPT:
                decode_adopt(d, bits, op);
                return 0;
        case OP_SETTING:
                op->setting.name = dec_name(d);
                op->setting.text = (const char *)dec_bytes(d, LIMIT_NAME, &op->setting.len);
                return 0;
        case OP_LOCK:
        case OP_UNLOCK:
        case OP_WITHDRAW:
        case OP_MEMBER_GONE:
        case OP_LEASE_TAKE:
        case OP_LEASE_KEEP:
        case OP_LEASE_DROP:
                decode_locks(d, bits, op);
                return 0;
        case OP_LOG:
                op->log.severity = dec_u8(d);
                op->log.tag = (const char *)dec_bytes(d, LIMIT_LOG_TAG, &op->log.tag_len);
                op->log.text = (const char *)dec_bytes(d, LIMIT_LOG_TEXT, &op->log.text_len);
                return 0;
        case OP_TXN:
                decode_txn(d, op);
                return 0;
        case OP_RESERVE_INO:
                if (bits & HEAD_RESERVE_EXTRA && (op->reserve_ino.extra = dec_varint32(d)) == 0)
                        dec_fail(d);
                return 0;
        case OP_NOTHING:
        case OP_KIND_COUNT:
                return 0;
        }
        return 0;
}

errint_t op_decode(const void *head, size_t head_len, const void *payload_data, size_t payload_len, struct op *ret, void **ret_scratch) {
        if (head_len > OP_HEAD_MAX)
                return -EBADMSG;
        struct dec d;
        cleanup_free void *scratch = NULL;
        struct op op;
        memset(&op, 0, sizeof(op)); /* every member of the union */
        dec_init(&d, head, head_len);
        uint8_t kind = dec_u8(&d), bits = dec_u8(&d);
        if (kind >= OP_KIND_COUNT || (bits & ~HEAD_FACTS & ~op_traits((enum op_kind)kind)->head_bits) != 0)
                return -EBADMSG;
        op.kind = (enum op_kind)kind;
        op.payload.form = bits & HEAD_ZSTD && op_kind_has(op.kind, OP_HAS_PAYLOAD) ? FORM_ZSTD : FORM_RAW;
        op.payload.data = payload_data;
        op.payload.len = payload_len;
        decode_common(&d, bits, &op);
        op.as_owner = (bits & HEAD_AS_OWNER) != 0;
        errint_t r = decode_body(&d, bits, &op, &scratch);
        if (r < 0)
                return r;
        if (dec_finish(&d) < 0 || op_check(&op) < 0)
                return -EBADMSG;
        *ret = op;
        *ret_scratch = steal_pointer(&scratch);
        return 0;
}
