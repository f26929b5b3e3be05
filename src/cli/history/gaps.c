/* gaps.c: see gaps.h. */
#include "gaps.h"
#include "listing.h"

static bool is_between(struct position pos, struct position before, struct position after) {
        return position_cmp(before, pos) < 0 && position_cmp(pos, after) < 0;
}

char *gaps_neighbors_text(const struct session *s, const char *path) {
        struct session aside = *s;
        CLEANUP(listing_done) struct history_listing l = listing_of(&aside);
        const struct history_version *previous = NULL;
        char time[TIME_TEXT], after[MARK_TEXT];

        aside.path = (char *)path;
        aside.socket = -1;
        aside.quiet = true;
        (void)listing_fetch(&l, ""); /* the caller has a general message */
        cleanup_fdp_(&aside.socket);
        for (guint i = 0; i < l.versions->len; i++) {
                const struct row *row = &g_array_index(l.versions, struct row, i);
                const struct history_version *v = &row->version;
                if (strcmp(row->path, path) != 0)
                        continue;
                if (previous && history_follows_gap(v) &&
                    (is_between(s->from.pos, version_before(previous), v->at.pos) ||
                     is_between(s->to.pos, version_before(previous), v->at.pos))) {
                        return g_strdup_printf("the nearest versions are at %s (until %s) and %s",
                                               POSITION_WORD(version_before(previous)),
                                               local_time_text(previous->at.time.sec, time),
                                               mark_text(v->at, after));
                }
                previous = v;
        }
        return NULL;
}
