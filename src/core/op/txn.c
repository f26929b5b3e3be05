/* txn.c: the table of a transaction, to bytes and back; see core/txn.h. */
#include "core/txn.h"

#include "op_internal.h"
#include "tree/tree_internal.h"

#define VIRTUAL "/.coterie"

struct hash128 txn_node_state(const struct txn_node *n) {
        struct hash128 content = blob_digest(n->content);
        uint8_t bytes[32];

        le_put(bytes, n->mode, 4);
        le_put(bytes + 4, n->uid, 4);
        le_put(bytes + 8, n->gid, 4);
        le_put(bytes + 12, n->rdev, 4);
        le_put(bytes + 16, content.lo, 8);
        le_put(bytes + 24, content.hi, 8);
        struct hash128 h = hash128_of(bytes, sizeof(bytes));
        return n->xattrs_len > 0 ? hash128_chain(h, n->xattrs, n->xattrs_len) : h;
}

errint_t txn_path_check(const char *path) {
        size_t n = 0;

        if (strnlen(path, LIMIT_PATH) == LIMIT_PATH)
                return -ENAMETOOLONG;
        if (path[0] != '/' || strcmp(path, VIRTUAL) == 0 ||
            strncmp(path, VIRTUAL "/", strlen(VIRTUAL "/")) == 0)
                return -EINVAL;
        if (!path[1])
                return 0;
        for (const char *at = path; *at; at += n + 1) {
                for (n = 0; at[n + 1] && at[n + 1] != '/';) /* a call costs more than most names */
                        n++;
                errint_t r = op_name_check(&(struct op_name){at + 1, n});
                if (r < 0)
                        return r;
        }
        return 0;
}

static int rank(char c) {
        return c == '\0' ? 0 : c == '/' ? 1 : 2 + (unsigned char)c;
}

static size_t shared_length(const char *a, const char *b) {
        const size_t len = strnlen(b, strlen(a));
        size_t n = 0;

        /* The paths of a deep tree share long beginnings. */
        while (n + sizeof(uint64_t) <= len && memcmp(a + n, b + n, sizeof(uint64_t)) == 0)
                n += sizeof(uint64_t);
        while (n < len && a[n] == b[n])
                n++;
        return n;
}

int txn_path_cmp(const char *a, const char *b) {
        size_t n = shared_length(a, b);

        return rank(a[n]) - rank(b[n]);
}

int txn_path_cmp_keys(const void *a, const void *b, void *unused) {
        (void)unused;
        return txn_path_cmp(a, b);
}

static bool is_device(uint32_t mode) {
        return S_ISBLK(mode) || S_ISCHR(mode);
}

static bool put_is_valid(const struct txn_entry *e, uint64_t size) {
        const struct txn_node *n = &e->node;
        bool content = e->set & TXN_SET_CONTENT;

        if (e->set & ~(unsigned)(TXN_SET_ALL | TXN_SET_ATIME | TXN_REVOKE) ||
            n->mode & ~(uint32_t)(S_IFMT | 07777))
                return false;
        if (e->set & TXN_SET_MTIME && n->mtime.nsec > NSEC_MAX)
                return false;
        if (e->set & TXN_SET_ATIME && n->atime.nsec > NSEC_MAX)
                return false;
        if (e->set & TXN_SET_XATTRS && !xattrs_valid(n->xattrs, n->xattrs_len))
                return false;
        if (S_ISLNK(n->mode))
                return content && size > 0 && size < LIMIT_PATH;
        if (S_ISREG(n->mode))
                return true;
        return !content &&
               (S_ISDIR(n->mode) || S_ISFIFO(n->mode) || S_ISSOCK(n->mode) || is_device(n->mode));
}

static bool entry_is_valid(const struct txn_entry *e, uint64_t size) {
        if ((unsigned)e->action > TXN_PUT || (unsigned)e->condition > TXN_IF_STATE ||
            txn_path_check(e->path) < 0)
                return false;
        if (!e->path[1] && e->action != TXN_CHECK &&
            (e->action != TXN_PUT || !S_ISDIR(e->node.mode)))
                return false;
        return e->action != TXN_PUT || put_is_valid(e, size);
}

/* --- building */

void txn_builder_init(struct txn_builder *b) {
        *b = (struct txn_builder){0};
        enc_init(&b->table, LIMIT_TXN_TABLE);
        enc_init(&b->payload, OP_PAYLOAD_MAX);
}

void txn_builder_done(struct txn_builder *b) {
        enc_done(&b->table);
        enc_done(&b->payload);
}

static errint_t encode_stored(struct txn_builder *b, uint64_t size, const void *p, size_t stored) {
        enc_varint(&b->table, size);
        enc_varint(&b->table, stored);
        enc_raw(&b->payload, p, stored);
        return b->payload.err;
}

static errint_t encode_content(struct txn_builder *b, const struct blob *content) {
        size_t size = (size_t)blob_size(content), stored = size;
        cleanup_free uint8_t *raw = try_malloc(size + 1);
        cleanup_free uint8_t *packed = NULL;

        if (!raw)
                return -ENOMEM;
        (void)blob_read(content, 0, raw, size);
        errint_t r = compress_zstd(raw, size, &packed, &stored);
        if (r < 0 && r != -ENODATA)
                return r;
        return encode_stored(b, size, packed ? packed : raw, stored);
}

static errint_t encode_entry(struct txn_builder *b, const struct txn_entry *e) {
        size_t shared = shared_length(b->last, e->path);
        const struct txn_node *n = &e->node;
        struct enc *t = &b->table;

        enc_varint(t, shared);
        enc_text(t, e->path + shared);
        enc_u8(t, (uint8_t)e->action);
        enc_u8(t, (uint8_t)e->condition);
        if (e->condition == TXN_IF_SHA256)
                enc_raw(t, e->sha256, SHA256_SIZE);
        if (e->condition == TXN_IF_STATE)
                enc_hash128(t, e->state);
        if (e->action != TXN_PUT)
                return 0;
        enc_u8(t, (uint8_t)e->set);
        enc_varint(t, n->mode);
        enc_varint(t, n->uid);
        enc_varint(t, n->gid);
        if (is_device(n->mode))
                enc_varint(t, n->rdev);
        if (e->set & TXN_SET_MTIME)
                enc_timestamp(t, n->mtime);
        if (e->set & TXN_SET_ATIME)
                enc_timestamp(t, n->atime);
        if (e->set & TXN_SET_XATTRS)
                enc_bytes(t, n->xattrs, n->xattrs_len);
        if (e->set & TXN_SET_CONTENT && e->stored.len > 0)
                return encode_stored(b, e->stored.raw_len, e->stored.data, e->stored.len);
        return e->set & TXN_SET_CONTENT ? encode_content(b, n->content) : 0;
}

errint_t txn_builder_add(struct txn_builder *b, const struct txn_entry *e) {
        bool carries = e->action == TXN_PUT && e->set & TXN_SET_CONTENT;
        uint64_t size = carries ? e->stored.raw_len + blob_size(e->node.content) : 0;
        size_t table_len = b->table.len, payload_len = b->payload.len;

        if (!entry_is_valid(e, size) || txn_path_cmp(b->last, e->path) >= 0)
                return -EINVAL;
        if (b->n == LIMIT_TXN_PATHS || size > LIMIT_TXN_CONTENT - b->content_bytes)
                return -E2BIG;
        errint_t r = encode_entry(b, e);
        if (r == 0)
                r = b->table.err == -EMSGSIZE ? -E2BIG : b->table.err;
        if (r < 0) {
                b->table.len = table_len;
                b->payload.len = payload_len;
                b->table.err = b->payload.err = 0;
                return r;
        }
        b->n++;
        b->content_bytes += size;
        memcpy(b->last, e->path, strlen(e->path) + 1);
        return 0;
}

static void fill(struct op *op, const uint8_t *p, size_t n, size_t table_len) {
        size_t len = table_len <= TXN_TABLE_IN_HEAD ? n - table_len : n;

        op->kind = OP_TXN;
        op->txn.table = p + n - table_len;
        op->txn.table_len = table_len;
        op->payload = (struct op_payload){.form = FORM_RAW, .raw_len = len, .data = p, .len = len};
}

errint_t txn_builder_finish(struct txn_builder *b, struct op *op) {
        if (b->n == 0)
                return -EINVAL;
        enc_raw(&b->payload, b->table.data, b->table.len);
        if (b->payload.err == 0)
                fill(op, b->payload.data, b->payload.len, b->table.len);
        return b->payload.err;
}

errint_t txn_from_bytes(const uint8_t *p, size_t n, size_t table_len, struct op *op) {
        if (table_len == 0 || table_len > n)
                return -EINVAL;
        fill(op, p, n, table_len);
        return txn_check(op);
}

/* --- reading */

void txn_reader_init(struct txn_reader *r, const struct op *op) {
        size_t behind = op->txn.table_len > TXN_TABLE_IN_HEAD ? op->txn.table_len : 0;

        dec_init(&r->table, op->txn.table, op->txn.table_len);
        dec_init(&r->contents, op->payload.data, op->payload.len - behind);
        r->path[0] = '\0';
}

/* The path must follow the previous one and share all that it can, so that a transaction has one
 * encoding. */
static void decode_path(struct txn_reader *r) {
        uint64_t shared = dec_varint(&r->table);
        size_t n = 0;
        const char *rest = (const char *)dec_bytes(&r->table, LIMIT_PATH, &n);

        if (r->table.err || n == 0 || shared > strlen(r->path) || shared + n >= LIMIT_PATH ||
            memchr(rest, '\0', n) || rank(rest[0]) <= rank(r->path[shared])) {
                dec_fail(&r->table);
                return;
        }
        memcpy(r->path + shared, rest, n);
        r->path[shared + n] = '\0';
}

static void decode_content(struct txn_reader *r, struct op_payload *ret) {
        uint64_t size = dec_varint(&r->table), stored = dec_varint(&r->table);

        if (size > OP_CONTENT_MAX || stored > size || (stored == 0 && size > 0) ||
            stored > dec_left(&r->contents)) {
                dec_fail(&r->table);
                return;
        }
        *ret = (struct op_payload){.form = stored < size ? FORM_ZSTD : FORM_RAW,
                                   .raw_len = size,
                                   .data = stored > 0 ? dec_raw(&r->contents, stored) : NULL,
                                   .len = stored};
}

static void decode_put(struct txn_reader *r, struct txn_entry *e) {
        struct dec *d = &r->table;

        e->set = dec_u8(d);
        e->node.mode = dec_varint32(d);
        e->node.uid = dec_varint32(d);
        e->node.gid = dec_varint32(d);
        if (is_device(e->node.mode))
                e->node.rdev = dec_varint32(d);
        if (e->set & TXN_SET_MTIME)
                e->node.mtime = dec_timestamp(d);
        if (e->set & TXN_SET_ATIME)
                e->node.atime = dec_timestamp(d);
        if (e->set & TXN_SET_XATTRS)
                e->node.xattrs = dec_bytes(d, OP_HEAD_MAX, &e->node.xattrs_len);
        if (e->set & TXN_SET_CONTENT)
                decode_content(r, &e->stored);
}

bool txn_next(struct txn_reader *r, struct txn_entry *ret) {
        struct txn_entry e = {.path = r->path};
        struct dec *d = &r->table;

        if (d->err || dec_left(d) == 0)
                return false;
        decode_path(r);
        e.action = (enum txn_action)dec_u8(d);
        e.condition = (enum txn_condition)dec_u8(d);
        const uint8_t *sha256 = e.condition == TXN_IF_SHA256 ? dec_raw(d, SHA256_SIZE) : NULL;
        if (sha256)
                memcpy(e.sha256, sha256, SHA256_SIZE);
        if (e.condition == TXN_IF_STATE)
                e.state = dec_hash128(d);
        if (e.action == TXN_PUT)
                decode_put(r, &e);
        if (d->err || !entry_is_valid(&e, e.stored.raw_len)) {
                dec_fail(d);
                return false;
        }
        *ret = e;
        return true;
}

bool txn_only_deletes(const struct op *op) {
        struct txn_reader r;
        struct txn_entry e;

        if (op->kind != OP_TXN)
                return false;
        for (txn_reader_init(&r, op); txn_next(&r, &e);)
                if (e.action == TXN_PUT)
                        return false;
        return true;
}

bool txn_sets(const struct op *op, unsigned flag) {
        struct txn_reader r;
        struct txn_entry e;

        if (op->kind != OP_TXN)
                return false;
        for (txn_reader_init(&r, op); txn_next(&r, &e);)
                if (e.set & flag)
                        return true;
        return false;
}

errint_t txn_entry_content(const struct txn_entry *e, struct blob **ret) {
        const struct op_payload *p = &e->stored;

        if (p->form == FORM_RAW)
                return blob_from_bytes(p->data, p->len, ret);
        cleanup_free void *raw = try_malloc((size_t)p->raw_len);
        if (!raw)
                return -ENOMEM;
        errint_t r = decompress_zstd(p->data, p->len, raw, (size_t)p->raw_len);
        return r < 0 ? r : blob_from_bytes(raw, (size_t)p->raw_len, ret);
}

errint_t txn_check(const struct op *op) {
        const struct op_payload *p = &op->payload;
        size_t len = op->txn.table_len, n = 0;
        uint64_t bytes = 0;
        struct txn_reader r;
        struct txn_entry e;

        if (len > LIMIT_TXN_TABLE)
                return -E2BIG;
        if (len == 0 || !op->txn.table || p->form != FORM_RAW || (p->len > 0 && !p->data))
                return -EINVAL;
        if (len > TXN_TABLE_IN_HEAD && (len > p->len || op->txn.table != p->data + p->len - len))
                return -EINVAL;
        txn_reader_init(&r, op);
        while (txn_next(&r, &e)) {
                bytes += e.stored.raw_len;
                if (++n > LIMIT_TXN_PATHS || bytes > LIMIT_TXN_CONTENT)
                        return -E2BIG;
        }
        return r.table.err || dec_left(&r.contents) > 0 ? -EINVAL : 0;
}
