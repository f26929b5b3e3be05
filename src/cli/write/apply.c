/* apply.c: `coterie apply`: makes a subtree equal to a directory, in one transaction. */
#include "base/resolve.h"
#include "commands.h"
#include "common/consent.h"
#include "core/rule_shape.h"
#include "default_acl.h"
#include "excludes.h"
#include "exposure/exposure.h"
#include "forewarn.h"
#include "mounted/mounted.h"
#include "service/check.h"
#include "txn/delegated.h"
#include "txn/plan.h"
#include "txn/read_only.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <fcntl.h>
#include <unistd.h>

#define IGNORED    ".git" /* neither copied nor deleted */
#define ROUNDS_MAX 4u

struct apply {
        const struct cli *cli;
        const char *source, *to;
        struct txn_node owner;
        unsigned owner_set;
        int source_fd, root;
        const char *target; /* in the tree */
        struct plan *plan;
        struct rule_shaper *rules;
        GPtrArray *excludes;       /* borrowed patterns */
        struct exposure *exposure; /* of this round */
        bool dry_run;
        bool closes_target; /* to others, although it keeps its other rights */
};

static int fail_source(const struct apply *a, const char *path, errint_t error) {
        g_autofree char *full = g_build_filename(a->source, path[1] ? path : NULL, NULL);

        return submit_fail_path(a->cli, CTL_FAILED, full,
                                error == -EFBIG    ? "larger than a transaction can hold"
                                : error == -EXDEV  ? "another filesystem is mounted there"
                                : error == -EINVAL ? "this name is reserved for virtual files"
                                                   : strerror(-error));
}

/* A user must not get a program that runs as the new owner. */
static void change_owner(const struct apply *a, struct txn_node *node) {
        const uint32_t uid = a->owner_set & TXN_SET_UID ? a->owner.uid : node->uid;
        const uint32_t gid = a->owner_set & TXN_SET_GID ? a->owner.gid : node->gid;

        if (S_ISREG(node->mode) && node->uid != 0 && node->uid != geteuid() &&
            (uid != node->uid || gid != node->gid))
                node->mode &= ~(uint32_t)(S_ISUID | S_ISGID);
        node->uid = uid;
        node->gid = gid;
}

/* The files of a private source may have no other protection. The team keeps its ACL entries, and
 * those whom the source admits may have entered as others so far. */
static void shut_out_others(const struct txn_node *source, struct txn_node *target) {
        if (geteuid() != 0 && (geteuid() != target->uid || geteuid() != source->uid))
                return;
        target->mode &= ~(uint32_t)S_IRWXO;
        target->uid = source->uid;
        if (source->mode & S_IXGRP)
                target->gid = source->gid;
}

static void note_closing(const struct apply *a) {
        const char *note = "like the source, it is closed to others, until you run chmod";

        if (a->dry_run)
                note = "like the source, it would be closed to others";
        (void)submit_fail_path(a->cli, 0, a->target, note);
}

/* --owner, a rule or a default ACL may admit a user or a group to a copy of a private directory,
 * since somebody has named them. Nobody has named the others. */
static void note_origin(struct apply *a, const char *path, const struct txn_node *source,
                        struct txn_node copy) {
        copy.mode &= source->mode | ~(uint32_t)S_IRWXO;
        if (S_ISDIR(copy.mode))
                exposure_add_origin(a->exposure, NULL, path, &copy);
}

/* The tree's root, and a directory that was given a default ACL, keep their own rights. */
static int keep_target(struct apply *a, struct default_acl *acl, const struct txn_node *source) {
        CLEANUP(mounted_state_done) struct mounted_state item = {0};
        errint_t r = mounted_read(a->root, a->target, &item);
        struct txn_node node = item.node;

        node.mtime = source->mtime;
        if (r == 0 && a->to) {
                const bool is_wider = node.mode & ~source->mode & S_IXOTH;
                if (is_wider)
                        shut_out_others(source, &node);
                change_owner(a, &node);
                if (!mounted_same(&node, &item.node))
                        r = rule_shape(a->rules, a->target, &node);
                a->closes_target |= is_wider && !(node.mode & S_IXOTH);
                note_origin(a, a->target, source, node);
        } else if (r == 0) {
                struct txn_node origin = *source;
                change_owner(a, &origin);
                exposure_add_origin(a->exposure, NULL, a->target, &origin);
        }
        if (!txn_node_has_acl(source))
                default_acl_pass_on(acl, a->target, &node);
        return r < 0 ? submit_fail_path(a->cli, CTL_FAILED, a->target, strerror(-r))
                     : plan_want_instead(a->plan, a->target, &item.node, &node);
}

/* `path` is relative to the source, with a leading slash. */
static bool is_excluded(const struct apply *a, const char *path, bool is_directory) {
        if (strcmp(strrchr(path, '/') + 1, IGNORED) == 0)
                return true;
        for (guint i = 0; i < a->excludes->len; i++)
                if (excludes_match(a->excludes->pdata[i], path + 1, is_directory))
                        return true;
        return false;
}

static bool protects(void *apply, const char *path, bool is_directory) {
        const struct apply *a = apply;

        if (!path_is_below(path, a->target))
                return false;
        if (a->target[1])
                path += strlen(a->target);
        return is_excluded(a, path, is_directory);
}

static void note_present(void *apply, const char *path, const struct txn_node *now) {
        const struct apply *a = apply;

        if (a->exposure) /* a plan that is being submitted may look for new paths */
                exposure_add_present(a->exposure, path, now);
}

/* `path` is relative to the source, with a leading slash. */
static int want(struct apply *a, struct default_acl *acl, const char *path,
                struct mounted_walk *walk) {
        CLEANUP(mounted_state_done) struct mounted_state item = {0};
        g_autofree char *target = g_build_filename(a->target, path[1] ? path : NULL, NULL);
        errint_t r = mounted_read(a->source_fd, path, &item);

        if (r == 0 && !item.node.mode)
                r = -ENOENT;
        if (r == 0 && path[1] && is_excluded(a, path, true)) { /* a pattern for directories */
                if (S_ISDIR(item.node.mode))
                        return 0;
                if (S_ISDIR(mounted_type(a->root, target)))
                        return submit_fail_path(a->cli, CTL_FAILED, target,
                                                "this directory is excluded, but the source has a "
                                                "file of that name; move one of them away first");
        }
        if (r == 0 && S_ISDIR(item.node.mode))
                r = mounted_walk_enter(walk, path);
        if (r < 0)
                return fail_source(a, path, r);
        const bool brings_acl = txn_node_has_acl(&item.node);
        if (!path[1] && (!a->to || (default_acl_is_own(acl) && !brings_acl)))
                return keep_target(a, acl, &item.node);
        struct txn_node node = item.node;
        change_owner(a, &node);
        r = default_acl_inherit(acl, target, &node) ?: rule_shape(a->rules, target, &node);
        if (r == 0)
                note_origin(a, target, &item.node, node);
        if (r == 0 && !brings_acl)
                default_acl_pass_on(acl, target, &node);
        return r < 0 ? fail_source(a, path, r) : plan_want(a->plan, target, &node);
}

static int make_plan(struct apply *a) {
        CLEANUP(mounted_walk_done)
        struct mounted_walk walk = {.root = a->source_fd, .foreign = true};
        const bool exact =
                arg_given(&a->cli->args, "--delete") && arg_given(&a->cli->args, "--times");
        CLEANUP(default_acl_freep)
        struct default_acl *acl = default_acl_new(a->root, a->target, exact);
        int exit = want(a, acl, "/", &walk);

        for (const struct mounted_entry *e; exit == 0 && (e = mounted_walk_next(&walk));)
                if (!is_excluded(a, e->path, e->is_directory))
                        exit = want(a, acl, e->path, &walk);
        return exit == 0 && arg_given(&a->cli->args, "--delete") ? plan_prune(a->plan, a->target)
                                                                 : exit;
}

static int check_mounts(const struct apply *a, const struct txn_entry *entries, size_t n) {
        if (a->dry_run)
                return 0;
        return read_only_refuse_entries(a->cli, a->root, a->target, entries, n);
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

static int check_deletions(const struct apply *a, const struct txn_entry *entries, size_t n) {
        const char *doubt = doubt_of_deletions(a);
        const struct txn_entry *first = NULL;
        size_t count = 0;

        for (size_t i = 0; doubt && i < n; i++)
                if (entries[i].action == TXN_DELETE && count++ == 0)
                        first = &entries[i];
        if (!first)
                return 0;
        cleanup_free char *shown = cli_shown(first->path);
        return consent_ask(a->cli, (struct consent){.option = "--yes", .dry_run = a->dry_run},
                           "%s, and would delete %s, such as %s", doubt,
                           counted(count, "path", "paths").text, shown);
}

static int check_exposure(const struct apply *a, const struct txn_entry *entries, size_t n) {
        for (const struct txn_entry *e = entries; e < entries + n; e++)
                if (e->action == TXN_PUT)
                        exposure_add(a->exposure,
                                     (struct exposure_change){
                                             .path = e->path,
                                             .node = e->node,
                                             .brings_content = blob_size(e->node.content) > 0});
        return exposure_ask(a->exposure);
}

static int check_plan(const struct apply *a) {
        g_autoptr(GArray) all = plan_entries(a->plan);
        const struct txn_entry *entries = (const void *)all->data;
        int exit = check_mounts(a, entries, all->len);

        if (exit == 0)
                exit = check_deletions(a, entries, all->len);
        if (exit == 0)
                exit = check_exposure(a, entries, all->len);
        if (exit != 0)
                return exit;
        forewarn(a->cli, a->root, entries, all->len);
        return check_services(a->cli, entries, all->len);
}

/* Replaces a->plan by a new one, which also lists the changes of the old. */
static int run_round(struct apply *a) {
        const struct arguments *args = &a->cli->args;
        CLEANUP(plan_freep) struct plan *earlier = a->plan;
        g_autofree char *mountpoint = tree_mount_path(a->root);
        const struct exposure_options options = {
                .shown_top = mountpoint,
                .origin = "in the source",
                .remedy = "correct the modes in the source, name the owner with --owner, or leave "
                          "paths out with --exclude",
                .dry_run = a->dry_run,
                .named = a->owner_set};
        CLEANUP(exposure_freep) struct exposure *exposure = exposure_new(a->cli, a->root, options);

        a->exposure = exposure;
        a->plan = plan_new(a->cli, a->root,
                           (struct plan_options){.times = arg_given(args, "--times"),
                                                 .protects = protects,
                                                 .on_change = note_present,
                                                 .ctx = a});
        int exit = make_plan(a) ?: check_plan(a);
        a->exposure = NULL;
        if (exit == 0)
                exit = a->dry_run ? plan_dry_run(a->plan) : plan_submit(a->plan);
        if (exit == 0 && earlier)
                plan_note_earlier(a->plan, earlier);
        return exit;
}

/* If somebody else's change was ordered just before the transaction, the subtree is a mixture that
 * nobody has checked. Another round corrects that. */
static int confirm(struct apply *a) {
        for (unsigned round = 1; !plan_is_confirmed(a->plan); round++) {
                const bool changed = plan_count(a->plan) > 0;
                const int exit = round < ROUNDS_MAX ? run_round(a) : CTL_CONDITION;
                if (exit != 0 && changed)
                        return submit_fail_path(
                                a->cli, CTL_FAILED, a->target,
                                "incomplete: the changes were applied, but somebody else changed "
                                "it at the same time; run the command again");
                if (round == ROUNDS_MAX)
                        return submit_fail_path(a->cli, exit, a->target,
                                                "it keeps being changed; nothing was changed");
                if (exit != 0)
                        return exit;
        }
        return 0;
}

static int take_excludes(struct apply *a) {
        for (size_t i = 0; i < arg_count(&a->cli->args, "--exclude"); i++) {
                const char *pattern = arg_nth(&a->cli->args, "--exclude", i);
                const char *mistake = excludes_mistake(pattern);
                if (mistake)
                        return submit_fail_path(a->cli, CTL_USAGE, pattern, mistake);
                g_ptr_array_add(a->excludes, (void *)(uintptr_t)pattern);
        }
        return 0;
}

/* "/app/keys" with --to /app, where the copy has no "app". */
static bool repeats_target(const struct apply *a, const char *pattern) {
        g_autofree char *twice = g_strconcat(a->target, a->target, NULL);
        g_autofree char *in_source = g_strconcat(a->source, a->target, NULL);

        return a->target[1] && path_is_below(pattern, a->target) &&
               mounted_type(a->root, twice) == 0 && access(in_source, F_OK) < 0;
}

/* As in rsync, a leading slash means the top of the copy. A whole path would match nothing. */
static int refuse_whole_paths(const struct apply *a) {
        g_autofree char *mountpoint = tree_mount_path(a->root);

        for (guint i = 0; i < a->excludes->len; i++)
                if (path_is_below(a->excludes->pdata[i], mountpoint) ||
                    repeats_target(a, a->excludes->pdata[i]))
                        return submit_fail_path(a->cli, CTL_USAGE, a->excludes->pdata[i],
                                                "a pattern begins at the top of DIR; write /NAME "
                                                "for an entry there");
        return 0;
}

static int cli_apply(struct cli *cli) {
        const bool dry_run = arg_given(&cli->args, "--dry-run");
        const struct tree_path_options options = {.follow = true, .writes = !dry_run};
        g_autoptr(GPtrArray) excludes = g_ptr_array_new();
        struct apply a = {.cli = cli,
                          .source = cli->args.words[0],
                          .to = arg_text(&cli->args, "--to"),
                          .excludes = excludes,
                          .dry_run = dry_run};
        cleanup_free char *target = NULL;
        cleanup_fd int root = -1, source = -1;
        char why[RESOLVE_WHY];
        int exit = submit_take_owner(cli, &a.owner, &a.owner_set) ?: take_excludes(&a);

        if (exit == 0 && !dry_run)
                exit = submit_catch_up(cli);
        if (exit == 0)
                exit = delegated_open_path(cli, a.to, options, &root, &target);
        if (exit != 0 || !target)
                return exit;
        exit = delegated_check_path(cli, root, target, DELEGATED_DIRECTORY);
        if (exit != 0)
                return exit;
        if (resolve_open(a.source, O_PATH | O_DIRECTORY, 0, &source, why) < 0)
                return submit_fail_path(cli, CTL_FAILED, a.source, why);
        g_autofree char *parent = g_path_get_dirname(target);
        if (!S_ISDIR(mounted_type(root, parent)))
                return submit_fail_path(cli, CTL_FAILED, target, "its directory does not exist");
        a.source_fd = source;
        a.root = root;
        a.target = target;
        CLEANUP(rule_shaper_freep) struct rule_shaper *rules = rule_shaper_new();
        a.rules = rules;
        exit = refuse_whole_paths(&a);
        if (exit == 0) /* what a rule forces would be listed on every run */
                exit = submit_load_rules(cli, rules);
        if (exit == 0)
                exit = run_round(&a);
        if (exit == 0 && !dry_run)
                exit = confirm(&a);
        if (exit == 0)
                plan_print(a.plan);
        if (exit == 0 && a.closes_target)
                note_closing(&a);
        plan_free(a.plan);
        return exit;
}

const struct cli_command command_apply = COMMAND(
        "apply", "DIR", cli_apply, "make a subtree equal to a directory, atomically",
        .help = "Copies what differs in type, content, mode, owner or xattrs, in one "
                "transaction of at most 16384 paths and 64 MiB. Entries named .git are "
                "ignored. Entries without an ACL inherit the default ACL of the subtree, "
                "unless both --delete and --times are given. "
                "It asks before it opens a path to other users or gives it a new owner. "
                "If a path that DIR has, or with --delete any path in the subtree, "
                "has changed meanwhile, nothing changes and the exit status is 5.",
        .examples = "coterie apply ./config --to /etc/cluster.d/app --delete --dry-run",
        .options = OPTIONS(
                OPTION("--to PATH",
                       "the subtree; by default the whole tree, whose root keeps its owner and mode"),
                OPTION("--delete", "delete what DIR does not have"),
                OPTION("--exclude PATTERN",
                       "neither write nor delete what matches, as in rsync; may be repeated"),
                OPTION("--dry-run",
                       "list the changes, and check them against rules, limits and services"),
                OPTION("--owner USER[:GROUP]", "use this owner instead of those in DIR"),
                OPTION("--times", "also update paths that differ only in their mtime"),
                OPTION("--expose", EXPOSE_HELP),
                OPTION_YES("also delete in the whole tree, or in a directory that a file replaces"),
                OPTION_NO_CHECK, OPTION_JSON));
