/* fuzz_repo.c: the parsers of a backup repository. Input: a choice of parser, then its bytes. */
#include "items.h"
#include "repo/node_config.h"
#include "repo/stream.h"

#include <sys/mman.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void parse_index(const uint8_t *p, size_t n) {
        CLEANUP(index_freep) struct index *x = NULL;
        CLEANUP(enc_done) struct enc e;
        enc_init(&e, n);
        if (index_decode(p, n, &x) == 0)
                POST(index_encode(x, &e) == 0 && e.len == n && memcmp(e.data, p, n) == 0);
}

static void parse_names(const uint8_t *p, size_t n) {
        g_autoptr(GArray) entries = g_array_new(FALSE, FALSE, sizeof(struct image_entry));
        (void)items_decode_names(p, n, entries);
        for (guint i = 0; i < entries->len; i++) {
                const struct image_entry *e = &g_array_index(entries, struct image_entry, i);
                POST(e->len > 0 && e->len <= LIMIT_NAME && !memchr(e->name, '/', e->len));
        }
}

static void parse_inodes(const uint8_t *p, size_t n) {
        g_autoptr(GArray) inodes = g_array_new(FALSE, FALSE, sizeof(struct snapshot_inode));
        (void)items_decode_inodes(p, n, 0, inodes);
        for (guint i = 0; i < inodes->len; i++) {
                const struct snapshot_inode *inode =
                        &g_array_index(inodes, struct snapshot_inode, i);
                POST(inode->content_len <= inode->image.attr.size);
        }
}

static void listed(void *ctx, enum stream_kind kind, const struct repo_id *id, uint64_t block) {
        *(uint64_t *)ctx += kind + id->bytes[0] + block;
}

static void parse_stream(const uint8_t *p, size_t n) {
        cleanup_fd int fd = memfd_create("stream", MFD_CLOEXEC);
        CLEANUP(stream_reader_freep) struct stream_reader *r = stream_reader_new(fd, NULL);
        struct stream_record record;
        uint64_t sum = 0;
        POST(pwrite(fd, p, n, 0) == (ssize_t)n);
        while (stream_read(r, &record) == 0) {
                POST(record.len < n);
                if (record.len > 0)
                        (void)stream_catalog_each(&record, listed, &sum);
        }
}

static errint_t frames(void *ctx, bool trailing, const void *p, size_t n) {
        *(uint32_t *)ctx = crc32c(trailing, p, n);
        return 0;
}

static errint_t inode(void *ctx, const struct image_inode *split) {
        struct image_inode again;
        POST(image_inode_decode(split->record, split->record_len, &again) == 0);
        return frames(ctx, false, again.xattrs, again.xattrs_len);
}

static errint_t entry(void *ctx, const struct image_entry *e) {
        return frames(ctx, false, e->name, e->len);
}

static errint_t content(void *ctx, uint64_t offset, const void *p, size_t n) {
        POST(offset + n <= LIMIT_FILE_SIZE_MAX);
        return frames(ctx, false, p, n);
}

static void parse_image(const uint8_t *p, size_t n) {
        static const struct image_visitor visitor = {frames, inode, entry, content};
        uint32_t crc = 0;
        CLEANUP(image_splitter_freep) struct image_splitter *s = image_splitter_new(&visitor, &crc);
        if (image_splitter_add(s, p, n / 2) == 0 &&
            image_splitter_add(s, p + n / 2, n - n / 2) == 0)
                (void)image_splitter_end(s);
}

static void parse_config(const uint8_t *p, size_t n) {
        g_autoptr(GPtrArray) files = nullptr;
        CLEANUP(enc_done) struct enc e;
        enc_init(&e, n);
        if (node_config_decode(p, n, &files) < 0)
                return;
        POST(node_config_encode(files, &e) == 0 && e.len == n && memcmp(e.data, p, n) == 0);
        for (guint i = 0; i < files->len; i++) {
                const struct node_file *f = files->pdata[i];
                POST(f->kind < NODE_FILE_KINDS && f->name[0] != '.' && !strchr(f->name, '/'));
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        static void (*const parsers[])(const uint8_t *p, size_t n) = {
                parse_index, parse_names, parse_inodes, parse_stream, parse_image, parse_config};
        if (size > 0)
                parsers[data[0] % ARRAY_LEN(parsers)](data + 1, size - 1);
        return 0;
}
