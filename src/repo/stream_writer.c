/* stream_writer.c: see repo/stream.h. */
#include "stream_format.h"

#include "base/env.h"

#include <sys/ioctl.h>
#include <sys/mtio.h>
#include <sys/stat.h>
#include <unistd.h>

#define CATALOG_PART ((size_t)1 << 20) /* a longer catalog takes several records */

struct stream_writer {
        int fd;
        bool (*interrupted)(void);
        uint64_t commit_bytes, committed_at;
        uint64_t id;
        uint8_t *block;
        size_t used, first;
        GPtrArray *catalog; /* GByteArray: what was written since the last commit */
        struct stream_counts counts;
};

static void free_part(void *part) {
        g_byte_array_unref(part);
}

struct stream_writer *stream_writer_new(int fd, uint64_t commit_bytes, bool (*interrupted)(void)) {
        struct stream_writer *w = NEW(struct stream_writer);
        w->fd = fd;
        w->interrupted = interrupted;
        w->commit_bytes = commit_bytes;
        w->id = env_random64(env_system());
        w->block = xmalloc(STREAM_BLOCK);
        w->first = SIZE_MAX;
        w->catalog = g_ptr_array_new_with_free_func(free_part);
        return w;
}

void stream_writer_free(struct stream_writer *w) {
        if (!w)
                return;
        free(w->block);
        g_ptr_array_unref(w->catalog);
        free(w);
}

struct stream_counts stream_writer_counts(const struct stream_writer *w) {
        return w->counts;
}

static errint_t write_block(struct stream_writer *w) {
        uint8_t *b = w->block;
        if (w->used == 0)
                return 0;
        memcpy(b, BLOCK_MAGIC, sizeof(BLOCK_MAGIC) - 1);
        le_put(b + 8, STREAM_VERSION, 4);
        le_put(b + 12, w->id, 8);
        le_put(b + 20, w->counts.bytes / STREAM_BLOCK, 8);
        le_put(b + 28, w->used, 4);
        le_put(b + 32, MIN_OF(w->first, w->used), 4);
        le_put(b + 36, crc32c(0, b, 36), 4);
        memset(b + BLOCK_HEADER + w->used, 0, BLOCK_PAYLOAD - w->used);
        for (size_t at = 0; at < STREAM_BLOCK;) {
                ssize_t n = write(w->fd, b + at, STREAM_BLOCK - at);
                if (n <= 0)
                        return n < 0 ? -errno : -ENOSPC;
                at += (size_t)n;
                if (at < STREAM_BLOCK && w->interrupted && w->interrupted())
                        return -EINTR;
        }
        w->counts.bytes += STREAM_BLOCK;
        w->used = 0;
        w->first = SIZE_MAX;
        return 0;
}

static errint_t append(struct stream_writer *w, const uint8_t *p, size_t n) {
        errint_t r = 0;
        for (size_t at = 0; at < n && r == 0;) {
                size_t part = MIN_OF(n - at, BLOCK_PAYLOAD - w->used);
                memcpy(w->block + BLOCK_HEADER + w->used, p + at, part);
                w->used += part;
                at += part;
                r = w->used == BLOCK_PAYLOAD ? write_block(w) : 0;
        }
        return r;
}

static errint_t append_record(struct stream_writer *w, const struct stream_record *record) {
        uint8_t header[RECORD_HEADER] = {(uint8_t)record->kind};
        PRE(record->len <= RECORD_MAX);
        memcpy(header + 1, record->id.bytes, SHA256_SIZE);
        le_put(header + 33, record->len, 4);
        le_put(header + 37, crc32c(0, header, 37), 4);
        w->first = MIN_OF(w->first, w->used);
        errint_t r = append(w, header, sizeof(header));
        return r < 0 ? r : append(w, record->data, record->len);
}

/* A tape drive empties its buffer when it is told to write file marks, even none. After that,
 * close(2) adds no mark of its own (st(4)). A pipe has no medium. */
static errint_t flush(struct stream_writer *w, int file_marks) {
        struct stat st;
        errint_t r = write_block(w);
        if (r < 0 || fstat(w->fd, &st) < 0)
                return r < 0 ? r : -errno;
        if (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode))
                return fdatasync(w->fd) < 0 ? -errno : 0;
        struct mtget status;
        if (!S_ISCHR(st.st_mode) || ioctl(w->fd, MTIOCGET, &status) < 0)
                return 0;
        return ioctl(w->fd, MTIOCTOP, &(struct mtop){.mt_op = MTWEOF, .mt_count = file_marks}) < 0
                       ? -errno
                       : 0;
}

static errint_t append_plain(struct stream_writer *w, enum stream_kind kind, const uint8_t *p,
                             size_t n) {
        return append_record(w, &(struct stream_record){kind, repo_id_of(p, n), p, n});
}

static errint_t commit(struct stream_writer *w, bool last) {
        errint_t r = w->catalog->len > 0 ? flush(w, 0) : 0;
        for (guint i = 0; i < w->catalog->len && r == 0; i++) {
                const GByteArray *part = g_ptr_array_index(w->catalog, i);
                r = append_plain(w, STREAM_CATALOG, part->data, part->len);
        }
        if (r == 0 && last)
                r = append_plain(w, STREAM_END, (const uint8_t *)"", 0);
        if (r == 0)
                r = flush(w, last ? 1 : 0);
        if (r < 0)
                return r;
        g_ptr_array_set_size(w->catalog, 0);
        w->committed_at = w->counts.bytes;
        w->counts.commits++;
        return 0;
}

static void list_record(struct stream_writer *w, const struct stream_record *record) {
        uint8_t entry[1 + SHA256_SIZE + 8] = {(uint8_t)record->kind};
        memcpy(entry + 1, record->id.bytes, SHA256_SIZE);
        le_put(entry + 1 + SHA256_SIZE, w->counts.bytes / STREAM_BLOCK, 8);
        GByteArray *part =
                w->catalog->len > 0 ? g_ptr_array_index(w->catalog, w->catalog->len - 1) : NULL;
        if (!part || part->len >= CATALOG_PART) {
                part = g_byte_array_new();
                g_ptr_array_add(w->catalog, part);
        }
        (void)g_byte_array_append(part, entry, sizeof(entry));
}

errint_t stream_write(struct stream_writer *w, const struct stream_record *record) {
        list_record(w, record);
        errint_t r = append_record(w, record);
        bool due = w->counts.bytes + w->used - w->committed_at >= w->commit_bytes;
        return r == 0 && due ? commit(w, false) : r;
}

errint_t stream_finish(struct stream_writer *w) {
        return commit(w, true);
}
