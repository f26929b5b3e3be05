/* node_config.c: see repo/node_config.h. */
#include "repo/node_config.h"

#include "core/op.h"

constexpr char MAGIC[] = "CoterCfg";
constexpr uint32_t VERSION = 1;
/* Covers a file's name and fields, and leaves room for the head. It also limits their number. */
constexpr size_t FILE_OVERHEAD = 1024;

static void node_file_free(void *p) {
        struct node_file *f = p;

        g_free(f->name);
        g_bytes_unref(f->content);
        free(f);
}

GPtrArray *node_config_new(void) {
        return g_ptr_array_new_with_free_func(node_file_free);
}

static int compare(const struct node_file *a, const struct node_file *b) {
        if (a->kind != b->kind)
                return a->kind - b->kind;
        return strcmp(a->name, b->name);
}

static bool name_is_valid(const char *name) {
        return op_name_valid(name, strlen(name)) && name[0] != '.' &&
               g_str_has_suffix(name, NODE_FILE_SUFFIX);
}

errint_t node_config_add(GPtrArray *files, const struct node_file *file) {
        size_t total = FILE_OVERHEAD + g_bytes_get_size(file->content);
        int place = 0;

        if (file->kind >= NODE_FILE_KINDS || !name_is_valid(file->name))
                return -EINVAL;
        for (guint i = 0; i < files->len; i++) {
                const struct node_file *other = files->pdata[i];
                const int order = compare(other, file);
                if (order == 0 || (file->kind == NODE_FILE_OPTIONS && other->kind == file->kind))
                        return -EEXIST;
                place += order < 0;
                total += FILE_OVERHEAD + g_bytes_get_size(other->content);
        }
        if (g_bytes_get_size(file->content) > NODE_FILE_MAX || total > CHUNK_MAX)
                return -EFBIG;

        struct node_file *copy = NEW(struct node_file);
        *copy = *file;
        copy->name = g_strdup(file->name);
        copy->content = g_bytes_ref(file->content);
        g_ptr_array_insert(files, place, copy);
        return 0;
}

errint_t node_config_encode(const GPtrArray *files, struct enc *e) {
        enc_raw(e, MAGIC, strlen(MAGIC));
        enc_u32(e, VERSION);
        for (guint i = 0; i < files->len; i++) {
                const struct node_file *f = files->pdata[i];
                enc_u8(e, f->kind);
                enc_u8(e, f->is_public);
                enc_text(e, f->name);
                enc_bytes(e, g_bytes_get_data(f->content, nullptr) ?: "",
                          g_bytes_get_size(f->content));
        }
        return e->err;
}

static bool decode_file(struct dec *d, GPtrArray *files) {
        const uint8_t kind = dec_u8(d);
        const bool is_public = dec_at_most(d, 1);
        cleanup_free char *name = dec_text(d, LIMIT_NAME);
        size_t len = 0;
        const uint8_t *data = dec_bytes(d, NODE_FILE_MAX, &len);

        if (d->err < 0)
                return false;
        g_autoptr(GBytes) content = g_bytes_new(data, len);
        const struct node_file file = {kind, name, is_public, content};
        if (files->len > 0 && compare(files->pdata[files->len - 1], &file) > 0)
                return false;
        return node_config_add(files, &file) == 0;
}

errint_t node_config_decode(const void *p, size_t n, GPtrArray **ret) {
        g_autoptr(GPtrArray) files = node_config_new();
        struct dec d;

        dec_init(&d, p, n);
        const uint8_t *magic = dec_raw(&d, strlen(MAGIC));
        const uint32_t version = dec_u32(&d);
        if (!magic || memcmp(magic, MAGIC, strlen(MAGIC)) != 0 || version == 0)
                return -EBADMSG;
        if (version > VERSION)
                return -ENOTSUP;
        while (dec_left(&d) > 0)
                if (!decode_file(&d, files))
                        return -EBADMSG;
        *ret = steal_pointer(&files);
        return 0;
}
