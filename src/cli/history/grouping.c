/* grouping.c: see grouping.h. */
#include "grouper.h"

#include <sys/stat.h>

#define OF_NAME (VERSION_CREATED | VERSION_DELETED | VERSION_REPLACED)

/* --- rows */

bool row_is_rename(const struct row *row) {
        return row->version.what & (VERSION_MOVED_IN | VERSION_MOVED_OUT) && !row->temporary;
}

bool row_changes_nothing(const struct row *row) {
        struct path_state was = row->version.was, after = row->after;

        was.xattrs_len = after.xattrs_len = 0; /* a listing has none */
        return !history_follows_gap(&row->version) && !row_is_rename(row) &&
               !(row->version.what & (VERSION_XATTRS | VERSION_TOO_DEEP)) && was.mode != 0 &&
               (version_what(&was, &after) & ~(unsigned)VERSION_REPLACED) == 0;
}

bool row_is_by_us(const struct row *row) {
        return memcmp(row->version.caller.program, "coterie", sizeof("coterie")) == 0;
}

static bool is_save(const struct row *row) {
        return S_ISREG(row->after.mode) && !row_is_rename(row) &&
               row->version.what & (VERSION_CREATED | VERSION_CONTENT | VERSION_REPLACED);
}

static bool is_in_place(const struct row *row) {
        return is_save(row) && !row->temporary;
}

static guint program_hash(gconstpointer row) {
        const struct history_version *v = &((const struct row *)row)->version;

        return v->node * 31 + v->caller.uid * 7 + (uint8_t)v->caller.program[0];
}

static int32_t pid_of(const struct row *row) {
        return row->version.caller.pid;
}

static guint process_hash(gconstpointer row) {
        return program_hash(row) + 131 * (guint)pid_of(row);
}

bool row_has_other_job(const struct row *row) {
        return has_command(row) || facts_of(row)->at_prompt;
}

/* The part of the path that the user has not named, with its first slash. */
static const char *unnamed_part(const struct grouper *g, const char *path) {
        return g->top[1] && history_path_within(path, g->top) ? path + strlen(g->top) : path;
}

static bool is_in_git(const struct grouper *g, const char *path) {
        return strstr(unnamed_part(g, path), "/.git/") != NULL;
}

/* If a process uses a name again, the history takes the step that freed it for the first step of a
 * save under that name. This makes the row a creation again. */
static void separate_reuse(struct row *previous, struct row *row) {
        struct history_version *v = &row->version;

        if (v->step_back == 0 || v->was.mode == 0 || v->was.ino == row->after.ino || row->temporary)
                return;
        previous->after = v->was = (struct path_state){0};
        v->what = VERSION_CREATED;
        v->step_back--;
}

/* `life`: the rows of a file from its creation to its end. Where the process is unknown, only the
 * renames show that one command has made them. `ends`: path -> its last row. */
static bool is_passing(const GPtrArray *life, GHashTable *ends) {
        const struct row *first = life->pdata[0], *last = life->pdata[life->len - 1];

        return last->after.mode == 0 &&
               (pid_of(last) != 0 || row_is_rename(first) ||
                (row_is_rename(last) && g_hash_table_lookup(ends, last->path) == last));
}

/* Finds the temporary files, lock files and backups: a process makes them, and removes them or
 * renames them before anybody else changes them. */
static void find_passing(struct grouper *g, const GPtrArray *rows) {
        g_autoptr(GHashTable) lives = g_hash_table_new_full(g_str_hash, g_str_equal, NULL,
                                                            (GDestroyNotify)g_ptr_array_unref);
        g_autoptr(GHashTable) ends = g_hash_table_new(g_str_hash, g_str_equal);

        for (guint i = 0; i < rows->len; i++)
                g_hash_table_insert(ends, (char *)((struct row *)rows->pdata[i])->path,
                                    rows->pdata[i]);
        for (guint i = 0; i < rows->len; i++) {
                struct row *row = rows->pdata[i];
                if (row->version.was.mode == 0 && strcmp(row->path, g->top) != 0)
                        g_hash_table_insert(lives, (char *)row->path, g_ptr_array_new());
                GPtrArray *life = g_hash_table_lookup(lives, row->path);
                if (!life)
                        continue;
                g_ptr_array_add(life, row);
                const bool own = same_process(life->pdata[0], row);
                for (guint k = 0, n = own && is_passing(life, ends) ? life->len : 0; k < n; k++) {
                        g_hash_table_add(g->passing, life->pdata[k]);
                        if (k > 0 && k + 1 < n)
                                separate_reuse(life->pdata[k - 1], life->pdata[k]);
                }
                if (!own || row->after.mode == 0)
                        g_hash_table_remove(lives, row->path);
        }
}

/* --- pieces */

struct piece *piece_new(struct grouper *g, struct position previous_end) {
        struct piece *p = NEW(struct piece);

        *p = (struct piece){.rows = g_ptr_array_new(),
                            .first = g_hash_table_new(g_str_hash, g_str_equal),
                            .last = g_hash_table_new(g_str_hash, g_str_equal),
                            .saved = g_hash_table_new(g_str_hash, g_str_equal),
                            .in_place = true,
                            .previous_end = previous_end};
        g_ptr_array_add(g->pieces, p);
        return p;
}

static void piece_free(void *piece) {
        struct piece *p = piece;

        g_ptr_array_unref(p->rows);
        g_hash_table_unref(p->first);
        g_hash_table_unref(p->last);
        g_hash_table_unref(p->saved);
        free(p);
}

static bool has_created(const struct piece *p, const char *path) {
        const struct row *first = g_hash_table_lookup(p->first, path);

        return first && first->version.was.mode == 0;
}

void piece_add(const struct grouper *g, struct piece *p, struct row *row) {
        g_autofree char *source = row_source(row);

        g_ptr_array_add(p->rows, row);
        if (is_save(row) || (source && has_created(p, source)))
                g_hash_table_add(p->saved, (char *)row->path);
        if (!g_hash_table_contains(p->first, row->path))
                g_hash_table_insert(p->first, (char *)row->path, row);
        g_hash_table_insert(p->last, (char *)row->path, row);
        p->in_place = p->in_place && is_in_place(row);
        p->in_git =
                p->in_git || (is_in_git(g, row->path) && (row->temporary || row_is_rename(row)));
}

/* Moves the rows after that position to a new piece, and returns it. */
static struct piece *piece_split(struct grouper *g, struct piece *p, struct position at) {
        struct piece *rest = piece_new(g, at);

        if (position_cmp(last_of(p)->version.at.pos, at) <= 0)
                return rest;
        g_autoptr(GPtrArray) rows = g_steal_pointer(&p->rows);
        p->rows = g_ptr_array_new();
        g_hash_table_remove_all(p->first);
        g_hash_table_remove_all(p->last);
        g_hash_table_remove_all(p->saved);
        for (guint i = 0; i < rows->len; i++) {
                struct row *row = rows->pdata[i];
                piece_add(g, position_cmp(row->version.at.pos, at) <= 0 ? p : rest, row);
        }
        return rest;
}

/* An archiver makes symlinks last, so that it never writes through one. Until then a file holds
 * the name: an empty one without permissions, or one that contains the target. */
static bool ends_placeholder(const struct row *row) {
        const struct path_state *was = &row->version.was;

        return (was->mode == S_IFREG && was->size == 0) ||
               (S_ISREG(was->mode) && S_ISLNK(row->after.mode) && was->size == row->after.size);
}

/* A run of one of our commands is one change, also if it corrects its first transaction. */
static bool is_one_run(const struct row *row) {
        return row_is_by_us(row) && pid_of(row) != 0;
}

/* Whether the row destroys a content that the piece has given to that path. */
static bool destroys(const struct piece *p, const struct row *row) {
        const struct history_version *v = &row->version;

        return g_hash_table_contains(p->saved, row->path) && !p->in_git && !ends_placeholder(row) &&
               v->what & (VERSION_CONTENT | VERSION_REPLACED | VERSION_DELETED) &&
               (!(v->what & VERSION_MOVED_OUT) || pid_of(row) == 0) &&
               (v->was.size > 0 || !has_created(p, row->path));
}

static bool has_paused(const struct piece *p, const struct row *row) {
        const struct row *last = last_of(p);
        const bool is_short =
                (p->in_place && is_in_place(row) && !is_one_run(row)) || pid_of(row) == 0;

        return position_cmp(last->version.at.pos, row->version.at.pos) != 0 &&
               (row->version.what & VERSION_CAUGHT_UP ||
                ns_between(last, row) > (is_short ? SHORT_PAUSE_NS : LONG_PAUSE_NS));
}

/* A save begins with its temporary file, or with the copy that an editor makes as a backup. */
static struct position before_save(const struct grouper *g, const struct piece *p,
                                   const struct row *row) {
        g_autofree char *source = row_source(row);
        const struct row *first = last_of(p);

        for (guint i = source ? p->rows->len : 0; i-- > 0;) {
                first = p->rows->pdata[i];
                if (first->version.was.mode == 0 && strcmp(first->path, source) == 0)
                        return version_before(&first->version);
        }
        const bool is_backup =
                !source && first->after.mode != 0 && g_hash_table_contains(g->passing, first);
        return version_before(is_backup ? &first->version : &row->version);
}

static void take_row(struct grouper *g, struct row *row) {
        struct piece *p = g_hash_table_lookup(g->current, row);

        if (row_changes_nothing(row))
                return;
        if (!p || has_paused(p, row))
                p = piece_new(g, p ? last_of(p)->version.at.pos : (struct position){0});
        else if (destroys(p, row) && !is_one_run(row) && !g_hash_table_contains(g->passing, row))
                p = piece_split(g, p, before_save(g, p, row));
        g_hash_table_insert(g->current, row, p);
        piece_add(g, p, row);
}

/* Whether the piece leaves the row's path different, and this is its last row there. */
static bool is_result(const struct piece *p, const struct row *row) {
        const struct row *first = g_hash_table_lookup(p->first, row->path);
        struct row net = *row;

        net.version.was = first->version.was;
        if (ends_placeholder(row) && row_changes_nothing(&net))
                return false;
        return g_hash_table_lookup(p->last, row->path) == row &&
               (row->after.mode != 0 || !has_created(p, row->path));
}

bool piece_has_result(const struct grouper *g, const struct piece *p) {
        for (guint i = 0; i < p->rows->len; i++) {
                const struct row *row = p->rows->pdata[i];
                if (is_result(p, row) &&
                    !g_str_has_suffix(unnamed_part(g, row->path), "/.git/index"))
                        return true;
        }
        return false;
}

/* If a process has deleted all that it wrote, those were no temporary files for something else. */
static void split_if_void(struct grouper *g, struct piece *p) {
        const guint n = piece_has_result(g, p) ? 0 : p->rows->len;

        for (guint i = 0; i < n; i++) {
                const struct row *row = p->rows->pdata[i];
                if (row->after.mode == 0 && destroys(p, row)) {
                        (void)piece_split(g, p, version_before(&row->version));
                        return;
                }
        }
}

/* --- processes of one command, where the job does not tell */

/* Our own commands run in one process. */
static bool stands_alone(const struct piece *p) {
        const struct history_version *v = &first_of(p)->version;

        return v->what & VERSION_CAUGHT_UP || v->caller.pid == 0 || row_is_by_us(first_of(p)) ||
               has_command(first_of(p));
}

static enum role role_of(const struct grouper *g, const struct piece *p) {
        enum role role = HELPER;

        for (guint i = 0; i < p->rows->len; i++) {
                const struct row *row = p->rows->pdata[i];
                const bool may_be_link = row->version.was.mode == 0 && row->after.nlink > 1;
                if (is_in_git(g, row->path))
                        continue;
                if (is_save(row) && !may_be_link)
                        return WRITER;
                role = row_is_rename(row) ? RENAMER : role;
        }
        return stands_alone(p) ? WRITER : role;
}

/* Whether the helper's first rename adds a suffix under which the writer keeps a backup too. */
static bool shares_backup_suffix(const struct piece *writer, const struct piece *helper) {
        g_autofree char *source = NULL;
        const struct row *moved = NULL;

        for (guint i = 0; !source && i < helper->rows->len; i++) {
                moved = helper->rows->pdata[i];
                source = row_source(moved);
        }
        if (!source || !g_str_has_prefix(moved->path, source))
                return false;
        for (guint i = 0; i < writer->rows->len; i++) {
                const struct row *row = writer->rows->pdata[i];
                g_autofree char *backup =
                        g_strconcat(row->path, moved->path + strlen(source), NULL);
                if (is_save(row) && g_hash_table_contains(writer->last, backup))
                        return true;
        }
        return false;
}

static bool overwrites(const struct piece *writer, const struct piece *helper) {
        for (guint i = 0; i < helper->rows->len; i++) {
                const char *path = ((const struct row *)helper->rows->pdata[i])->path;
                if (g_hash_table_contains(writer->first, path) && !has_created(writer, path))
                        return true;
        }
        return false;
}

enum closeness { UNRELATED, SHARES_A_DIRECTORY, USES_ITS_DIRECTORY /* that the helper has made */ };

static enum closeness closeness(const struct piece *writer, const struct piece *helper) {
        g_autoptr(GHashTable) used = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        enum closeness best = UNRELATED;

        for (guint i = 0; i < writer->rows->len; i++)
                g_hash_table_add(used,
                                 g_path_get_dirname(((struct row *)writer->rows->pdata[i])->path));
        for (guint i = 0; i < helper->rows->len; i++) {
                const struct row *row = helper->rows->pdata[i];
                g_autofree char *directory = g_path_get_dirname(row->path);
                if (row->version.was.mode == 0 && g_hash_table_contains(used, row->path))
                        return USES_ITS_DIRECTORY;
                if (g_hash_table_contains(used, directory))
                        best = SHARES_A_DIRECTORY;
        }
        return best;
}

/* A command starts its processes in the order of their ids. */
static bool may_follow(const struct piece *writer, const struct piece *helper) {
        return pid_of(first_of(writer)) > pid_of(first_of(helper)) &&
               ns_between(last_of(helper), first_of(writer)) <= LONG_PAUSE_NS &&
               ns_between(last_of(writer), first_of(helper)) <= LONG_PAUSE_NS;
}

static bool overlap(const struct piece *a, const struct piece *b) {
        return is_later(last_of(a), first_of(b)) && is_later(last_of(b), first_of(a));
}

/* Of commands that ran at once, only the directories can tell which one the helper belongs to. */
static const struct piece *find_writer(const GPtrArray *writers, const struct piece *helper) {
        const struct piece *next = NULL, *best = NULL;
        unsigned most = 0;

        for (guint i = 0; writers && i < writers->len; i++) {
                const struct piece *w = writers->pdata[i];
                if (may_follow(w, helper) &&
                    (!next || pid_of(first_of(w)) < pid_of(first_of(next))))
                        next = w;
        }
        for (guint i = 0; next && i < writers->len; i++) {
                const struct piece *w = writers->pdata[i];
                if (w != next && !(may_follow(w, helper) && overlap(w, next)))
                        continue;
                const unsigned close = closeness(w, helper) + 1;
                best = close > most ? w : close == most ? NULL : best;
                most = MAX_OF(most, close);
        }
        if (!best || overwrites(best, helper))
                return NULL;
        /* A rename is usually a command of its own, so time alone does not join it. */
        const bool at_once = ns_between(last_of(helper), first_of(best)) <= SHORT_PAUSE_NS * 2 &&
                             (helper->role == HELPER || shares_backup_suffix(best, helper));
        return at_once || closeness(best, helper) == USES_ITS_DIRECTORY ? best : NULL;
}

/* --- changes */

static void change_free(void *change) {
        g_hash_table_unref(((struct user_change *)change)->paths);
        free(change);
}

/* Makes a path's last row say what all have done, so that mkdir and chmod count as a creation. */
static void sum_up(const struct row *first, struct row *last) {
        struct path_state after = last->after;

        after.xattrs_len = 0; /* a listing has none */
        const unsigned what = version_what(&first->version.was, &after);
        if (first != last && !history_follows_gap(&first->version) && what != 0 &&
            !row_is_rename(last))
                last->version.what =
                        what | (last->version.what & (VERSION_XATTRS | VERSION_TOO_DEEP));
}

/* `c` is NULL for a change of its own. */
static void assign(const struct grouper *g, struct grouping *ret, struct piece *p,
                   struct user_change *c) {
        if (!c) {
                c = NEW(struct user_change);
                *c = (struct user_change){.paths = g_hash_table_new(g_str_hash, g_str_equal),
                                          .before = last_of(p)->version.at.pos};
                g_ptr_array_add(ret->changes, c);
        }
        p->change = c;
        c->processes += 1 + p->more_processes;
        if (!c->first || is_later(c->first, first_of(p)))
                c->first = first_of(p);
        c->continues = c->continues || p->previous_end.seq != 0;
        for (guint i = 0; i < p->rows->len; i++) {
                struct row *row = p->rows->pdata[i];
                struct position before = version_before(&row->version);
                if (g_hash_table_contains(g->passing, row) &&
                    position_cmp(before, p->previous_end) < 0)
                        before = p->previous_end; /* only a lower bound after separate_reuse */
                g_hash_table_insert(ret->owners, row, c);
                if (position_cmp(before, c->before) < 0)
                        c->before = before;
                if (!is_result(p, row))
                        continue;
                if (has_command(row))
                        sum_up(g_hash_table_lookup(p->first, row->path), row);
                if (is_later(row, g_hash_table_lookup(c->paths, row->path)))
                        g_hash_table_insert(c->paths, (char *)row->path, row);
                if (is_later(row, c->last))
                        c->last = row;
        }
}

static void make_changes(const struct grouper *g, struct grouping *ret) {
        g_autoptr(GHashTable) writers = g_hash_table_new_full(program_hash, same_program, NULL,
                                                              (GDestroyNotify)g_ptr_array_unref);

        for (enum role role = WRITER; role <= HELPER; role++)
                for (guint i = 0; i < g->pieces->len; i++) {
                        struct piece *p = g->pieces->pdata[i];
                        if (!piece_has_result(g, p))
                                continue;
                        p->role = role_of(g, p);
                        if (p->role != role)
                                continue;
                        if (!g_hash_table_contains(writers, first_of(p)))
                                g_hash_table_insert(writers, p->rows->pdata[0], g_ptr_array_new());
                        GPtrArray *same = g_hash_table_lookup(writers, first_of(p));
                        const struct piece *w = role == WRITER ? NULL : find_writer(same, p);
                        assign(g, ret, p, w ? w->change : NULL);
                        if (!w && role != HELPER && !has_command(first_of(p)))
                                g_ptr_array_add(same, p);
                }
}

static gint by_last_row(gconstpointer a, gconstpointer b) {
        return position_cmp((*(struct user_change *const *)a)->last->version.at.pos,
                            (*(struct user_change *const *)b)->last->version.at.pos);
}

struct grouping grouping_make(const GPtrArray *rows, const char *top) {
        g_autoptr(GPtrArray) pieces = g_ptr_array_new_with_free_func(piece_free);
        g_autoptr(GHashTable) current = g_hash_table_new(process_hash, same_process);
        g_autoptr(GHashTable) passing = g_hash_table_new(NULL, NULL);
        struct grouper g = {top, pieces, current, passing};
        struct grouping ret = {g_ptr_array_new_with_free_func(change_free),
                               g_hash_table_new(NULL, NULL)};

        grouper_release_directories(rows);
        find_passing(&g, rows);
        for (guint i = 0; i < rows->len; i++)
                take_row(&g, rows->pdata[i]);
        for (guint i = 0, n = pieces->len; i < n; i++)
                split_if_void(&g, pieces->pdata[i]);
        grouper_join_jobs(&g);
        make_changes(&g, &ret);
        g_ptr_array_sort(ret.changes, by_last_row);
        return ret;
}

void grouping_done(struct grouping *g) {
        g_clear_pointer(&g->changes, g_ptr_array_unref);
        g_clear_pointer(&g->owners, g_hash_table_unref);
}

bool change_may_be_part(const struct grouping *g, struct user_change *c) {
        g_autoptr(GPtrArray) adjoining = change_adjoining(g, c, LONG_PAUSE_NS);

        if (adjoining->len > 1 || (c->continues && g_hash_table_size(c->paths) > 1))
                return true;
        for (guint i = 0; i < g->changes->len && g->changes->pdata[i] != c; i++) {
                const struct user_change *other = g->changes->pdata[i];
                const bool adjoins = same_program(other->last, c->first) &&
                                     !row_is_by_us(c->first) &&
                                     ns_between(other->last, c->first) <= LONG_PAUSE_NS;
                if (!adjoins && !same_process(other->last, c->last))
                        continue;
                GHashTableIter paths;
                void *path;
                g_hash_table_iter_init(&paths, other->paths);
                while (g_hash_table_iter_next(&paths, &path, NULL))
                        if (!g_hash_table_contains(c->paths, path))
                                return true;
        }
        return false;
}

GPtrArray *change_adjoining(const struct grouping *g, struct user_change *c, int64_t pause_ns) {
        GPtrArray *found = g_ptr_array_new();
        const struct row *first = c->first;
        guint i = 0;

        g_ptr_array_add(found, c);
        if (row_has_other_job(first))
                (void)g_ptr_array_find(g->changes, c, &i); /* it is there */
        while (i-- > 0) {
                struct user_change *other = g->changes->pdata[i];
                /* With the long pause, a slow script stays together however long it waits. */
                const bool whole_job = pause_ns == LONG_PAUSE_NS && has_command(first);
                const bool bridged = (whole_job || history_follows_gap(&first->version)) &&
                                     same_job(other->last, first);
                const bool distant = !bridged && ns_between(other->last, first) > pause_ns;
                if (distant && !whole_job)
                        break;
                const bool in_background = is_later(other->last, first) &&
                                           ns_between(other->first, first) > STEP_PAUSE_NS;
                if (distant || in_background || facts_of(other->last)->job == 0 ||
                    !(same_person(other->last, c->first) || same_job(other->last, c->first)))
                        continue;
                g_ptr_array_add(found, other);
                first = is_later(first, other->first) ? other->first : first;
        }
        return found;
}

static void extend(struct user_change *c, const struct user_change *earlier) {
        c->processes += earlier->processes;
        if (position_cmp(earlier->before, c->before) < 0)
                c->before = earlier->before;
        GHashTableIter paths;
        void *path, *row;
        g_hash_table_iter_init(&paths, earlier->paths);
        while (g_hash_table_iter_next(&paths, &path, &row))
                if (!g_hash_table_contains(c->paths, path) ||
                    ((struct row *)row)->version.what & OF_NAME)
                        g_hash_table_insert(c->paths, path, row);
}

void change_absorb(struct user_change *c, struct user_change *earlier) {
        earlier->absorbed_by = c;
        extend(c, earlier);
}

struct user_change change_union(const GPtrArray *changes) {
        const struct user_change *newest = changes->pdata[0];
        struct user_change all = {.paths = g_hash_table_new(g_str_hash, g_str_equal),
                                  .last = newest->last,
                                  .first = newest->first,
                                  .before = newest->before,
                                  .members = changes};

        for (guint i = 0; i < changes->len; i++)
                extend(&all, changes->pdata[i]);
        return all;
}

void change_union_done(struct user_change *all) {
        g_hash_table_unref(all->paths);
}

bool change_stands_for(const struct user_change *c, const struct user_change *part) {
        if (part == c || part->absorbed_by == c)
                return true;
        for (guint i = 0; c->members && i < c->members->len; i++)
                if (c->members->pdata[i] == part)
                        return true;
        return false;
}

bool change_concerns(const struct user_change *c, const char *path) {
        g_autofree char *above = g_strdup(path);

        if (g_hash_table_contains(c->paths, path))
                return true;
        for (char *slash; (slash = strrchr(above, '/')) > above;) {
                *slash = '\0';
                const struct row *row = g_hash_table_lookup(c->paths, above);
                if (row && row->version.what & OF_NAME)
                        return true;
        }
        return false;
}
