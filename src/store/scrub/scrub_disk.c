/* scrub_disk.c: see scrub_disk.h. */
#include "scrub_disk.h"

struct scrub_file {
        struct disk_file base;
        struct scrub_disk *disk;
        struct disk_file *below;
};

static const struct disk_ops scrub_ops;

static struct scrub_disk *disk_of(struct disk *d) {
        return CONTAINER_OF(d, struct scrub_disk, base);
}

static struct scrub_file *file_of(struct disk_file *f) {
        return CONTAINER_OF(f, struct scrub_file, base);
}

/* A loader takes most errors for damage, so those of the process are kept apart. */
static errint_t note_error(struct scrub_disk *d, errint_t r) {
        if (d->error == 0 && (r == -ENOMEM || r == -EMFILE || r == -ENFILE))
                d->error = r;
        return r;
}

static errint_t scrub_open(struct disk *base, const char *path, unsigned flags,
                           struct disk_file **ret) {
        struct scrub_disk *d = disk_of(base);
        struct disk_file *below = NULL;

        PRE(flags & DISK_READ_ONLY);
        errint_t r = disk_open(d->below, path, flags | DISK_UNCACHED, &below);
        if (r < 0)
                return note_error(d, r);
        struct scrub_file *f = NEW(struct scrub_file);
        *f = (struct scrub_file){.base.ops = &scrub_ops, .disk = d, .below = below};
        *ret = &f->base;
        return 0;
}

static errint_t scrub_exists(struct disk *base, const char *path, bool *ret) {
        struct scrub_disk *d = disk_of(base);
        return note_error(d, d->below->ops->exists(d->below, path, ret));
}

static errint_t scrub_info(struct disk *base, const char *path, struct disk_info *ret) {
        struct scrub_disk *d = disk_of(base);
        return note_error(d, d->below->ops->info(d->below, path, ret));
}

/* Opening a database that does not exist tries to remove what it has made of it. */
static errint_t scrub_unlink(struct disk *base, const char *path) {
        (void)base;
        (void)path;
        return -EROFS;
}

static void scrub_close(struct disk_file *f) {
        disk_close(file_of(f)->below);
        free(file_of(f));
}

static errint_t scrub_pread(struct disk_file *f, void *buf, size_t n, uint64_t offset,
                            size_t *ret_n) {
        struct scrub_disk *d = file_of(f)->disk;
        errint_t r = d->error < 0 ? d->error : disk_pread(file_of(f)->below, buf, n, offset, ret_n);

        if (r < 0)
                return note_error(d, r);
        d->error = d->after_read(d->ctx, *ret_n);
        return d->error;
}

static errint_t scrub_size(struct disk_file *f, uint64_t *ret) {
        struct disk_file *below = file_of(f)->below;
        return below->ops->size(below, ret);
}

static errint_t scrub_lock(struct disk_file *f) {
        (void)f;
        return 0;
}

/* A store that is opened read-only calls no others. */
static const struct disk_ops scrub_ops = {
        .open = scrub_open,
        .unlink = scrub_unlink,
        .exists = scrub_exists,
        .info = scrub_info,
        .close = scrub_close,
        .pread = scrub_pread,
        .size = scrub_size,
        .lock = scrub_lock,
};

void scrub_disk_init(struct scrub_disk *d, struct disk *below,
                     errint_t (*after_read)(void *ctx, uint64_t bytes), void *ctx) {
        *d = (struct scrub_disk){
                .base.ops = &scrub_ops, .below = below, .after_read = after_read, .ctx = ctx};
}
