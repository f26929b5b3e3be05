/* history_space.c: chooses the versions that go when the history is too large.
 *
 * Each user's versions enter one of three queues: small, medium or large. The largest queue of the
 * user who holds the most loses its oldest versions. Of the small ones, only those of temporary
 * names go then (history_sift.h), and the others move on to a fourth queue, that of the promoted.
 * But first, a path whose older versions in the queue take more than 1/BUSY_PARTS of the limit is
 * thinned.
 *
 * So a flood pushes out only its own kind, unless another queue holds more than it does. The queue
 * that loses has at least a quarter of its user's share, and a round takes only a small part of it.
 * Therefore the newest fifth of a share is safe; a fifth queue would end that.
 *
 * A queue is not stored as a list. Its versions are those with its key in their labels, from the id
 * `oldest` on. That id only rises, so a queue passes each version of the others once. */
#include "history_contents.h"
#include "history_evict.h"
#include "history_gaps.h"
#include "history_sift.h"

#define BUSY_PARTS  16u
#define ROUND_PARTS 32u        /* of a queue; then the largest one is chosen again */
#define SIFT_MIN    (16 * KIB) /* sifting may free nothing, so a tiny excess must not slow it */

/* --- new versions */

void prune_choose_queues(struct pending *const *versions, size_t n) {
        for (size_t i = 0; i < n; i++) {
                struct pending *v = versions[i];
                if (i > 0 && v->continues && !v->content) {
                        v->queue = versions[i - 1]->queue;
                        continue;
                }
                const struct history_version version = pending_version(v);
                v->queue = queue_key_of(&version, v->content ? v->content->place.stored_len : 0);
        }
}

/* --- busy paths */

/* What the versions of p->entry take in one queue. */
struct path_weights {
        uint64_t bytes[2 * HISTORY_STEPS_MAX]; /* with the held contents that they need */
        bool is_save[2 * HISTORY_STEPS_MAX];   /* it begins one, and ends no gap */
        size_t last;                           /* the newest one that must stay */
        uint64_t older;                        /* the sum of those before it */
};

/* Reads the path into p->entry, and updates its estimate. */
static errint_t weigh(struct pruning *p, struct busy_path *busy, struct queue_key queue,
                      struct path_weights *w) {
        const struct history_entry *x = &p->entry;
        uint64_t sum = 0, since_content = 0, borrowed_ino = 0;
        errint_t r = history_db_get_entry(p->home, busy->path, &p->entry);

        busy->bytes = w->older = w->last = 0;
        if (r < 0)
                return r == -ENOENT ? 0 : r;
        for (size_t i = 0; i < x->n; i++) {
                CLEANUP(history_row_done) struct history_row row = {0};
                uint64_t held = 0;
                r = history_rows_get(&p->rows, x->refs[i].id, &row);
                if (r == 0 && row.place.borrows && row.version.was.ino != borrowed_ino) {
                        borrowed_ino = row.version.was.ino;
                        busy->bytes += row.version.was.size;
                        r = contents_held_bytes(p, borrowed_ino, queue, &held);
                }
                if (r < 0)
                        return r == -ENOENT ? -EBADMSG : r;
                const uint64_t own =
                        prune_is_in_queue(p, row.label.queue, row.id, queue) ? x->refs[i].bytes : 0;
                /* The newest content stays, unless the versions after it are a flood themselves. */
                const bool has_content = held > 0 || (own > 0 && row.place.kind != CONTENT_NONE);
                since_content = has_content ? 0 : since_content + own;
                if (has_content || since_content > p->limits.bytes / BUSY_PARTS) {
                        w->last = i;
                        w->older = sum;
                }
                w->bytes[i] = own + held;
                w->is_save[i] = !x->refs[i].continues && !gaps_is_placeholder(&row.version);
                sum += own + held;
                busy->bytes += x->refs[i].bytes;
        }
        return 0;
}

static uint64_t count_saves(const struct path_weights *w, size_t from, size_t to) {
        uint64_t saves = 0;

        for (size_t i = from; i < to; i++)
                saves += w->is_save[i];
        return saves;
}

/* Frees about so many bytes of p->entry: from its middle, or else from its old end. */
static errint_t thin(struct pruning *p, const char *path, const struct path_weights *w,
                     uint64_t bytes) {
        const uint64_t removed = p->removed;
        const size_t n = p->entry.n;
        size_t count = 0;

        for (uint64_t sum = 0; sum < bytes && count < w->last; count++)
                sum += w->bytes[count];
        /* Thinning keeps at least the newer half of the saves that fit. */
        const uint64_t min_fitting = 2 * count_saves(w, w->last, n);
        const struct thin_goal goal = {.versions = p->limits.versions,
                                       .bytes = bytes,
                                       .fitting = MAX_OF(count_saves(w, count, n), min_fitting)};
        errint_t r = gaps_thin(p, goal, w->bytes);
        if (r == 0)
                r = prune_oldest(p, path, p->removed == removed && p->entry.n == n ? count : 0);
        if (r == 0)
                r = contents_flush(p);
        return r;
}

/* -ENOENT: the queue has no busy path. */
static errint_t thin_busiest(struct pruning *p, struct queue_key queue, uint64_t excess) {
        const uint64_t allowed = p->limits.bytes / BUSY_PARTS;
        cleanup_free struct path_weights *w = xmalloc(sizeof(*w));
        struct busy_path *busiest = NULL;
        uint64_t most = allowed;

        for (struct busy_path *b = p->usage.busy; b < p->usage.busy + USAGE_BUSY_PATHS; b++) {
                if (b->bytes <= most)
                        continue;
                errint_t r = weigh(p, b, queue, w);
                if (r < 0)
                        return r;
                if (w->older > most) {
                        most = w->older;
                        busiest = b;
                }
        }
        if (!busiest)
                return -ENOENT;
        errint_t r = weigh(p, busiest, queue, w);
        if (r < 0)
                return r;
        return thin(p, busiest->path, w, MIN_OF(excess, most - allowed));
}

/* --- queues */

static errint_t evict_oldest(struct pruning *p, struct history_queue *q, uint64_t bytes) {
        CLEANUP(eviction_freep) struct eviction *e = eviction_new();
        uint64_t found = 0;

        do {
                CLEANUP(history_row_done) struct history_row row = {0};
                struct history_label label;
                uint64_t id = 0;
                errint_t r = history_rows_next_label(&p->rows, q->oldest - 1, &id, &label);
                if (r == 0 && prune_is_in_queue(p, label.queue, id, q->key))
                        r = history_rows_get(&p->rows, id, &row);
                if (r < 0)
                        return r == -ENOENT ? -EBADMSG : r; /* the queue has more bytes */
                q->oldest = id + 1;
                if (row.id == 0)
                        continue;
                eviction_add(e, &row);
                found += history_row_usage(&row).bytes;
                p->rows.effort += EFFORT_REMOVAL;
        } while (found < bytes && prune_may_go_on(p));
        return eviction_run(e, p);
}

static void count_lost(struct pruning *p, uint32_t uid, uint64_t n) {
        const size_t lost =
                GPOINTER_TO_SIZE(g_hash_table_lookup(p->lost, GUINT_TO_POINTER(uid))) + n;

        g_hash_table_insert(p->lost, GUINT_TO_POINTER(uid), GSIZE_TO_POINTER(lost));
        p->early->by_size += n;
        if (lost > p->early->most) {
                p->early->most = lost;
                p->early->uid = uid;
        }
}

errint_t prune_queue(struct pruning *p, struct history_queue *q, uint64_t excess) {
        const uint64_t removed = p->removed;
        const struct queue_key key = q->key;
        const uint64_t round = q->bytes / ROUND_PARTS + 1;

        prune_collect_emptied(p);
        errint_t r = thin_busiest(p, key, excess);
        if (r == -ENOENT && key.kind == QUEUE_SMALL)
                r = sift_oldest(p, q, MIN_OF(MAX_OF(excess, SIFT_MIN), round), round);
        else if (r == -ENOENT)
                r = evict_oldest(p, q, MIN_OF(excess, round));
        r = prune_merge_emptied(p, r);
        p->rows.effort += EFFORT_REMOVAL + p->usage.queues->len / 16;
        count_lost(p, key.uid, p->removed - removed);
        history_usage_check(&p->usage);
        return r;
}
