/* selection.c: see selection.h. */
#include "selection.h"
#include "caveats.h"
#include "confirm.h"
#include "history/list/show.h"
#include "history/revert/parts.h"
#include "obstacles.h"
#include "remade.h"

#define OBSTACLES_SHOWN 10u

/* Consecutive numbers of one line of the list. */
struct selection_span {
        unsigned first, last;
};

/* The chosen numbers as struct selection_span, lowest first. Unref the array. */
static GArray *spans_of(const struct menu *m, const bool *chosen) {
        GArray *spans = g_array_new(FALSE, FALSE, sizeof(struct selection_span));

        for (unsigned number = 1; number <= menu_count(m); number++) {
                if (!chosen[number])
                        continue;
                const struct selection_span single = {number, number};
                if (chosen[number - 1] && menu_same_line(m, number - 1, number))
                        g_array_index(spans, struct selection_span, spans->len - 1).last = number;
                else
                        g_array_append_val(spans, single);
        }
        return spans;
}

/* "change 2" or "changes 1, 3 and 4-9"; g_free it. */
static char *spans_text(const struct selection_span *spans, unsigned count) {
        GString *text = g_string_new("change");

        g_string_append(text, count > 1 || spans[0].last > spans[0].first ? "s " : " ");
        for (unsigned i = 0; i < count; i++) {
                if (i > 0)
                        g_string_append(text, i + 1 < count ? ", " : " and ");
                g_string_append_printf(text, "%u", spans[i].first);
                if (spans[i].last > spans[i].first)
                        g_string_append_printf(text, "-%u", spans[i].last);
        }
        return g_string_free(text, FALSE);
}

/* Changes that are in the way, and that one message names. */
struct obstacle {
        const struct row *row;         /* of the oldest */
        struct selection_span numbers; /* zeros: it is not listed */
};

/* One for each line of the list, and for each change that it lacks; oldest first. */
static GArray *gather_obstacles(const struct menu *m, const struct recent *r,
                                const GPtrArray *rows) {
        GArray *found = g_array_new(FALSE, FALSE, sizeof(struct obstacle));
        g_autoptr(GHashTable) owners = g_hash_table_new(NULL, NULL);

        for (guint i = 0; i < rows->len && found->len <= OBSTACLES_SHOWN; i++) {
                const struct row *row = rows->pdata[i];
                if (!g_hash_table_add(owners, g_hash_table_lookup(r->grouping.owners, row)))
                        continue;
                const unsigned number = menu_number_of(m, row);
                const struct obstacle single = {row, {number, number}};
                struct selection_span *same = NULL;
                for (guint k = 0; number != 0 && k < found->len; k++) {
                        struct selection_span *known =
                                &g_array_index(found, struct obstacle, k).numbers;
                        if (known->first == number + 1 && menu_same_line(m, number, known->first))
                                same = known;
                }
                if (same)
                        same->first = number;
                else
                        g_array_append_val(found, single);
        }
        return found;
}

static void name_obstacle(const struct recent *r, const struct obstacle *o) {
        const struct session *s = r->listing.session;
        cleanup_free char *shown = session_shown(s, o->row->path);
        g_autofree char *author = recent_author_text(r, o->row);
        g_autofree char *names = spans_text(&o->numbers, 1);
        char mark[MARK_TEXT];

        if (o->numbers.first != 0)
                (void)cli_fail(s->cli, 0, "%s %s in the way: %s was also changed by %s", names,
                               o->numbers.last > o->numbers.first ? "are" : "is", shown, author);
        else
                (void)cli_fail(s->cli, 0,
                               "a change that is not listed is in the way: %s was also changed by "
                               "%s at %s",
                               shown, author, mark_text(o->row->version.at, mark));
}

static int refuse_obstacles(const struct menu *m, const struct recent *r, const GPtrArray *parts) {
        const struct session *s = r->listing.session;
        g_autoptr(GPtrArray) rows = obstacles_find(r, parts, OBSTACLES_LOST_WORK);
        g_autoptr(GArray) obstacles = gather_obstacles(m, r, rows);
        bool listed = obstacles->len <= OBSTACLES_SHOWN, several = obstacles->len > 1;

        if (obstacles->len == 0)
                return 0;
        for (guint i = 0; i < MIN_OF(obstacles->len, OBSTACLES_SHOWN); i++) {
                const struct obstacle *o = &g_array_index(obstacles, struct obstacle, i);
                name_obstacle(r, o);
                listed = listed && o->numbers.first != 0;
                several = several || o->numbers.last > o->numbers.first;
        }
        g_autofree char *line = session_revert_line(s, recent_beginning(r, parts->pdata[0]));
        if (!listed)
                return cli_fail(s->cli, CTL_FAILED,
                                "nothing was changed; revert would undo your choice and all that "
                                "came after it, as this shows: %s --dry-run",
                                line);
        return cli_fail(s->cli, CTL_FAILED,
                        "nothing was changed; also choose %s when undo asks for numbers. revert "
                        "would undo your choice and all that came after it, as this shows: %s "
                        "--dry-run",
                        several ? "those changes" : "that change", line);
}

int selection_judge(const struct menu *m, const struct recent *r, const GPtrArray *parts) {
        for (guint i = 0; i < parts->len; i++) {
                int exit = caveats_refuse_offline(r, parts->pdata[i]);
                if (exit == 0)
                        exit = caveats_refuse_wider(r, parts->pdata[i]);
                if (exit != 0)
                        return exit;
        }
        return refuse_obstacles(m, r, parts);
}

/* Each line by itself, as a difference across all of them would include the work of others. */
static void show_spans(struct menu *m, const GArray *spans) {
        const struct recent *r = menu_recent(m);

        for (guint i = spans->len; i-- > 0;) {
                const struct selection_span span = g_array_index(spans, struct selection_span, i);
                struct user_change c = *menu_change(m, span.first);
                c.first = menu_change(m, span.last)->first;
                c.before = menu_change(m, span.last)->before;
                (void)putchar('\n');
                menu_print_range(m, span.first, span.last);
                /* If this fails, so does the revert. */
                (void)show_change(r->listing.session, &c, c.last->version.at.pos, true);
                caveats_print_unseen(&c, stdout);
                caveats_print_pruned(r, &c, stdout);
        }
}

/* Makes `all`, which begins as the newest part, stand for each of them. */
static void join_parts(const struct recent *r, const GPtrArray *parts, struct user_change *all) {
        for (guint i = 0; i < parts->len; i++) {
                struct user_change *c = parts->pdata[i];
                caveats_add_missing(r, c);
                change_absorb(all, c);
        }
}

int selection_undo(struct menu *m, const bool *chosen, const struct revert_request *options) {
        struct recent *r = menu_recent(m);
        g_autoptr(GPtrArray) parts = g_ptr_array_new();
        g_autoptr(GHashTable) paths = g_hash_table_new(g_str_hash, g_str_equal);

        for (unsigned number = 1; number <= menu_count(m); number++)
                if (chosen[number])
                        g_ptr_array_add(parts, menu_change(m, number));
        PRE(parts->len > 0);
        struct user_change all = *(struct user_change *)parts->pdata[0];
        all.paths = paths;
        parts_sort(parts);
        for (guint i = 0; i < parts->len; i++)
                (void)recent_widen(r, parts->pdata[i]); /* only their paths are reverted anyway */
        const struct position beginning = recent_beginning(r, parts->pdata[0]);
        g_autofree char *notes = remade_leave_out(r, parts);
        const int exit = selection_judge(m, r, parts);
        if (exit != 0)
                return exit;
        g_autoptr(GArray) spans = spans_of(m, chosen);
        show_spans(m, spans);
        (void)fputs(notes, stdout);
        join_parts(r, parts, &all);
        const struct revert_request request = {.when = POSITION_WORD(all.before),
                                               .partial = options->partial,
                                               .only = &all,
                                               .parts = parts,
                                               .remade = notes[0] != '\0',
                                               .seen = options->seen,
                                               .from = beginning,
                                               .to = all.last->version.at.pos};
        g_autofree char *names =
                spans_text(&g_array_index(spans, struct selection_span, 0), spans->len);
        return confirm_and_revert(r->listing.session, request, names);
}
