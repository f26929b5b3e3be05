/* ranges.c: see ranges.h. */
#include "ranges.h"

void ranges_append(GArray *ranges, struct range r) {
        (void)g_array_append_vals(ranges, &r, 1);
}

void ranges_subtract_at(GArray *ranges, guint i, struct range cut) {
        struct range r = range_at(ranges, i);

        if (!range_overlaps(r, cut))
                return;
        (void)g_array_remove_index_fast(ranges, i);
        if (r.start < cut.start)
                ranges_append(ranges, (struct range){r.start, cut.start - 1, r.exclusive});
        if (r.end > cut.end)
                ranges_append(ranges, (struct range){cut.end + 1, r.end, r.exclusive});
}

void ranges_subtract(GArray *ranges, struct range cut) {
        for (guint i = ranges->len; i-- > 0;)
                ranges_subtract_at(ranges, i, cut);
}

void ranges_insert(GArray *ranges, struct range added) {
        ranges_subtract(ranges, added);
        for (guint i = ranges->len; i-- > 0;) {
                struct range r = range_at(ranges, i);
                bool adjoins = r.end + 1 == added.start || added.end + 1 == r.start;
                if (!adjoins || r.exclusive != added.exclusive)
                        continue;
                (void)g_array_remove_index_fast(ranges, i);
                added.start = MIN_OF(added.start, r.start);
                added.end = MAX_OF(added.end, r.end);
        }
        ranges_append(ranges, added);
}

void ranges_save(const GArray *ranges, struct enc *e) {
        enc_varint(e, ranges->len);
        for (guint i = 0; i < ranges->len; i++) {
                struct range r = range_at(ranges, i);
                enc_varint(e, r.start);
                enc_varint(e, r.end);
                enc_u8(e, r.exclusive);
        }
}

void ranges_load(GArray *ranges, struct dec *d) {
        (void)g_array_set_size(ranges, 0);
        for (uint64_t left = dec_varint(d); left > 0 && !d->err; left--) {
                struct range r = {.start = dec_varint(d)};
                r.end = dec_varint(d);
                r.exclusive = dec_u8(d) != 0;
                if (r.start > r.end)
                        dec_fail(d);
                ranges_append(ranges, r);
        }
}
