/* menu.c: see menu.h. */
#include "menu.h"
#include "history/list/list.h"
#include "repeats.h"

#include <sys/stat.h>

#define LINES_SHOWN 10u
#define PATHS_SHOWN 4u /* of one change */

struct menu {
        struct session session;
        struct recent recent;
        GPtrArray *changes; /* the listed ones, in the order of their numbers */
        GArray *lines;      /* for each of those, the index of its line */
};

void menu_free(struct menu *m) {
        if (!m)
                return;
        g_ptr_array_unref(m->changes);
        g_array_unref(m->lines);
        recent_done(&m->recent);
        session_done(&m->session);
        free(m);
}

unsigned menu_count(const struct menu *m) {
        return m->changes->len;
}

struct recent *menu_recent(struct menu *m) {
        return &m->recent;
}

struct user_change *menu_change(const struct menu *m, unsigned number) {
        PRE(number >= 1 && number <= menu_count(m));
        return m->changes->pdata[number - 1];
}

bool menu_same_line(const struct menu *m, unsigned number, unsigned other) {
        PRE(MIN_OF(number, other) >= 1 && MAX_OF(number, other) <= menu_count(m));
        return g_array_index(m->lines, guint, number - 1) ==
               g_array_index(m->lines, guint, other - 1);
}

/* The place in `changes` of the one that has made the row, counted from 1; else 0. */
static unsigned find_change(const struct recent *r, GPtrArray *changes, const struct row *row) {
        for (guint i = r->rows->len; i-- > 0;) {
                const struct row *own = r->rows->pdata[i];
                guint index = 0;
                if (position_cmp(own->version.at.pos, row->version.at.pos) != 0 ||
                    strcmp(own->path, row->path) != 0)
                        continue;
                if (g_ptr_array_find(changes, g_hash_table_lookup(r->grouping.owners, own), &index))
                        return index + 1;
        }
        return 0;
}

unsigned menu_number_of(const struct menu *m, const struct row *row) {
        return find_change(&m->recent, m->changes, row);
}

/* Numbers the changes that were read, as far as they fit. Returns the count of lines. */
static unsigned number_changes(struct menu *m, const struct row *newest) {
        GPtrArray *all = m->recent.changes;

        /* With the further paths, a change that overlaps the last one may end after it. */
        const unsigned place = find_change(&m->recent, all, newest);
        if (place > 1)
                g_ptr_array_insert(all, 0, g_ptr_array_steal_index(all, place - 1));
        g_autoptr(GPtrArray) lines = repeats_fold(&m->recent, LINES_SHOWN);
        g_ptr_array_set_size(m->changes, 0);
        g_array_set_size(m->lines, 0);
        for (guint i = 0; i < lines->len; i++) {
                GPtrArray *line = lines->pdata[i];
                g_ptr_array_extend(m->changes, line, NULL, NULL);
                while (m->lines->len < m->changes->len)
                        g_array_append_val(m->lines, i);
        }
        return lines->len;
}

int menu_read(const struct recent *last, struct position seen, struct menu **ret) {
        const struct cli *cli = last->listing.session->cli;
        const struct row *newest = ((const struct user_change *)last->changes->pdata[0])->last;
        CLEANUP(menu_freep) struct menu *m = NEW(struct menu);
        unsigned wanted = LINES_SHOWN + 1; /* one more tells whether there are older ones */

        if (position_cmp(newest->version.at.pos, seen) > 0)
                seen = newest->version.at.pos;
        *m = (struct menu){.session = {.cli = cli, .root = -1, .socket = -1},
                           .changes = g_ptr_array_new(),
                           .lines = g_array_new(FALSE, FALSE, sizeof(guint))};
        m->recent.listing = listing_of(&m->session);
        int exit = session_open(&m->session, cli->args.words[0]);
        if (exit != 0)
                return exit;
        for (;;) {
                recent_done(&m->recent);
                m->recent = (struct recent){
                        .listing = listing_of(&m->session), .user = last->user, .until = seen};
                exit = recent_read(&m->recent, wanted);
                if (exit != 0)
                        return exit;
                const unsigned lines = number_changes(m, newest);
                if (menu_count(m) < wanted) /* the list is full, or the history has no more */
                        break;
                wanted += wanted - lines; /* expect as many repetitions again */
        }
        *ret = steal_pointer(&m);
        return 0;
}

/* Whether the change has created, deleted or renamed its directory, with all entries. */
static bool goes_with_parent(const struct user_change *c, const struct row *row) {
        g_autofree char *parent = g_path_get_dirname(row->path);
        const struct row *above = g_hash_table_lookup(c->paths, parent);

        return above && above != row &&
               (above->version.what & VERSION_CREATED || above->version.was.mode == 0 ||
                above->after.mode == 0);
}

/* Whether it is the old name of a rename, and the line for the new name will show it. */
static bool is_shown_as_source(const struct user_change *c, const struct row *row) {
        g_autofree char *other = row_other_path(row);

        if (!other || !(row->version.what & VERSION_MOVED_OUT))
                return false;
        const struct row *arrival = g_hash_table_lookup(c->paths, other);
        if (!arrival || goes_with_parent(c, arrival))
                return false;
        g_autofree char *source = row_source(arrival);
        return g_strcmp0(source, row->path) == 0;
}

static void append_row(GString *text, const struct session *s, const struct row *row) {
        const bool is_directory = S_ISDIR(row->after.mode) || S_ISDIR(row->version.was.mode);
        g_autofree char *path =
                g_strconcat(row->path, is_directory && row->path[1] ? "/" : "", NULL);
        g_autofree char *other = row_other_path(row), *what = row_change_text(s, row);
        cleanup_free char *shown = cli_shown(path), *other_shown = cli_shown(other ?: "");

        if (text->len > 0)
                g_string_append(text, "; ");
        if (other) /* without the mount point, like the path */
                g_string_append_printf(text, "%s %s %s", shown, row_kind_text(row), other_shown);
        else
                g_string_append_printf(text, "%s %s", shown, what);
}

/* "/app/conf.d/ deleted; /app/a changed: mode"; printable. g_free it. */
static char *paths_text(const struct session *s, const struct user_change *c) {
        g_autoptr(GList) rows = list_change_rows(c);
        GString *text = g_string_new(NULL);
        unsigned count = 0;

        for (const GList *l = rows; l; l = l->next) {
                if (goes_with_parent(c, l->data) || is_shown_as_source(c, l->data))
                        continue;
                if (++count <= PATHS_SHOWN)
                        append_row(text, s, l->data);
        }
        if (count > PATHS_SHOWN)
                g_string_append_printf(text, "; and %u more", count - PATHS_SHOWN);
        return g_string_free(text, FALSE);
}

/* The time and the paths are those of the newest change. */
static void add_line(struct table *t, const struct menu *m, unsigned first, unsigned last) {
        const struct user_change *c = menu_change(m, first);
        g_autofree char *author = recent_author_text(&m->recent, c->last);
        g_autofree char *paths = paths_text(&m->session, c);
        g_autoptr(GString) what = g_string_new(paths);
        char key[32], time[TIME_TEXT];

        (void)snprintf(key, sizeof(key), "%3u", first);
        if (last > first) {
                (void)snprintf(key, sizeof(key), "%3u-%u", first, last);
                plain_time_text(menu_change(m, last)->last->version.at.time.sec, time);
                g_string_append_printf(what, " (last of %u changes since %s)", last - first + 1,
                                       time);
        }
        plain_time_text(c->last->version.at.time.sec, time);
        table_row(t, (const char *const[]){key, time, author, what->str});
        table_color(t, 0, COLOR_YELLOW);
}

void menu_print_range(const struct menu *m, unsigned first, unsigned last) {
        struct table *t = table_new(4);

        add_line(t, m, first, last);
        table_print_wrapped(t);
        table_free(t);
}

void menu_print(const struct menu *m) {
        const struct recent *r = &m->recent;
        cleanup_free char *user = cli_shown(r->user ?: "");
        struct table *t = table_new(4);

        (void)printf("\nRecent changes%s%s", r->user ? " by " : "", user);
        if (r->changes->len > menu_count(m))
                (void)fputs(" (coterie changes also lists older ones)", stdout);
        (void)puts(":");
        for (unsigned last = menu_count(m), first = last; first >= 1; first--) {
                if (first > 1 && menu_same_line(m, first - 1, last))
                        continue;
                add_line(t, m, first, last);
                last = first - 1;
        }
        table_print_wrapped(t);
        table_free(t);
}
