/* selection.c: see selection.h. */
#include "selection.h"
#include "answer.h"
#include "caveats.h"
#include "confirm.h"
#include "history/list/show.h"
#include "history/revert/parts.h"
#include "obstacles.h"

#define OBSTACLES_SHOWN 10u

/* "change 2" or "changes 1, 3 and 4"; g_free it. */
static char *numbers_text(uint32_t numbers) {
        GString *text = g_string_new(numbers & (numbers - 1) ? "changes " : "change ");

        for (unsigned number = 1; numbers != 0; number++) {
                if (!(numbers & answer_bit(number)))
                        continue;
                numbers &= ~answer_bit(number);
                g_string_append_printf(text, "%u", number);
                if (numbers & (numbers - 1))
                        g_string_append(text, ", ");
                else if (numbers != 0)
                        g_string_append(text, " and ");
        }
        return g_string_free(text, FALSE);
}

/* False: the list does not have its change. */
static bool name_obstacle(struct menu *m, const struct row *row) {
        const struct recent *r = menu_recent(m);
        const struct session *s = r->listing.session;
        const unsigned number = menu_number_of(m, row);
        cleanup_free char *shown = session_shown(s, row->path);
        g_autofree char *author = recent_author_text(r, row);
        char mark[MARK_TEXT];

        if (number != 0)
                (void)cli_fail(s->cli, 0, "change %u is in the way: %s was also changed by %s",
                               number, shown, author);
        else
                (void)cli_fail(s->cli, 0,
                               "a change that is not listed is in the way: %s was also changed by "
                               "%s at %s",
                               shown, author, mark_text(row->version.at, mark));
        return number != 0;
}

static int refuse_obstacles(struct menu *m, const GPtrArray *parts, struct position beginning) {
        const struct session *s = menu_recent(m)->listing.session;
        g_autoptr(GPtrArray) rows = obstacles_find(menu_recent(m), parts);
        bool listed = rows->len <= OBSTACLES_SHOWN;

        if (rows->len == 0)
                return 0;
        for (guint i = 0; i < MIN_OF(rows->len, OBSTACLES_SHOWN); i++)
                if (!name_obstacle(m, rows->pdata[i]))
                        listed = false;
        g_autofree char *line = session_revert_line(s, beginning);
        if (!listed)
                return cli_fail(s->cli, CTL_FAILED,
                                "nothing was changed; revert would undo your choice and all that "
                                "came after it, as this shows: %s --dry-run",
                                line);
        return cli_fail(s->cli, CTL_FAILED,
                        "nothing was changed; run this again and also choose %s. revert would undo "
                        "your choice and all that came after it, as this shows: %s --dry-run",
                        rows->len == 1 ? "that change" : "those changes", line);
}

static int refuse_parts(const struct recent *r, const GPtrArray *parts) {
        int exit = 0;

        for (guint i = 0; exit == 0 && i < parts->len; i++) {
                exit = caveats_refuse_offline(r, parts->pdata[i]);
                if (exit == 0)
                        exit = caveats_refuse_wider(r, parts->pdata[i]);
        }
        return exit;
}

/* Each by itself, as a difference across all of them would include the work of others. */
static void show_parts(struct menu *m, uint32_t numbers) {
        const struct recent *r = menu_recent(m);

        for (unsigned number = menu_count(m); number >= 1; number--) {
                if (!(numbers & answer_bit(number)))
                        continue;
                const struct user_change *c = menu_change(m, number);
                (void)putchar('\n');
                menu_print_some(m, answer_bit(number));
                /* If this fails, so does the revert. */
                (void)show_change(r->listing.session, c, c->last->version.at.pos, true);
                caveats_print_unseen(c, stdout);
                caveats_print_pruned(r, c, stdout);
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

int selection_undo(struct menu *m, uint32_t numbers, const struct revert_request *options) {
        struct recent *r = menu_recent(m);
        g_autoptr(GPtrArray) parts = g_ptr_array_new();
        g_autoptr(GHashTable) paths = g_hash_table_new(g_str_hash, g_str_equal);

        for (unsigned number = 1; number <= menu_count(m); number++)
                if (numbers & answer_bit(number))
                        g_ptr_array_add(parts, menu_change(m, number));
        PRE(parts->len > 0);
        struct user_change all = *(struct user_change *)parts->pdata[0];
        all.paths = paths;
        parts_sort(parts);
        for (guint i = 0; i < parts->len; i++)
                (void)recent_widen(r, parts->pdata[i]); /* only their paths are reverted anyway */
        int exit = refuse_parts(r, parts);
        if (exit != 0)
                return exit;
        const struct position beginning = recent_beginning(r, parts->pdata[0]);
        exit = refuse_obstacles(m, parts, beginning);
        if (exit != 0)
                return exit;
        show_parts(m, numbers);
        join_parts(r, parts, &all);
        const struct revert_request request = {.when = POSITION_WORD(all.before),
                                               .partial = options->partial,
                                               .only = &all,
                                               .parts = parts,
                                               .seen = options->seen,
                                               .from = beginning,
                                               .to = all.last->version.at.pos};
        g_autofree char *names = numbers_text(numbers);
        g_autofree char *question = g_strdup_printf("Undo %s?", names);
        (void)printf("\nTo undo %s:\n", names);
        return confirm_and_revert(r->listing.session, request, question);
}
