/* content_share.c: see content_share.h. */
#include "content_share.h"

void share_init(struct content_share *s, struct content_map *units) {
        s->units = units;
        map_init(&s->gaps);
        s->gaps.total = UINT64_MAX; /* a gap can be anywhere */
}

void share_done(struct content_share *s) {
        map_done(&s->gaps);
}

/* An extent as whole units, and the parts of units before and behind them. Each may be empty. */
struct split {
        uint64_t start, units;
        struct oplog_extent head, tail;
};

static struct split split(struct oplog_extent e) {
        uint32_t head = MIN_OF(e.length, content_rest_of_unit(e.offset));
        uint32_t tail = (e.length - head) % CONTENT_UNIT;
        return (struct split){.start = (e.offset + head) / CONTENT_UNIT,
                              .units = (e.length - head) / CONTENT_UNIT,
                              .head = {e.offset, head},
                              .tail = {e.offset + e.length - tail, tail}};
}

static bool part_is_free(const struct content_share *s, struct oplog_extent part) {
        return part.length == 0 || map_is_free(s->units, part.offset / CONTENT_UNIT, 1) ||
               map_is_free(&s->gaps, part.offset, part.length);
}

static void take_part(struct content_share *s, struct oplog_extent part) {
        uint64_t unit = part.offset / CONTENT_UNIT;
        if (part.length == 0)
                return;
        if (map_is_free(s->units, unit, 1)) {
                map_take(s->units, unit, 1);
                map_give(&s->gaps, unit * CONTENT_UNIT, CONTENT_UNIT);
        }
        map_take(&s->gaps, part.offset, part.length);
}

static void give_part(struct content_share *s, struct oplog_extent part) {
        uint64_t unit = part.offset / CONTENT_UNIT;
        if (part.length == 0)
                return;
        map_give(&s->gaps, part.offset, part.length);
        if (map_is_free(&s->gaps, unit * CONTENT_UNIT, CONTENT_UNIT)) {
                map_take(&s->gaps, unit * CONTENT_UNIT, CONTENT_UNIT);
                map_give(s->units, unit, 1);
        }
}

bool share_take(struct content_share *s, struct oplog_extent e) {
        if (e.length == 0 || e.offset > UINT64_MAX - e.length)
                return false;
        const struct split x = split(e);
        if (!part_is_free(s, x.head) || !part_is_free(s, x.tail))
                return false;
        if (x.units > 0 && !map_is_free(s->units, x.start, x.units))
                return false;
        if (x.units > 0)
                map_take(s->units, x.start, x.units);
        take_part(s, x.head);
        take_part(s, x.tail);
        return true;
}

void share_give(struct content_share *s, struct oplog_extent e) {
        const struct split x = split(e);
        if (x.units > 0)
                map_give(s->units, x.start, x.units);
        give_part(s, x.head);
        give_part(s, x.tail);
}
