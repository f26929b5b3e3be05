/* hand_over_close.c: the transaction that leaves a user no way into a directory; see
 * core/hand_over.h. */
#include "core/hand_over.h"

#include "op/txn_plan.h"
#include "rule_grant.h"

/* Where an ACL has a mask, S_IWGRP is the mask's, and so holds for all named users and groups. */
#define WAYS_IN (S_ISUID | S_ISGID | S_IWGRP | S_IWOTH)

struct closing_walk {
        const struct tree *tree;
        const struct hand_over *hand_over;
        struct hand_over_closing options;
        const struct rule_set *final_rules; /* may be NULL */
};

/* --- symlinks */

/* Where the target begins in the tree, and the rest of it. NULL: outside the tree. */
static const char *begin_target(const struct closing_walk *w, const char *link, const char *target,
                                GString *at) {
        if (target[0] != '/') {
                g_string_append_len(at, link, strrchr(link, '/') - link);
                return target;
        }
        if (!hand_over_path_within(target, w->options.mountpoint))
                return nullptr;
        return target + strlen(w->options.mountpoint);
}

/* It need not follow other links: those that are kept stay inside too. But behind one of them, or
 * behind a name that may become one, ".." could lead anywhere. */
static bool stays_inside(const struct closing_walk *w, const char *link, const struct inode *in) {
        g_autoptr(GString) at = g_string_new(nullptr); /* "" is the root */
        const char *top = w->hand_over->top;
        char target[LIMIT_PATH + 1] = {};

        (void)blob_read(in->content, 0, target, LIMIT_PATH);
        const char *rest = begin_target(w, link, target, at);
        if (!rest)
                return false;
        g_auto(GStrv) names = g_strsplit(rest, "/", -1);
        for (char **name = names; *name; name++) {
                if (strcmp(*name, "..") == 0) {
                        const struct inode *dir = txn_path_inode(w->tree, at->str);
                        if (at->len == 0 || !dir || !inode_is_dir(dir))
                                return false;
                        g_string_truncate(at, (size_t)(strrchr(at->str, '/') - at->str));
                } else if ((*name)[0] && strcmp(*name, ".") != 0) {
                        g_string_append_printf(at, "/%s", *name);
                }
                if (!hand_over_path_within(at->str, top) && !hand_over_path_within(top, at->str))
                        return false;
        }
        return hand_over_path_within(at->str, top);
}

/* --- ACLs */

static bool is_named(struct acl_entry entry) {
        return entry.tag == ACL_USER || entry.tag == ACL_GROUP;
}

/* Writes the access ACL without the user's entry, and without permission to write for anybody but
 * the owner. Returns whether it says more than a mode could. If not, *mode says the same. */
static bool close_acl(const uint8_t *acl, size_t len, uint32_t uid, uint32_t *mode, struct enc *e) {
        const uint32_t mask = *mode >> 3 & 07, other = *mode & 07;
        uint32_t group = mask;
        struct acl_entry entry;
        bool needed = false;
        size_t n = 0;

        for (size_t i = 0; acl_get(acl, len, i, &entry); i++)
                if (entry.tag == ACL_OWN_GROUP)
                        group &= entry.perm;
        for (size_t i = 0; acl_get(acl, len, i, &entry); i++) {
                if (entry.tag == ACL_USER && entry.id == uid)
                        continue;
                if (entry.tag != ACL_OWNER)
                        entry.perm &= ~(uint32_t)S_IWOTH;
                if (is_named(entry) && ((entry.perm & mask) != other || group != other))
                        needed = true;
                acl_put(e, n++, entry);
        }
        if (!needed)
                *mode = (*mode & ~(uint32_t)S_IRWXG) | group << 3;
        return needed;
}

/* *ret gets the inode's xattrs with only that ACL, which keeps its readers. */
static errint_t close_xattrs(const struct inode *in, uint32_t uid, uint32_t *mode,
                             struct xattrs **ret) {
        const struct op_name name = {ACL_ACCESS, strlen(ACL_ACCESS)};
        CLEANUP(enc_done) struct enc closed;
        const uint8_t *acl = nullptr;
        size_t len = 0;

        enc_init(&closed, LIMIT_XATTR_VALUE);
        *ret = xattrs_without(in->xattrs, XATTRS_ACL | XATTRS_RESERVED);
        if (!xattrs_find(in->xattrs, name.text, name.len, &acl, &len) ||
            !close_acl(acl, len, uid, mode, &closed))
                return 0;
        return closed.err ?: xattrs_set(ret, name, closed.data, closed.len);
}

/* --- one path */

/* The owner and mode that an entry would get now. */
static struct rule_attrs forced_now(const struct closing_walk *w, const char *path,
                                    struct rule_attrs attrs) {
        if (!w->tree->rules)
                return attrs;
        const struct rule_place place = place_of_path(w->tree->rules, path);
        return place_force(&place, attrs);
}

static void note_writers(const struct closing_walk *w, const char *path, struct rule_attrs attrs) {
        struct hand_over_rest *rest = w->options.rest;

        if (rest->writable || S_ISLNK(attrs.mode) ||
            !(attrs.mode & S_IWOTH || (attrs.mode & S_IWGRP && attrs.gid != 0)))
                return;
        rest->writable = g_strdup(path);
        rest->gid = attrs.mode & S_IWOTH ? ACL_NO_ID : attrs.gid;
}

/* Adds the entry for a path, if that needs one. */
static errint_t close_path(const struct closing_walk *w, const char *path, const struct inode *in,
                           struct txn_builder *b) {
        const uint32_t uid = w->hand_over->uid;
        struct txn_entry e = {.path = path, .action = TXN_DELETE, .condition = TXN_IF_STATE};
        cleanup_free struct xattrs *had = xattrs_without(in->xattrs, XATTRS_RESERVED);
        cleanup_free struct xattrs *xattrs = nullptr;
        struct rule_attrs attrs = rule_attrs_of(in);

        if (inode_has_content(in) && blob_is_damaged(in->content))
                e.condition = TXN_IF_ANY; /* apply could not compare it */
        else
                e.state = txn_inode_state(in);
        if (S_ISLNK(in->mode) && !stays_inside(w, path, in)) {
                if (!w->hand_over->keeps_links)
                        return txn_builder_add(b, &e);
                g_ptr_array_add(w->options.rest->links, g_strdup(path));
        }
        if (!S_ISLNK(in->mode))
                attrs.mode &= ~(uint32_t)WAYS_IN;
        if (attrs.uid == uid)
                attrs.uid = 0;
        const errint_t r = close_xattrs(in, uid, &attrs.mode, &xattrs);
        if (r < 0)
                return r;
        attrs = forced_now(w, path, attrs);
        note_writers(w, path, attrs);
        if (inode_is_dir(in)) /* the files that it will get */
                note_writers(w, path, forced_now(w, path, (struct rule_attrs){.mode = S_IFREG}));
        e.action = TXN_PUT;
        e.set = TXN_SET_MODE | TXN_SET_UID | TXN_SET_GID | TXN_SET_XATTRS;
        e.node = (struct txn_node){.mode = attrs.mode,
                                   .uid = attrs.uid,
                                   .gid = attrs.gid,
                                   .rdev = in->rdev,
                                   .xattrs = xattrs ? xattrs->data : nullptr,
                                   .xattrs_len = xattrs_len(xattrs)};
        if (S_ISLNK(in->mode)) {
                e.set |= TXN_SET_CONTENT;
                e.node.content = in->content;
        }
        if (!rule_attrs_equal(attrs, rule_attrs_of(in)) || !xattrs_equal(xattrs, had))
                return txn_builder_add(b, &e);
        if (inode_is_dir(in) || in->nlink == 1 || in->uid != uid)
                return 0;
        /* A hard link gets an inode of its own only if it changes, and this is the least change. */
        e.set |= TXN_SET_MTIME;
        e.node.mtime = (struct timestamp){in->mtime_sec, in->mtime_nsec ^ 1};
        return txn_builder_add(b, &e);
}

/* --- the walk */

static int paths_backwards(const void *a, const void *b) {
        return txn_path_cmp(*(char *const *)b, *(char *const *)a);
}

/* Puts them onto the stack so that they come off in the order of a transaction. */
static void push_entries(GPtrArray *stack, const char *path, const struct inode *dir) {
        const struct ordvec *entries = &dir->dir->entries;
        GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);

        for (uint32_t i = entries->head; i < entries->end; i++) {
                const struct entry *e = ordvec_at(entries, i);
                if (e)
                        g_ptr_array_add(paths, g_strdup_printf("%s/%.*s", path, e->len, e->name));
        }
        g_ptr_array_sort(paths, paths_backwards);
        g_ptr_array_extend_and_steal(stack, paths);
}

/* If the user is unknown, so does any part that has another owner than the top. */
static bool stays_the_users(const struct closing_walk *w, const char *path) {
        if (!w->final_rules)
                return false;
        const uint32_t owner = place_of_path(w->final_rules, path).forced.uid;
        if (w->hand_over->uid != 0)
                return owner == w->hand_over->uid;
        return owner != place_of_path(w->final_rules, w->hand_over->top).forced.uid;
}

errint_t hand_over_close(const struct tree *t, const struct hand_over *h,
                         struct hand_over_closing closing, struct txn_builder *into) {
        g_autoptr(GPtrArray) stack = g_ptr_array_new_with_free_func(g_free);
        cleanup_free struct rule_set *final_rules = nullptr;
        errint_t r = hand_over_rules_after(t, closing.change, &final_rules);
        const struct closing_walk w = {t, h, closing, final_rules};
        bool too_deep = false;

        g_ptr_array_add(stack, g_strdup(h->top));
        while (r == 0 && stack->len > 0 && into->n < closing.entries_max) {
                g_autofree char *path = g_ptr_array_steal_index(stack, stack->len - 1);
                if (strlen(path) >= LIMIT_PATH) {
                        too_deep = true;
                        continue;
                }
                const struct inode *in = txn_path_inode(t, path);
                if (!in || stays_the_users(&w, path))
                        continue;
                r = close_path(&w, path, in, into);
                if (inode_is_dir(in))
                        push_entries(stack, path, in);
        }
        if (r == 0 && into->n == 0 && too_deep)
                return -ENAMETOOLONG;
        return r == -E2BIG && into->n > 0 ? 0 : r;
}
