/* store_compact.c: on a full disk, moves packed contents out of units that are largely unused.
 *
 * A unit is free only when all its contents are, so deleting every second file frees few units.
 * A round marks some of the remaining files for a rewrite, which the next checkpoint carries out.
 * The room for that is reserved first, so that the round cannot make the checkpoint fail.
 * With room on the disk nothing is moved: that would cost writes and gain nothing. */
#include "hold.h"
#include "store_private.h"

#define ROUND_BYTES_MAX (4 * MIB)
#define ROUND_FILES_MIN 8u /* fewer may be just the end of the last round */

struct candidate {
        uint64_t offset, ino, bytes;
};

static gint by_offset(gconstpointer a, gconstpointer b) {
        uint64_t x = ((const struct candidate *)a)->offset;
        uint64_t y = ((const struct candidate *)b)->offset;
        return x < y ? -1 : x > y;
}

static bool worth_moving(struct content *content, const struct file *f) {
        const struct file_piece *p = &f->pieces[0];
        return f->n == 1 && p->in_home && oplog_extents_packed(p->extents, p->n_extents) &&
               content_gaps_around(content, p->extents, p->n_extents) >= p->stored_len / 2;
}

/* In the order of the content file, so that the files of a unit move in the same round. */
static GArray *find_candidates(struct sqlite_store *s) {
        GArray *found = g_array_new(FALSE, FALSE, sizeof(struct candidate));
        GHashTableIter it;
        gpointer value = NULL;
        g_hash_table_iter_init(&it, s->files);
        while (g_hash_table_iter_next(&it, NULL, &value)) {
                const struct file *f = value;
                if (!worth_moving(s->content, f))
                        continue;
                const struct candidate c = {.offset = f->pieces[0].extents[0].offset,
                                            .ino = f->ino,
                                            .bytes = f->pieces[0].stored_len};
                g_array_append_val(found, c);
        }
        g_array_sort(found, by_offset);
        return found;
}

/* The rows of each file may add a page to SQLite's journal, whose room the ballast keeps. */
static void mark_round(struct sqlite_store *s, uint64_t budget) {
        g_autoptr(GArray) found = find_candidates(s);
        uint64_t files = MIN_OF((uint64_t)found->len, s->log_size / 4 / HOME_PAGE_SIZE);
        if (found->len < ROUND_FILES_MIN)
                return;
        s->tick++; /* the durable home names their extents until the next checkpoint */
        for (guint i = 0; i < files; i++) {
                const struct candidate *c = &g_array_index(found, struct candidate, i);
                if (c->bytes > budget)
                        break;
                budget -= c->bytes;
                file_rewrite(s, c->ino);
                s->compaction.marked = true;
        }
}

/* Ends the last round, if the checkpoint had it. True: another one may gain something. */
static bool finish_round(struct sqlite_store *s, uint64_t gaps) {
        HOLD(&s->lock);
        struct compaction *c = &s->compaction;
        if (c->marked)
                return false;
        bool going_on = c->reserved > 0 && gaps < c->gaps;
        content_release(s->content, c->reserved);
        c->reserved = 0;
        bool short_of_space = s->tight || !ballast_is_held(s->ballast);
        return (going_on || (short_of_space && s->pos.seq != c->seq)) && gaps > 0 && !s->stopped &&
               s->trouble == 0 && s->feature_level >= PACK_FEATURE_LEVEL;
}

void store_compact(struct sqlite_store *s) {
        uint64_t gaps = content_gap_bytes(s->content);
        if (!finish_round(s, gaps))
                return;
        uint64_t spare = content_spare_bytes(s->content);
        uint64_t room = MIN_OF(spare, MIN_OF(gaps, ROUND_BYTES_MAX));
        if (content_reserve(s->content, room) < 0)
                return; /* tried again after the next checkpoint */
        HOLD(&s->lock);
        s->compaction = (struct compaction){.seq = s->pos.seq, .gaps = gaps};
        mark_round(s, room - MIN_OF(room, (uint64_t)CONTENT_UNIT)); /* a barrier wastes a rest */
        if (s->compaction.marked)
                s->compaction.reserved = room;
        else
                content_release(s->content, room);
}
