/* cluster_conf.c: `coterie cluster conf`, `remove`, `rename`, `leave`: corosync.conf kept in the tree, and rolled out so that every member
 * has the new file before any of them reads it. Who has it is told by an attribute of the file in the tree, which a new file does not have.
 */
#include "cluster_conf.h"
#include "commands.h"
#include "common/consent.h"
#include "common/profile_host.h"

#include "conf_apply.h"
#include "conf_guard.h"
#include "conf_keys.h"
#include "config/conf_rollout.h"
#include "config/options.h"
#include "config/corosync_check.h"
#include "node_dirs.h"
#include "running_conf.h"

#include <glib.h>
#include <inttypes.h>
#include <string.h>
#include <sys/xattr.h>

static int confirm_crypto(const struct cli *cli, const struct conf_file *next) {
        return conf_guard_crypto(&(struct conf_guard){.cli = cli, .takes_consent = true}, &next->conf);
}

/* Into the tree, with a version above all that is there and here. The pmxcfs profile installs it from there by itself. */
static int put(const struct conf_guard *guard, const struct where *w, const struct conf_copies *copies,
               const struct conf_file *draft, const char *change) {
        const struct cli *cli = guard->cli;
        CLEANUP(conf_file_freep) struct conf_file *next = NULL;
        int exit = conf_file_next(cli, w, copies, draft, &next);

        exit = exit ?: conf_guard_crypto(guard, &next->conf);
        if (exit || (exit = node_dirs_follow(cli, w, copies, &next->conf, false)) || (exit = conf_put(cli, w, copies, next)))
                return exit;
        json_auto_t *running = running_conf_read();
        g_autofree char *mistake = conf_keys_mistake(running, &next->conf);
        if (mistake)
                (void)cli_fail(cli, 0, "warning: %s", mistake);
        return cli_done(cli, "%s%s has version %" PRIu64 " now; `coterie cluster conf apply` installs and reloads it", change, w->tree, next->conf.version);
}

int cluster_conf_put(struct cli *cli) {
        const struct arguments *a = &cli->args;
        CLEANUP(where_done) struct where w = {0};
        CLEANUP(conf_file_freep) struct conf_file *file = NULL;
        CLEANUP(conf_copies_done) struct conf_copies copies = {0};
        int exit = where_find(cli, &w);

        if (exit || (exit = conf_file_load(cli, a->words[0], &file)))
                return exit;
        const struct conf_guard guard = {.cli = cli, .takes_consent = true};
        return conf_copies_read(cli, &w, false, &copies) ?: put(&guard, &w, &copies, file, "");
}

int cluster_conf_apply(struct cli *cli) {
        const struct arguments *a = &cli->args;
        CLEANUP(where_done) struct where w = {0};
        CLEANUP(conf_file_freep) struct conf_file *file = NULL;
        CLEANUP(conf_copies_done) struct conf_copies copies = {0};
        int exit = where_find(cli, &w);

        if (exit || (exit = conf_copies_read(cli, &w, a->n == 0, &copies)))
                return exit;
        exit = a->n > 0 ? conf_file_load(cli, a->words[0], &file) : conf_copies_need_one(cli, &copies);
        if (exit)
                return exit;
        const struct conf_file *draft = file ?: copies.newest;
        const struct apply_options options = {.dry_run = arg_given(a, "--dry-run"), .takes_consent = true};
        if (arg_given(a, "--force") || !conf_is_in_force(&w, &copies, draft))
                return conf_apply(cli, &w, &copies, draft, options) ?: cli_changed(cli, true);
        if ((exit = conf_check_members(cli, &w, &copies)))
                return exit;
        (void)cli_done(cli, "version %" PRIu64 " of corosync.conf is already in force; nothing was changed", copies.installed->conf.version);
        return cli_changed(cli, false);
}

/* Returns NULL, or why not. The write can wait until a node that was cut off is back, and then reach a newer file. */
static const char *record_installed(const struct where *w, struct conf_file *file) {
        g_autofree char *mark = g_strdup_printf(CONF_MARK "%u", w->node);

        if (lsetxattr(w->tree, mark, "1", 1, 0) < 0)
                return strerror(errno);
        if (conf_copies_are_current(w, &(struct conf_copies){.shared = file}))
                return NULL;
        (void)lremovexattr(w->tree, mark); /* it may have gone with the old file */
        return "the copy in the tree has changed";
}

static int install(const struct cli *cli, const struct where *w, struct conf_file *file) {
        char id[16], reason[RESOLVE_WHY];

        (void)snprintf(id, sizeof(id), "%u", w->node);
        if (!conf_node_by(&file->conf, id))
                return cli_fail(cli, CTL_FAILED, "%s does not have node %u any more: stop %s and corosync here instead", w->tree,
                                w->node, remedies_for(cli->run_dir)->daemon);
        CLEANUP(conf_file_freep) struct conf_file *now = conf_installed_read(reason);
        if (now && now->conf.version > file->conf.version)
                return cli_fail(cli, CTL_FAILED,
                                "%s has version %" PRIu64 ", newer than %" PRIu64 " in the tree: put it there with `coterie cluster conf put`",
                                COROSYNC_CONF, now->conf.version, file->conf.version);
        g_autofree char *problem = corosync_check(file->text, NULL, false);
        if (problem)
                return cli_fail(cli, CTL_FAILED, "`corosync -t` refuses %s: %s; nothing was changed", w->tree, problem);
        if (now && now->conf.version == file->conf.version && strcmp(now->text, file->text) != 0)
                return cli_fail(cli, CTL_FAILED,
                                "%s differs from %s, but has the same config_version, as after a change by pcs; "
                                "give the right one to `coterie cluster conf put`; nothing was changed",
                                COROSYNC_CONF, w->tree);
        const bool is_installed = now && strcmp(now->text, file->text) == 0;
        if (!is_installed && confirm_crypto(cli, file) != 0)
                return CTL_FAILED;
        if ((problem = replace_keeping_old(COROSYNC_CONF, file->text, strlen(file->text), 0644)))
                return cli_fail(cli, CTL_FAILED, "%s", problem);
        const char *doubt = record_installed(w, file);
        if (doubt)
                return cli_fail(cli, CTL_FAILED, "%s may be outdated: the cluster has not confirmed its version %" PRIu64 " (%s); "
                                "try again when this node is writable, or see \"If addresses have already changed\" in guide/cluster.md",
                                COROSYNC_CONF, file->conf.version, doubt);
        g_autofree char *mix_up = rollout_mix_up(&file->conf, NULL, w->node);
        if (mix_up) /* it may be meant: this is also the way to renumber nodes */
                (void)cli_fail(cli, 0, "warning: %s", mix_up);
        return cli_done(cli, "installed version %" PRIu64 " as %s", file->conf.version, COROSYNC_CONF);
}

int cluster_conf_install(struct cli *cli) {
        CLEANUP(where_done) struct where w = {0};
        CLEANUP(conf_file_freep) struct conf_file *file = NULL;
        int exit = where_find(cli, &w);

        if (exit == 0)
                exit = conf_shared_load(cli, &w, &file);
        return exit ? exit : install(cli, &w, file);
}

/* `conf install` has judged the tree's copy, but corosync reads the installed file, which may have been edited since. */
static int confirm_edits(const struct cli *cli, const struct conf_file *shared) {
        char reason[RESOLVE_WHY];
        CLEANUP(conf_file_freep) struct conf_file *installed = conf_installed_read(reason);

        if (!installed || strcmp(installed->text, shared->text) == 0)
                return 0;
        return confirm_crypto(cli, installed);
}

/* Corosync reloads on all nodes at once: who has no new file would read its old one. */
int cluster_conf_reload(struct cli *cli) {
        CLEANUP(where_done) struct where w = {0};
        CLEANUP(conf_file_freep) struct conf_file *file = NULL;
        int exit = where_find(cli, &w);
        const json_t *members = json_object_get(w.status, "members");
        char missing[512] = "";
        size_t used = 0, n = json_array_size(members);

        if (exit)
                return exit;
        where_catch_up(cli, &w);
        for (size_t i = 0; i < n; i++) {
                uint32_t node = (uint32_t)json_integer_value(json_object_get(json_array_get(members, i), "node"));
                char mark[64];
                (void)snprintf(mark, sizeof(mark), CONF_MARK "%u", node);
                if (lgetxattr(w.tree, mark, NULL, 0) < 0 && used < sizeof(missing) - 16)
                        used += (size_t)snprintf(missing + used, sizeof(missing) - used, "%s%u", used ? ", " : "", node);
        }
        if (n == 0)
                return cli_fail(cli, CTL_NO_QUORUM, "this node sees no members");
        if (used > 0)
                return cli_fail(cli, CTL_FAILED,
                                "the new file is not installed on node %s: run `coterie cluster conf install` there; nothing was reloaded",
                                missing);
        if ((exit = conf_shared_load(cli, &w, &file)) || (exit = confirm_edits(cli, file)) ||
            (exit = conf_reload_all(cli, &w, file->conf.version)))
                return exit;
        conf_warn_of_absent(cli, &w, &file->conf);
        return cli_done(cli, "reloaded version %" PRIu64 " of corosync.conf", file->conf.version);
}

int cluster_rename(struct cli *cli) {
        const char *node = cli->args.words[0], *name = cli->args.words[1];
        CLEANUP(where_done) struct where w = {0};
        CLEANUP(conf_copies_done) struct conf_copies copies = {0};
        int exit = where_find(cli, &w);

        if (exit || (exit = conf_copies_read(cli, &w, false, &copies)) || (exit = conf_copies_need_one(cli, &copies)))
                return exit;
        const struct conf *c = &copies.newest->conf;
        const struct conf_node *found = conf_node_by(c, node);
        if (!found)
                return cli_fail(cli, CTL_FAILED, "no node has the id or the name %s; `coterie members` lists them", node);
        if (!conf_name_is_plain(name))
                return cli_fail(cli, CTL_USAGE, "a node's name may contain only letters, digits, dots, dashes and underscores");
        const struct conf_node *named = conf_node_by(c, name);
        if (named && named != found)
                return cli_fail(cli, CTL_FAILED, "%s is node %u already; choose another name", name, named->id);
        CLEANUP(conf_file_freep) struct conf_file *draft = conf_file_of(conf_renamed(c, found, name));
        g_autofree char *change = g_strdup_printf("renamed node %u to %s: ", found->id, name);
        return put(&(struct conf_guard){.cli = cli}, &w, &copies, draft, change);
}

static int confirm_leaving(const struct cli *cli, const struct where *w) {
        const struct consent consent = {.option = "--force"};
        int64_t votes = json_integer_value(where_cluster(w, "votes")), needed = json_integer_value(where_cluster(w, "votes_needed"));
        int64_t own = json_integer_value(where_cluster(w, "votes_own"));

        if (votes - own < needed)
                return consent_ask(cli, consent,
                                   "without this node %s would be left, fewer than a quorum (%" PRId64
                                   "): the others would be read-only",
                                   counted((uint64_t)MAX_OF(votes - own, 0), "vote", "votes").text, needed);
        /* Corosync may run where coteried does not any more: its vote counts, and nobody writes there. (Who weighs votes, or has a device
         * that votes, is left to it.) */
        int64_t others = (int64_t)json_array_size(json_object_get(w->status, "members")) - 1;
        bool plain = own == 1 && json_string_length(where_cluster(w, "weak_quorum")) == 0;
        if (plain && others < needed)
                return consent_ask(cli, consent,
                                   "without this node %" PRId64 " member%s left and %" PRId64
                                   " %s needed: the others would be read-only",
                                   others, others == 1 ? " is" : "s are", needed, needed == 1 ? "is" : "are");
        return 0;
}

int cluster_leave(struct cli *cli) {
        CLEANUP(where_done) struct where w = {0};
        int exit = where_find(cli, &w);

        exit = exit ?: confirm_leaving(cli, &w);
        return exit ?: command_stop.run(cli);
}
