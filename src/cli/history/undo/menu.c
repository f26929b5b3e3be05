/* menu.c: see menu.h. */
#include "menu.h"
#include "answer.h"
#include "history/list/list.h"

#include <sys/stat.h>

#define PATHS_SHOWN 4u /* of one change */

struct menu {
        struct session session;
        struct recent recent; /* its changes are in the order of their numbers */
};

void menu_free(struct menu *m) {
        if (!m)
                return;
        recent_done(&m->recent);
        session_done(&m->session);
        free(m);
}

unsigned menu_count(const struct menu *m) {
        return MIN_OF(m->recent.changes->len, ANSWER_NUMBER_MAX);
}

struct recent *menu_recent(struct menu *m) {
        return &m->recent;
}

struct user_change *menu_change(const struct menu *m, unsigned number) {
        PRE(number >= 1 && number <= menu_count(m));
        return m->recent.changes->pdata[number - 1];
}

unsigned menu_number_of(const struct menu *m, const struct row *row) {
        const struct recent *r = &m->recent;

        for (guint i = r->rows->len; i-- > 0;) {
                const struct row *own = r->rows->pdata[i];
                guint index = 0;
                if (position_cmp(own->version.at.pos, row->version.at.pos) != 0 ||
                    strcmp(own->path, row->path) != 0)
                        continue;
                const struct user_change *owner = g_hash_table_lookup(r->grouping.owners, own);
                if (g_ptr_array_find(r->changes, owner, &index) && index < menu_count(m))
                        return index + 1;
        }
        return 0;
}

int menu_read(const struct recent *last, struct position seen, struct menu **ret) {
        const struct cli *cli = last->listing.session->cli;
        const struct row *newest = ((const struct user_change *)last->changes->pdata[0])->last;
        CLEANUP(menu_freep) struct menu *m = NEW(struct menu);

        if (position_cmp(newest->version.at.pos, seen) > 0)
                seen = newest->version.at.pos;
        m->session = (struct session){.cli = cli, .root = -1, .socket = -1};
        m->recent = (struct recent){
                .listing = listing_of(&m->session), .user = last->user, .until = seen};
        int exit = session_open(&m->session, cli->args.words[0]);
        if (exit == 0) /* one more tells whether there are older ones */
                exit = recent_read(&m->recent, ANSWER_NUMBER_MAX + 1);
        if (exit != 0)
                return exit;
        /* With the further paths, a change that overlaps the last one may end after it. */
        const unsigned number = menu_number_of(m, newest);
        if (number > 1)
                g_ptr_array_insert(m->recent.changes, 0,
                                   g_ptr_array_steal_index(m->recent.changes, number - 1));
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

void menu_print_some(const struct menu *m, uint32_t numbers) {
        struct table *t = table_new(4);

        for (unsigned number = menu_count(m); number >= 1; number--) {
                if (!(numbers & answer_bit(number)))
                        continue;
                const struct user_change *c = menu_change(m, number);
                g_autofree char *key = g_strdup_printf("%3u", number);
                g_autofree char *author = recent_author_text(&m->recent, c->last);
                g_autofree char *paths = paths_text(&m->session, c);
                char time[TIME_TEXT];
                plain_time_text(c->last->version.at.time.sec, time);
                table_row(t, (const char *const[]){key, time, author, paths});
                table_color(t, 0, COLOR_YELLOW);
        }
        table_print_wrapped(t);
        table_free(t);
}

void menu_print(const struct menu *m) {
        const struct recent *r = &m->recent;
        cleanup_free char *user = cli_shown(r->user ?: "");

        (void)printf("\nRecent changes%s%s", r->user ? " by " : "", user);
        if (r->changes->len > menu_count(m))
                (void)fputs(" (coterie changes also lists older ones)", stdout);
        (void)puts(":");
        menu_print_some(m, UINT32_MAX);
}
