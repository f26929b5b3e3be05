/* apply.c: `coterie apply`: makes a subtree equal to a directory, in one transaction. */
#include "base/resolve.h"
#include "commands.h"
#include "core/rule_shape.h"
#include "default_acl.h"
#include "forewarn.h"
#include "mounted/mounted.h"
#include "service/check.h"
#include "txn/plan.h"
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
        const char *access_note; /* on the target, for after a success; may be NULL */
        /* The target's permissions before and after, if it is opened to others; else both are 0. */
        uint32_t closed_mode, opened_mode;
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

static const char *access_note(const struct apply *a, uint32_t mode) {
        if (mode & S_IXOTH)
                return "unlike the source, it stays open to others; root can close it, unless a "
                       "rule sets its mode";
        return arg_given(&a->cli->args, "--dry-run")
                       ? "like the source, it would be closed to others"
                       : "like the source, it is closed to others, until you run chmod";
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
                if (is_wider)
                        a->access_note = access_note(a, node.mode);
        }
        if (!txn_node_has_acl(source))
                default_acl_pass_on(acl, a->target, &node);
        return r < 0 ? submit_fail_path(a->cli, CTL_FAILED, a->target, strerror(-r))
                     : plan_want_instead(a->plan, a->target, &item.node, &node);
}

/* Files that are there already may have no other protection than the target's mode. */
static void note_opening(struct apply *a, const struct txn_node *wanted) {
        CLEANUP(mounted_state_done) struct mounted_state now = {0};

        /* The plan reads the target too, and reports a failure. */
        if (mounted_read(a->root, a->target, &now) < 0 || !S_ISDIR(now.node.mode))
                return;
        if (now.node.mode & S_IXOTH || !(wanted->mode & ~now.node.mode & (S_IROTH | S_IXOTH)))
                return;
        a->closed_mode = now.node.mode & ALLPERMS;
        a->opened_mode = wanted->mode & ALLPERMS;
}

static void warn_of_opening(const struct apply *a) {
        if (a->opened_mode == 0)
                return;
        cleanup_free char *shown = cli_shown(a->to);
        if (arg_given(&a->cli->args, "--dry-run"))
                (void)cli_fail(a->cli, 0,
                               "warning: %s is private (mode %04o), and would be opened to "
                               "others (mode %04o); to keep it private, chmod the source directory",
                               shown, a->closed_mode, a->opened_mode);
        else
                (void)cli_fail(
                        a->cli, 0,
                        "warning: %s was private (mode %04o), and is now open to "
                        "others (mode %04o); to keep it private, chmod it and the source directory",
                        shown, a->closed_mode, a->opened_mode);
}

/* `path` is relative to the source, with a leading slash. */
static int want(struct apply *a, struct default_acl *acl, const char *path,
                struct mounted_walk *walk) {
        CLEANUP(mounted_state_done) struct mounted_state item = {0};
        g_autofree char *target = g_build_filename(a->target, path[1] ? path : NULL, NULL);
        errint_t r = mounted_read(a->source_fd, path, &item);

        if (r == 0 && !item.node.mode)
                r = -ENOENT;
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
        if (r == 0 && !path[1])
                note_opening(a, &node);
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
                if (strcmp(e->name, IGNORED) != 0)
                        exit = want(a, acl, e->path, &walk);
        return exit == 0 && arg_given(&a->cli->args, "--delete") ? plan_prune(a->plan, a->target)
                                                                 : exit;
}

static int check_plan(const struct apply *a) {
        g_autoptr(GArray) entries = plan_entries(a->plan);

        forewarn(a->cli, a->root, (const void *)entries->data, entries->len);
        return check_services(a->cli, (const void *)entries->data, entries->len);
}

/* Replaces a->plan by a new one, which also lists the changes of the old. */
static int run_round(struct apply *a) {
        const struct arguments *args = &a->cli->args;
        CLEANUP(plan_freep) struct plan *earlier = a->plan;

        a->plan = plan_new(
                a->cli, a->root,
                (struct plan_options){.times = arg_given(args, "--times"), .spared = IGNORED});
        int exit = make_plan(a) ?: check_plan(a);
        if (exit == 0)
                exit = arg_given(args, "--dry-run") ? plan_dry_run(a->plan) : plan_submit(a->plan);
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

static int cli_apply(struct cli *cli) {
        struct apply a = {
                .cli = cli, .source = cli->args.words[0], .to = arg_text(&cli->args, "--to")};
        const bool dry_run = arg_given(&cli->args, "--dry-run");
        cleanup_free char *target = NULL;
        cleanup_fd int root = -1, source = -1;
        char why[RESOLVE_WHY];
        int exit = submit_take_owner(cli, &a.owner, &a.owner_set);

        if (exit == 0 && !dry_run)
                exit = submit_catch_up(cli);
        if (exit == 0)
                exit = tree_path_open(cli, a.to, (struct tree_path_options){.follow = true}, &root,
                                      &target);
        if (exit != 0 || !target)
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
        exit = submit_load_rules(cli, rules); /* what a rule forces would be listed on every run */
        if (exit == 0)
                exit = run_round(&a);
        const bool applied = exit == 0; /* even if a further round fails */
        if (exit == 0 && !dry_run)
                exit = confirm(&a);
        if (exit == 0)
                plan_print(a.plan);
        if (applied)
                warn_of_opening(&a);
        if (exit == 0 && a.access_note)
                (void)submit_fail_path(cli, 0, target, a.access_note);
        plan_free(a.plan);
        return exit;
}

const struct cli_command command_apply = COMMAND(
        "apply", "DIR", cli_apply, "make a subtree equal to a directory, atomically",
        .help = "Copies what differs in type, content, mode, owner or xattrs, in one "
                "transaction of at most 16384 paths and 64 MiB. Entries named .git are "
                "ignored. Entries without an ACL inherit the default ACL of the subtree, "
                "unless both --delete and --times are given. "
                "If a path that DIR has, or with --delete any path in the subtree, "
                "has changed meanwhile, nothing changes and the exit status is 5.",
        .examples = "coterie apply ./config --to /etc/cluster.d/app --delete --dry-run",
        .options = OPTIONS(
                OPTION("--to PATH",
                       "the subtree; by default the whole tree, whose root keeps its owner and mode"),
                OPTION("--delete", "delete what DIR does not have"),
                OPTION("--dry-run",
                       "list the changes, and check them against rules, limits and services"),
                OPTION("--owner USER[:GROUP]", "use this owner instead of those in DIR"),
                OPTION("--times", "also update paths that differ only in their mtime"),
                OPTION_NO_CHECK, OPTION_JSON));
