/* content_move.c: see content_move.h. */
#include "content_move.h"

#include "content_private.h"
#include "swap.h"

#include <string.h>

#define COPY_STEP (1 * MIB)

bool content_was_truncated(struct content *c) {
        uint64_t size = 0;

        HOLD(&c->growing);
        return c->file->ops->size(c->file, &size) == 0 &&
               content_units(size) < content_file_size(c) / CONTENT_UNIT;
}

static errint_t copy_extent(struct content *from, struct content *to, struct oplog_extent e,
                            uint8_t *buffer) {
        errint_t r = 0;

        for (uint64_t at = 0; r == 0 && at < e.length; at += COPY_STEP) {
                const size_t n = MIN_OF(COPY_STEP, e.length - at);
                const struct oplog_extent part = {e.offset + at, (uint32_t)n};
                size_t got = 0;
                if (disk_pread(from->file, buffer, n, part.offset, &got) < 0)
                        got = 0;
                memset(buffer + got, 0, n - got);
                r = content_write_again(to, &part, 1, buffer, n);
        }
        return r;
}

errint_t content_copy(struct content *from, struct content *to, const struct oplog_extent *e,
                      size_t n) {
        cleanup_free uint8_t *buffer = xmalloc(COPY_STEP);
        uint64_t end = 0;

        for (size_t i = 0; i < n; i++)
                end = MAX_OF(end, e[i].offset + e[i].length);
        errint_t r = content_reserve(to, end); /* makes the file long enough */
        if (r < 0)
                return r;
        content_release(to, end);
        /* After a commit that failed and yet took effect, a version is both stored and pending. */
        for (size_t i = 0; r == 0 && i < n; i++)
                if (content_mark_used(to, &e[i], 1) == 0)
                        r = copy_extent(from, to, e[i], buffer);
        return r;
}

void content_swap(struct content *c, struct content *other) {
        HOLD_AS(growing, &c->growing);
        HOLD(&c->lock);
        SWAP(c->path, other->path);
        SWAP(c->sector, other->sector);
        SWAP(c->extent_max, other->extent_max);
        SWAP(c->file, other->file);
        SWAP(c->direct, other->direct);
        SWAP(c->direct_refused, other->direct_refused);
        SWAP(c->dirty, other->dirty);
        SWAP(c->map, other->map);
        SWAP(c->share, other->share);
        SWAP(c->share.units, other->share.units); /* each points to the map beside it */
        SWAP(c->holes, other->holes);
        SWAP(c->dead, other->dead);
        SWAP(c->dead_bytes, other->dead_bytes);
        SWAP(c->home_seq, other->home_seq);
        SWAP(c->fs_used_up_at, other->fs_used_up_at);
        SWAP(c->bad_units, other->bad_units);
        for (size_t i = 0; i < CONTENT_STREAMS; i++)
                SWAP(c->streams[i].rest, other->streams[i].rest);
}

void content_renamed(struct content *c, const char *path) {
        HOLD(&c->growing);
        free(c->path);
        c->path = xstrdup(path);
}
