/* apply.c: `coterie apply`: makes a subtree equal to a directory, in one transaction. */
#include "base/resolve.h"
#include "commands.h"
#include "exclude_options.h"
#include "forewarn.h"
#include "mounted/mounted.h"
#include "plan/plan.h"
#include "plan_patch.h"
#include "receipt.h"
#include "rounds.h"
#include "txn/delegated.h"
#include "txn/message.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <fcntl.h>
#include <unistd.h>

#define IGNORED ".git" /* neither copied nor deleted */

struct apply {
        const struct cli *cli;
        const char *source, *to;
        int source_fd, root;
        char *target; /* in the tree */
        GPtrArray *excludes;
        bool dry_run;
        struct review *review; /* of this round */
        struct plan *plan;
        char *position; /* of the last round that has changed something */
};

static void apply_done(struct apply *a) {
        plan_free(a->plan);
        review_free(a->review);
        g_ptr_array_unref(a->excludes);
        free(a->target);
        g_free(a->position);
        cleanup_fdp_(&a->source_fd);
        cleanup_fdp_(&a->root);
}

static struct cli_problem source_problem(const struct apply *a, const char *path, errint_t error) {
        g_autofree char *full = g_build_filename(a->source, path[1] ? path : NULL, NULL);

        return submit_path_problem(CTL_FAILED, full,
                                   error == -EFBIG    ? "larger than a transaction can hold"
                                   : error == -EXDEV  ? "another filesystem is mounted there"
                                   : error == -EINVAL ? "this name is reserved for virtual files"
                                                      : strerror(-error));
}

/* `path` is relative to the source, with a leading slash. */
static bool is_excluded(const struct apply *a, const char *path, bool is_directory) {
        if (strcmp(strrchr(path, '/') + 1, IGNORED) == 0)
                return true;
        return exclude_options_match(a->excludes, path + 1, is_directory);
}

static bool protects(void *apply, const char *path, bool is_directory) {
        const struct apply *a = apply;

        if (!path_is_below(path, a->target))
                return false;
        if (a->target[1])
                path += strlen(a->target);
        return is_excluded(a, path, is_directory);
}

/* Without --to, the tree's root keeps its own rights. */
static struct cli_problem keep_root(struct apply *a, const struct txn_node *source) {
        CLEANUP(mounted_state_done) struct mounted_state now = {};
        const errint_t r = mounted_read(a->root, "/", &now);
        struct txn_node node = now.node;

        if (r < 0)
                return submit_path_problem(CTL_FAILED, "/", strerror(-r));
        node.mtime = source->mtime;
        review_skip_top(a->review, source);
        return plan_take(a->plan, "/", &now.node, &node);
}

/* `path` is relative to the source, with a leading slash. */
static struct cli_problem want(struct apply *a, const char *path, struct mounted_cursor *cursor,
                               struct mounted_walk *walk) {
        CLEANUP(mounted_state_done) struct mounted_state item = {0};
        g_autofree char *target = g_build_filename(a->target, path[1] ? path : NULL, NULL);
        errint_t r = mounted_cursor_read(cursor, path, &item);

        if (r == 0 && !item.node.mode)
                r = -ENOENT;
        if (r == 0 && path[1] && is_excluded(a, path, true)) { /* a pattern for directories */
                if (S_ISDIR(item.node.mode))
                        return CLI_NO_PROBLEM;
                if (S_ISDIR(mounted_type(a->root, target)))
                        return submit_path_problem(
                                CTL_FAILED, target,
                                "this directory is excluded, but the source has a "
                                "file of that name; move one of them away first");
        }
        if (r == 0 && S_ISDIR(item.node.mode))
                r = mounted_walk_enter(walk, path);
        if (r < 0)
                return source_problem(a, path, r);
        if (!path[1] && !a->to)
                return keep_root(a, &item.node);
        return plan_want(a->plan, (struct wanted_path){.path = target, .node = item.node});
}

static struct cli_problem make_plan(struct apply *a) {
        CLEANUP(mounted_walk_done)
        struct mounted_walk walk = {.root = a->source_fd, .foreign = true};
        CLEANUP(mounted_cursor_done) struct mounted_cursor cursor = {.root = a->source_fd};
        struct cli_problem p = want(a, "/", &cursor, &walk);

        for (const struct mounted_entry *e; p.exit == 0 && (e = mounted_walk_next(&walk));)
                if (!is_excluded(a, e->path, e->is_directory))
                        p = want(a, e->path, &cursor, &walk);
        if (p.exit != 0 || !arg_given(&a->cli->args, "--delete"))
                return p;
        return plan_prune(a->plan, a->target);
}

/* Why the user may not mean the deletions; NULL: they are what --delete asks for. */
static const char *doubt_of_deletions(const struct apply *a) {
        if (!arg_given(&a->cli->args, "--delete"))
                return "this replaces a directory by a file of the source";
        if (!a->to)
                return "without --to, this applies to the whole tree";
        if (!a->target[1] && a->to[1] && g_str_has_suffix(a->to, "/")) /* "$tree/$empty" */
                return "--to has no name after its last slash, so this applies to the whole tree";
        return NULL;
}

static enum plan_command command_of(const struct arguments *args) {
        if (arg_given(args, "--delete") && arg_given(args, "--times") &&
            !arg_given(args, "--keep-rights") && !arg_given(args, "--restrict"))
                return PLAN_APPLY_EXACT;
        return PLAN_APPLY;
}

static struct cli_problem submit(struct apply *a) {
        if (a->dry_run)
                return plan_dry_run(a->plan);
        if (plan_count(a->plan) == 0)
                return plan_submit(a->plan);
        return receipt_submit(a->cli, a->plan, (struct receipt_place){a->root, a->target},
                              &a->position);
}

/* Replaces a->plan by a new one, which also lists the changes of the old. */
static struct cli_problem run_round(void *apply) {
        struct apply *a = apply;
        const struct arguments *args = &a->cli->args;
        const struct review_options options = {.command = command_of(args),
                                               .dry_run = a->dry_run,
                                               .given = a->target,
                                               .doubt_of_deletions = doubt_of_deletions(a),
                                               .warn = forewarn};
        CLEANUP(review_freep) struct review *earlier_review = steal_pointer(&a->review);
        CLEANUP(plan_freep) struct plan *earlier = steal_pointer(&a->plan);
        struct cli_problem p = review_open(a->cli, a->root, options, &a->review);

        if (p.exit != 0)
                return p;
        a->plan = plan_new(a->review, (struct plan_options){.times = arg_given(args, "--times"),
                                                            .protects = protects,
                                                            .ctx = a});
        p = make_plan(a);
        if (p.exit == 0)
                p = submit(a);
        if (p.exit == 0 && earlier)
                plan_note_earlier(a->plan, earlier);
        return p;
}

static int open_both(struct apply *a) {
        const struct tree_path_options options = {.follow = true, .writes = !a->dry_run};
        char why[RESOLVE_WHY];
        int exit = a->dry_run ? 0 : submit_catch_up(a->cli);

        if (exit == 0)
                exit = delegated_open_path(a->cli, a->to, options, &a->root, &a->target);
        if (exit == 0)
                exit = delegated_check_path(a->cli, a->root, a->target, DELEGATED_DIRECTORY);
        if (exit != 0)
                return exit;
        if (resolve_open(a->source, O_PATH | O_DIRECTORY, 0, &a->source_fd, why) < 0)
                return submit_fail_path(a->cli, CTL_FAILED, a->source, why);
        g_autofree char *parent = g_path_get_dirname(a->target);
        if (!S_ISDIR(mounted_type(a->root, parent)))
                return submit_fail_path(a->cli, CTL_FAILED, a->target,
                                        "its directory does not exist");
        g_autofree char *in_source = g_strconcat(a->source, a->target, NULL);
        const struct exclude_top top = {a->root, a->target, "DIR", access(in_source, F_OK) == 0};
        return exclude_options_check(a->cli, a->excludes, top);
}

static int cli_apply(struct cli *cli) {
        CLEANUP(apply_done)
        struct apply a = {.cli = cli,
                          .source = cli->args.words[0],
                          .to = arg_text(&cli->args, "--to"),
                          .source_fd = -1,
                          .root = -1,
                          .excludes = g_ptr_array_new_with_free_func(g_free),
                          .dry_run = arg_given(&cli->args, "--dry-run")};
        int exit = cli_tell(cli, review_check_options(cli));

        if (exit == 0)
                exit = plan_patch_check_options(cli);
        if (exit == 0)
                exit = cli_tell(cli, exclude_options_take(&cli->args, a.excludes));
        if (exit == 0)
                exit = open_both(&a);
        if (exit == 0)
                exit = cli_tell(cli, run_round(&a));
        if (exit == 0 && !a.dry_run)
                exit = rounds_confirm(cli, a.target, &a.plan, run_round, &a);
        if (exit != 0)
                return exit;
        json_auto_t *more = receipt_json(a.position);
        plan_print_with(a.plan, more);
        receipt_print(cli, a.position, plan_count(a.plan) == 0);
        return plan_patch_print(cli, a.root, a.plan);
}

const struct cli_command command_apply = COMMAND(
        "apply", "DIR", cli_apply, "make a subtree equal to a directory, atomically",
        .help = "Copies what differs in type, content, execute bits or xattrs, in one "
                "transaction of at most 16384 paths and 64 MiB. Entries named .git are ignored. "
                "A path that exists keeps its owner, group, ACL and mode. If DIR is more private, "
                "give --keep-rights or --restrict. A new path gets the rights that it has in DIR, "
                "and inherits a default ACL. With both --delete and --times, it makes an exact "
                "copy, with all rights. It asks before it opens a path to other users. "
                "If a path that DIR has, or with --delete any path in the subtree, "
                "has changed meanwhile, nothing changes and the exit status is 5. "
                "After a change, the last line gives its ID, for undo --change.",
        .examples = "coterie apply ./config --to /etc/cluster.d/app --delete --dry-run",
        .options = OPTIONS(
                OPTION("--to PATH",
                       "the subtree; by default the whole tree, whose root keeps its owner and mode"),
                OPTION("--delete", "delete what DIR does not have"), EXCLUDE_OPTIONS,
                OPTION("--dry-run",
                       "list the changes, and check them against rules, limits and services"),
                OPTION("-p", "with --dry-run, also print the changes as coterie diff does"),
                OPTION("--times", "also update paths that differ only in their mtime"),
                DEPLOYMENT_OPTIONS,
                OPTION_YES("also delete in the whole tree, or in a directory that a file replaces"),
                OPTION_MESSAGE, OPTION_NO_CHECK, OPTION_JSON));
