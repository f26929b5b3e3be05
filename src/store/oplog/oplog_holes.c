/* oplog_holes.c: see oplog_holes.h. */
#include "oplog_holes.h"

#include "base/hold.h"
#include "oplog_private.h"

#include <string.h>

#define FILL_STEP (1 * MIB)

static uint64_t file_size(const struct oplog *l) {
        return OPLOG_PAGE + (2 * l->half_size);
}

/* The bytes that the file lacks, if the filesystem has those and a little more for the journal.
 * Else 0. */
static uint64_t holes_to_fill(struct oplog *l, const struct disk_info *info) {
        const uint64_t total = file_size(l);
        uint64_t size = 0, allocated = 0;
        if (l->reader->ops->allocated(l->reader, &allocated) < 0 || allocated >= total)
                return 0;
        if (l->reader->ops->size(l->reader, &size) < 0 || size != total)
                return 0;
        if (info->fs_free < total - allocated + (total / 32))
                return 0;
        return total - allocated;
}

static bool is_zeros(const uint8_t *page) {
        return page[0] == 0 && memcmp(page, page + 1, OPLOG_PAGE - 1) == 0;
}

/* Pages with records are left alone, so a crash cannot harm them. */
static errint_t rewrite_zeros(struct disk_file *f, const uint8_t *pages, size_t n,
                              uint64_t offset) {
        errint_t r = 0;
        for (size_t from = 0, to = 0; r == 0 && from < n; from = to + OPLOG_PAGE) {
                for (to = from; to < n && is_zeros(pages + to);)
                        to += OPLOG_PAGE;
                if (to > from)
                        r = disk_pwrite(f, pages + from, to - from, offset + from);
        }
        return r;
}

/* The zeros are written as at the creation, because the first write to a block that is only
 * allocated costs a commit of the filesystem. */
errint_t oplog_fill_holes(struct oplog *l, const struct disk_info *info) {
        const uint64_t total = file_size(l), missing = holes_to_fill(l, info);
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        if (missing == 0)
                return 0;
        errint_t r = disk_open(l->disk, l->path, DISK_DROP_CACHE, &f);
        if (r == 0)
                r = disk_allocate_extents(f, 0, total, info->extent_max);
        /* ZFS allocates nothing, and would not store zeros either. */
        if (r == 0 && holes_to_fill(l, info) == missing)
                return 0;
        if (r == -EOPNOTSUPP)
                r = 0;
        cleanup_free uint8_t *buf = xmalloc(FILL_STEP);
        for (uint64_t at = OPLOG_PAGE; r == 0 && at < total; at += FILL_STEP) {
                size_t got = 0;
                r = disk_pread(f, buf, MIN_OF(FILL_STEP, total - at), at, &got);
                if (r == 0)
                        r = rewrite_zeros(f, buf, got / OPLOG_PAGE * OPLOG_PAGE, at);
        }
        if (r == 0)
                r = disk_sync(f, SYNC_FDATASYNC);
        return disk_is_full(r) ? 0 : r;
}

void oplog_allocate_holes(struct oplog *l, const struct disk_info *info) {
        HOLD(&l->writing);
        if (holes_to_fill(l, info) > 0) /* after an error, writes take blocks as they need them */
                (void)l->writer->ops->allocate(l->writer, 0, file_size(l));
}
