/* exposure.c: see exposure.h. */
#include "exposure.h"

#include "common/consent.h"
#include "gain.h"
#include "gain_text.h"
#include "mounted/mounted.h"
#include "present.h"
#include "repo/inode_writer.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#define PATHS_SHOWN 10u

struct planned {
        struct acl_file after, original;
        bool brings_content;
        const char *present_path, *source;
};

struct exposure {
        const struct cli *cli;
        struct exposure_options options;
        struct present *present;
        GHashTable *planned;  /* path -> struct planned */
        GHashTable *origins;  /* source and directory -> struct acl_file */
        GHashTable *accounts; /* uid -> GArray of its groups */
        GStringChunk *bytes;  /* owns the texts and ACLs of all these */
        uint32_t caller;
        bool root_group_is_empty;
        bool extracts;
        struct rule_shaper *rules; /* of an extraction into the tree; else NULL */
        char *top_in_tree;
};

static void array_free(void *array) {
        g_array_unref(array);
}

/* Checkouts made with umask 002, and the output of `git archive`, let root's group write. */
static bool is_root_group_empty(void) {
        const struct group *root = getgrgid(0);
        bool empty = root && !root->gr_mem[0];
        FILE *accounts = fopen("/etc/passwd", "re");

        for (const struct passwd *user; empty && accounts && (user = fgetpwent(accounts));)
                empty = user->pw_gid != 0 || user->pw_uid == 0;
        if (accounts)
                (void)fclose(accounts); /* it was only read */
        return empty;
}

struct exposure *exposure_new(const struct cli *cli, int top, struct exposure_options options) {
        struct exposure *x = NEW(struct exposure);

        *x = (struct exposure){
                .cli = cli,
                .options = options,
                .present = present_new(top),
                .planned = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, g_free),
                .origins = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free),
                .accounts = g_hash_table_new_full(NULL, NULL, NULL, array_free),
                .bytes = g_string_chunk_new(64 * KIB),
                .caller = geteuid(),
                .root_group_is_empty = is_root_group_empty()};
        return x;
}

struct exposure *exposure_new_extraction(const struct cli *cli, int top,
                                         struct exposure_options options) {
        struct exposure *x = exposure_new(cli, top, options);
        g_autofree char *directory = tree_mount_path(top);

        x->extracts = true;
        if (directory[0])
                x->rules = tree_path_rules(cli, directory, &x->top_in_tree);
        return x;
}

void exposure_free(struct exposure *x) {
        if (!x)
                return;
        present_free(x->present);
        g_hash_table_unref(x->planned);
        g_hash_table_unref(x->origins);
        g_hash_table_unref(x->accounts);
        g_string_chunk_free(x->bytes);
        rule_shaper_free(x->rules);
        free(x->top_in_tree);
        free(x);
}

/* --- adding */

static struct acl_file rights_of(struct exposure *x, const struct txn_node *node) {
        struct acl_file f = {.mode = node->mode, .uid = node->uid, .gid = node->gid};
        const uint8_t *acl = txn_node_access_acl(node, &f.len);

        if (acl)
                f.acl = (void *)g_string_chunk_insert_len(x->bytes, (const char *)acl,
                                                          (gssize)f.len);
        return f;
}

/* Only root gives files away, or changes the directories of others. */
static void limit_to_caller(const struct exposure *x, const struct acl_file *now,
                            struct acl_file *after) {
        const bool stays = S_ISDIR(now->mode) && S_ISDIR(after->mode);

        if (stays && now->uid != x->caller) {
                *after = *now;
        } else if (after->uid != x->caller || !group_member(after->gid)) {
                after->mode &= ~(uint32_t)(S_ISUID | S_ISGID);
                after->uid = x->caller;
                after->gid = getegid();
                if (stays)
                        after->gid = now->gid;
        }
}

/* The mode that is set afterwards becomes the mask of such an ACL. */
static void take_implied_acl(struct exposure *x, const struct exposure_change *c,
                             struct acl_file *after) {
        const struct acl_file now = present_rights(x->present, c->path);
        const uint8_t *acl = NULL;
        bool extended = false;
        size_t len = now.len;

        if (S_ISDIR(now.mode) && S_ISDIR(after->mode)) {
                if (c->keeps_acl)
                        acl = now.acl;
        } else if (c->inherits_acl) {
                acl = present_default_acl(x->present, c->path, &len);
        }
        if (acl && acl_permissions(acl, len, &(uint32_t){0}, &extended) && extended) {
                after->acl = acl;
                after->len = len;
        }
}

static struct acl_file rights_after(struct exposure *x, const struct exposure_change *c) {
        struct txn_node node = c->node;

        if (c->link_to) {
                const struct planned *target = g_hash_table_lookup(x->planned, c->link_to);
                return target ? target->after : present_rights(x->present, c->link_to);
        }
        if (x->rules && node.mode != 0) {
                g_autofree char *joined = g_build_filename(x->top_in_tree, c->path, NULL);
                g_autofree char *path = g_canonicalize_filename(joined, "/");
                (void)rule_shape(x->rules, path, &node); /* else it is judged as it comes */
        }
        struct acl_file after = rights_of(x, &node);
        if (!after.acl && (c->keeps_acl || c->inherits_acl))
                take_implied_acl(x, c, &after);
        if (x->extracts && x->caller != 0) {
                const struct acl_file now = present_rights(x->present, c->path);
                limit_to_caller(x, &now, &after);
        }
        return after;
}

void exposure_add(struct exposure *x, struct exposure_change c) {
        struct planned *p = g_new0(struct planned, 1);
        char *path = g_string_chunk_insert(x->bytes, c.path);

        p->after = p->original = rights_after(x, &c);
        if (c.original)
                p->original = rights_of(x, c.original);
        p->brings_content = c.brings_content && S_ISREG(p->after.mode);
        p->present_path = path;
        if (c.present_path)
                p->present_path = g_string_chunk_insert(x->bytes, c.present_path);
        p->source = g_string_chunk_insert_const(x->bytes, c.source ?: "");
        g_hash_table_replace(x->planned, path, p);
}

void exposure_add_any_file(struct exposure *x) {
        exposure_add(x, (struct exposure_change){.path = EXPOSURE_ANY_FILE,
                                                 .node.mode = S_IFREG | 0644,
                                                 .brings_content = true});
}

void exposure_add_present(struct exposure *x, const char *path, const struct txn_node *node) {
        if (!S_ISDIR(node->mode)) /* else its default ACL is needed too */
                present_learn(x->present, path, rights_of(x, node));
}

void exposure_add_origin(struct exposure *x, const char *source, const char *directory,
                         const struct txn_node *node) {
        const struct acl_file rights = rights_of(x, node);

        g_hash_table_replace(x->origins, g_strconcat(source ?: "", directory, NULL),
                             g_memdup2(&rights, sizeof(rights)));
}

/* --- judging one path */

static size_t groups_of(void *exposure, uint32_t uid, uint32_t ret[GAIN_GROUPS_MAX]) {
        struct exposure *x = exposure;
        GArray *groups = g_hash_table_lookup(x->accounts, GUINT_TO_POINTER(uid));

        if (!groups) {
                const struct passwd *user = getpwuid(uid);
                int n = 0;
                if (user) {
                        n = GAIN_GROUPS_MAX;
                        (void)getgrouplist(user->pw_name, user->pw_gid, ret,
                                           &n); /* as many as fit */
                }
                groups = g_array_new(FALSE, FALSE, sizeof(uint32_t));
                g_array_append_vals(groups, ret, MIN_OF((guint)n, GAIN_GROUPS_MAX));
                g_hash_table_insert(x->accounts, GUINT_TO_POINTER(uid), groups);
        }
        for (guint i = 0; i < groups->len; i++)
                ret[i] = g_array_index(groups, uint32_t, i);
        return groups->len;
}

/* The present rights, with that part of the change made which needs no consent. */
static struct acl_file rights_before(struct exposure *x, const char *path) {
        const struct planned *p = g_hash_table_lookup(x->planned, path);
        struct acl_file now = present_rights(x->present, path);

        if (!p || (p->after.mode & S_IFMT) != (now.mode & S_IFMT))
                return now;
        if (x->extracts && inode_is_unfinished(now.mode))
                return p->after;
        if (x->options.named & TXN_SET_UID)
                now.uid = p->after.uid;
        if (x->options.named & TXN_SET_GID)
                now.gid = p->after.gid;
        return now;
}

static GArray *new_chain(struct exposure *x) {
        const GArray *above = present_above(x->present);
        GArray *chain = g_array_new(FALSE, FALSE, sizeof(struct acl_file));

        return g_array_append_vals(chain, above->data, above->len);
}

static void add_directory(GArray *chain, struct acl_file rights) {
        if (S_ISDIR(rights.mode))
                g_array_append_val(chain, rights);
}

static struct gain_view view_of(const GArray *chain, struct acl_file self) {
        return (struct gain_view){(const void *)chain->data, chain->len, self};
}

static bool is_free_to_take(struct exposure *x, const char *path, const struct acl_file *now) {
        return x->extracts && S_ISDIR(now->mode) && (!path[1] || now->mode & S_IXOTH) &&
               present_is_empty(x->present, path);
}

/* Fills in `ret` if there is a gain. A directory that is as it was at the origin admits the same
 * people in both places, and so is left out there. */
static bool judge(struct exposure *x, const char *path, bool origin_entitles,
                  struct gain_report *ret) {
        const struct planned *p = g_hash_table_lookup(x->planned, path);
        g_autoptr(GPtrArray) above = path_directories_above(path);
        g_autoptr(GPtrArray) above_now = path_directories_above(p->present_path);
        g_autoptr(GArray) before = new_chain(x), after = new_chain(x);
        g_autoptr(GArray) origin = g_array_new(FALSE, FALSE, sizeof(struct acl_file));
        g_autoptr(GPtrArray) origin_paths = g_ptr_array_new();

        for (guint i = 0; i < above_now->len; i++)
                add_directory(before, rights_before(x, above_now->pdata[i]));
        for (guint i = 0; i < above->len; i++) {
                g_autofree char *key = g_strconcat(p->source, above->pdata[i], NULL);
                const struct planned *directory = g_hash_table_lookup(x->planned, above->pdata[i]);
                const struct acl_file *then = g_hash_table_lookup(x->origins, key);
                struct acl_file will = present_rights(x->present, above->pdata[i]);
                if (directory)
                        will = directory->after;
                add_directory(after, will);
                if (then && S_ISDIR(then->mode) && !gain_same_rights(then, &will)) {
                        add_directory(origin, *then);
                        g_ptr_array_add(origin_paths, above->pdata[i]);
                }
        }
        const struct gain_case c = {.before = view_of(before, rights_before(x, p->present_path)),
                                    .after = view_of(after, p->after),
                                    .origin = view_of(origin, p->original),
                                    .brings_content = p->brings_content,
                                    .origin_entitles = origin_entitles,
                                    .caller = x->caller,
                                    .root_group_is_empty = x->root_group_is_empty,
                                    .groups_of = groups_of,
                                    .ctx = x};
        const struct gain gain = gain_find(&c);
        if (gain.kind == GAIN_NONE || is_free_to_take(x, path, &c.before.self))
                return false;
        *ret = (struct gain_report){.gain = gain,
                                    .path = path,
                                    .before = present_rights(x->present, p->present_path),
                                    .after = p->after};
        if (gain.by_origin)
                ret->barrier =
                        g_string_chunk_insert_const(x->bytes, origin_paths->pdata[gain.barrier]);
        return true;
}

bool exposure_opens(struct exposure *x, const char *path) {
        return judge(x, path, x->options.origin_entitles, &(struct gain_report){0});
}

bool exposure_widens(struct exposure *x, const char *path) {
        return judge(x, path, false, &(struct gain_report){0});
}

/* --- asking */

static int by_path(const void *a, const void *b) {
        return txn_path_cmp(a, b);
}

int exposure_ask(struct exposure *x) {
        const struct exposure_options *o = &x->options;
        const char *unread = NULL;
        size_t count = 0;

        if (arg_given(&x->cli->args, "--expose"))
                return 0;
        g_autoptr(GList) paths = g_list_sort(g_hash_table_get_keys(x->planned), by_path);
        for (const GList *path = paths; path; path = path->next) {
                struct gain_report report;
                if (!judge(x, path->data, o->origin_entitles, &report) || ++count > PATHS_SHOWN)
                        continue;
                g_autofree char *text = gain_text(&report, o->shown_top, o->origin);
                (void)cli_fail(x->cli, 0, "%s", text);
        }
        const errint_t r = present_error(x->present, &unread);
        if (r < 0) {
                g_autofree char *whole = g_build_filename(o->shown_top, unread, NULL);
                g_autofree char *why = g_strdup_printf(
                        "cannot read its permissions: %s; nothing was changed", strerror(-r));
                return submit_fail_path(x->cli, CTL_FAILED, whole, why);
        }
        if (count == 0)
                return 0;
        return consent_ask(x->cli, (struct consent){.option = "--expose", .dry_run = o->dry_run},
                           "this would expose %s; %s", counted(count, "path", "paths").text,
                           o->remedy);
}
