/* review_rules.c: finds where the paths of a review lie in the tree, and the rules for them. */
#include "review_private.h"

#include "mounted/mounted.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <sys/stat.h>

/* A user who may write to the mount need not be allowed to ask its daemon. */
struct cli_problem review_find_rules(struct review *r) {
        if (r->policy->extracts && r->directory[0])
                r->rules = tree_path_rules(r->cli, r->directory, &r->top_in_tree);
        if (!r->rules)
                r->rules = rule_shaper_new();
        if (r->policy->extracts || r->policy->is_foreseen)
                return CLI_NO_PROBLEM;
        r->top_in_tree = xstrdup("/");
        return submit_try_rules(r->cli, r->rules);
}

/* Without an answer, each path is asked. */
void review_expect_many(struct review *r) {
        json_auto_t *list =
                cli_ask_quietly(r->cli, r->cli->timeout_ms, 1, (const char *const[]){"acl-inodes"});

        if (!json_is_array(list))
                return;
        GHashTable *inodes = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, nullptr);
        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_int_t ino = json_integer_value(json_array_get(list, i));
                (void)g_hash_table_add(inodes, g_memdup2(&ino, sizeof(ino)));
        }
        present_learn_acls(r->present, inodes);
}

/* The path in the tree of a directory below the top; NULL if it is outside. */
static const char *entrance_at(struct review *r, const char *directory) {
        void *known = nullptr;
        char *in_tree = nullptr;

        if (g_hash_table_lookup_extended(r->entrances, directory, nullptr, &known))
                return known;
        g_autofree char *whole = g_build_filename(r->directory, directory, nullptr);
        struct rule_shaper *rules = tree_path_rules(r->cli, whole, &in_tree);
        if (rules) {
                rule_shaper_free(r->rules);
                r->rules = rules;
        }
        g_hash_table_insert(r->entrances, g_strdup(directory), in_tree);
        return in_tree;
}

static char *joined(const char *directory, const char *rest) {
        if (!rest[0] || !rest[1])
                return g_strdup(directory);
        return g_build_filename(directory, rest, nullptr);
}

/* It saves a walk from the top for most paths. */
static bool is_in_known_outside(struct review *r, const char *path) {
        g_autofree char *parent = g_path_get_dirname(path);
        void *known = nullptr;

        return g_hash_table_lookup_extended(r->entrances, parent, nullptr, &known) && !known &&
               !S_ISDIR(review_present(r, path)->mode);
}

char *review_path_in_tree(struct review *r, const char *path) {
        if (r->top_in_tree)
                return joined(r->top_in_tree, path);
        if (!r->policy->extracts || !r->directory[0] || is_in_known_outside(r, path))
                return nullptr;
        for (const char *end = path; end[0] && end[1];) {
                end = strchrnul(end + 1, '/');
                g_autofree char *directory = g_strndup(path, (size_t)(end - path));
                if (!S_ISDIR(review_present(r, directory)->mode))
                        break;
                const char *in_tree = entrance_at(r, directory);
                if (in_tree)
                        return joined(in_tree, end);
        }
        return nullptr;
}
