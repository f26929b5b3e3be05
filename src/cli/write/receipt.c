/* receipt.c: see receipt.h. */
#include "receipt.h"

#include "history/grouping.h"
#include "plan/overlap.h"
#include "txn/tree_path.h"

/* The feed drops a transaction that is larger than its memory. */
static char *find_in_history(const struct cli *cli, const struct overlap *feed,
                             struct receipt_place place) {
        g_autofree char *mountpoint = tree_mount_path(place.root);
        g_autofree char *whole = g_strconcat(mountpoint, place.path, nullptr);
        const char *since = overlap_position(feed);
        SESSION(s, cli);
        CLEANUP(listing_done) struct history_listing l = listing_of(&s);

        s.quiet = true;
        if (!since[0] || session_open_as(&s, whole, true) != 0 || listing_fetch(&l, since) != 0)
                return nullptr;
        for (guint i = 0; i < l.versions->len; i++) {
                const struct history_version *v = &g_array_index(l.versions, struct row, i).version;
                if (overlap_is_own(feed, v->node, (uint64_t)v->caller.pid))
                        return g_strdup(POSITION_WORD(v->at.pos));
        }
        return nullptr;
}

struct cli_problem receipt_submit(const struct cli *cli, struct plan *plan,
                                  struct receipt_place place, char **position) {
        struct overlap *feed = overlap_new(cli);
        const struct cli_problem p = plan_submit(plan);

        if (p.exit == 0) {
                g_free(*position);
                *position = overlap_own_position(feed) ?: find_in_history(cli, feed, place);
        }
        overlap_free(feed);
        return p;
}

json_t *receipt_json(const char *position) {
        g_autofree char *id = position ? g_strconcat(position, CHANGE_ID_SUFFIX, nullptr) : nullptr;

        return json_pack("{s:s?, s:s?}", "position", position, "change_id", id);
}

void receipt_print(const struct cli *cli, const char *position, bool found_nothing) {
        if (found_nothing && cli->message)
                (void)cli_fail(cli, 0, "nothing changed, so the message was not recorded");
        if (position)
                (void)cli_done(cli, "Change ID: %s" CHANGE_ID_SUFFIX, position); /* returns 0 */
}
