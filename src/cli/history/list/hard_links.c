/* hard_links.c: see hard_links.h. */
#include "hard_links.h"

void hard_links_done(struct hard_links *links) {
        g_clear_pointer(&links->paths, g_ptr_array_unref);
}

/* `name`: the earlier name that is listed, or NULL for the forgotten path. */
static void add_inodes(GHashTable *inodes, const struct history_listing *l,
                       const struct earlier_name *name) {
        for (guint i = 0; i < l->versions->len; i++) {
                const struct history_version *v =
                        &g_array_index(l->versions, struct row, i).version;
                if (name && (position_cmp(v->at.pos, name->until) > 0 ||
                             position_cmp(v->at.pos, name->deletion) <= 0))
                        continue;
                if (v->was.ino != 0)
                        (void)g_hash_table_add(inodes, g_memdup2(&v->was.ino, sizeof(v->was.ino)));
        }
}

static GHashTable *find_inodes(const struct history_listing *l, const GArray *earlier) {
        GHashTable *inodes = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, nullptr);

        add_inodes(inodes, l, nullptr);
        for (guint i = 0; i < MIN_OF(earlier->len, HISTORY_EARLIER_NAMES_MAX); i++) {
                const struct earlier_name *name = &g_array_index(earlier, struct earlier_name, i);
                SESSION(s, l->session->cli);
                CLEANUP(listing_done) struct history_listing versions = listing_of(&s);
                if (earlier_name_open(name, l->session, &s) == 0 &&
                    listing_fetch(&versions, "") == 0)
                        add_inodes(inodes, &versions, name);
        }
        return inodes;
}

struct hard_links hard_links_find(const struct history_listing *l, const GArray *earlier) {
        CLEANUP(listing_done) struct history_listing all = listing_of(l->session);
        struct hard_links links = {.possible = listing_fetch_links(&all) != 0,
                                   .paths = g_ptr_array_new_with_free_func(g_free)};
        const char *last = "";

        if (all.versions->len == 0)
                return links;
        g_autoptr(GHashTable) inodes = find_inodes(l, earlier);
        for (guint i = 0; i < all.versions->len; i++) {
                const struct row *row = &g_array_index(all.versions, struct row, i);
                if (!g_hash_table_contains(inodes, &row->version.was.ino))
                        continue;
                links.possible = true;
                if (!history_path_within(row->path, l->session->path) &&
                    strcmp(row->path, last) != 0)
                        g_ptr_array_add(links.paths, g_strdup(row->path));
                last = row->path;
        }
        return links;
}
