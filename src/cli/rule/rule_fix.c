/* rule_fix.c: see rule_fix.h. */
#include "rule_fix.h"

#include "mounted/mounted.h"
#include "outsiders.h"
#include "plan/review.h"
#include "txn/delegated.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <sys/stat.h>

struct rule_fix {
        struct rule_shaper *before, *after;
        struct review *review;
        int root;
        uint32_t member; /* the latest user who was found to be in the control group */
};

static void fix_done(struct rule_fix *f) {
        review_free(f->review);
        rule_shaper_free(f->before);
        rule_shaper_free(f->after);
        cleanup_fdp_(&f->root);
}

static bool shapes_differ(const struct rule_fix *f, const char *path, uint32_t mode) {
        struct txn_node before = {.mode = mode, .uid = UINT32_MAX, .gid = UINT32_MAX};
        struct txn_node after = before;

        (void)rule_shape(f->before, path, &before); /* it can fail only for xattrs */
        (void)rule_shape(f->after, path, &after);
        return !mounted_same(&before, &after);
}

/* Whether the daemon takes the link's directory back, and so removes it if it leads outside. */
static bool is_taken_back(struct rule_fix *f, const char *link, uint32_t owner) {
        const struct cli *cli = review_cli(f->review);

        if (arg_given(&cli->args, "--take-back") || rule_shaper_taken_from(f->before, link) != 0)
                return true;
        if (!rule_shaper_hands_over(f->before, link, owner) ||
            (owner != f->member && outsiders_include(cli, owner)))
                return false;
        f->member = owner;
        return true;
}

/* Only the paths for which the rules change are looked at. */
static void add_path(struct rule_fix *f, const char *path, bool is_directory) {
        const uint32_t type = is_directory ? S_IFDIR : S_IFREG;

        if (!shapes_differ(f, path, type) && !shapes_differ(f, path, type | ALLPERMS))
                return;
        struct txn_node node = *review_present(f->review, path);
        if (S_ISLNK(node.mode) && is_taken_back(f, path, node.uid))
                return;
        if (node.mode != 0 && rule_shape(f->after, path, &node) == 0)
                (void)review_add(f->review, (struct wanted_path){.path = path, .node = node});
}

/* An empty directory protects nothing. */
static void add_paths(struct rule_fix *f, const char *name) {
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = f->root};

        mounted_walk_add(&walk, "/");
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));) {
                if (!rule_shaper_concerns(f->before, name, e->path) &&
                    !rule_shaper_concerns(f->after, name, e->path))
                        continue;
                const bool is_directory = e->is_directory || !e->path[1];
                const guint waiting = walk.todo.length;
                if (is_directory && mounted_walk_enter(&walk, e->path) == 0 &&
                    walk.todo.length == waiting)
                        continue;
                add_path(f, e->path, is_directory);
        }
}

struct cli_problem rule_fix_review(const struct cli *cli, const char *name, const char *text) {
        CLEANUP(fix_done)
        struct rule_fix f = {.before = rule_shaper_new(), .after = rule_shaper_new(), .root = -1};
        cleanup_free char *top = nullptr;

        if (arg_given(&cli->args, "--expose") || delegated_user(cli)) /* the daemon refuses those */
                return CLI_NO_PROBLEM;
        struct cli_problem p = submit_try_rules(cli, f.before);
        if (p.exit == 0)
                p = submit_try_other_rules(cli, name, f.after);
        if (p.exit != 0 || (text[0] && rule_shaper_add(f.after, name, text) < 0))
                return p; /* the daemon refuses such a rule too */
        p = tree_path_try(cli, nullptr, (struct tree_path_options){}, &f.root, &top);
        if (p.exit == 0)
                p = review_open(cli, f.root, (struct review_options){.command = PLAN_RULE},
                                &f.review);
        if (p.exit != 0)
                return p;
        review_expect_many(f.review);
        add_paths(&f, name);
        return review_check(f.review, nullptr, 0);
}
