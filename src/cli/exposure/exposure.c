/* exposure.c: see exposure.h. */
#include "exposure.h"

#include "accounts.h"
#include "gain.h"
#include "gain_text.h"
#include "mounted/mounted.h"
#include "rights.h"
#include "way_in.h"

#include <sys/stat.h>
#include <unistd.h>

struct exposure_barrier {
        const char *name;
        struct acl_file rights;
};

struct exposure {
        struct exposure_options options;
        struct present *present;
        struct accounts *accounts;
        GHashTable *changes;  /* path -> struct exposure_change */
        GHashTable *origins;  /* key and directory -> struct acl_file */
        GHashTable *barriers; /* key -> GArray of struct exposure_barrier */
        GHashTable *taken;    /* directory -> uid */
        GStringChunk *bytes;  /* owns the texts and ACLs of all these */
        uint32_t caller;
};

static void array_free(void *array) {
        g_array_unref(array);
}

struct exposure *exposure_new(struct present *present, struct exposure_options options) {
        struct exposure *x = NEW(struct exposure);

        *x = (struct exposure){
                .options = options,
                .present = present,
                .accounts = accounts_new(),
                .changes = g_hash_table_new_full(g_str_hash, g_str_equal, nullptr, g_free),
                .origins = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free),
                .barriers = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, array_free),
                .taken = g_hash_table_new(g_str_hash, g_str_equal),
                .bytes = g_string_chunk_new(64 * KIB),
                .caller = geteuid()};
        return x;
}

void exposure_free(struct exposure *x) {
        if (!x)
                return;
        accounts_free(x->accounts);
        g_hash_table_unref(x->changes);
        g_hash_table_unref(x->origins);
        g_hash_table_unref(x->barriers);
        g_hash_table_unref(x->taken);
        g_string_chunk_free(x->bytes);
        free(x);
}

/* --- adding */

static const char *keep_target(struct exposure *x, const struct blob *content) {
        char target[LIMIT_PATH + 1] = {};

        (void)blob_read(content, 0, target, LIMIT_PATH);
        return g_string_chunk_insert(x->bytes, target);
}

void exposure_add(struct exposure *x, const struct exposure_change *change) {
        struct exposure_change *c = g_memdup2(change, sizeof(*c));
        char *path = g_string_chunk_insert(x->bytes, change->path);

        c->path = c->present_path = path;
        if (strcmp(change->present_path, path) != 0)
                c->present_path = g_string_chunk_insert(x->bytes, change->present_path);
        c->origin_key = g_string_chunk_insert_const(x->bytes, change->origin_key ?: "");
        if (S_ISLNK(change->after.mode) && blob_size(change->after.content) > 0)
                c->target = keep_target(x, change->after.content);
        c->before = rights_copy(x->bytes, &change->before);
        c->after = rights_copy(x->bytes, &change->after);
        c->origin = rights_copy(x->bytes, &change->origin);
        c->brings_content = change->brings_content && S_ISREG(c->after.mode);
        g_hash_table_replace(x->changes, path, c);
}

bool exposure_has(const struct exposure *x, const char *path) {
        return g_hash_table_contains(x->changes, path);
}

const struct txn_node *exposure_result(struct exposure *x, const char *path) {
        const struct exposure_change *c = g_hash_table_lookup(x->changes, path);

        if (c)
                return &c->after;
        return present_rights(x->present, path);
}

void exposure_share_link(struct exposure *x, const char *from, struct exposure_change *c) {
        const struct exposure_change *first = g_hash_table_lookup(x->changes, from);

        c->target = "";
        if (!first)
                return;
        c->target = first->target ?: "";
        c->way_in = first->way_in;
        c->taken_from = first->taken_from;
}

void exposure_excuse(struct exposure *x, const char *path) {
        struct exposure_change *c = g_hash_table_lookup(x->changes, path);

        c->before = c->after;
}

void exposure_add_taken(struct exposure *x, const char *directory, uint32_t uid) {
        g_hash_table_insert(x->taken, g_string_chunk_insert(x->bytes, directory),
                            GUINT_TO_POINTER(uid));
}

static struct acl_file keep_rights(struct exposure *x, const struct txn_node *node) {
        const struct txn_node copy = rights_copy(x->bytes, node);

        return rights_of(&copy);
}

void exposure_add_origin(struct exposure *x, const char *key, const char *directory,
                         const struct txn_node *node) {
        const struct acl_file rights = keep_rights(x, node);

        g_hash_table_replace(x->origins, g_strconcat(key ?: "", directory, nullptr),
                             g_memdup2(&rights, sizeof(rights)));
}

void exposure_add_barrier(struct exposure *x, const char *key, const char *name,
                          const struct txn_node *node) {
        const struct exposure_barrier barrier = {g_string_chunk_insert_const(x->bytes, name),
                                                 keep_rights(x, node)};
        GArray *all = g_hash_table_lookup(x->barriers, key ?: "");

        if (!all) {
                all = g_array_new(FALSE, FALSE, sizeof(barrier));
                g_hash_table_insert(x->barriers, g_strdup(key ?: ""), all);
        }
        g_array_append_val(all, barrier);
}

/* --- the directories that lead to a path */

static const struct txn_node *state_before(struct exposure *x, const char *path) {
        const struct exposure_change *c = g_hash_table_lookup(x->changes, path);

        if (c && c->present_path == c->path)
                return &c->before;
        return present_rights(x->present, path);
}

static const struct txn_node *state_now(struct exposure *x, const char *path) {
        return present_rights(x->present, path);
}

static bool protects(const struct exposure *x, const char *directory) {
        return !x->options.copied || !path_is_below(x->options.copied, directory);
}

/* An array of struct acl_file. */
static GArray *chain_to(struct exposure *x, const char *path,
                        const struct txn_node *(*state_of)(struct exposure *x, const char *path)) {
        g_autoptr(GPtrArray) directories = path_directories_above(path);
        const GArray *above = present_above(x->present);
        GArray *chain = g_array_new(FALSE, FALSE, sizeof(struct acl_file));

        g_array_append_vals(chain, above->data, above->len);
        for (guint i = 0; i < directories->len; i++) {
                const struct acl_file rights = rights_of(state_of(x, directories->pdata[i]));
                if (S_ISDIR(rights.mode) && protects(x, directories->pdata[i]))
                        g_array_append_val(chain, rights);
        }
        return chain;
}

/* A directory that will be as it was at the origin admits the same people in both places, and so is
 * left out. `names` gets that of each link of the chain. */
static GArray *chain_at_origin(struct exposure *x, const struct exposure_change *c,
                               GPtrArray *names) {
        g_autoptr(GPtrArray) directories = path_directories_above(c->path);
        const GArray *barriers = g_hash_table_lookup(x->barriers, c->origin_key);
        GArray *chain = g_array_new(FALSE, FALSE, sizeof(struct acl_file));

        for (guint i = 0; barriers && i < barriers->len; i++) {
                const struct exposure_barrier *b =
                        &g_array_index(barriers, struct exposure_barrier, i);
                g_array_append_val(chain, b->rights);
                g_ptr_array_add(names, g_strdup(b->name));
        }
        for (guint i = 0; i < directories->len; i++) {
                const char *directory = directories->pdata[i];
                g_autofree char *key = g_strconcat(c->origin_key, directory, nullptr);
                const struct acl_file *then = g_hash_table_lookup(x->origins, key);
                const struct acl_file will = rights_of(exposure_result(x, directory));
                if (!then || !S_ISDIR(then->mode) || gain_same_rights(then, &will))
                        continue;
                g_array_append_val(chain, *then);
                g_ptr_array_add(names, gain_text_path(x->options.shown_top, directory));
        }
        return chain;
}

/* The directories that lead to a change. They serve again for its siblings. */
struct exposure_chains {
        const struct exposure_change *change; /* NULL: there are none yet */
        GArray *before, *after, *origin;
        GPtrArray *names; /* of those at the origin */
};

static void chains_done(struct exposure_chains *chains) {
        g_clear_pointer(&chains->before, g_array_unref);
        g_clear_pointer(&chains->after, g_array_unref);
        g_clear_pointer(&chains->origin, g_array_unref);
        g_clear_pointer(&chains->names, g_ptr_array_unref);
}

static bool are_siblings(const char *a, const char *b) {
        const size_t len = (size_t)(strrchr(a, '/') - a) + 1;

        return a[1] && b[1] && strncmp(a, b, len) == 0 && !strchr(b + len, '/');
}

static void chains_find(struct exposure *x, const struct exposure_change *c,
                        struct exposure_chains *chains) {
        const struct exposure_change *last = chains->change;

        if (last && strcmp(last->origin_key, c->origin_key) == 0 &&
            are_siblings(last->path, c->path) && are_siblings(last->present_path, c->present_path))
                return;
        chains_done(chains);
        chains->change = c;
        chains->names = g_ptr_array_new_with_free_func(g_free);
        chains->before = chain_to(x, c->present_path, state_before);
        chains->after = chain_to(x, c->path, exposure_result);
        chains->origin = chain_at_origin(x, c, chains->names);
}

static struct gain_view view_of(const GArray *chain, const struct txn_node *self) {
        return (struct gain_view){(const void *)chain->data, chain->len, rights_of(self)};
}

/* --- judging one path */

static char *target_of(void *exposure, const char *path) {
        struct exposure *x = exposure;
        const struct exposure_change *c = g_hash_table_lookup(x->changes, path);

        if (!S_ISLNK(exposure_result(x, path)->mode))
                return nullptr;
        if (c && c->target)
                return g_strdup(c->target);
        return present_target(x->present, c ? c->present_path : path);
}

static uint32_t taken_from(void *exposure, const char *directory) {
        const struct exposure *x = exposure;

        return GPOINTER_TO_UINT(g_hash_table_lookup(x->taken, directory));
}

static bool leaves_way_in(struct exposure *x, const struct exposure_change *c) {
        const struct way_in_tree tree = {x->options.directory, target_of, taken_from, x};

        return c->way_in &&
               (!S_ISLNK(c->after.mode) || way_in_leads_outside(&tree, c->path, c->taken_from));
}

static struct gain_case new_case(const struct exposure *x) {
        return (struct gain_case){.caller = x->caller,
                                  .groups_of = accounts_groups_of,
                                  .is_private_group = accounts_is_private_group,
                                  .ctx = x->accounts};
}

/* If there is a gain, *ret_line says which; that may be NULL. */
static bool judge(struct exposure *x, const char *path, bool origin_entitles,
                  struct exposure_chains *chains, char **ret_line) {
        const struct exposure_change *change = g_hash_table_lookup(x->changes, path);
        struct gain_case c = new_case(x);

        chains_find(x, change, chains);
        c.before = view_of(chains->before, &change->before);
        c.after = view_of(chains->after, &change->after);
        c.origin = view_of(chains->origin, &change->origin);
        c.brings_content = change->brings_content;
        c.origin_entitles = origin_entitles;
        c.owner_is_forced = change->owner_is_forced;
        c.group_is_forced = change->group_is_forced;
        const struct gain gain = gain_find(&c);
        const bool is_way_in = gain.kind == GAIN_NONE && leaves_way_in(x, change);
        if (is_way_in && ret_line)
                *ret_line = gain_text_of_way_in(change->taken_from, x->options.shown_top, path,
                                                change->way_in);
        if (gain.kind == GAIN_NONE || !ret_line)
                return gain.kind != GAIN_NONE || is_way_in;
        struct gain_report report = {.gain = gain,
                                     .path = path,
                                     .before = rights_of(state_now(x, change->present_path)),
                                     .after = c.after.self,
                                     .origin = c.origin.self};
        if (gain.by_origin && gain.barrier < chains->names->len)
                report.barrier = chains->names->pdata[gain.barrier];
        *ret_line = gain_text(&report, x->options.shown_top, x->options.origin);
        return true;
}

bool exposure_opens(struct exposure *x, const char *path) {
        CLEANUP(chains_done) struct exposure_chains chains = {};

        return judge(x, path, x->options.origin_entitles, &chains, nullptr);
}

bool exposure_widens(struct exposure *x, const char *path) {
        CLEANUP(chains_done) struct exposure_chains chains = {};

        return judge(x, path, false, &chains, nullptr);
}

static int by_path(const void *a, const void *b) {
        return txn_path_cmp(a, b);
}

size_t exposure_list(struct exposure *x, size_t shown, GPtrArray *lines) {
        g_autoptr(GList) paths = g_list_sort(g_hash_table_get_keys(x->changes), by_path);
        CLEANUP(chains_done) struct exposure_chains chains = {};
        size_t count = 0;

        for (const GList *path = paths; path; path = path->next) {
                char *line = nullptr;
                count += judge(x, path->data, x->options.origin_entitles, &chains,
                               count < shown ? &line : nullptr);
                if (line)
                        g_ptr_array_add(lines, line);
        }
        return count;
}

bool exposure_shuts_out(struct exposure *x, const char *path, const struct txn_node *wider,
                        const struct txn_node *narrower, char **ret_line) {
        g_autoptr(GArray) chain = path ? chain_to(x, path, state_now)
                                       : g_array_new(FALSE, FALSE, sizeof(struct acl_file));
        struct gain_case c = new_case(x);

        c.before = view_of(chain, narrower);
        c.after = view_of(chain, wider);
        c.only_reading = true;
        const struct gain gain = gain_find(&c);
        if (gain.kind == GAIN_NONE || !ret_line)
                return gain.kind != GAIN_NONE;
        const struct gain_report report = {
                .gain = gain, .path = path, .before = c.after.self, .after = c.before.self};
        *ret_line = gain_text_of_loss(&report, x->options.shown_top);
        return true;
}
