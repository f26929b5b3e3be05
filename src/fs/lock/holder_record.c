/* holder_record.c: see holder_record.h. */
#include "holder_record.h"

#include "internal.h"

#define RECORDED_RANGES_MAX 64u /* of a grant; more are recorded as the whole file */

struct recorded {
        unsigned slot; /* see fs_backend.record_holder */
        struct grantees who;
        struct range range;
};

void holder_record_init(struct holder_record *h) {
        h->slots = g_array_new(FALSE, TRUE, sizeof(struct recorded));
}

void holder_record_done(struct holder_record *h) {
        g_array_unref(h->slots);
}

static bool is_recorded(const struct recorded *old, struct grantees who, struct range r) {
        return old->slot != 0 && grantees_equal(old->who, who) && old->range.start == r.start &&
               old->range.end == r.end && old->range.exclusive == r.exclusive;
}

void holder_record_update(struct holder_record *h, struct fs *fs, uint64_t ino, bool flock,
                          struct grantees who, const GArray *ranges) {
        const struct fs_backend *b = backend_of(fs);
        const bool too_many = ranges->len > RECORDED_RANGES_MAX;
        const guint n = too_many ? 1 : ranges->len;

        if (!b->record_holder)
                return;
        (void)g_array_set_size(h->slots, MAX_OF(n, h->slots->len));
        for (guint i = 0; i < n; i++) {
                struct recorded *old = &g_array_index(h->slots, struct recorded, i);
                const struct range r = too_many ? RANGE_WHOLE_FILE : range_at(ranges, i);
                const struct fs_holder holder = {.ino = ino,
                                                 .locker = who.locker,
                                                 .opener = who.opener,
                                                 .has_range = true,
                                                 .flock = flock,
                                                 .exclusive = r.exclusive,
                                                 .start = r.start,
                                                 .end = r.end};
                if (!is_recorded(old, who, r))
                        *old = (struct recorded){b->record_holder(b->ctx, old->slot, &holder), who,
                                                 r};
        }
        for (guint i = n; i < h->slots->len; i++)
                (void)b->record_holder(b->ctx, g_array_index(h->slots, struct recorded, i).slot,
                                       NULL);
        (void)g_array_set_size(h->slots, n);
}
