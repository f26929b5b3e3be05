/* target_files.c: see target_files.h. */
#include "rollout/target_files.h"

#include "base/resolve.h"

#include <string.h>
#include <sys/stat.h>

static void file_free(void *file) {
        struct target_file *f = file;

        blob_unref(f->node.content);
        g_free((void *)(uintptr_t)f->node.xattrs);
        g_free(f->path);
        g_free(f->source);
        g_free(f);
}

GTree *target_files_new(void) {
        return g_tree_new_full(txn_path_cmp_keys, NULL, NULL, file_free);
}

struct target_file *target_files_put(GTree *files, const struct target_file *f) {
        struct target_file *copy = g_memdup2(f, sizeof(*f));

        copy->path = g_strdup(f->path);
        copy->source = g_strdup(f->source ?: "");
        copy->node.atime = copy->node.mtime = (struct timestamp){0};
        copy->node.xattrs = g_memdup2(f->node.xattrs, f->node.xattrs_len);
        copy->node.content = blob_ref(f->node.content);
        g_tree_replace(files, copy->path, copy);
        return copy;
}

void target_files_add(GTree *files, const char *path, const struct txn_node *node,
                      const struct target_file *like) {
        struct target_file f = like ? *like : (struct target_file){0};

        f.path = (char *)(uintptr_t)path;
        f.node = (struct txn_node){
                .mode = node->mode, .uid = node->uid, .gid = node->gid, .content = node->content};
        if (node->content || !like)
                f.digest = target_digest_of(node->content);
        (void)target_files_put(files, &f);
}

GPtrArray *target_files_roots(GTree *files) {
        GPtrArray *roots = g_ptr_array_new();

        FOR_FILES (f, files)
                if (roots->len == 0 || !resolve_below(roots->pdata[roots->len - 1], f->path))
                        g_ptr_array_add(roots, f->path);
        return roots;
}

struct target_digest target_digest_of(const struct blob *content) {
        struct target_digest digest = {0};
        const uint8_t *span = NULL;
        struct sha256 h;

        if (blob_size(content) == 0)
                return digest;
        sha256_begin(&h);
        for (size_t at = 0, n; (n = blob_span(content, at, &span)) > 0; at += n)
                sha256_add(&h, span, n);
        sha256_end(&h, digest.bytes);
        return digest;
}

bool target_digest_equal(const struct target_digest *a, const struct target_digest *b) {
        return memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}

bool target_file_has_bytes(const struct target_file *f) {
        return !target_digest_equal(&f->digest, &(struct target_digest){0});
}

bool target_file_same(const struct target_file *a, const struct target_file *b) {
        if (!a || !b)
                return a == b;
        if (S_ISDIR(a->node.mode))
                return S_ISDIR(b->node.mode);
        return a->node.mode == b->node.mode && target_digest_equal(&a->digest, &b->digest);
}
