/* target_take.c: the part of target.h that reads the tree: which files a target gets, and with
 * which modes and owners. Root reads here what any user may have written, so this file decides what
 * such a user can obtain. docs/reference/targets.md gives the rules. */
#include "rollout/target.h"

#include "rollout/paths.h"
#include "rollout/target_disk.h"
#include "rollout/target_memory.h"
#include "target_acl.h"
#include "target_contents.h"
#include "target_local.h"

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#define LINKS_MAX 8U      /* followed within each other */
#define FILES_MAX 200000U /* links to directories can multiply them */
#define SEVERAL   ((uid_t) - 1)

struct take {
        const char *mountpoint;
        const struct recall *recall;
        GTree *files, *installed; /* NULL for a walk that reads no contents */
        GTree *left;              /* see target_left_directories */
        const char *contents;     /* the directory of target_contents.h */
        GPtrArray *linked;
        char *top; /* the path, resolved */
        bool merges, has_owner, has_files, is_first;
        uid_t uid;
        gid_t gid;
        size_t count;
        uint64_t bytes;
};

/* How an entry was reached. */
struct take_way {
        struct take *take;
        const struct take_way *up; /* that of its directory */
        struct txn_node node;
        uid_t user;      /* who has made a link on the way, unless root has; or SEVERAL */
        uint32_t closed; /* permissions that a directory behind a link withholds */
        gid_t group;     /* if S_IRWXO is closed, only this group is admitted */
        unsigned links;
        bool per_node;
};

static bool is_trusted(uid_t uid) {
        return uid == 0 || uid == geteuid();
}

static bool has_acl(const struct txn_node *n) {
        return acl_is_present(n, NULL);
}

static bool is_member(uid_t uid, gid_t gid) {
        const struct passwd *user = getpwuid(uid);
        const struct group *group = getgrgid(gid);

        return user &&
               (user->pw_gid == gid ||
                (group && g_strv_contains((const char *const *)group->gr_mem, user->pw_name)));
}

/* Whether the user is sure to have the permissions, which are given as those of others. */
static bool permits(const struct txn_node *n, uid_t user, uint32_t bits) {
        if (is_trusted(user) || n->uid == user)
                return true;
        return !has_acl(n) && (n->mode >> 3 & bits) == bits &&
               ((n->mode & bits) == bits || is_member(user, n->gid));
}

/* Whether this user or group can have moved somebody else's entry there. With SEVERAL: whether
 * anybody but root can have put it there. */
static bool may_have_placed(const struct take_way *entry, uid_t uid, gid_t gid) {
        for (const struct take_way *w = entry->up; w; w = w->up) {
                const struct txn_node *d = &w->node;
                const bool is_owner = uid == SEVERAL || (d->uid != entry->node.uid &&
                                                         (uid == d->uid || is_member(d->uid, gid)));
                if (d->mode & S_IWOTH || (is_owner && !is_trusted(d->uid)))
                        return true;
                if (d->mode & S_IWGRP &&
                    (has_acl(d) || (d->gid != getegid() &&
                                    (uid == SEVERAL || gid == d->gid || is_member(uid, d->gid)))))
                        return true;
        }
        return false;
}

/* --- rights
 *
 * A copy gets each right that the tree changes, and keeps the local ones otherwise. The exception
 * is a directory that keeps users from local files: it only loses rights, unless nobody but root
 * can have made the change. */

struct take_copy {
        const char *path;
        const struct target_file *old, *parent; /* as installed, and as wanted; or NULL */
        struct statx local;
        bool is_first; /* nothing is installed at its target, so the tree has changed nothing */
        bool withheld; /* the exception applies */
};

static bool rights_changed(const struct take_copy *c, const struct txn_node *n) {
        const struct target_file *old = c->old;

        return !old || old->source_mode != n->mode || !acl_equal(&old->node, n) ||
               (!old->named_owner && (old->source_uid != n->uid || old->source_gid != n->gid));
}

/* A directory that is new in the tree says nothing about the local one of that name. Its owner in
 * the tree can change its mode, which counts only if the local one is that user's too. */
static bool is_withheld(const struct take_way *w, const struct take_copy *c,
                        const struct txn_node *n) {
        if (!S_ISDIR(n->mode) || !S_ISDIR(c->local.stx_mode) || c->local.stx_mode & S_IXOTH ||
            !rights_changed(c, n))
                return false;
        const bool by_root = !w->user && !may_have_placed(w, SEVERAL, 0);
        const bool given_away = !is_trusted(n->uid) && c->local.stx_uid != n->uid;
        if (!c->old)
                return !by_root || local_has_own(w->take->installed, c->path, given_away);
        if (by_root && (!given_away || c->old->source_uid != n->uid))
                return false;
        return local_has_own(w->take->installed, c->path, given_away);
}

/* Whoever may write in the local directory becomes a file's owner by replacing it. That does not
 * count, except for the private files of the directory's owner, which is usually the service. */
static bool is_self_appointed(const struct take_copy *c) {
        g_autofree char *directory = g_path_get_dirname(c->path);
        const struct statx *local = &c->local;

        if (!c->parent || S_ISDIR(local->stx_mode) || is_trusted(local->stx_uid) ||
            (local->stx_uid == c->parent->node.uid && !(local->stx_mode & S_IROTH)))
                return false;
        const struct statx parent = disk_stat(directory);
        return !is_trusted(parent.stx_uid) || parent.stx_mode & (S_IWGRP | S_IWOTH);
}

/* Taking a permission away changes an id too, or a local owner would keep it. A system account
 * stays, since the service may read through it. A record of version 1 lacks the tree's ids. */
static bool takes_id(uint32_t local, uint32_t was, uint32_t now, bool revokes) {
        if (was == TARGET_NO_ID)
                return local != now && revokes;
        return local != now && (was != now || (revokes && (local == 0 || local > SYSTEM_ID_MAX)));
}

/* The local ids, apart from those that were changed in the tree. */
static struct statx follow_tree(const struct take_copy *c, const struct txn_node *n) {
        const struct target_file *old = c->old;
        struct statx ids = c->local;

        if (c->is_first || (old ? old->named_owner : c->withheld))
                return ids;
        if (is_self_appointed(c) || (!old && S_ISDIR(n->mode))) {
                ids.stx_uid = old ? old->node.uid : n->uid;
                ids.stx_gid = old ? old->node.gid : n->gid;
        }
        if (!old)
                return ids;
        const bool revokes = old->source_mode & ~n->mode & (S_IRWXG | S_IRWXO) ||
                             (has_acl(&old->node) && !acl_equal(&old->node, n));
        if (takes_id(ids.stx_uid, old->source_uid, n->uid, revokes))
                ids.stx_uid = c->withheld ? geteuid() : n->uid;
        if (takes_id(ids.stx_gid, old->source_gid, n->gid, revokes))
                ids.stx_gid = c->withheld ? getegid() : n->gid;
        return ids;
}

/* Sets the mode and `has_acl` for a directory that exists. */
static void update_directory(const struct take_copy *c, struct target_file *f) {
        struct txn_node *n = &f->node;
        const bool new_acl = c->old ? !acl_equal(&c->old->node, n) : has_acl(n);
        const bool changed = new_acl || (c->old ? c->old->source_mode != n->mode : !c->is_first);
        DISK_STATE(local);

        f->has_acl = new_acl && !c->withheld;
        if (changed && !c->withheld)
                return;
        if (new_acl && (disk_describe(c->path, &local, NULL) < 0 || !acl_equal(&local.node, n)))
                n->mode = acl_mode_without(n) & ~(uint32_t)S_IRWXG;
        n->mode = c->local.stx_mode & (n->mode | ~(changed ? 0077U : 0055U));
}

static void choose_owner(const struct take_way *w, const struct statx *local, struct txn_node *n) {
        const bool replaces = (local->stx_mode & S_IFMT) == (n->mode & S_IFMT);
        const bool keeps_directory = replaces && S_ISDIR(n->mode);
        /* Making a directory of the same name must not open a private local one. */
        const bool sets = w->take->has_owner && !(keeps_directory && !(local->stx_mode & S_IXOTH) &&
                                                  may_have_placed(w, SEVERAL, 0));
        const uid_t uid = sets ? w->take->uid : replaces ? local->stx_uid : n->uid;
        const gid_t gid = sets ? w->take->gid : replaces ? local->stx_gid : n->gid;
        const uint32_t needed = S_ISDIR(n->mode) ? S_IXOTH : S_IROTH;
        const bool new_reader = !permits(n, uid, needed) ||
                                (gid != n->gid && gid != getegid() && n->mode & needed << 3);

        /* Renaming an unreadable file over one's own must not make it one's own. */
        if (n->mode & needed || !new_reader || !may_have_placed(w, uid, gid)) {
                n->uid = uid;
                n->gid = gid;
        } else if (keeps_directory) {
                n->uid = geteuid();
                n->gid = getegid();
        }
}

/* The entry's rights as a copy can have them. `acl` holds the result's xattrs. */
static struct txn_node rights_in_tree(const struct take_way *w, struct enc *acl) {
        struct txn_node n = w->node;

        if (w->closed || !acl_decides_reading(&n)) {
                n.mode = acl_mode_without(&n);
        } else {
                acl_append(&n, acl);
                (void)acl_is_present(&n, S_ISDIR(n.mode) ? NULL : &n.mode);
        }
        n.xattrs = acl->data;
        n.xattrs_len = acl->len;
        if (S_ISLNK(n.mode))
                return n;
        n.mode &= ~(w->closed | S_ISUID | (S_ISDIR(n.mode) ? 0 : S_ISGID));
        if (w->closed && n.gid != w->group)
                n.mode &= ~(uint32_t)S_IRWXG | (n.mode & S_IRWXO) << 3;
        return n;
}

static void add(const struct take_way *w, const char *source, const char *path,
                const struct target_digest *digest) {
        struct take *t = w->take;
        g_autofree char *in_tree = g_strdup(resolve_below(t->mountpoint, source));
        g_autofree char *directory = g_path_get_dirname(path);
        const struct statx local = disk_stat(path);
        struct take_copy c = {.path = path,
                              .old = g_tree_lookup(t->installed, path),
                              .parent = g_tree_lookup(t->files, directory),
                              .local = local,
                              .is_first = t->is_first};
        CLEANUP(enc_done) struct enc acl;

        if (!c.old && !c.is_first && S_ISDIR(w->node.mode))
                c.old = g_tree_lookup(t->left, path);
        enc_init(&acl, OP_HEAD_MAX);
        struct txn_node n = rights_in_tree(w, &acl);
        c.withheld = is_withheld(w, &c, &n);
        if (!S_ISLNK(n.mode)) {
                const struct statx kept = t->has_owner ? local : follow_tree(&c, &n);
                choose_owner(w, &kept, &n);
        }
        struct target_file f = {.path = (char *)(uintptr_t)path,
                                .node = n,
                                .digest = *digest,
                                .has_acl = has_acl(&n),
                                .source = in_tree,
                                .source_mode = n.mode,
                                .source_uid = t->has_owner ? n.uid : w->node.uid,
                                .source_gid = t->has_owner ? n.gid : w->node.gid,
                                .named_owner = t->has_owner,
                                .merges = t->merges};
        if (S_ISDIR(n.mode) && S_ISDIR(local.stx_mode))
                update_directory(&c, &f);
        (void)target_files_put(t->files, &f);
        t->has_files |= !S_ISDIR(n.mode) && (w->up || target_file_has_bytes(&f) || !local.stx_size);
}

static bool is_stored(const struct take *t, const struct target_file *old,
                      const struct target_digest *digest) {
        return old && target_digest_equal(digest, &old->digest) &&
               contents_have(t->contents, digest);
}

/* The content stays in memory only if the installed file's stored one cannot serve. */
static errint_t read_item(const struct take *t, const struct recalled *known, const char *source,
                          const char *path, struct mounted_state *ret,
                          struct target_digest *ret_digest) {
        const struct target_file *old = g_tree_lookup(t->installed, path);

        if (known && (target_digest_equal(&known->digest, &(struct target_digest){}) ||
                      is_stored(t, old, &known->digest))) {
                ret->node = known->node;
                ret->node.xattrs = g_memdup2(known->node.xattrs, known->node.xattrs_len);
                *ret_digest = known->digest;
                return 0;
        }
        if (!known && old && target_file_has_bytes(old)) {
                const errint_t r = disk_describe(source, ret, ret_digest);
                if (r < 0 || is_stored(t, old, ret_digest))
                        return r;
                mounted_state_done(ret);
        }
        const errint_t r = disk_read(source, ret);
        *ret_digest = target_digest_of(ret->node.content);
        return r;
}

static errint_t list_names(const struct recalled *known, const char *source, GPtrArray **ret) {
        if (!known || !known->entries)
                return disk_list(source, ret);
        *ret = g_ptr_array_new_with_free_func(g_free);
        for (guint i = 0; i < known->entries->len; i++)
                g_ptr_array_add(*ret,
                                g_strdup(((struct mounted_entry *)known->entries->pdata[i])->name));
        return 0;
}

/* --- links */

static void watch(struct take *t, const char *path) {
        const char *in_tree = resolve_below(t->mountpoint, path);

        if (in_tree && txn_path_check(in_tree) == 0 && t->top && !resolve_below(t->top, path))
                g_ptr_array_add(t->linked, g_strdup(in_tree));
}

static void pass_link(void *way, const char *link, const char *rest) {
        struct take_way *w = way;
        const char *in_tree = resolve_below(w->take->mountpoint, link);
        const uid_t uid = disk_stat(link).stx_uid;

        (void)rest;
        watch(w->take, link);
        if (g_strcmp0(in_tree, "/.coterie/local") == 0)
                w->per_node = true;
        else if (in_tree && !is_trusted(uid))
                w->user = !w->user || w->user == uid ? uid : SEVERAL;
}

/* A copy lacks the directories that protect the original, so it takes over their restrictions. */
static errint_t pass_directories(struct take_way *w, const char *link, const char *end) {
        g_autofree char *at = g_path_get_dirname(end);

        for (; path_is_below(at, w->take->mountpoint) && !resolve_below(at, link);
             *strrchr(at, '/') = '\0') {
                DISK_STATE(d);
                errint_t r = disk_read(at, &d);
                if (r < 0 || !permits(&d.node, w->user, S_IXOTH))
                        return r ?: -EACCES;
                if (d.node.mode & S_IXOTH || (!w->up && !w->user))
                        continue;
                if (!(d.node.mode & S_IXGRP) || has_acl(&d.node) ||
                    (w->closed && w->group != d.node.gid))
                        w->closed |= S_IRWXG;
                w->closed |= S_IRWXO;
                w->group = d.node.gid;
        }
        return 0;
}

/* Where a link of the tree leads if that is to be installed in its place; else NULL. */
static char *follow(struct take_way *w, const char *link) {
        const struct resolve_options options = {.missing = true, .on_symlink = pass_link, .ctx = w};
        g_autofree char *text = g_file_read_link(link, NULL);
        const char *mountpoint = w->take->mountpoint;
        cleanup_free char *end = NULL;
        char why[RESOLVE_WHY];

        w->per_node = false;
        if (!text ||
            (text[0] == '/' && !resolve_below(mountpoint, text) &&
             !strstr(text, "/.coterie/local")) ||
            resolve_path(link, options, &end, why) < 0)
                return NULL;
        const char *in_tree = resolve_below(mountpoint, end);
        if (w->per_node && !in_tree) { /* this node's own entry is a link out of the tree */
                g_autofree char *directory = g_path_get_dirname(link);
                g_autofree char *next =
                        text[0] == '/' ? g_strdup(text) : g_build_filename(directory, text, NULL);
                g_clear_pointer(&end, free);
                if (resolve_path(next, (struct resolve_options){.keep_last = true}, &end, why) == 0)
                        in_tree = resolve_below(mountpoint, end);
        }
        if (!in_tree || txn_path_check(in_tree) < 0)
                return NULL;
        if (!w->per_node && w->links == 0 && text[0] != '/' && resolve_below(w->take->top, end))
                return NULL;
        return steal_pointer(&end);
}

static char *refuse_link(const char *path) {
        return disk_refusal(path,
                            "a symlink leads to a file that the symlink's owner may not read; "
                            "remove it from the tree, or make it as root");
}

/* NOLINTNEXTLINE(misc-no-recursion): bounded by the length of a path and LINKS_MAX */
static char *visit(struct take_way w, const char *source, const char *path) {
        struct take *t = w.take;
        struct take_way behind = w;
        g_autoptr(GPtrArray) names = NULL;
        const struct statx st = disk_stat(source);
        const struct recalled *known = recall_find(t->recall, &st);
        const mode_t mode = st.stx_mode;
        struct target_digest digest = {0};
        cleanup_free char *end = S_ISLNK(mode) ? follow(&behind, source) : NULL;
        DISK_STATE(item);

        t->bytes += S_ISREG(mode) ? st.stx_size : 0;
        if (++t->count > FILES_MAX || t->bytes > TARGET_BYTES_MAX / 2)
                return disk_refusal(t->top, "a target holds at most 200000 files and 512 MiB");
        if (end && (++behind.links > LINKS_MAX || resolve_below(end, source)))
                return disk_problem(source, -ELOOP);
        if (end && disk_stat(end).stx_mode && pass_directories(&behind, source, end) < 0)
                return refuse_link(path);
        if (end)
                watch(t, end);
        if (end && (behind.per_node || disk_stat(end).stx_mode))
                return visit(behind, end, path);
        errint_t r = txn_path_check(path)
                             ?: t->files ? read_item(t, known, source, path, &item, &digest)
                                         : 0;
        w.node = item.node;
        if (r == 0 && w.node.mode && !permits(&w.node, w.user, S_ISDIR(w.node.mode) ? 5 : 4))
                return refuse_link(path);
        if (S_ISREG(w.node.mode) || S_ISDIR(w.node.mode) || (S_ISLNK(w.node.mode) && w.up))
                add(&w, source, path, &digest);
        if (r == 0 && S_ISDIR(t->files ? w.node.mode : mode))
                r = list_names(known, source, &names);
        char *problem = disk_problem(source, r);
        for (guint i = 0; !problem && names && i < names->len; i++) {
                const char *name = names->pdata[i];
                g_autofree char *from = g_build_filename(source, name, NULL);
                g_autofree char *to = g_build_filename(path, name, NULL);
                struct take_way below = w;
                below.up = &w;
                if (!paths_ignore(name) && strcmp(name, ".coterie") != 0 &&
                    !g_str_has_prefix(name, DISK_WORK))
                        problem = visit(below, from, to);
        }
        return problem;
}

static char *visit_path(struct take *t, const char *path, const char *target) {
        struct take_way w = {.take = t};
        const struct resolve_options options = {
                .missing = true, .on_symlink = pass_link, .ctx = &w};
        cleanup_free char *top = NULL;
        char why[RESOLVE_WHY];

        if (resolve_path(path, options, &top, why) < 0)
                return disk_refusal(path, why);
        if (!resolve_below(t->mountpoint, top))
                return disk_refusal(path, "it is outside the tree");
        if (pass_directories(&w, path, top) < 0)
                return refuse_link(path);
        t->top = top;
        char *problem = visit(w, top, target);
        t->top = NULL;
        return problem;
}

GPtrArray *target_linked_paths(const struct definition *d, const char *mountpoint,
                               const struct recall *recall) {
        struct take t = {.mountpoint = mountpoint,
                         .recall = recall,
                         .linked = g_ptr_array_new_with_free_func(g_free)};

        for (size_t i = 0; i < d->n_targets; i++) /* target_take reports a problem */
                g_free(visit_path(&t, d->targets[i].path, d->targets[i].local));
        return t.linked;
}

/* --- the definition */

static void distrust_link(void *found, const char *link, const char *rest) {
        (void)rest;
        *(bool *)found |= geteuid() == 0 && disk_stat(link).stx_uid != 0;
}

/* A symlink into the tree is replaced, and root's other symlinks are followed. */
static char *locate(const char *target, const char *mountpoint, char **ret) {
        bool foreign = false;
        struct resolve_options o = {.missing = true, .on_symlink = distrust_link, .ctx = &foreign};
        char why[RESOLVE_WHY];
        errint_t r = resolve_path(target, o, ret, why);

        if (r == 0 && (foreign || resolve_below(mountpoint, *ret))) {
                g_clear_pointer(ret, free);
                foreign = false;
                o.keep_last = true;
                r = resolve_path(target, o, ret, why);
        }
        if (r < 0 || foreign)
                return disk_refusal(
                        target,
                        r < 0 ? why
                              : "another user's symlink is on the way to the target; remove it");
        g_autofree char *state = target_state_directory("");
        cleanup_free char *definitions = realpath(definitions_directory(), NULL);
        const char *const reserved[] = {mountpoint, state, definitions ?: state};
        for (size_t i = 0; i < ARRAY_LEN(reserved); i++)
                if (resolve_below(reserved[i], *ret) || path_is_below(reserved[i], *ret))
                        return disk_refusal(
                                target,
                                "a target cannot overlap the tree, the services' definitions "
                                "or their records; choose another");
        return NULL;
}

static char *find_owner(struct take *t, const struct definition_target *target) {
        const struct passwd *user = getpwnam(target->user);
        const struct group *group = getgrnam(target->group);

        if (!user || !group)
                return disk_refusal(
                        user ? target->group : target->user,
                        "this node has no such user or group; create it, or correct `owner`");
        t->has_owner = true;
        t->uid = user->pw_uid;
        t->gid = group->gr_gid;
        return NULL;
}

char *target_obstacle(const struct definition *d, const char *mountpoint) {
        char *problem = NULL;

        for (const struct definition_target *t = d->targets;
             !problem && t < d->targets + d->n_targets; t++) {
                cleanup_free char *root = NULL;
                problem = t->user ? find_owner(&(struct take){0}, t) : NULL;
                problem = problem ?: locate(t->local, mountpoint, &root);
        }
        return problem;
}

static char *take_target(struct take t, const struct definition_target *target, bool lenient,
                         GTree *all) {
        g_autoptr(GTree) files = target_files_new();
        cleanup_free char *root = NULL;
        char *problem = target->user ? find_owner(&t, target) : NULL;

        t.files = files;
        t.merges = target->merges;
        problem = problem ?: locate(target->local, t.mountpoint, &root);
        t.is_first = !problem && !g_tree_lookup(t.installed, root);
        problem = problem ?: visit_path(&t, target->path, root);
        if (problem)
                return problem;
        /* The tree's root exists even if there is no tree, or a new one. */
        const struct target_file *top = g_tree_lookup(files, root);
        const bool is_there = t.has_files || (t.merges && top && strcmp(top->source, "/") != 0);
        if (!is_there && lenient)
                return NULL;
        if (!is_there)
                return disk_refusal(target->path,
                                    "it is missing or empty, so the target stays as it is; put "
                                    "the files there");
        const mode_t mode = disk_stat(root).stx_mode;
        if (mode && !S_ISLNK(mode) && (mode & S_IFMT) != (top->node.mode & S_IFMT))
                return disk_refusal(
                        root, "a path and its target must both be directories, or both be files");
        FOR_FILES (f, files)
                (void)target_files_put(all, f);
        return NULL;
}

static char *check_limits(struct take t, const struct definition *d) {
        uint64_t total = 0;
        char *problem = NULL;

        for (size_t i = 0; !problem && i < d->n_targets; i++) {
                t.bytes = t.count = 0;
                problem = visit_path(&t, d->targets[i].path, d->targets[i].local);
                if (!problem && (total += t.bytes) > TARGET_BYTES_MAX)
                        problem = disk_refusal(d->targets[i].path,
                                               "the targets of a service hold at most 1 GiB");
        }
        return problem;
}

static bool is_same_mount(struct statx a, struct statx b) {
        return a.stx_ino == b.stx_ino && a.stx_dev_major == b.stx_dev_major &&
               a.stx_dev_minor == b.stx_dev_minor;
}

char *target_take(const struct definition *d, const char *mountpoint, const struct recall *recall,
                  bool lenient, GTree **ret) {
        g_autoptr(GTree) files = target_files_new(), installed = target_installed(d->name);
        g_autoptr(GTree) left = target_left_directories(d->name);
        g_autoptr(GPtrArray) linked = g_ptr_array_new_with_free_func(g_free);
        g_autofree char *contents = contents_directory(d->name);
        const struct take t = {.mountpoint = mountpoint,
                               .recall = recall,
                               .installed = installed,
                               .left = left,
                               .contents = contents,
                               .linked = linked};
        const struct statx mount = disk_stat(mountpoint);
        char *problem = check_limits(t, d);

        for (size_t i = 0; !problem && i < d->n_targets; i++)
                problem = take_target(t, &d->targets[i], lenient, files);
        if (!problem && d->n_targets > 0 && !is_same_mount(mount, disk_stat(mountpoint)))
                problem = disk_refusal(mountpoint, "the tree was unmounted while it was read");
        if (!problem)
                *ret = g_steal_pointer(&files);
        return problem;
}
