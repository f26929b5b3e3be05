/* review.c: works out the result for each path; see review.h. */
#include "review_private.h"

#include "exposure/gain_text.h"
#include "exposure/rights.h"
#include "exposure/way_in.h"
#include "mounted/mounted.h"
#include "pmxcfs_rules.h"
#include "spared.h"
#include "txn/delegated.h"
#include "txn/tree_path.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr char SELINUX_LABEL[] = "security.selinux";

struct cli_problem review_check_options(const struct cli *cli) {
        CLEANUP(deployment_done) struct deployment d = {};

        return deployment_take_options(&d, cli);
}

struct cli_problem review_open(const struct cli *cli, int top, struct review_options options,
                               struct review **ret) {
        CLEANUP(review_freep) struct review *r = NEW(struct review);
        struct cli_problem p = CLI_NO_PROBLEM;

        *r = (struct review){
                .cli = cli,
                .top = top,
                .options = options,
                .policy = plan_policy_of(options.command),
                .directory = tree_mount_path(top),
                .present = present_new(top),
                .unfinished = unfinished_new(),
                .arena = g_string_chunk_new(4 * KIB),
                .bytes = g_string_chunk_new(64 * KIB),
                .bequests = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free),
                .local_keys = g_hash_table_new(g_str_hash, g_str_equal),
                .entrances = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, free),
                .announced = g_ptr_array_new()};
        r->options.shown_top = options.shown_top ?: r->directory;
        const struct exposure_options exposure = {.directory = r->directory,
                                                  .shown_top = r->options.shown_top,
                                                  .origin = r->policy->origin,
                                                  .origin_entitles = r->policy->origin_entitles,
                                                  .copied = options.copied};
        r->exposure = exposure_new(r->present, exposure);
        r->deployment = (struct deployment){.exposure = r->exposure, .arena = r->arena};
        if (r->policy->takes_rights)
                p = deployment_take_options(&r->deployment, cli);
        if (p.exit == 0)
                p = review_find_rules(r);
        if (p.exit != 0)
                return p;
        if (r->policy->extracts)
                (void)present_is_empty(r->present, "/"); /* it remembers the answer */
        *ret = steal_pointer(&r);
        return CLI_NO_PROBLEM;
}

void review_free(struct review *r) {
        if (!r)
                return;
        deployment_done(&r->deployment);
        exposure_free(r->exposure);
        present_free(r->present);
        unfinished_free(r->unfinished);
        rule_shaper_free(r->rules);
        g_free(r->directory);
        free(r->top_in_tree);
        g_string_chunk_free(r->arena);
        g_string_chunk_free(r->bytes);
        g_hash_table_unref(r->bequests);
        g_hash_table_unref(r->local_keys);
        g_hash_table_unref(r->entrances);
        g_ptr_array_unref(r->announced);
        blob_unref(r->ring_conf);
        free(r);
}

const struct cli *review_cli(const struct review *r) {
        return r->cli;
}

int review_top(const struct review *r) {
        return r->top;
}

struct rule_shaper *review_rules(const struct review *r) {
        return r->rules;
}

const struct txn_node *review_present(struct review *r, const char *path) {
        return present_rights(r->present, path);
}

bool review_is_trivial(struct review *r) {
        return !r->options.keeps_top && present_is_empty(r->present, "/") &&
               !rule_shaper_has_modes(r->rules) &&
               !txn_node_default_acl(review_present(r, "/"), &(size_t){});
}

/* --- what is left out */

static bool is_in_lock(struct review *r, const char *path, bool is_directory) {
        g_autofree char *whole = review_path_in_tree(r, path);

        if (!whole || !review_runs(r, CHECK_LOCKS) || !rule_shaper_has_locks(r->rules))
                return false;
        g_autofree char *top = review_path_in_tree(r, r->options.given ?: "/");
        return spared_is_in_lock(r->rules, top ?: "/", whole, is_directory);
}

static bool is_id(struct review *r, const char *path) {
        if (!review_runs(r, CHECK_ID) || !strstr(path, PMXCFS_ID_PATH))
                return false;
        g_autofree char *whole = review_path_in_tree(r, path);
        return whole && spared_is_id(r->rules, whole);
}

/* A source that has the present id is the ordinary case, and needs no word. */
static void tell_of_id(struct review *r, const char *path, const struct txn_node *node) {
        CLEANUP(mounted_state_done) struct mounted_state now = {};

        if (r->told_of_id || (mounted_read(r->top, path, &now) == 0 && S_ISREG(node->mode) &&
                              blob_equal(now.node.content, node->content)))
                return;
        (void)cli_fail(r->cli, 0, SPARED_ID_TEXT);
        r->told_of_id = true;
}

static bool names_ring_conf(struct review *r, const char *path) {
        if (!g_str_has_suffix(path, RING_CONF_PATH))
                return false;
        g_autofree char *whole = review_path_in_tree(r, path);
        return g_strcmp0(whole, RING_CONF_PATH) == 0;
}

bool review_needs_content(struct review *r, const char *path) {
        return names_ring_conf(r, path) || is_id(r, path);
}

static bool is_ring_conf(struct review *r, const char *path, enum plan_check check) {
        if (!review_runs(r, check) || !names_ring_conf(r, path))
                return false;
        if (!r->ring_conf_is_read) {
                g_autofree char *whole = g_strconcat(r->directory, path, nullptr);
                g_autofree char *mountpoint = g_path_get_dirname(whole);
                r->ring_conf = spared_ring_conf(mountpoint);
                r->ring_conf_is_read = true;
        }
        return r->ring_conf != nullptr;
}

bool review_protects(struct review *r, const char *path, bool is_directory) {
        return is_in_lock(r, path, is_directory) || is_ring_conf(r, path, CHECK_RING_DELETE) ||
               is_id(r, path);
}

static bool spares_ring_conf(struct review *r, const char *path, const struct txn_node *node) {
        const enum plan_check check = S_ISREG(node->mode) ? CHECK_RING_REPLACE : CHECK_RING_DELETE;

        if (!is_ring_conf(r, path, check) || blob_equal(node->content, r->ring_conf))
                return false;
        if (r->has_passed) /* the source is read a second time */
                return true;
        g_autofree char *whole = g_strconcat(r->directory, path, nullptr);
        cleanup_free char *shown = cli_shown(whole);
        (void)cli_fail(r->cli, 0,
                       "%s stays as it is, because corosync would not follow; to install another "
                       "text, save it to a file, and %s",
                       shown, spared_ring_conf_way(r->cli));
        return true;
}

bool review_spares(struct review *r, const char *path, const struct txn_node *node) {
        const bool is_directory = S_ISDIR(node->mode) || (is_in_lock(r, path, true) &&
                                                          S_ISDIR(review_present(r, path)->mode));

        if (is_id(r, path)) {
                tell_of_id(r, path, node);
                return true;
        }
        if (!is_in_lock(r, path, is_directory))
                return spares_ring_conf(r, path, node);
        if (!r->told_of_locks)
                (void)cli_fail(r->cli, 0, "lock directories stay as they are");
        r->told_of_locks = true;
        return true;
}

/* --- the result */

struct review_result {
        struct txn_node source;  /* with what the options say */
        struct txn_node unruled; /* before the path rules */
        struct txn_node node;
        bool overrides; /* the user accepts whom the tree's rights admit */
};

static struct txn_node ruled(struct review *r, const char *path, struct txn_node node) {
        g_autofree char *whole = review_path_in_tree(r, path);
        struct txn_node rights = rights_copy(r->arena, &node);

        if (whole && node.mode != 0 && rule_shape(r->rules, whole, &rights) == 0) /* else no ACL */
                rights_take(r->arena, &node, &rights);
        return node;
}

/* The directory from which a new path inherits. Missing ones would pass its ACL on. */
static const struct txn_node *bequest_for(struct review *r, const char *path) {
        g_autofree char *above = g_strdup(path);

        while (path_go_up(above)) {
                const struct txn_node *directory = g_hash_table_lookup(r->bequests, above);
                if (!directory)
                        directory = review_present(r, above);
                if (S_ISDIR(directory->mode))
                        return directory;
        }
        return nullptr;
}

/* ACLs in the source win, and nothing is inherited below them. So a copy comes back as it was. */
static void inherit(struct review *r, const char *path, struct txn_node *node) {
        const uint32_t mode = node->mode;

        if (r->policy->inheritance == INHERITS_NOTHING || mode == 0 || txn_node_has_acl(node))
                return;
        const struct txn_node *directory = bequest_for(r, path);
        if (directory)
                rights_inherit(r->arena, node, directory);
        if (r->policy->inheritance == INHERITS_AS_CHMOD)
                rights_set_mode(r->arena, node, mode);
}

static void bequeath(struct review *r, const char *path, const struct review_result *result) {
        struct txn_node directory = {.mode = S_IFDIR};

        if (r->policy->inheritance == INHERITS_NOTHING || !S_ISDIR(result->node.mode))
                return;
        if (!txn_node_has_acl(&result->source))
                rights_take_xattr(r->bytes, &directory, &result->node, ACL_DEFAULT);
        g_hash_table_replace(r->bequests, g_strdup(path), g_memdup2(&directory, sizeof(directory)));
}

/* Only root gives files away, or changes the directories of others. */
static void limit_to_caller(struct review *r, const struct txn_node *now, struct txn_node *node) {
        const bool stays = S_ISDIR(now->mode) && S_ISDIR(node->mode);

        if (!r->policy->extracts || geteuid() == 0)
                return;
        if (stays && now->uid != geteuid()) {
                rights_take(r->arena, node, now);
        } else if (node->uid != geteuid() || !group_member(node->gid)) {
                node->mode &= ~(uint32_t)(S_ISUID | S_ISGID);
                node->uid = geteuid();
                node->gid = getegid();
                if (stays)
                        node->gid = now->gid;
        }
}

static bool has_same_type(const struct txn_node *a, const struct txn_node *b) {
        return a->mode != 0 && (a->mode & S_IFMT) == (b->mode & S_IFMT);
}

/* Whether an extraction may give it any rights: an interrupted run may have left it, or it
 * protects nothing. A deployment counts only its top as that. */
static bool is_free_to_take(struct review *r, const char *path, const struct txn_node *now) {
        if (!r->policy->extracts)
                return false;
        if (inode_is_unfinished(now->mode))
                return true;
        if (!path[1] && r->options.keeps_top)
                return false;
        if (!S_ISDIR(now->mode) || (path[1] && (r->policy->deploys || !(now->mode & S_IXOTH))))
                return false;
        return present_is_empty(r->present, path);
}

static bool is_planted(struct review *r, const char *path, const struct txn_node *now,
                       const struct txn_node *source) {
        g_autofree char *parent = g_path_get_dirname(path);

        return rights_are_planted(now, review_present(r, parent), geteuid(), source->uid);
}

/* A symlink has no rights, but is trusted as far as its owner is. So it keeps that only while it
 * leads to the same place. */
static bool may_keep_rights(struct review *r, const struct wanted_path *w,
                            const struct txn_node *now, const struct txn_node *source) {
        if (S_ISLNK(now->mode) && !(w->now && blob_equal(now->content, source->content)))
                return false;
        return !is_free_to_take(r, w->path, now) && !is_planted(r, w->path, now, source);
}

/* Few archives have ACLs, and a team's directory is set up by hand. Other paths inherit theirs
 * anew. */
static bool holds_acls(const struct review *r, const char *path, const struct txn_node *now) {
        return S_ISDIR(now->mode) &&
               (r->policy->extracts || strcmp(path, r->options.given ?: "/") == 0);
}

/* Such a directory keeps its ACLs unless the source has some, and gets the mode as their mask. */
static void copy_rights(struct review *r, const char *path, const struct txn_node *now,
                        enum deployment_verdict verdict, struct txn_node *node) {
        const uint32_t mode = node->mode;

        if (txn_node_has_acl(node) || !txn_node_has_acl(now))
                return;
        if (holds_acls(r, path, now)) {
                rights_take_xattr(r->arena, node, now, ACL_ACCESS);
                rights_take_xattr(r->arena, node, now, ACL_DEFAULT);
                rights_set_mode(r->arena, node, mode);
        } else if (verdict != DEPLOYMENT_RESTRICTS) {
                inherit(r, path, node);
        }
}

static void deploy(struct review *r, const struct wanted_path *w, const struct txn_node *now,
                   struct review_result *result) {
        const struct txn_node *source = &result->source;
        enum deployment_verdict verdict = DEPLOYMENT_COPIES;

        if (may_keep_rights(r, w, now, source)) {
                struct txn_node kept = deployment_keep(&r->deployment, source, now);
                limit_to_caller(r, now, &kept);
                const struct txn_node ruled_kept = ruled(r, w->path, kept);
                const struct txn_node ruled_source = ruled(r, w->path, *source);
                verdict = deployment_decide(&r->deployment, w->path, now, &ruled_kept,
                                            &ruled_source, holds_acls(r, w->path, now));
                result->overrides = verdict == DEPLOYMENT_OVERRIDES;
                if (result->overrides || verdict == DEPLOYMENT_KEEPS) {
                        result->unruled = kept;
                        return;
                }
        }
        copy_rights(r, w->path, now, verdict, &result->unruled);
}

static const struct txn_node *existing_directory_above(struct review *r, const char *path) {
        g_autofree char *above = g_strdup(path);

        while (path_go_up(above))
                if (S_ISDIR(review_present(r, above)->mode))
                        return review_present(r, above);
        return review_present(r, "/");
}

/* The source lets its own group write, as with the umask 002. A group that a rule puts in its place
 * gets that only where it can write already. */
static void withhold_group_write(struct review *r, const char *path, struct txn_node *node) {
        if (!r->policy->deploys || !(node->mode & S_IWGRP) || S_ISLNK(node->mode) ||
            txn_node_has_acl(node) || deployment_lets_group_write(&r->deployment, node))
                return;
        const uint32_t gid = ruled(r, path, *node).gid;
        if (gid == node->gid)
                return;
        const struct txn_node *directory = existing_directory_above(r, path);
        if (directory->gid != gid || !(directory->mode & S_IWGRP))
                node->mode &= ~(uint32_t)S_IWGRP;
}

static struct review_result work_out(struct review *r, const struct wanted_path *w) {
        struct review_result result = {.source = w->node};

        g_string_chunk_clear(r->arena);
        if (w->now)
                present_learn(r->present, w->path, w->now);
        const struct txn_node *now = w->now ?: review_present(r, w->path);
        if (w->node.mode == 0)
                return result;
        deployment_adjust(&r->deployment, &result.source);
        /* The system labels every file, and only root can change a label. */
        if (w->now && delegated_user(r->cli))
                rights_take_xattr(r->arena, &result.source, now, SELINUX_LABEL);
        result.unruled = result.source;
        if (!has_same_type(now, &w->node)) {
                inherit(r, w->path, &result.unruled);
                withhold_group_write(r, w->path, &result.unruled);
        } else if (r->policy->deploys) {
                deploy(r, w, now, &result);
        }
        result.node = ruled(r, w->path, result.unruled);
        bequeath(r, w->path, &result);
        return result;
}

struct txn_node review_shape(struct review *r, const char *path, const struct txn_node *node) {
        return work_out(r, &(struct wanted_path){.path = path, .node = *node}).node;
}

/* --- handing it to the check for exposure */

static bool brings_content(const struct wanted_path *w) {
        if (!w->now)
                return w->brings_content;
        return blob_size(w->node.content) > 0 &&
               !(S_ISREG(w->now->mode) && blob_equal(w->now->content, w->node.content));
}

/* The present rights, with that part of the change made which needs no consent. */
static struct txn_node state_before(struct review *r, const struct exposure_change *c) {
        struct txn_node now = *review_present(r, c->present_path);

        if (!has_same_type(&now, &c->after) || rights_equal(&now, &c->after))
                return now;
        if (r->policy->extracts && S_ISDIR(now.mode) && inode_is_unfinished(now.mode))
                unfinished_add_directory(r->unfinished, c->path); /* the checks may excuse it */
        else if (is_free_to_take(r, c->path, &now))
                return c->after;
        if (r->deployment.named & TXN_SET_UID)
                now.uid = c->after.uid;
        if (r->deployment.named & TXN_SET_GID)
                now.gid = c->after.gid;
        return now;
}

/* The name gets the rights of another path. If that is not from the source, its directories are all
 * that has protected its content. */
static void take_link_target(struct review *r, const char *target, struct exposure_change *c) {
        const struct txn_node *now = review_present(r, c->path);

        c->after = c->origin = *exposure_result(r->exposure, target);
        if (r->policy->deploys && has_same_type(now, &c->after))
                deployment_link(&r->deployment, c->path, now, &c->after);
        if (exposure_has(r->exposure, target))
                return;
        g_autoptr(GPtrArray) above = path_directories_above(target);
        c->origin_key = target;
        for (guint i = 0; i < above->len; i++) {
                g_autofree char *name = gain_text_path(r->options.shown_top, above->pdata[i]);
                exposure_add_barrier(r->exposure, target, name, review_present(r, above->pdata[i]));
        }
}

/* The user from whom a rule takes a path that has this state at the origin, or 0. */
static uint32_t taken_from(struct review *r, const char *path, const struct txn_node *origin) {
        const struct txn_node *had = r->policy->is_foreseen ? review_present(r, path) : origin;

        if (had->mode == 0 || had->uid == 0 || had->uid == geteuid() ||
            ruled(r, path, *origin).uid == had->uid)
                return 0;
        return had->uid;
}

static void note_if_taken(struct review *r, const char *path, const struct txn_node *origin) {
        const uint32_t uid = S_ISDIR(origin->mode) ? taken_from(r, path, origin) : 0;

        if (uid != 0)
                exposure_add_taken(r->exposure, path, uid);
}

/* A rule that is added brings no ACL or mode back, and only changes whose a symlink is. */
static void find_way_in(struct review *r, const struct wanted_path *w, struct exposure_change *c) {
        const bool is_link = S_ISLNK(c->after.mode);

        c->taken_from = taken_from(r, c->path, &c->origin);
        if (c->taken_from != 0 && (is_link || !r->policy->is_foreseen))
                c->way_in = way_in_find(review_present(r, c->present_path), &c->after, &c->origin);
        if (is_link && w->link_to)
                exposure_share_link(r->exposure, w->link_to, c);
}

static void add_change(struct review *r, const struct wanted_path *w,
                       const struct review_result *res) {
        struct exposure_change c = {.path = w->path,
                                    .present_path = w->present_path ?: w->path,
                                    .origin_key = w->origin_key,
                                    .after = res->node,
                                    .origin = res->source,
                                    .brings_content = brings_content(w) && !res->overrides};
        const struct txn_node *now = review_present(r, c.present_path);
        const struct txn_node *unruled = &res->unruled;

        if (w->link_to)
                take_link_target(r, w->link_to, &c);
        if (w->original)
                c.origin = *w->original;
        if (r->policy->is_foreseen)
                unruled = now;
        c.owner_is_forced = res->node.uid != unruled->uid;
        c.group_is_forced =
                res->node.gid != unruled->gid || (res->node.mode ^ unruled->mode) & S_IWGRP;
        limit_to_caller(r, now, &c.after);
        c.before = state_before(r, &c);
        find_way_in(r, w, &c);
        /* A file that is renamed into the reach of a rule is as good as a new one there. */
        if (strcmp(c.present_path, c.path) != 0 && !rights_equal(&res->node, unruled))
                c.brings_content = true;
        exposure_add(r->exposure, &c);
        if (r->policy->extracts)
                unfinished_add_member(r->unfinished, w->path, now, &w->node, w->link_to);
        r->has_news = true;
}

static void announce(struct review *r, const char *path) {
        g_ptr_array_add(r->announced, g_string_chunk_insert(r->bytes, path));
}

struct txn_node review_add(struct review *r, struct wanted_path wanted) {
        const struct review_result result = work_out(r, &wanted);

        note_if_taken(r, wanted.path, &result.source);
        r->ruled += !rights_equal(&result.node, &result.unruled);
        if (S_ISDIR(result.source.mode) && !wanted.origin_key && !result.overrides)
                exposure_add_origin(r->exposure, nullptr, wanted.path, &result.source);
        if (!wanted.now || !mounted_same(wanted.now, &result.node))
                add_change(r, &wanted, &result);
        if (!wanted.now && !wanted.stays)
                announce(r, wanted.path);
        if (wanted.present_path && strcmp(wanted.present_path, wanted.path) != 0)
                announce(r, wanted.present_path);
        return result.node;
}

size_t review_count_ruled(const struct review *r) {
        return r->ruled;
}

void review_add_origin(struct review *r, const char *key, const char *directory,
                       const struct txn_node *node) {
        struct txn_node adjusted = *node;

        deployment_adjust(&r->deployment, &adjusted);
        note_if_taken(r, directory, &adjusted);
        if (!r->deployment.keeps)
                exposure_add_origin(r->exposure, key, directory, &adjusted);
}

void review_skip_top(struct review *r, const struct txn_node *node) {
        review_add_origin(r, nullptr, "/", node);
        bequeath(r, "/", &(struct review_result){.source = *node, .node = *review_present(r, "/")});
}

const char *review_add_local_origin(struct review *r, const char *directory, const char *top) {
        g_autofree char *both = g_strconcat(top, "//", directory, nullptr);
        char *key = g_string_chunk_insert_const(r->bytes, both);

        if (!g_hash_table_add(r->local_keys, key))
                return key;
        cleanup_free char *at = realpath(directory, nullptr), *end = realpath(top, nullptr);
        while (at && at[0] && resolve_below(end ?: top, at) && !resolve_below(at, r->directory)) {
                cleanup_fd int fd = open(at, O_PATH | O_DIRECTORY | O_CLOEXEC);
                CLEANUP(present_freep) struct present *local = present_new(fd);
                exposure_add_barrier(r->exposure, key, at, present_rights(local, "/"));
                *strrchr(at, '/') = '\0';
        }
        return key;
}

void review_add_any_file(struct review *r) {
        (void)review_add(r, (struct wanted_path){.path = REVIEW_ANY_FILE,
                                                 .node.mode = S_IFREG | 0644,
                                                 .brings_content = true,
                                                 .stays = true});
}

bool review_opens(struct review *r, const char *path) {
        return exposure_opens(r->exposure, path);
}

bool review_widens(struct review *r, const char *path) {
        return exposure_widens(r->exposure, path);
}
