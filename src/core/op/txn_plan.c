/* txn_plan.c: see txn_plan.h. */
#include "txn_plan.h"

#include "core/discarded.h"
#include "core/xattr_list.h"
#include "rule/rule_apply.h"
#include "rule/rule_set.h"

#include <glib.h>

#define XATTR_CAPABILITY "security.capability"

void txn_plan_done(struct txn_plan *p) {
        for (size_t i = 0; i < p->n; i++) {
                free(p->paths[i].xattrs);
                blob_unref(p->paths[i].content);
        }
        free(p->paths);
        free(p->text);
}

/* --- finding a path */

static struct inode *child_of(const struct tree *t, const struct inode *dir, struct op_name name) {
        const struct entry *e = dir ? entry_find(t, dir->ino, name.text, name.len) : NULL;

        return e ? e->child : NULL;
}

static int compare_path(const void *path, const void *entry) {
        return txn_path_cmp(path, ((const struct txn_path *)entry)->path);
}

/* Of the path up to `end`, which is at a slash or at its end. */
static struct inode *inode_up_to(const struct tree *t, const char *path, const char *end) {
        struct inode *in = inode_find(t, INO_ROOT);

        for (const char *at = path; in && at < end && at[1];) {
                struct op_name name = {at + 1, strcspn(at + 1, "/")};
                in = child_of(t, in, name);
                at += name.len + 1;
        }
        return in;
}

const struct inode *txn_path_inode(const struct tree *t, const char *path) {
        return inode_up_to(t, path, path + strlen(path));
}

/* x is the last entry of the plan so far. Symlinks are not followed. */
static void resolve(const struct tree *t, const struct txn_plan *p, struct txn_path *x) {
        const char *last = strrchr(x->path, '/');
        struct inode *in = inode_up_to(t, x->path, last);
        char parent[LIMIT_PATH];

        x->name = (struct op_name){last + 1, strlen(last + 1)};
        if (x->name.len == 0) {
                x->old = in;
                return;
        }
        x->dir = in && inode_is_dir(in) ? in : NULL;
        x->old = child_of(t, x->dir, x->name);

        size_t n = MAX_OF((size_t)(last - x->path), (size_t)1);
        memcpy(parent, x->path, n);
        parent[n] = '\0';
        x->up = bsearch(parent, p->paths, p->n - 1, sizeof(*p->paths), compare_path);
}

/* --- conditions */

static bool has_sha256(const struct inode *in, const uint8_t wanted[SHA256_SIZE]) {
        uint8_t sum[SHA256_SIZE];
        const uint8_t *p = NULL;
        struct sha256 h;
        size_t n = 0;

        sha256_begin(&h);
        for (uint64_t at = 0; (n = blob_span(in->content, at, &p)) > 0; at += n)
                sha256_add(&h, p, n);
        sha256_end(&h, sum);
        return memcmp(sum, wanted, SHA256_SIZE) == 0;
}

static struct blob *content_of(const struct inode *in) {
        return inode_has_content(in) ? in->content : NULL;
}

struct hash128 txn_inode_state(const struct inode *in) {
        cleanup_free struct xattrs *visible = xattrs_without(in->xattrs, XATTRS_RESERVED);

        return txn_node_state(&(struct txn_node){.mode = in->mode,
                                                 .uid = in->uid,
                                                 .gid = in->gid,
                                                 .rdev = in->rdev,
                                                 .xattrs = visible ? visible->data : NULL,
                                                 .xattrs_len = xattrs_len(visible),
                                                 .content = content_of(in)});
}

bool txn_condition_holds(const struct txn_entry *e, const struct inode *old) {
        switch (e->condition) {
        case TXN_IF_ABSENT:
                return !old;
        case TXN_IF_SHA256:
                return old && S_ISREG(old->mode) && has_sha256(old, e->sha256);
        case TXN_IF_STATE:
                return old && hash128_equal(txn_inode_state(old), e->state);
        case TXN_IF_ANY:
                break;
        }
        return true;
}

/* --- what a path becomes */

/* The directory that a new path goes into, as the transaction leaves it. */
struct parent {
        uint32_t mode, gid;
        const struct xattrs *xattrs;
};

static errint_t parent_of(const struct txn_path *x, struct parent *ret) {
        const struct txn_path *up = x->up;

        if (up && up->action == TXN_PUT) {
                *ret = (struct parent){up->mode, up->gid, up->xattrs};
                return S_ISDIR(up->mode) ? 0 : -ENOTDIR;
        }
        if (!x->dir || (up && up->removes))
                return -ENOENT;
        *ret = (struct parent){x->dir->mode, x->dir->gid, x->dir->xattrs};
        return 0;
}

static errint_t set_xattr(struct txn_path *x, const char *name, const uint8_t *value, size_t n) {
        struct xattrs *next = NULL;
        errint_t r = value ? xattrs_put(x->xattrs, name, strlen(name), value, n, &next)
                           : xattrs_drop(x->xattrs, name, strlen(name), &next);

        if (r == 0) {
                free(x->xattrs);
                x->xattrs = next;
        }
        return r;
}

static const uint8_t *get_xattr(const struct xattrs *x, const char *name, size_t *ret_len) {
        const uint8_t *value = NULL;

        return xattrs_find(x, name, strlen(name), &value, ret_len) ? value : NULL;
}

/* As acl(5) has it under "object creation", except that an explicit mode wins. */
static errint_t inherit_acl(struct txn_path *x, const struct parent *parent, unsigned set) {
        size_t n = 0;
        const uint8_t *acl = get_xattr(parent->xattrs, ACL_DEFAULT, &n);
        uint32_t allowed = 0;
        bool extended = false;

        if (!acl || S_ISLNK(x->mode) || !acl_permissions(acl, n, &allowed, &extended))
                return 0;
        if (!(set & TXN_SET_MODE))
                x->mode &= allowed | ~0777U;
        errint_t r = extended ? set_xattr(x, ACL_ACCESS, acl, n) : 0;
        return r == 0 && S_ISDIR(x->mode) ? set_xattr(x, ACL_DEFAULT, acl, n) : r;
}

static errint_t inherit(struct txn_path *x, const struct parent *parent, unsigned set) {
        if (parent->mode & S_ISGID && !(set & TXN_SET_GID))
                x->gid = parent->gid;
        if (parent->mode & S_ISGID && S_ISDIR(x->mode) && !(set & TXN_SET_MODE))
                x->mode |= S_ISGID;
        return set & TXN_SET_XATTRS ? 0 : inherit_acl(x, parent, set);
}

/* Like a write, new content drops file capabilities; like chown, a new owner drops setuid too. */
static errint_t keep(struct txn_path *x, unsigned set) {
        const struct inode *old = x->old;
        size_t n = 0;

        if (!(set & TXN_SET_UID))
                x->uid = old->uid;
        if (!(set & TXN_SET_GID))
                x->gid = old->gid;
        if (!(set & TXN_SET_CONTENT))
                x->content = blob_ref(content_of(old));
        bool given = x->uid != old->uid || x->gid != old->gid;
        if (!(set & TXN_SET_MODE))
                x->mode = given ? mode_without_suid(old->mode) : old->mode;
        if (set & TXN_SET_XATTRS || !old->xattrs)
                return 0;
        errint_t r = xattrs_copy(old->xattrs->data, old->xattrs->len, &x->xattrs);
        if (r == 0 && get_xattr(x->xattrs, XATTR_CAPABILITY, &n) &&
            (given || !blob_equal(x->content, content_of(old))))
                r = set_xattr(x, XATTR_CAPABILITY, NULL, 0);
        return r;
}

static void acl_follows_mode(struct txn_path *x) {
        size_t n = 0;
        const uint8_t *acl = get_xattr(x->xattrs, ACL_ACCESS, &n);

        if (!acl)
                return;
        /* NOLINTNEXTLINE(clang-analyzer-core.NullPointerArithm): `acl` points into the data. */
        (void)acl_chmod(x->xattrs->data + (acl - x->xattrs->data), n, x->mode);
}

static const uint8_t *node_xattr(const struct txn_node *n, const char *name, size_t *ret_len) {
        struct dec d;
        struct xattr x;

        for (dec_init(&d, n->xattrs, n->xattrs_len); xattr_next(&d, &x);) {
                if (x.len == strlen(name) && memcmp(x.name, name, x.len) == 0) {
                        *ret_len = x.value_len;
                        return x.value;
                }
        }
        return NULL;
}

const uint8_t *txn_node_default_acl(const struct txn_node *n, size_t *ret_len) {
        return node_xattr(n, ACL_DEFAULT, ret_len);
}

const uint8_t *txn_node_access_acl(const struct txn_node *n, size_t *ret_len) {
        return node_xattr(n, ACL_ACCESS, ret_len);
}

bool txn_node_has_acl(const struct txn_node *n) {
        size_t len = 0;

        return txn_node_access_acl(n, &len) || txn_node_default_acl(n, &len);
}

errint_t txn_node_inherit(struct txn_node *n, const struct txn_node *dir, void **ret_buffer) {
        cleanup_free struct xattrs *above = NULL;
        struct txn_path x = {.mode = n->mode};
        errint_t r = xattrs_copy(dir->xattrs, dir->xattrs_len, &above);

        r = r ?: xattrs_copy(n->xattrs, n->xattrs_len, &x.xattrs);
        r = r ?: inherit_acl(&x, &(struct parent){.xattrs = above}, 0);
        if (r < 0) {
                free(x.xattrs);
                return r;
        }
        acl_follows_mode(&x);
        n->mode = x.mode;
        n->xattrs = x.xattrs ? x.xattrs->data : NULL;
        n->xattrs_len = xattrs_len(x.xattrs);
        *ret_buffer = x.xattrs;
        return 0;
}

bool txn_path_differs(const struct txn_path *x) {
        const struct inode *old = x->old;

        if (x->has_atime && (x->atime.sec != old->atime_sec || x->atime.nsec != old->atime_nsec))
                return true;
        if (x->has_mtime && (x->mtime.sec != old->mtime_sec || x->mtime.nsec != old->mtime_nsec))
                return true;
        return x->mode != old->mode || x->uid != old->uid || x->gid != old->gid ||
               !xattrs_equal(x->xattrs, old->xattrs);
}

static errint_t take_entry(const struct op *op, const struct txn_entry *e, struct txn_path *x) {
        x->mode = e->node.mode;
        x->uid = e->node.uid;
        x->gid = e->node.gid;
        x->rdev = e->node.rdev;
        x->revokes = e->set & TXN_REVOKE;
        x->has_atime = e->set & TXN_SET_ATIME;
        x->atime = e->node.atime;
        x->has_mtime = e->set & TXN_SET_MTIME;
        x->mtime = e->node.mtime;
        x->stored_len = e->stored.len;
        x->stored_at = e->stored.len > 0 ? (size_t)(e->stored.data - op->payload.data) : 0;
        errint_t r = xattrs_copy(e->node.xattrs, e->node.xattrs_len, &x->xattrs);
        if (r == 0)
                r = txn_entry_content(e, &x->content);
        return r == -EBADMSG ? -EINVAL : r; /* a client compressed it: refuse, do not fail */
}

static bool is_target(const struct blob *content) {
        char target[LIMIT_PATH];
        size_t len = blob_read(content, 0, target, sizeof(target));

        return !memchr(target, '\0', len);
}

static errint_t plan_put(const struct apply *a, const struct txn_entry *e, struct txn_path *x) {
        const struct inode *old = x->old;
        const struct settings *s = &a->t->settings;
        bool same_type = old && (old->mode & S_IFMT) == (e->node.mode & S_IFMT);
        struct parent parent = {0};
        errint_t r = x->name.len > 0 ? parent_of(x, &parent) : 0;

        if (r < 0)
                return r;
        if (old && !same_type && e->condition != TXN_IF_STATE)
                return inode_is_dir(old) ? -EISDIR : -EEXIST;
        uint64_t old_size = old && same_type ? blob_size(content_of(old)) : 0;
        if (S_ISREG(e->node.mode) && e->stored.raw_len > MAX_OF(s->file_size_max, old_size))
                return apply_limit(a, "file_size_max", -EFBIG);
        r = take_entry(a->op, e, x);
        if (r == 0)
                r = same_type ? keep(x, e->set) : inherit(x, &parent, e->set);
        if (r < 0)
                return r;
        if (S_ISLNK(x->mode) && !is_target(x->content))
                return -EINVAL;
        if (xattrs_len(x->xattrs) > MAX_OF(s->xattr_inode_max, old ? xattrs_len(old->xattrs) : 0))
                return apply_limit(a, "xattr_inode_max", -ENOSPC);
        acl_follows_mode(x);
        return 0;
}

/* Separate from plan_put, so that whatever adjusts the wanted state in between counts. */
static void decide(struct txn_path *x) {
        const struct inode *old = x->old;

        if (!old || (old->mode & S_IFMT) != (x->mode & S_IFMT) || old->rdev != x->rdev ||
            !blob_equal(x->content, content_of(old))) {
                x->creates = true;
        } else if (!inode_is_dir(old) && old->nlink > 1 && txn_path_differs(x)) {
                x->creates = true; /* its other names must not change */
                if (!x->has_mtime)
                        x->mtime = (struct timestamp){old->mtime_sec, old->mtime_nsec};
                x->has_mtime = true;
        }
        x->removes = old && x->creates;
}

/* The old bytes decide a condition, and whether content of the same size needs a new inode. */
static bool needs_old_bytes(const struct txn_entry *e, const struct blob *old) {
        return e->condition == TXN_IF_SHA256 || e->condition == TXN_IF_STATE ||
               (e->action == TXN_PUT && e->stored.raw_len == blob_size(old));
}

static errint_t plan_entry(struct apply *a, const struct txn_entry *e, struct txn_path *x) {
        if (x->old && blob_is_damaged(content_of(x->old)) && needs_old_bytes(e, x->old->content))
                return apply_fatal(a, -ENODATA);
        if (!txn_condition_holds(e, x->old))
                return -ECANCELED;
        if (e->action == TXN_PUT) {
                errint_t r = plan_put(a, e, x);
                if (r == 0)
                        r = rule_txn_put(a, x);
                if (r < 0)
                        return r;
                decide(x);
        } else {
                x->removes = e->action == TXN_DELETE && x->old;
        }
        if (x->removes && x->up)
                x->up->children_removed++;
        return 0;
}

/* --- room: what the transaction frees counts against what it takes, per owner and in all */

struct growth {
        int64_t bytes, inodes;
};

static void grow(GHashTable *owners, uint32_t uid, int64_t bytes, int64_t inodes) {
        struct growth *g = g_hash_table_lookup(owners, GUINT_TO_POINTER(uid));

        if (!g) {
                g = NEW(struct growth);
                (void)g_hash_table_insert(owners, GUINT_TO_POINTER(uid), g);
        }
        g->bytes += bytes;
        g->inodes += inodes;
}

static void count_path(const struct txn_path *x, GHashTable *owners, GHashTable *unlinked) {
        bool updates = x->action == TXN_PUT && !x->creates && txn_path_differs(x);

        if (x->creates || updates)
                grow(owners, x->uid,
                     (int64_t)(INODE_BYTES + x->name.len + blob_allocated(x->content) +
                               xattrs_len(x->xattrs)),
                     1);
        if (!x->removes && !updates)
                return;
        grow(owners, x->old->uid, -(int64_t)x->name.len, 0);
        if (!inode_is_dir(x->old) && x->old->nlink > 1) {
                guint names = GPOINTER_TO_UINT(g_hash_table_lookup(unlinked, x->old)) + 1;
                (void)g_hash_table_insert(unlinked, x->old, GUINT_TO_POINTER(names));
                if (names < x->old->nlink)
                        return;
        }
        grow(owners, x->old->uid, -(int64_t)inode_bytes(x->old), -1);
        if (blob_is_damaged(content_of(x->old))) /* it may have been holes, which free nothing */
                grow(owners, x->old->uid, (int64_t)blob_allocated(x->old->content), 0);
}

static uint64_t positive(int64_t n) {
        return n > 0 ? (uint64_t)n : 0;
}

static errint_t check_room(const struct apply *a, const struct txn_plan *p) {
        g_autoptr(GHashTable) owners = g_hash_table_new_full(NULL, NULL, NULL, free);
        g_autoptr(GHashTable) unlinked = g_hash_table_new(NULL, NULL);
        struct growth all = {0};
        gpointer uid = NULL, value = NULL;
        GHashTableIter it;

        for (size_t i = 0; i < p->n; i++)
                count_path(&p->paths[i], owners, unlinked);
        g_hash_table_iter_init(&it, owners);
        while (g_hash_table_iter_next(&it, &uid, &value)) {
                const struct growth *g = value;
                errint_t r = apply_quota(a, GPOINTER_TO_UINT(uid), positive(g->bytes),
                                         positive(g->inodes));
                if (r < 0)
                        return r;
                all.bytes += g->bytes;
                all.inodes += g->inodes;
        }
        if (p->n > INO_RESERVED - a->t->next_ino)
                return -ENOSPC;
        return apply_room(a, 0, positive(all.bytes), positive(all.inodes));
}

/* --- */

static errint_t refuse(struct apply *a, size_t index, errint_t error) {
        a->result.offset = index + 1;
        return error == -ENOMEM ? apply_fatal(a, error) : error;
}

static struct txn_plan plan_for(const struct op *op) {
        struct txn_reader reader;
        struct txn_entry e;
        size_t n = 0, text = 0;

        for (txn_reader_init(&reader, op); txn_next(&reader, &e); n++)
                text += strlen(e.path) + 1;
        return (struct txn_plan){.paths = xcalloc(n, sizeof(struct txn_path)),
                                 .text = xmalloc(text)};
}

static struct txn_path *add_path(struct txn_plan *p, const struct tree *t,
                                 const struct txn_entry *e) {
        struct txn_path *x = &p->paths[p->n++];
        size_t size = strlen(e->path) + 1;

        x->path = memcpy(p->text + p->text_len, e->path, size);
        p->text_len += size;
        x->action = e->action;
        resolve(t, p, x);
        return x;
}

errint_t txn_plan_make(struct apply *a, struct txn_plan *ret) {
        struct txn_reader reader;
        struct txn_entry e;

        *ret = plan_for(a->op);
        for (txn_reader_init(&reader, a->op); txn_next(&reader, &e);) {
                errint_t r = plan_entry(a, &e, add_path(ret, a->t, &e));
                if (r < 0)
                        return refuse(a, ret->n - 1, r);
        }
        for (size_t i = 0; i < ret->n; i++) {
                const struct txn_path *x = &ret->paths[i];
                if (x->removes && inode_is_dir(x->old) &&
                    x->children_removed < x->old->dir->entries.live)
                        return refuse(a, i, -ENOTEMPTY);
        }
        size_t index = 0;
        errint_t r = rule_txn_names(a, ret, &index);
        return r < 0 ? refuse(a, index, r) : check_room(a, ret);
}

struct op_result txn_dry_run(const struct tree *t, const struct op *op) {
        struct apply a = {.t = (struct tree *)t, .op = op}; /* it is only read */
        CLEANUP(txn_plan_done) struct txn_plan plan = {0};

        a.result.error = txn_plan_make(&a, &plan);
        return a.result;
}

/* --- a transaction that was given up */

static errint_t fill_item(const struct op *op, const struct txn_entry *e, struct txn_path *x,
                          struct discarded_item *item) {
        errint_t r = take_entry(op, e, x);

        if (r == 0 && x->old && (x->old->mode & S_IFMT) == (x->mode & S_IFMT))
                r = keep(x, e->set);
        acl_follows_mode(x);
        item->attr = (struct attr){.size = blob_size(x->content),
                                   .atime = x->has_atime ? x->atime : op->time,
                                   .mtime = x->has_mtime ? x->mtime : op->time,
                                   .ctime = op->time,
                                   .mode = x->mode,
                                   .uid = x->uid,
                                   .gid = x->gid,
                                   .nlink = 1,
                                   .rdev = x->rdev};
        item->content = steal_pointer(&x->content);
        item->xattrs_len = xattrs_len(x->xattrs);
        if (x->xattrs)
                item->xattrs = memcpy(xmalloc(x->xattrs->len), x->xattrs->data, x->xattrs->len);
        return r;
}

errint_t txn_list_wanted(const struct tree *t, const struct op *op, struct discarded *list) {
        CLEANUP(txn_plan_done) struct txn_plan plan = plan_for(op);
        struct txn_reader reader;
        struct txn_entry e;
        bool holds = true;
        errint_t r = 0;

        for (txn_reader_init(&reader, op); r == 0 && txn_next(&reader, &e);) {
                struct txn_path *x = add_path(&plan, t, &e);
                holds = holds && txn_condition_holds(&e, x->old);
                if (e.action == TXN_CHECK || (e.action == TXN_DELETE && !x->old))
                        continue;
                struct discarded_item *item = discarded_add(list);
                *item = (struct discarded_item){.kind = e.action == TXN_PUT ? DISCARDED_ENTRY
                                                                            : DISCARDED_REMOVAL,
                                                .contested = !txn_condition_holds(&e, x->old),
                                                .path = xstrdup(e.path),
                                                .operation = OP_TXN,
                                                .pos = list->pos,
                                                .node = op->origin.node,
                                                .has_caller = true,
                                                .caller = op->caller};
                r = e.action == TXN_PUT ? fill_item(op, &e, x, item)
                                        : tree_getattr(t, x->old->ino, &item->attr);
        }
        for (size_t i = 0; i < list->n; i++) /* one failed condition would have stopped it all */
                list->items[i].certainty = holds ? CERTAINTY_KNOWN : CERTAINTY_ESTIMATED;
        return r;
}
