/* target_record.c: see target_record.h. */
#include "rollout/target_record.h"

#define MAGIC   "COTTARGT"
#define VERSION 2U

enum { FOUND_BITS = 3, NAMED_OWNER = 4, MERGES = 8, HAS_ACL = 16, ALL_FLAGS = 31 };

void target_record_done(struct target_record *record) {
        g_clear_pointer(&record->files, g_tree_unref);
        g_clear_pointer(&record->found, g_tree_unref);
}

static bool is_zero(const struct target_digest *digest) {
        return target_digest_equal(digest, &(struct target_digest){0});
}

static void encode_digest(const struct target_digest *digest, struct enc *e) {
        enc_bytes(e, digest->bytes, is_zero(digest) ? 0 : sizeof(digest->bytes));
}

static void encode_file(const struct target_file *f, struct enc *e) {
        enc_text(e, f->path);
        enc_text(e, f->source);
        enc_varint(e, f->source_mode);
        enc_varint(e, f->node.mode);
        enc_varint(e, f->node.uid);
        enc_varint(e, f->node.gid);
        encode_digest(&f->digest, e);
        enc_varint(e, (unsigned)f->found | (f->named_owner ? NAMED_OWNER : 0U) |
                              (f->merges ? MERGES : 0U) | (f->has_acl ? HAS_ACL : 0U));
        enc_varint(e, f->source_uid);
        enc_varint(e, f->source_gid);
        enc_varint(e, f->node.rdev);
        enc_bytes(e, f->node.xattrs, f->node.xattrs_len);
}

void target_record_encode(const struct target_record *record, struct enc *e) {
        enc_raw(e, MAGIC, strlen(MAGIC));
        enc_u32(e, VERSION);
        encode_digest(&record->base, e);
        FOR_FILES (f, record->files)
                encode_file(f, e);
        if (record->found)
                FOR_FILES (f, record->found)
                        encode_file(f, e);
        enc_u32(e, crc32c(0, e->data, e->len));
}

static struct target_digest decode_digest(struct dec *d) {
        struct target_digest digest = {0};
        size_t n = 0;
        const uint8_t *bytes = dec_bytes(d, sizeof(digest.bytes), &n);

        if (!d->err && n == sizeof(digest.bytes))
                memcpy(digest.bytes, bytes, n);
        if (n > 0 && is_zero(&digest))
                dec_fail(d);
        return digest;
}

static errint_t decode_content(struct dec *d, struct target_file *f) {
        size_t size = 0;
        const uint8_t *content = dec_bytes(d, LIMIT_FILE_SIZE_MAX, &size);
        const errint_t r = d->err ?: blob_from_bytes(content, size, &f->node.content);

        f->digest = target_digest_of(f->node.content);
        f->source_uid = f->source_gid = TARGET_NO_ID;
        return r;
}

static errint_t decode_details(struct dec *d, struct target_file *f) {
        f->digest = decode_digest(d);
        const uint64_t flags = dec_at_most(d, ALL_FLAGS);
        f->found = (enum target_found)(flags & FOUND_BITS);
        f->named_owner = flags & NAMED_OWNER;
        f->merges = flags & MERGES;
        f->has_acl = flags & HAS_ACL;
        f->source_uid = dec_varint32(d);
        f->source_gid = dec_varint32(d);
        f->node.rdev = dec_varint32(d);
        f->node.xattrs = dec_bytes(d, OP_HEAD_MAX, &f->node.xattrs_len);
        return (flags & FOUND_BITS) > TARGET_ABOVE ? -EBADMSG : d->err;
}

static errint_t decode_file(struct dec *d, struct target_record *record) {
        cleanup_free char *path = dec_text(d, LIMIT_PATH);
        cleanup_free char *source = dec_text(d, LIMIT_PATH);
        struct target_file f = {.path = path, .source = source, .source_mode = dec_varint32(d)};

        f.node.mode = dec_varint32(d);
        f.node.uid = dec_varint32(d);
        f.node.gid = dec_varint32(d);
        errint_t r = record->version == 1 ? decode_content(d, &f) : decode_details(d, &f);
        GTree *files = f.found ? record->found : record->files;
        GTreeNode *last = g_tree_node_last(files);
        if (r == 0 && (txn_path_check(path) < 0 ||
                       txn_path_cmp(last ? g_tree_node_key(last) : "/", path) >= 0 ||
                       (!f.found && g_tree_nnodes(record->found) > 0)))
                r = -EBADMSG;
        if (r == 0)
                (void)target_files_put(files, &f);
        blob_unref(f.node.content);
        return r;
}

errint_t target_record_decode(const void *p, size_t n, struct target_record *ret) {
        TARGET_RECORD(record);
        struct dec d, sum;

        if (n < strlen(MAGIC) + 8 || memcmp(p, MAGIC, strlen(MAGIC)) != 0)
                return -EBADMSG;
        dec_init(&d, (const char *)p + strlen(MAGIC), n - strlen(MAGIC) - 4);
        dec_init(&sum, d.end, 4);
        if (dec_u32(&sum) != crc32c(0, p, n - 4))
                return -EBADMSG;
        record = (struct target_record){
                .version = dec_u32(&d), .files = target_files_new(), .found = target_files_new()};
        if (record.version == 0 || record.version > VERSION)
                return -ENOTSUP;
        if (record.version > 1)
                record.base = decode_digest(&d);
        errint_t r = d.err;
        while (r == 0 && dec_left(&d) > 0)
                r = decode_file(&d, &record);
        if (r == 0) {
                *ret = record;
                record = (struct target_record){0};
        }
        return r;
}

static bool is_recorded_alike(const struct target_file *a, const struct target_file *b) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, TARGET_BYTES_MAX);
        encode_file(a, &e);
        const size_t n = e.len;
        encode_file(b, &e);
        return !e.err && e.len == 2 * n && memcmp(e.data, e.data + n, n) == 0;
}

GTree *target_record_difference(GTree *base, GTree *files) {
        GTree *difference = target_files_new();

        FOR_FILES (f, base)
                if (!g_tree_lookup(files, f->path))
                        (void)target_files_put(difference, &(struct target_file){.path = f->path});
        FOR_FILES (f, files) {
                const struct target_file *old = g_tree_lookup(base, f->path);
                if (!old || !is_recorded_alike(old, f))
                        (void)target_files_put(difference, f);
        }
        return difference;
}

void target_record_apply(GTree *base, GTree *difference) {
        FOR_FILES (f, difference)
                if (f->node.mode)
                        (void)target_files_put(base, f);
                else
                        (void)g_tree_remove(base, f->path);
}
