/* cut_copy.c: see cut_copy.h. */
#include "cut_copy.h"

#include "base/log.h"
#include "store/files.h"
#include <glib.h>
#include <string.h>

struct cut_copy_job {
        struct disk_file *from, *to;
        struct content *content; /* not NULL: its used units are skipped */
        uint64_t shared_unit;    /* but not this one */
        uint64_t room;
        bool incomplete;
};

static errint_t copy_range(struct cut_copy_job *c, uint64_t at, uint64_t end) {
        static const uint8_t zeros[OPLOG_PAGE];
        uint8_t page[OPLOG_PAGE];
        for (; at < end; at += sizeof(page)) {
                size_t got = 0;
                if (c->content && at != c->shared_unit && !content_unit_is_free(c->content, at))
                        continue;
                if (disk_pread(c->from, page, sizeof(page), at, &got) < 0) {
                        c->incomplete = true;
                        continue;
                }
                if (memcmp(page, zeros, got) == 0)
                        continue;
                if (c->room < sizeof(page)) {
                        c->incomplete = true;
                        break;
                }
                c->room -= sizeof(page);
                errint_t r = disk_pwrite(c->to, page, got, at);
                if (r < 0)
                        return r;
        }
        return 0;
}

static errint_t copy_log(const struct cut_copy *cut, struct cut_copy_job *c) {
        const uint64_t size = cut->half_size;
        const uint64_t half = OPLOG_PAGE + cut->half * size;
        const uint64_t other = OPLOG_PAGE + (1 - cut->half) * size;
        errint_t r = copy_range(c, half + cut->end / OPLOG_PAGE * OPLOG_PAGE, half + size);
        return r == 0 && cut->other_half_follows ? copy_range(c, other, other + size) : r;
}

static errint_t copy_content(const struct cut_copy *cut, struct cut_copy_job *c) {
        c->content = cut->content;
        c->shared_unit = cut->shared_unit;
        return copy_range(c, CONTENT_UNIT, content_file_size(cut->content));
}

static errint_t save(const struct cut_copy *cut, const char *suffix,
                     errint_t (*fill)(const struct cut_copy *, struct cut_copy_job *),
                     bool *incomplete) {
        g_autofree char *source = g_strconcat(cut->path, suffix, NULL);
        g_autofree char *target = g_strconcat(cut->path, CUT_SUFFIX, suffix, NULL);
        g_autofree char *temporary = g_strconcat(target, ".new", NULL);
        struct disk *disk = cut->disk;
        struct disk_info info;
        errint_t r = disk->ops->info(disk, cut->path, &info);
        if (r < 0)
                return r;
        struct cut_copy_job c = {.room = MIN_OF(CUT_COPY_MAX, info.fs_free / 8)};
        if (c.room < OPLOG_PAGE)
                return -ENOSPC;
        (void)disk->ops->unlink(disk, temporary); /* left by an interrupted start, if at all */
        r = disk_open(disk, source, DISK_READ_ONLY, &c.from);
        if (r == 0)
                r = disk_open(disk, temporary, DISK_CREATE | DISK_EXCL, &c.to);
        if (r == 0)
                r = fill(cut, &c);
        if (r == 0)
                r = disk_sync(c.to, SYNC_FSYNC);
        disk_close(c.from);
        disk_close(c.to);
        if (r == 0)
                r = disk->ops->rename(disk, temporary, target);
        if (r < 0)
                (void)disk->ops->unlink(disk, temporary); /* the first error counts */
        *incomplete |= c.incomplete;
        return r;
}

void cut_copy_save(const struct cut_copy *cut) {
        bool incomplete = false;
        errint_t r = save(cut, OPLOG_SUFFIX, copy_log, &incomplete);
        if (r == 0)
                r = save(cut, CONTENT_SUFFIX, copy_content, &incomplete);
        if (r == 0)
                r = cut->disk->ops->sync_dir(cut->disk, cut->path);
        if (r < 0)
                log_warning("store: %s: cannot save the truncated part of the log: %s", cut->path,
                            strerror(-r));
        else if (incomplete)
                log_warning(
                        "store: only some of the truncated part of the log is saved in %s-cut-oplog and %s-cut-content",
                        cut->path, cut->path);
        else
                log_notice(
                        "store: the truncated part of the log is saved in %s-cut-oplog and %s-cut-content",
                        cut->path, cut->path);
}
