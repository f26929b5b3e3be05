/* recent.c: see recent.h. */
#include "recent.h"
#include "list.h"
#include "listing.h"

#define UNDO_SHOWN 5u

/* Just before a save, its temporary file is in the directory: go back to the previous change. */
static struct position undo_position(const struct listing *l, const struct row *row) {
        const struct position before = version_before(&row->version);
        const GArray *const lists[] = {l->versions, l->pruned, l->damaged};
        struct position last = l->session->span.begin.pos;

        for (size_t k = 0; k < ARRAY_LEN(lists); k++)
                for (guint i = 0; i < lists[k]->len; i++) {
                        const struct position at =
                                g_array_index(lists[k], struct row, i).version.at.pos;
                        if (position_cmp(at, last) > 0 && position_cmp(at, before) <= 0)
                                last = at;
                }
        return row->temporary && strcmp(row->path, l->session->path) != 0 ? last : before;
}

void recent_print_commands(const struct cli *cli, const char *argument) {
        g_autofree char *error = NULL;
        bool widened = false;
        struct cli quiet = *cli;
        SESSION(s, &quiet);
        CLEANUP(listing_done) struct listing l = listing_of(&s);

        quiet.error = &error;
        if (session_open(&s, argument) != 0 || listing_fetch(&l, "") != 0)
                return;
        if (l.versions->len > 0)
                (void)fputs("The last changes; each command also undoes those above it:\n", stderr);
        for (guint i = 1; !widened && i <= MIN_OF(l.versions->len, UNDO_SHOWN); i++) {
                const struct row *row = &g_array_index(l.versions, struct row, l.versions->len - i);
                g_autofree char *change = row_change_text(&s, row);
                g_autofree char *from =
                        row->version.what & VERSION_MOVED_IN ? row_other_path(row) : NULL;
                /* Reverting only the new name would delete it, so the path must cover both. */
                for (; from && s.path[1] && !history_path_within(from, s.path); widened = true)
                        s.path[MAX_OF(strrchr(s.path, '/') - s.path, 1)] = '\0';
                g_autofree char *undo = session_revert_line(&s, undo_position(&l, row));
                cleanup_free char *path = session_shown(&s, row->path), *what = cli_shown(change);
                char mark[MARK_TEXT];
                (void)fprintf(stderr, "  %s %s %s\n    %s\n", mark_text(row->version.at, mark),
                              path, what, undo);
        }
        if (widened)
                (void)fputs(
                        "That also undoes all later changes in that directory; try --dry-run.\n",
                        stderr);
        s.cli = cli;
        list_changed_targets(&s, "", false);
}
