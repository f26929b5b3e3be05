/* content_pack.c: writes a content directly behind the previous one of its stream.
 *
 * A stream owns the unused rest of the last unit that it wrote, until it is sealed. Every flush
 * seals all streams first, so a unit that a flush has made durable gets no new bytes until all of
 * it is free again. */
#include "content_private.h"

/* The caller holds the stream's lock. */
static void seal(struct content *c, struct content_stream_state *s) {
        HOLD(&c->lock);
        share_give(&c->share, s->rest);
        s->rest = (struct oplog_extent){0};
}

void content_seal(struct content *c, enum content_stream stream) {
        HOLD(&c->streams[stream].lock);
        seal(c, &c->streams[stream]);
}

/* `head`, then the `n` extents in `fresh`; neighbors become one extent. */
static struct oplog_extent *join(struct oplog_extent head, const struct oplog_extent *fresh,
                                 size_t n, size_t *ret_n) {
        struct oplog_extent *all = xcalloc(n + 1, sizeof(*all));
        size_t count = 0;
        if (head.length > 0)
                all[count++] = head;
        for (size_t i = 0; i < n; i++) {
                if (count > 0 && all[count - 1].offset + all[count - 1].length == fresh[i].offset)
                        all[count - 1].length += fresh[i].length;
                else
                        all[count++] = fresh[i];
        }
        *ret_n = count;
        return all;
}

errint_t content_pack(struct content *c, enum content_stream stream, const void *p, size_t n,
                      struct oplog_extent **ret_extents, size_t *ret_n) {
        PRE(!c->read_only && n > 0 && n <= CONTENT_PACK_MAX);
        struct content_stream_state *s = &c->streams[stream];
        HOLD(&s->lock); /* also during the write: a flush must not overtake it */
        const struct oplog_extent head = {s->rest.offset, MIN_OF(s->rest.length, (uint32_t)n)};
        cleanup_free struct oplog_extent *fresh = NULL;
        size_t n_fresh = 0;
        errint_t r = n > head.length ? content_allocate(c, n - head.length, &fresh, &n_fresh) : 0;
        if (r < 0)
                return r;

        size_t count = 0;
        cleanup_free struct oplog_extent *all = join(head, fresh, n_fresh, &count);
        r = content_write_extents(c, NULL, all, count, p);
        if (r < 0) {
                content_give_back(c, fresh, n_fresh, r);
                seal(c, s);
                return r;
        }
        uint64_t end = all[count - 1].offset + all[count - 1].length;
        s->rest = (struct oplog_extent){end, content_rest_of_unit(end)};
        *ret_extents = steal_pointer(&all);
        *ret_n = count;
        return 0;
}
