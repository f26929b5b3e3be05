/* oplog_lazy.c: see oplog_lazy.h. */
#include "oplog_private.h"

#include "base/hold.h"
#include "base/log.h"
#include <string.h>

#define LAZY_VERSION 1u
enum { AT_VERSION = 8, AT_ID = 12, AT_OFFSET = 28, AT_CRC = 36 };

static void encode_header(const struct oplog_lazy *z, uint64_t offset, uint8_t *out) {
        static const uint8_t magic[AT_VERSION] = {'C', 'o', 't', 'e', 'r', 'i', 'e', 'L'};

        memcpy(out, magic, sizeof(magic));
        le_put(out + AT_VERSION, LAZY_VERSION, 4);
        memcpy(out + AT_ID, z->id, OPLOG_ID_SIZE);
        le_put(out + AT_OFFSET, offset, 8);
        le_put(out + AT_CRC, crc32c(0, out, AT_CRC), 4);
}

/* What the file lacks. */
struct oplog_lazy_addition {
        uint64_t offset, seq;
        size_t len;
        uint8_t data[] COUNTED_BY(len);
};

/* A copy, because appends go on meanwhile. NULL: the pending records must not wait. */
static struct oplog_lazy_addition *take_addition(struct oplog *l) {
        HOLD(&l->lock);
        struct oplog_span *p = &l->pending;
        if (p->urgent || p->end == p->from || p->end - p->from > OPLOG_LAZY_MAX ||
            l->level == LEVEL_FILE || l->error < 0 || l->parked.end > l->parked.from)
                return NULL;
        const size_t header = p->waiting == 0 ? OPLOG_LAZY_HEADER : 0;
        const size_t n = p->end - p->from - p->waiting;
        struct oplog_lazy_addition *a = xmalloc(sizeof(*a) + header + n);
        a->offset = OPLOG_LAZY_HEADER - header + p->waiting;
        a->seq = p->seq;
        a->len = header + n;
        if (header > 0)
                encode_header(&l->lazy, oplog_half_at(l, p->half) + p->from, a->data);
        memcpy(a->data + header, p->data + (p->end - p->base - n), n);
        p->waiting += n;
        return a;
}

static errint_t create_file(struct oplog *l) {
        struct oplog_lazy *z = &l->lazy;

        z->exists = true; /* whoever has left one, it is replaced */
        oplog_lazy_remove(l);
        errint_t r = disk_open(l->disk, z->path, DISK_CREATE | DISK_EXCL, &z->file);
        z->exists = r == 0;
        return r;
}

bool oplog_lazy_write(struct oplog *l, uint64_t *ret_seq) {
        struct oplog_lazy *z = &l->lazy;
        cleanup_free struct oplog_lazy_addition *a = z->path ? take_addition(l) : NULL;

        if (!a)
                return false;
        errint_t r = a->offset == 0 ? create_file(l) : 0;
        if (r == 0 && a->len > 0)
                r = disk_pwrite(z->file, a->data, a->len, a->offset);
        if (r < 0 && !z->warned)
                log_warning("cannot write %s: %s; changes to lazy_paths go to the log instead",
                            z->path, strerror(-r));
        z->warned |= r < 0;
        if (r == 0)
                *ret_seq = a->seq;
        return r == 0;
}

static errint_t load_records(struct oplog *l, struct disk_file *f, uint64_t offset) {
        const unsigned half = offset >= oplog_half_at(l, 1);
        const uint64_t at = offset - oplog_half_at(l, half);
        const size_t most = MIN_OF(OPLOG_LAZY_MAX, l->half_size - at);
        cleanup_free uint8_t *data = xmalloc(most);
        size_t n = 0;
        errint_t r = disk_pread(f, data, most, OPLOG_LAZY_HEADER, &n);

        if (r == 0) /* without a capacity, the buffer is never reused for writing */
                l->left = (struct oplog_span){
                        .data = steal_pointer(&data), .half = half, .base = at, .end = at + n};
        return r;
}

errint_t oplog_lazy_load(struct oplog *l) {
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        uint8_t found[OPLOG_LAZY_HEADER], expected[OPLOG_LAZY_HEADER];
        struct oplog_lazy *z = &l->lazy;
        struct dec d;
        size_t n = 0;
        errint_t r = z->path ? disk_open(l->disk, z->path, DISK_READ_ONLY, &f) : -ENOENT;

        if (r == 0)
                r = disk_pread(f, found, sizeof(found), 0, &n);
        if (r < 0 || n < sizeof(found))
                return r == -ENOENT ? 0 : r;
        dec_init(&d, found + AT_OFFSET, AT_CRC - AT_OFFSET);
        const uint64_t offset = dec_u64(&d);
        encode_header(z, offset, expected);
        z->exists = memcmp(found, expected, sizeof(found)) == 0 && offset >= oplog_half_at(l, 0) &&
                    offset < oplog_half_at(l, 2);
        return z->exists ? load_records(l, f, offset) : 0;
}

void oplog_lazy_remove(struct oplog *l) {
        struct oplog_lazy *z = &l->lazy;

        if (!z->exists)
                return;
        disk_close(steal_pointer(&z->file));
        (void)l->disk->ops->unlink(l->disk, z->path); /* if it stays, its records fit no more */
        free(steal_pointer(&l->left.data));
        z->exists = false;
}

void oplog_lazy_close(struct oplog *l) {
        if (l->lazy.file && l->error == 0 && l->pending.waiting == 0 && l->parked.waiting == 0)
                oplog_lazy_remove(l);
        disk_close(l->lazy.file);
        free(l->lazy.path);
        free(l->left.data);
}
