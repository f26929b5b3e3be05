/* window.c: see window.h. */
#include "window.h"
#include "history/unfinished.h"

struct window window_new(void) {
        return (struct window){
                .jobs = g_hash_table_new_full(g_int_hash, g_int_equal, g_free, nullptr),
                .scripts = g_hash_table_new_full(g_int_hash, g_int_equal, g_free, nullptr)};
}

void window_done(struct window *w) {
        g_hash_table_unref(w->jobs);
        g_hash_table_unref(w->scripts);
}

static void take_job(void *window, enum history_item kind, const char *, struct dec *d) {
        struct window *w = window;
        const uint32_t job = dec_u32(d), pid = dec_u32(d);

        if (kind != HISTORY_JOB)
                dec_fail(d);
        if (g_hash_table_size(w->jobs) == 0) /* the daemon begins with this process */
                w->own_job = job;
        g_hash_table_add(w->jobs, g_memdup2(&job, sizeof(job)));
        if (pid != 0)
                g_hash_table_add(w->scripts, g_memdup2(&pid, sizeof(pid)));
}

int window_open(struct window *w, struct session *s, uint64_t versions) {
        g_autofree char *count = g_strdup_printf("%ju", (uintmax_t)versions);
        const char *const words[] = {"recent", s->path, count};

        w->since = (struct history_mark){};
        const int exit = session_ask(s, words, 3, true, take_job, w);
        /* A catch-up can take the sequence back, and such a position would count as future. */
        if (position_cmp(s->from.pos, s->span.begin.pos) > 0 &&
            s->from.pos.seq <= s->span.end.pos.seq)
                w->since = s->from;
        return exit;
}

/* Whether the listing has so many versions, and none of the newest is a save that began before the
 * window. Only the first one of a path can be that. */
static bool has_newest(const struct history_listing *l, const struct window *w, uint64_t count) {
        if (l->versions->len < count)
                return false;
        g_autoptr(GHashTable) cut = unfinished_at(l->session, w->since.pos);
        for (guint i = 0; i < l->versions->len; i++) {
                const struct row *row = &g_array_index(l->versions, struct row, i);
                if (g_hash_table_remove(cut, row->path) && i >= l->versions->len - count)
                        return false;
        }
        return true;
}

static int fetch_anew(struct history_listing *l, const char *since) {
        g_array_set_size(l->versions, 0);
        g_array_set_size(l->pruned, 0);
        g_array_set_size(l->damaged, 0);
        return listing_fetch(l, since);
}

int window_fetch_newest(struct history_listing *l, const char *since, uint64_t count) {
        CLEANUP(window_done) struct window w = window_new();
        struct session *s = l->session;
        int exit = listing_fetch_pruned(l, since);

        if (exit != 0)
                return exit;
        g_autoptr(GArray) pruned = g_array_copy(l->pruned);
        const struct history_mark from = s->from;
        const uint64_t first = CLAMP(count, WINDOW_FIRST, UINT32_MAX);
        for (uint64_t versions = first;; versions *= WINDOW_GROWTH) {
                exit = window_open(&w, s, versions);
                if (exit != 0)
                        return exit;
                if (position_cmp(w.since.pos, from.pos) <= 0)
                        return fetch_anew(l, since);
                exit = fetch_anew(l, POSITION_WORD(w.since.pos));
                if (exit != 0)
                        return exit;
                if (has_newest(l, &w, count))
                        break;
        }
        g_array_unref(l->pruned);
        l->pruned = g_steal_pointer(&pruned);
        s->from = from;
        return 0;
}
