/* history_space.c: chooses the versions that go when the history is too large.
 *
 * Between users: those who hold most lose, down to a common level. So nobody who holds less than an
 * equal share loses anything. A path counts for the author of its largest version, or for the
 * file's owner if that author is root.
 *
 * Within a user, each version has a rank, and the highest go first:
 * 1. Versions of busy paths, which hold more than 1/512 of the space without the last version of a
 *    deleted path. That version is not among them.
 * 2. All others.
 * In each group, the rank grows with the bytes that the path holds from that version on, in powers
 * of two, and then with age. A path that would lose some of its versions in this way first frees as
 * many bytes by thinning (history_gaps.h).
 *
 * A held content (history_contents.h) gets the lowest rank that a version which needs it would have
 * if the bytes were its own. If its file was replaced or overwritten under a later name, it is an
 * old version of that name, and so not the last version of a deleted path.
 *
 * One pass sums the bytes of each user by rank, and a second one removes. The memory that this
 * takes depends on the number of held contents, but not on the number of paths. */
#include "history_contents.h"
#include "history_gaps.h"

#define BUSY_PARTS  512u
#define THIN_PASSES 8u /* each reads all rows */
#define AGE_SLICES  1024u
#define RANK_BUSY   (UINT32_C(1) << 31)

/* From this id on, the versions count for this user. */
struct run {
        uint64_t id;
        uint32_t uid;
};

struct bucket {
        uint64_t key; /* the uid, then the rank */
        uint64_t bytes;
};

struct user {
        uint64_t bytes;
        uint32_t rank;   /* higher ones go */
        uint64_t excess; /* bytes of that rank that go, too */
        uint64_t lost;   /* versions */
};

/* The held contents of one inode. Reference-counted. */
struct loan {
        uint64_t bytes;
        uint32_t rank; /* UINT32_MAX until a version that needs them is ranked */
        uint32_t borrowers;
        bool deleted; /* the newest ended with the file's deletion */
};

struct survey {
        struct pruning *pruning;
        uint64_t busy_bytes, total;
        GArray *runs;
        GHashTable *buckets; /* key -> struct bucket */
        GHashTable *users;   /* uid -> struct user */
        GHashTable *loans;   /* id of a held row, or of one that needs it -> struct loan */
        /* Of the versions of the current path: */
        uint32_t ranks[2 * HISTORY_STEPS_MAX];
        uint64_t bytes[2 * HISTORY_STEPS_MAX]; /* with their shares of loans */
        errint_t error;
};

static void survey_free(struct survey *s) {
        g_array_unref(s->runs);
        g_hash_table_destroy(s->buckets);
        g_hash_table_destroy(s->users);
        g_hash_table_destroy(s->loans);
        free(s);
}
DEFINE_FREEP(survey_free, struct survey)

static errint_t find_runs(struct survey *s) {
        for (struct run last = {0};;) {
                CLEANUP(history_row_done) struct history_row row = {0};
                errint_t r = history_rows_next(&s->pruning->rows, last.id, &row);
                if (r < 0)
                        return r == -ENOENT ? 0 : r;
                const struct run run = {row.id, row.version.caller.uid ?: row.version.was.uid};
                if (run.uid != last.uid)
                        g_array_append_val(s->runs, run);
                last = run;
        }
}

/* Enters the held row `id`, and the rows before it that depend on it. */
static errint_t add_to_loan(struct survey *s, struct loan *loan, uint64_t id) {
        CLEANUP(history_row_done) struct history_row held = {0};
        errint_t r = history_rows_get(&s->pruning->rows, id, &held);

        loan->deleted = held.version.what & VERSION_DELETED && !gaps_is_placeholder(&held.version);
        while (r == 0 &&
               g_hash_table_insert(s->loans, g_memdup2(&id, sizeof(id)), g_rc_box_acquire(loan))) {
                CLEANUP(history_row_done) struct history_row row = {0};
                r = contents_get_dependent(&s->pruning->rows, held.version.was.ino, id, &row);
                id = row.id;
        }
        return r == -ENOENT ? 0 : r;
}

static errint_t find_loans(struct survey *s) {
        struct history_entry *x = &s->pruning->entry;
        char path[LIMIT_PATH + 1] = HELD_PREFIX;
        errint_t r = 0;

        while (r == 0 && (r = history_db_next_entry(s->pruning->home, path, path, x)) == 0 &&
               history_path_is_held(path)) {
                struct loan *loan = g_rc_box_new0(struct loan);
                loan->rank = UINT32_MAX;
                for (size_t i = 0; r == 0 && i < x->n; i++) {
                        loan->bytes += x->refs[i].bytes;
                        r = add_to_loan(s, loan, x->refs[i].id);
                }
                g_rc_box_release(loan);
        }
        return r == -ENOENT ? 0 : r;
}

static uint32_t uid_of(const struct survey *s, const struct history_entry *x) {
        const struct history_ref *largest = &x->refs[0];
        guint low = 0, high = s->runs->len;

        for (size_t i = 1; i < x->n; i++)
                largest = x->refs[i].bytes >= largest->bytes ? &x->refs[i] : largest;
        while (low < high) {
                const guint middle = low + (high - low) / 2;
                if (g_array_index(s->runs, struct run, middle).id <= largest->id)
                        low = middle + 1;
                else
                        high = middle;
        }
        return low > 0 ? g_array_index(s->runs, struct run, low - 1).uid : 0;
}

/* The path's row counts with its last version. */
static uint64_t bytes_of(const char *path, const struct history_entry *x, size_t i) {
        return x->refs[i].bytes + (i + 1 == x->n ? history_entry_bytes(path) : 0);
}

/* The path holds `held` bytes from version `id` on; `last` of them are a deleted path's last. */
static uint32_t rank_of(const struct survey *s, uint64_t id, uint64_t held, uint64_t last) {
        const uint64_t next_id = s->pruning->meta.next_id;
        const uint64_t slice = MAX_OF(s->pruning->meta.count / AGE_SLICES, UINT64_C(1));
        const uint64_t age = (next_id - MIN_OF(id, next_id)) / slice;
        const bool busy = held - last > s->busy_bytes;

        return (busy ? RANK_BUSY : 0) | g_bit_storage(busy ? held - last : held) << 16 |
               (uint32_t)(age < AGE_SLICES ? age : AGE_SLICES + g_bit_storage(age));
}

static size_t rank_loans(void *survey, const char *path, const struct history_entry *x) {
        const struct survey *s = survey;
        const struct loan *counted = NULL;
        uint64_t held = 0, last = 0;

        if (history_path_is_held(path))
                return 0;
        for (size_t i = x->n; i-- > 0;) {
                struct loan *loan = g_hash_table_lookup(s->loans, &x->refs[i].id);
                held += bytes_of(path, x, i) + (loan && loan != counted ? loan->bytes : 0);
                if (i + 1 == x->n && x->deleted && (!loan || loan->deleted))
                        last = held;
                if (loan) {
                        const uint32_t rank = rank_of(s, x->refs[i].id, held, last);
                        loan->rank = MIN_OF(loan->rank, rank);
                        counted = loan;
                        loan->borrowers++;
                }
        }
        return 0;
}

static void rank_versions(struct survey *s, const char *path, const struct history_entry *x) {
        const uint64_t last = x->deleted ? bytes_of(path, x, x->n - 1) : 0;
        const struct loan *loan =
                history_path_is_held(path) ? g_hash_table_lookup(s->loans, &x->refs[0].id) : NULL;
        uint64_t held = 0;

        for (size_t i = x->n; i-- > 0;) {
                held += bytes_of(path, x, i);
                s->ranks[i] = loan && loan->rank != UINT32_MAX
                                      ? loan->rank
                                      : rank_of(s, x->refs[i].id, held, last);
        }
}

static size_t add_up(void *survey, const char *path, const struct history_entry *x) {
        struct survey *s = survey;
        const uint32_t uid = uid_of(s, x);
        struct user *user = g_hash_table_lookup(s->users, GUINT_TO_POINTER(uid));

        if (!user) {
                user = NEW(struct user);
                user->rank = UINT32_MAX;
                g_hash_table_insert(s->users, GUINT_TO_POINTER(uid), user);
        }
        rank_versions(s, path, x);
        for (size_t i = 0; i < x->n; i++) {
                const uint64_t key = (uint64_t)uid << 32 | s->ranks[i];
                struct bucket *b = g_hash_table_lookup(s->buckets, &key);
                if (!b) {
                        b = NEW(struct bucket);
                        b->key = key;
                        g_hash_table_insert(s->buckets, &b->key, b);
                }
                b->bytes += bytes_of(path, x, i);
                user->bytes += bytes_of(path, x, i);
                s->total += bytes_of(path, x, i);
        }
        return 0;
}

/* The most that each user can keep if all together keep at most `target`. */
static uint64_t common_level(const struct survey *s, uint64_t target) {
        g_autoptr(GList) users = g_hash_table_get_values(s->users);
        uint64_t low = 0, high = target;

        while (low < high) {
                const uint64_t level = high - (high - low) / 2;
                uint64_t kept = 0;
                for (const GList *u = users; u; u = u->next)
                        kept += MIN_OF(((const struct user *)u->data)->bytes, level);
                if (kept <= target)
                        low = level;
                else
                        high = level - 1;
        }
        return low;
}

static gint by_key_descending(gconstpointer a, gconstpointer b) {
        const uint64_t x = ((const struct bucket *)a)->key, y = ((const struct bucket *)b)->key;
        return x > y ? -1 : x < y;
}

static void find_limits(struct survey *s, uint64_t level) {
        g_autoptr(GList) buckets =
                g_list_sort(g_hash_table_get_values(s->buckets), by_key_descending);

        for (const GList *item = buckets; item; item = item->next) {
                const struct bucket *b = item->data;
                struct user *user = g_hash_table_lookup(s->users, GUINT_TO_POINTER(b->key >> 32));
                if (user->bytes <= level)
                        continue;
                user->rank = (uint32_t)b->key;
                user->excess = user->bytes - level;
                user->bytes -= b->bytes;
        }
}

static bool goes(struct user *user, uint32_t rank, uint64_t bytes) {
        if (rank != user->rank || user->excess == 0)
                return rank > user->rank;
        user->excess -= MIN_OF(user->excess, bytes);
        return true;
}

static void count_lost(struct early_pruning *early, struct user *user, uint32_t uid, uint64_t n) {
        user->lost += n;
        if (user->lost > early->most) {
                early->most = user->lost;
                early->uid = uid;
        }
}

static size_t count_to_go(void *survey, const char *path, const struct history_entry *x) {
        struct survey *s = survey;
        const uint32_t uid = uid_of(s, x);
        struct user *user = g_hash_table_lookup(s->users, GUINT_TO_POINTER(uid));
        size_t count = 0;

        if (!user)
                return 0;
        rank_versions(s, path, x);
        while (count < x->n && goes(user, s->ranks[count], bytes_of(path, x, count)))
                count++;
        count_lost(s->pruning->early, user, uid, count);
        return count;
}

static size_t thin_instead(void *survey, const char *path, const struct history_entry *x) {
        struct survey *s = survey;
        struct pruning *p = s->pruning;
        const uint32_t uid = uid_of(s, x);
        const uint64_t removed = p->removed;
        struct user *user = g_hash_table_lookup(s->users, GUINT_TO_POINTER(uid));
        struct thin_goal goal = {.versions = p->meta.versions_max};

        if (!user || s->error < 0 || history_path_is_held(path))
                return 0;
        rank_versions(s, path, x);
        for (size_t i = 0; i < x->n; i++) {
                const struct loan *loan = g_hash_table_lookup(s->loans, &x->refs[i].id);
                const uint64_t own = bytes_of(path, x, i),
                               lent = loan ? loan->bytes / loan->borrowers : 0;
                const uint64_t going = (goes(user, s->ranks[i], own) ? own : 0) +
                                       (loan && goes(user, loan->rank, lent) ? lent : 0);
                s->bytes[i] = own + lent;
                goal.bytes += going;
                goal.fitting += going == 0 && !x->refs[i].continues;
        }
        if (goal.bytes > 0 && goal.fitting > 0)
                s->error = gaps_thin(p, goal, s->bytes) ?: prune_put(p, path);
        count_lost(p->early, user, uid, p->removed - removed);
        return 0;
}

/* Until the paths that have versions take at most `target` bytes. */
static errint_t remove_by(struct pruning *p, uint64_t target, prune_count_fn how) {
        CLEANUP(survey_freep) struct survey *s = NEW(struct survey);

        s->pruning = p;
        s->busy_bytes = target / BUSY_PARTS;
        s->runs = g_array_new(FALSE, FALSE, sizeof(struct run));
        s->buckets = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, free);
        s->users = g_hash_table_new_full(NULL, NULL, NULL, free);
        s->loans = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, g_rc_box_release);
        errint_t r = find_runs(s);
        if (r == 0)
                r = find_loans(s);
        if (r == 0 && g_hash_table_size(s->loans) > 0)
                r = prune_each(p, rank_loans, s);
        if (r == 0)
                r = prune_each(p, add_up, s);
        if (r < 0 || s->total <= target)
                return r;
        find_limits(s, common_level(s, target));
        return prune_each(p, how, s) ?: s->error;
}

static errint_t remove_versions(struct pruning *p, uint64_t target) {
        uint64_t removed = UINT64_MAX;
        errint_t r = 0;

        for (unsigned i = 0;
             r == 0 && i < THIN_PASSES && removed != p->removed && p->meta.bytes > target; i++) {
                removed = p->removed;
                r = remove_by(p, target, thin_instead);
        }
        /* What is left by less than the margin is not worth a path's oldest version. */
        return r < 0 || p->meta.bytes <= target + target / 16 ? r
                                                              : remove_by(p, target, count_to_go);
}

/* The rows of paths without versions get a sixteenth more. If even their merged rows need more than
 * that, the versions make room for them. */
errint_t prune_to_bytes(struct pruning *p, uint64_t target) {
        const uint64_t bound = target + target / 16, removed = p->removed;
        errint_t r = 0;

        for (uint64_t room = target; r == 0; room /= 2) {
                /* A content that is held now still takes its space. */
                for (uint64_t held = UINT64_MAX; r == 0 && held != p->held;) {
                        held = p->held;
                        r = remove_versions(p, room);
                }
                if (r == 0 && p->meta.bytes > bound)
                        r = prune_merge_rows(p, false);
                if (r == 0 && p->meta.bytes > bound)
                        r = prune_merge_rows(p, true);
                if (p->meta.bytes <= bound || room == 0)
                        break;
        }
        if (r == 0 && p->meta.bytes > bound)
                r = prune_all(p);
        p->early->by_size += p->removed - removed;
        return r;
}
