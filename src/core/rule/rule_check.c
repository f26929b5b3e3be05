/* rule_check.c: see rule_check.h. */
#include "rule_check.h"

#include "history/tree_versions.h"
#include "rule_apply.h"

#include <stdio.h>

/* A name that will be subject to a unique line. */
struct unique_name {
        unsigned line;
        struct op_name name;
        const struct entry *entry; /* its present name, or NULL */
        size_t tag;
};

struct fix {
        struct inode *inode;
        struct rule_attrs attrs;
        bool drops_acls;
};

struct rule_check rule_check_begin(struct apply *a) {
        return (struct rule_check){.apply = a, .set = a->t->rules};
}

void rule_check_done(struct rule_check *c) {
        g_clear_pointer(&c->fixes, g_array_unref);
        g_clear_pointer(&c->unique_names, g_array_unref);
        g_clear_pointer(&c->leaving, g_hash_table_unref);
}

static void append(GArray **array, const void *item, unsigned size) {
        if (!*array)
                *array = g_array_new(false, false, size);
        g_array_append_vals(*array, item, 1);
}

static void refuse(struct rule_check *c, errint_t error) {
        if (c->error == 0)
                c->error = c->whole_tree ? -EUCLEAN : error;
}

static void entry_path(const struct tree *t, const struct entry *e, char path[LIMIT_PATH]) {
        path[0] = '\0';
        if (e && e->parent->names &&
            tree_path(t, e->parent->ino, path, LIMIT_PATH - LIMIT_NAME - 1) < 0)
                (void)snprintf(path, LIMIT_PATH, "...");
        size_t len = strlen(path);
        (void)snprintf(path + len, LIMIT_PATH - len, "/%.*s", e ? e->len : 0, e ? e->name : "");
}

static void report(struct rule_check *c, const struct entry *e, const char *problem, bool fixable) {
        char path[LIMIT_PATH];

        if (!c->report)
                return;
        entry_path(c->apply->t, e, path);
        c->report(c->report_ctx, path, problem, fixable);
}

static void add_unique_name(struct rule_check *c, const struct rule_place *p, uint32_t mode,
                            struct unique_name what) {
        for (what.line = 0; what.line < c->set->n_lines; what.line++)
                if (place_is_unique(c->set, p, what.line, mode))
                        append(&c->unique_names, &what, sizeof(what));
}

static bool has_forbidden_acl(const struct rule_place *p, uint32_t mode, const struct xattrs *x) {
        return place_forbids_acls(p, mode) && xattrs_have(x, XATTRS_ACL);
}

/* ACLs do not count where they are dropped anyway. */
static bool has_forbidden_xattr(const struct rule_place *p, uint32_t mode, const struct xattrs *x) {
        return p->plain &&
               xattrs_have(x, XATTRS_OTHER | (place_forbids_acls(p, mode) ? 0 : XATTRS_ACL));
}

/* --- new names */

void rule_check_remove(struct rule_check *c, const struct entry *e) {
        if (!c->set || !e)
                return;
        if (!c->leaving)
                c->leaving = g_hash_table_new(g_direct_hash, g_direct_equal);
        (void)g_hash_table_add(c->leaving, (void *)e);
}

void rule_check_name(struct rule_check *c, const struct rule_place *p, struct op_name name,
                     uint32_t mode, size_t tag) {
        if (c->set)
                add_unique_name(c, p, mode, (struct unique_name){.name = name, .tag = tag});
}

void rule_check_create(struct rule_check *c, const struct rule_place *p, struct op_name name,
                       struct rule_attrs *attrs, struct xattrs **xattrs) {
        if (!c->set)
                return;
        if (place_forbids_type(p, attrs->mode))
                refuse(c, -EPERM);
        if (has_forbidden_xattr(p, attrs->mode, *xattrs))
                refuse(c, -EXDEV);
        *attrs = place_force(p, *attrs);
        if (place_forbids_acls(p, attrs->mode))
                xattrs_remove(xattrs, XATTRS_ACL);
        if (place_is_lock(p, attrs->mode) && lock_stamp(c->apply, xattrs) < 0)
                refuse(c, apply_fatal(c->apply, -ENOMEM));
        rule_check_name(c, p, name, attrs->mode, 0);
}

void rule_check_link(struct rule_check *c, const struct rule_place *p, struct op_name name,
                     struct rule_attrs attrs, const struct xattrs *xattrs) {
        if (!c->set)
                return;
        if (p->plain)
                refuse(c, -EPERM);
        if (!rule_attrs_equal(place_force(p, attrs), attrs) ||
            has_forbidden_acl(p, attrs.mode, xattrs))
                refuse(c, -EXDEV);
        rule_check_name(c, p, name, attrs.mode, 0);
}

/* --- existing inodes in new places */

static const char *plain_problem(const struct rule_place *p, const struct inode *in) {
        if (!p->plain)
                return NULL;
        if (place_forbids_type(p, in->mode))
                return S_ISLNK(in->mode) ? "is a symbolic link" : "is a special file";
        if (!inode_is_dir(in) && in->nlink > 1)
                return RULE_HARD_LINKS;
        return has_forbidden_xattr(p, in->mode, in->xattrs) ? "has extended attributes" : NULL;
}

static void report_attrs(struct rule_check *c, const struct entry *e, const struct fix *f,
                         bool linked) {
        const struct inode *in = f->inode;
        char problem[160];

        (void)snprintf(problem, sizeof(problem), "is %u:%u %04o%s, must be %u:%u %04o%s", in->uid,
                       in->gid, in->mode & 07777u, f->drops_acls ? " with an ACL" : "",
                       f->attrs.uid, f->attrs.gid, f->attrs.mode & 07777u,
                       linked ? ", and " RULE_HARD_LINKS : "");
        report(c, e, problem, !linked);
}

/* A move changes owner and mode only where the caller could have copied the file instead. A file
 * with several names is left alone, because its other names may have other rules. */
static void force_attrs(struct rule_check *c, const struct rule_place *p, const struct entry *e,
                        struct inode *in) {
        struct fix f = {.inode = in,
                        .attrs = place_force(p, rule_attrs_of(in)),
                        .drops_acls = has_forbidden_acl(p, in->mode, in->xattrs)};
        uint32_t caller = c->apply->op->caller.uid;
        bool linked = !inode_is_dir(in) && in->nlink > 1;

        if (rule_attrs_equal(f.attrs, rule_attrs_of(in)) && !f.drops_acls)
                return;
        if (linked || !(c->whole_tree ? c->fix : caller == 0 || caller == in->uid)) {
                refuse(c, -EXDEV);
                report_attrs(c, e, &f, linked);
                return;
        }
        append(&c->fixes, &f, sizeof(f));
}

struct visit {
        const struct entry *entry; /* NULL: the root */
        struct inode *inode;
        struct op_name name;
        struct rule_place from, to;
};

static void arrive(struct rule_check *c, const struct visit *v) {
        const char *problem = plain_problem(&v->to, v->inode);
        uint32_t mode = v->inode->mode;

        if (!c->whole_tree && (place_is_lock(&v->from, mode) || place_is_lock(&v->to, mode)))
                refuse(c, -EACCES);
        if (problem) {
                refuse(c, -EXDEV);
                report(c, v->entry, problem, false);
        }
        force_attrs(c, &v->to, v->entry, v->inode);
        add_unique_name(c, &v->to, mode, (struct unique_name){.name = v->name, .entry = v->entry});
}

/* Without recursion: nothing limits the depth of a tree. */
static void walk(struct rule_check *c, const struct visit *top) {
        GArray *dirs = NULL;

        arrive(c, top);
        if (!inode_is_dir(top->inode))
                return;
        append(&dirs, top, sizeof(*top));
        while (dirs->len > 0 && (c->error == 0 || c->report)) {
                struct visit dir = g_array_index(dirs, struct visit, dirs->len - 1);
                const struct ordvec *entries = &dir.inode->dir->entries;
                g_array_set_size(dirs, dirs->len - 1);
                if (!c->whole_tree && places_alike_below(&dir.from, &dir.to))
                        continue;
                for (uint32_t i = entries->head; i < entries->end; i++) {
                        const struct entry *e = ordvec_at(entries, i);
                        if (!e)
                                continue;
                        struct visit v = {.entry = e, .inode = e->child, .name = entry_name(e)};
                        v.to = place_step(c->set, &dir.to, v.name);
                        if (!c->whole_tree)
                                v.from = place_step(c->set, &dir.from, v.name);
                        arrive(c, &v);
                        if (inode_is_dir(v.inode))
                                append(&dirs, &v, sizeof(v));
                }
        }
        g_array_unref(dirs);
}

void rule_check_move(struct rule_check *c, const struct entry *e, const struct rule_place *to,
                     struct op_name name) {
        if (!c->set)
                return;
        rule_check_remove(c, e);
        walk(c, &(struct visit){e, e->child, name, place_of(c->set, e), *to});
}

void rule_check_tree(struct rule_check *c, bool fix) {
        c->whole_tree = true;
        c->fix = fix;
        if (c->set)
                walk(c, &(struct visit){.inode = inode_find(c->apply->t, INO_ROOT),
                                        .to = place_root(c->set)});
}

/* --- unique names */

static int unique_name_cmp(const void *a, const void *b) {
        const struct unique_name *x = a, *y = b;

        if (x->line != y->line)
                return x->line < y->line ? -1 : 1;
        if (x->name.len != y->name.len)
                return x->name.len < y->name.len ? -1 : 1;
        return memcmp(x->name.text, y->name.text, x->name.len);
}

static void check_among_new_names(struct rule_check *c) {
        const struct unique_name *all = &g_array_index(c->unique_names, struct unique_name, 0);

        for (unsigned i = 0; i < c->unique_names->len; i++) {
                if ((i > 0 && unique_name_cmp(&all[i - 1], &all[i]) == 0) ||
                    (i + 1 < c->unique_names->len && unique_name_cmp(&all[i], &all[i + 1]) == 0)) {
                        refuse(c, -ENOTUNIQ);
                        c->refused_tag = all[i].tag;
                        report(c, all[i].entry, "has a name that is not unique", false);
                }
        }
}

static bool stays(GHashTable *leaving, const struct entry *e) {
        return !leaving || !g_hash_table_contains(leaving, e);
}

static void check_against_dir(struct rule_check *c, const struct rule_pattern *p,
                              const struct inode *dir) {
        uint32_t type = c->set->lines[p->line].type;

        for (unsigned i = 0; i < c->unique_names->len; i++) {
                const struct unique_name *w =
                        &g_array_index(c->unique_names, struct unique_name, i);
                if (w->line != p->line)
                        continue;
                const struct entry *e =
                        entry_find(c->apply->t, dir->ino, w->name.text, w->name.len);
                if (e && stays(c->leaving, e) && (type == 0 || type == (e->child->mode & S_IFMT)) &&
                    pattern_match(p->names[p->depth - 1], w->name)) {
                        refuse(c, -ENOTUNIQ);
                        c->refused_tag = w->tag;
                }
        }
}

/* Replaces the directories by their subdirectories that match. */
static GPtrArray *descend(const struct tree *t, GHashTable *leaving, GPtrArray *dirs,
                          struct op_name pattern) {
        GPtrArray *below = g_ptr_array_new();
        bool literal = pattern_is_literal(pattern);

        for (unsigned i = 0; i < dirs->len; i++) {
                const struct inode *dir = dirs->pdata[i];
                const struct ordvec *entries = &dir->dir->entries;
                const struct entry *e =
                        literal ? entry_find(t, dir->ino, pattern.text, pattern.len) : NULL;
                if (e && stays(leaving, e) && inode_is_dir(e->child))
                        g_ptr_array_add(below, e->child);
                for (uint32_t j = entries->head; !literal && j < entries->end; j++) {
                        e = ordvec_at(entries, j);
                        if (e && stays(leaving, e) && inode_is_dir(e->child) &&
                            pattern_match(pattern, entry_name(e)))
                                g_ptr_array_add(below, e->child);
                }
        }
        g_ptr_array_unref(dirs);
        return below;
}

static GPtrArray *covered_dirs(const struct tree *t, GHashTable *leaving,
                               const struct rule_pattern *p) {
        GPtrArray *dirs = g_ptr_array_new();

        g_ptr_array_add(dirs, inode_find(t, INO_ROOT));
        for (unsigned level = 0; level + 1 < p->depth; level++)
                dirs = descend(t, leaving, dirs, p->names[level]);
        return dirs;
}

void rule_each_unique_dir(const struct tree *t, rule_dir_fn fn, void *ctx) {
        for (unsigned i = 0; t->rules && i < t->rules->n_patterns; i++) {
                const struct rule_pattern *p = &t->rules->patterns[i];
                if (t->rules->lines[p->line].kind != RULE_UNIQUE)
                        continue;
                g_autoptr(GPtrArray) dirs = covered_dirs(t, nullptr, p);
                for (unsigned k = 0; k < dirs->len; k++)
                        fn(ctx, ((const struct inode *)dirs->pdata[k])->ino);
        }
}

/* One lookup in each directory that the pattern covers. There is no index to keep in step. */
static void check_against_pattern(struct rule_check *c, const struct rule_pattern *p) {
        GPtrArray *dirs = covered_dirs(c->apply->t, c->leaving, p);

        for (unsigned i = 0; i < dirs->len && c->error == 0; i++)
                check_against_dir(c, p, dirs->pdata[i]);
        g_ptr_array_unref(dirs);
}

static void check_unique_names(struct rule_check *c) {
        bool claimed[RULE_PATTERNS_MAX] = {false};

        g_array_sort(c->unique_names, unique_name_cmp);
        check_among_new_names(c);
        for (unsigned i = 0; i < c->unique_names->len; i++)
                claimed[g_array_index(c->unique_names, struct unique_name, i).line] = true;
        for (unsigned i = 0; i < c->set->n_patterns && !c->whole_tree && c->error == 0; i++)
                if (claimed[c->set->patterns[i].line])
                        check_against_pattern(c, &c->set->patterns[i]);
}

/* --- the end */

static void check_quotas(struct rule_check *c) {
        struct ptrtab gains = {0};

        for (unsigned i = 0; i < c->fixes->len; i++) {
                const struct fix *f = &g_array_index(c->fixes, struct fix, i);
                if (f->attrs.uid != f->inode->uid)
                        users_add(&gains, f->attrs.uid, inode_owned(f->inode), 1);
        }
        for (uint32_t i = 0; i < gains.cap && c->error == 0; i++) {
                const struct tree_user *u = gains.slots[i];
                c->error = u ? apply_quota(c->apply, u->uid, u->bytes, u->inodes) : 0;
        }
        users_done(&gains);
}

errint_t rule_check_end(struct rule_check *c) {
        if (c->unique_names)
                check_unique_names(c);
        if (c->fixes)
                check_quotas(c);
        return c->error;
}

void rule_check_commit(struct rule_check *c) {
        struct apply *a = c->apply;
        size_t first = a->changes->n;

        for (unsigned i = 0; c->fixes && i < c->fixes->len; i++) {
                const struct fix *f = &g_array_index(c->fixes, struct fix, i);
                struct inode *in = f->inode;
                versions_record_inode(a, in);
                struct touched was = apply_touch(in);
                if (f->drops_acls)
                        apply_xattrs(a, in, xattrs_without(in->xattrs, XATTRS_ACL));
                if (f->attrs.uid != in->uid)
                        inode_set_uid(a->t, in, f->attrs.uid);
                in->gid = f->attrs.gid;
                in->mode = (uint16_t)f->attrs.mode;
                inode_set_ctime(in, a->op->time);
                apply_settle(a, &was);
        }
        rule_mark_forced(a, first);
}
