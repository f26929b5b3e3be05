/* content_space.c: which units are free, dead or reserved, and how the file grows: docs/internals/decisions/0002-content-file-growth.md. */
#include "content_private.h"

#include <string.h>

#define GROW_MIN    (4 * MIB)
#define GROW_MAX    (64 * MIB)
#define FEW_EXTENTS 8u        /* rather this many pieces than a longer file, if a quarter of it is free */
#define ZERO_STEP   (1 * MIB) /* where fallocate does not exist */
#define TAIL_KEEP   (64 * MIB)

/* --- growth -------------------------------------------------------------------------------------------------------------------------- */

/* Makes blocks for [from, to) bytes where fallocate(2) does not exist. */
static errint_t zero_fill(struct content *c, uint64_t from, uint64_t to) {
        cleanup_free uint8_t *zeros = xcalloc(1, ZERO_STEP);
        for (uint64_t at = from; at < to;) {
                uint64_t n = MIN_OF(ZERO_STEP, to - at);
                errint_t r = disk_pwrite(c->file, zeros, n, at);
                if (r < 0)
                        return r;
                content_count(c, METRIC_CONTENT_BYTES, n);
                at += n;
        }
        return 0;
}

static errint_t extend(struct content *c, uint64_t from, uint64_t to) {
        errint_t r = disk_allocate_extents(c->file, from * CONTENT_UNIT, (to - from) * CONTENT_UNIT, c->extent_max);
        if (r == -EOPNOTSUPP)
                r = zero_fill(c, from * CONTENT_UNIT, to * CONTENT_UNIT);
        return r;
}

struct run {
        uint64_t start, units;
};

static bool first_run(void *ctx, uint64_t start, uint64_t length) {
        *(struct run *)ctx = (struct run){.start = start, .units = length};
        return false;
}

static struct run longest_run(const struct content_map *m, uint64_t units_max) {
        struct run run = {0};
        map_longest(m, first_run, &run);
        run.units = MIN_OF(run.units, units_max);
        return run;
}

/* Allocates up to `need` units of holes again. Under `growing`. */
static errint_t refill(struct content *c, uint64_t need) {
        while (need > 0 && c->holes.free > 0) {
                struct run run = longest_run(&c->holes, need);
                errint_t r = extend(c, run.start, run.start + run.units);
                if (r < 0) {
                        (void)c->file->ops->punch(c->file, run.start * CONTENT_UNIT, run.units * CONTENT_UNIT); /* what it got, if any */
                        return r;
                }
                HOLD(&c->lock);
                map_take(&c->holes, run.start, run.units);
                map_give(&c->map, run.start, run.units);
                need -= run.units;
        }
        return 0;
}

/* Adds free units: from holes while there are any, which may be too few; else at least `need` at the end, by a step that suits the file's
 * length and the space there is. */
static errint_t grow(struct content *c, uint64_t need) {
        HOLD(&c->growing);
        struct disk_info info;
        (void)pthread_mutex_lock(&c->lock);
        uint64_t total = c->map.total;
        (void)pthread_mutex_unlock(&c->lock);
        errint_t r = c->disk->ops->info(c->disk, c->path, &info);
        if (r == -ENOENT || r == -ENOTDIR) /* the directory is gone, which the next barrier has repaired; the file can still grow */
                info.fs_free = need * CONTENT_UNIT + GROW_MAX;
        else if (r < 0)
                return r;
        (void)pthread_mutex_lock(&c->lock);
        c->fs_used_up_at = total - c->holes.free + info.fs_free / CONTENT_UNIT;
        (void)pthread_mutex_unlock(&c->lock);
        uint64_t step = MIN_OF(MAX_OF(total * CONTENT_UNIT / 4, GROW_MIN), GROW_MAX);
        step = MIN_OF(step, info.fs_free / 8) / CONTENT_UNIT; /* a full disk is not filled up ahead of need */
        if (need > info.fs_free / CONTENT_UNIT)
                return -ENOSPC; /* a failing fallocate may take what there is before it fails */
        if (c->holes.free > 0)
                return refill(c, need);
        uint64_t to = total + MAX_OF(need, step);
        r = extend(c, total, to);
        if (disk_is_full(r) && to > total + need)
                r = extend(c, total, to = total + need);
        if (disk_is_full(r))
                (void)c->file->ops->truncate(c->file, total * CONTENT_UNIT); /* what it got, if any */
        if (r < 0)
                content_count(c, METRIC_STORE_ERRORS, 1);
        (void)pthread_mutex_lock(&c->lock);
        if (r == 0)
                map_grow(&c->map, to);
        (void)pthread_mutex_unlock(&c->lock);
        return r;
}

/* --- allocating ---------------------------------------------------------------------------------------------------------------------- */
struct pieces {
        struct oplog_extent *e;
        size_t n, max;
        uint64_t bytes; /* still to be placed */
};

static bool take_piece(void *ctx, uint64_t start, uint64_t length) {
        struct pieces *p = ctx;
        uint64_t bytes = MIN_OF(p->bytes, length * CONTENT_UNIT);
        if (p->n == p->max)
                return false;
        if (p->e)
                p->e[p->n] = (struct oplog_extent){.offset = start * CONTENT_UNIT, .length = (uint32_t)bytes};
        p->n++;
        p->bytes -= bytes;
        return p->bytes > 0;
}

/* One run, or at most `max` pieces, the longest first. Under lock. With `e` NULL: only whether it could. */
static bool place(const struct content_map *m, uint64_t bytes, size_t max, struct oplog_extent *e, size_t *ret_n) {
        struct pieces p = {.e = e, .max = max, .bytes = bytes};
        uint64_t start;
        if (map_best(m, content_units(bytes), &start))
                (void)take_piece(&p, start, content_units(bytes));
        else if (max > 1 && content_units(bytes) <= m->free)
                map_longest(m, take_piece, &p);
        *ret_n = p.n;
        return p.bytes == 0;
}

static void take_all(struct content_map *m, const struct oplog_extent *e, size_t n) {
        for (size_t i = 0; i < n; i++)
                map_take(m, e[i].offset / CONTENT_UNIT, content_units(e[i].length));
}

static bool try_place(struct content *c, uint64_t bytes, size_t max, struct oplog_extent *e, size_t *ret_n, uint64_t *ret_tail) {
        HOLD(&c->lock);
        const struct content_map *m = &c->map;
        if (max == 0) /* a few pieces, if the file has much free space anyway */
                max = m->free >= m->total / 4 ? FEW_EXTENTS : 1;
        *ret_tail = map_tail(m);
        if (!place(m, bytes, max, e, ret_n))
                return false;
        take_all(&c->map, e, *ret_n);
        return true;
}

void content_keep_free(struct content *c, uint64_t bytes) {
        c->keep_free = bytes;
}

static bool may_grow_freely(struct content *c, uint64_t bytes) {
        struct disk_info info;

        return c->disk->ops->info(c->disk, c->path, &info) < 0 ||
               info.fs_free >= c->keep_free + bytes;
}

errint_t content_allocate(struct content *c, uint64_t bytes, struct oplog_extent **ret, size_t *ret_n) {
        struct oplog_extent e[OPLOG_EXTENTS_MAX];
        uint64_t units = content_units(bytes), tail;
        size_t n;
        bool ok = try_place(c, bytes, 0, e, &n, &tail);
        if (!ok && !may_grow_freely(c, bytes))
                ok = try_place(c, bytes, OPLOG_EXTENTS_MAX, e, &n, &tail);
        while (!ok) {
                errint_t r = grow(c, units - MIN_OF(tail, units - 1));
                ok = try_place(c, bytes, r < 0 ? OPLOG_EXTENTS_MAX : 1, e, &n, &tail);
                if (!ok && r < 0)
                        return r;
        }
        *ret = xmalloc(n * sizeof *e);
        memcpy(*ret, e, n * sizeof *e);
        *ret_n = n;
        return 0;
}

/* Where the medium refuses a write, the next one would find the same units again, as the best place for the same content. */
void content_give_back(struct content *c, const struct oplog_extent *e, size_t n, errint_t error) {
        HOLD(&c->lock);
        for (size_t i = 0; i < n; i++) {
                if (disk_is_full(error))
                        map_give(&c->map, e[i].offset / CONTENT_UNIT, content_units(e[i].length));
                else
                        c->bad_units += content_units(e[i].length);
        }
}

/* --- reserving ----------------------------------------------------------------------------------------------------------------------- */
/* Returns 0 if it has reserved them, else by how many units the file has to grow. */
static uint64_t reserve_free(struct content *c, uint64_t bytes) {
        HOLD(&c->lock);
        const struct content_map *m = &c->map;
        uint64_t units = content_units(bytes), unreserved = m->free - MIN_OF(m->free, c->reserved);
        size_t n;
        if (unreserved >= units && place(m, bytes, OPLOG_EXTENTS_MAX, NULL, &n)) {
                c->reserved += units;
                return 0;
        }
        return unreserved < units ? units - unreserved : units - MIN_OF(map_tail(m), units - 1);
}

bool content_try_reserve(struct content *c, uint64_t bytes) {
        return bytes == 0 || reserve_free(c, bytes) == 0;
}

errint_t content_reserve(struct content *c, uint64_t bytes) {
        errint_t r = 0;
        for (uint64_t missing; r == 0 && bytes > 0 && (missing = reserve_free(c, bytes)) > 0;)
                r = grow(c, missing);
        return r;
}

void content_release(struct content *c, uint64_t bytes) {
        HOLD(&c->lock);
        PRE(c->reserved >= content_units(bytes));
        c->reserved -= content_units(bytes);
}

/* --- used, dead, free ------------------------------------------------------------------------------------------------------------------
 */
errint_t content_mark_used(struct content *c, const struct oplog_extent *e, size_t n) {
        HOLD(&c->lock);
        for (size_t i = 0; i < n; i++) {
                if (!share_take(&c->share, e[i])) {
                        while (i-- > 0)
                                share_give(&c->share, e[i]);
                        return -EBADMSG;
                }
        }
        return 0;
}

static uint64_t dead_size(const struct oplog_extent *e) {
        return e->offset % CONTENT_UNIT == 0 ? content_bytes_begun(e) : e->length;
}

void content_free_at(struct content *c, const struct oplog_extent *e, size_t n, uint64_t superseded_by_seq) {
        HOLD(&c->lock);
        for (size_t i = 0; i < n; i++) {
                struct content_dead d = {.seq = superseded_by_seq, .extent = e[i]};
                uint64_t start = e[i].offset / CONTENT_UNIT;
                PRE(start > 0 && map_is_used(&c->map, start, content_units(e[i].offset + e[i].length) - start));
                if (d.seq <= c->home_seq) {
                        share_give(&c->share, d.extent);
                } else {
                        g_array_append_val(c->dead, d);
                        c->dead_bytes += dead_size(&d.extent);
                }
        }
}

/* Gives a long free tail back to the filesystem. What lies there is free in the durable home too. */
static void trim(struct content *c) {
        HOLD(&c->growing);
        uint64_t to = 0;
        (void)pthread_mutex_lock(&c->lock);
        struct content_map *m = &c->map;
        uint64_t tail = map_tail(m), keep = MAX_OF(TAIL_KEEP / CONTENT_UNIT, m->total / 4);
        if (tail > 2 * keep && m->free - (tail - keep) >= c->reserved) {
                to = m->total - (tail - keep);
                map_shrink(m, to);
        }
        (void)pthread_mutex_unlock(&c->lock);
        if (to && c->file->ops->truncate(c->file, to * CONTENT_UNIT) < 0)
                content_count(c, METRIC_STORE_ERRORS, 1); /* the file is longer than need be, which is no harm */
}

static struct run take_unreserved(struct content *c) {
        HOLD(&c->lock);
        struct run run = longest_run(&c->map, c->map.free - MIN_OF(c->map.free, c->reserved));
        if (run.units > 0)
                map_take(&c->map, run.start, run.units);
        return run;
}

uint64_t content_shrink(struct content *c) {
        HOLD_AS(growing, &c->growing);
        uint64_t bytes = 0;
        for (struct run run; (run = take_unreserved(c)).units > 0; bytes += run.units * CONTENT_UNIT) {
                bool last = run.start + run.units == c->map.total;
                errint_t r = last ? c->file->ops->truncate(c->file, run.start * CONTENT_UNIT)
                                  : c->file->ops->punch(c->file, run.start * CONTENT_UNIT, run.units * CONTENT_UNIT);
                HOLD(&c->lock);
                map_give(r < 0 || last ? &c->map : &c->holes, run.start, run.units);
                if (last) /* after an error too: a full ZFS truncates the file, and then returns ENOSPC */
                        map_shrink(&c->map, run.start);
                if (r < 0)
                        break;
        }
        return bytes;
}

bool content_is_sparse(const struct content *c) {
        uint64_t allocated = 0;
        return c->file->ops->allocated(c->file, &allocated) == 0 && allocated < content_file_size(c);
}

uint64_t content_room_bytes(struct content *c) {
        struct disk_info info;
        if (c->disk->ops->info(c->disk, c->path, &info) < 0)
                return UINT64_MAX;
        return info.fs_free + content_free_bytes(c, true);
}

uint64_t content_free_bytes(struct content *c, bool with_reserved) {
        HOLD(&c->lock);
        return (c->map.free - (with_reserved ? 0 : MIN_OF(c->map.free, c->reserved))) * CONTENT_UNIT;
}

uint64_t content_spare_bytes(struct content *c) {
        struct disk_info info;
        uint64_t outside = c->disk->ops->info(c->disk, c->path, &info) < 0 ? 0 : info.fs_free / 8;
        return outside + content_free_bytes(c, false);
}

uint64_t content_room_seen(struct content *c) {
        HOLD(&c->lock);
        uint64_t used = c->map.total - c->map.free - c->holes.free;
        return c->fs_used_up_at == 0 ? UINT64_MAX : (c->fs_used_up_at - MIN_OF(c->fs_used_up_at, used)) * CONTENT_UNIT;
}

uint64_t content_gap_bytes(struct content *c) {
        HOLD(&c->lock);
        return c->share.gaps.free;
}

uint64_t content_gaps_around(struct content *c, const struct oplog_extent *e, size_t n) {
        HOLD(&c->lock);
        uint64_t bytes = 0;
        for (size_t i = 0; i < n; i++) {
                uint64_t start = e[i].offset / CONTENT_UNIT * CONTENT_UNIT;
                bytes += map_free_within(&c->share.gaps, start, content_units(e[i].offset + e[i].length) * CONTENT_UNIT - start);
        }
        return bytes;
}

void content_home_durable(struct content *c, uint64_t seq) {
        {
                HOLD(&c->lock);
                guint kept = 0;
                c->home_seq = MAX_OF(c->home_seq, seq);
                for (guint i = 0; i < c->dead->len; i++) {
                        struct content_dead d = g_array_index(c->dead, struct content_dead, i);
                        if (d.seq > c->home_seq) {
                                g_array_index(c->dead, struct content_dead, kept++) = d;
                        } else {
                                share_give(&c->share, d.extent);
                                c->dead_bytes -= dead_size(&d.extent);
                        }
                }
                g_array_set_size(c->dead, kept);
        }
        if (!c->read_only)
                trim(c);
}

static struct content *unconst(const struct content *c) {
        return (struct content *)(uintptr_t)c;
}

uint64_t content_live_bytes(const struct content *c) {
        HOLD(&unconst(c)->lock);
        uint64_t used = (c->map.total - c->map.free - c->holes.free - c->bad_units - 1) * CONTENT_UNIT;
        return used - MIN_OF(used, c->dead_bytes);
}

uint64_t content_dead_bytes(const struct content *c) {
        HOLD(&unconst(c)->lock);
        return c->dead_bytes;
}

uint64_t content_file_size(const struct content *c) {
        HOLD(&unconst(c)->lock);
        return c->map.total * CONTENT_UNIT;
}
bool content_unit_is_free(const struct content *c, uint64_t offset) {
        HOLD(&unconst(c)->lock);
        return map_is_free(&c->map, offset / CONTENT_UNIT, 1);
}
