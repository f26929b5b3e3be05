/* target_files.c: see target_files.h. */
#include "rollout/target_files.h"

#include <sys/stat.h>

#define MAGIC   "COTTARGT"
#define VERSION 1U

static int by_path(const void *a, const void *b, void *unused) {
        (void)unused;
        return txn_path_cmp(a, b);
}

static void file_free(void *file) {
        struct target_file *f = file;

        blob_unref(f->node.content);
        g_free(f->path);
        g_free(f->source);
        g_free(f);
}

GTree *target_files_new(void) {
        return g_tree_new_full(by_path, NULL, NULL, file_free);
}

void target_files_add(GTree *files, const char *path, const struct txn_node *node,
                      const struct target_file *like) {
        const struct target_file f = {.path = g_strdup(path),
                                      .source = g_strdup(like ? like->source : ""),
                                      .source_mode = like ? like->source_mode : 0,
                                      .node = {.mode = node->mode,
                                               .uid = node->uid,
                                               .gid = node->gid,
                                               .content = blob_ref(node->content)}};

        g_tree_replace(files, f.path, g_memdup2(&f, sizeof(f)));
}

bool target_file_matches(const struct target_file *f, const struct txn_node *node) {
        if (f && S_ISDIR(f->node.mode))
                return S_ISDIR(node->mode);
        return f && f->node.mode == node->mode && blob_equal(f->node.content, node->content);
}

void target_files_encode(GTree *files, struct enc *e) {
        enc_raw(e, MAGIC, strlen(MAGIC));
        enc_u32(e, VERSION);
        FOR_FILES (f, files) {
                const size_t size = (size_t)blob_size(f->node.content);
                enc_text(e, f->path);
                enc_text(e, f->source);
                enc_varint(e, f->source_mode);
                enc_varint(e, f->node.mode);
                enc_varint(e, f->node.uid);
                enc_varint(e, f->node.gid);
                enc_varint(e, size);
                uint8_t *content = enc_space(e, size);
                if (content)
                        (void)blob_read(f->node.content, 0, content, size);
        }
        enc_u32(e, crc32c(0, e->data, e->len));
}

static errint_t decode_file(struct dec *d, GTree *files) {
        cleanup_free char *path = dec_text(d, LIMIT_PATH);
        cleanup_free char *source = dec_text(d, LIMIT_PATH);
        struct target_file f = {.source = source, .source_mode = dec_varint32(d)};
        GTreeNode *last = g_tree_node_last(files);
        size_t size = 0;

        f.node.mode = dec_varint32(d);
        f.node.uid = dec_varint32(d);
        f.node.gid = dec_varint32(d);
        const uint8_t *content = dec_bytes(d, LIMIT_FILE_SIZE_MAX, &size);
        if (d->err || txn_path_check(path) < 0 ||
            txn_path_cmp(last ? g_tree_node_key(last) : "/", path) >= 0)
                return -EBADMSG;
        errint_t r = blob_from_bytes(content, size, &f.node.content);
        target_files_add(files, path, &f.node, &f);
        blob_unref(f.node.content);
        return r;
}

errint_t target_files_decode(const void *p, size_t n, GTree **ret) {
        g_autoptr(GTree) files = target_files_new();
        struct dec d, sum;

        if (n < strlen(MAGIC) + 8 || memcmp(p, MAGIC, strlen(MAGIC)) != 0)
                return -EBADMSG;
        dec_init(&d, (const char *)p + strlen(MAGIC), n - strlen(MAGIC) - 4);
        dec_init(&sum, d.end, 4);
        if (dec_u32(&sum) != crc32c(0, p, n - 4))
                return -EBADMSG;
        errint_t r = dec_u32(&d) == VERSION ? 0 : -ENOTSUP;
        while (r == 0 && dec_left(&d) > 0)
                r = decode_file(&d, files);
        if (r == 0)
                *ret = g_steal_pointer(&files);
        return r;
}
