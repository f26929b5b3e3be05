/* delegation_txn.c: admits a user's transaction; see core/delegation.h.
 *
 * Apply trusts a transaction as it trusts root. So all that the kernel would refuse to the user on
 * the mount is refused here, before anything is said about a path's state. */
#include "core/txn_message.h"
#include "op/txn_plan.h"
#include "rule_grant.h"

#include "base/acl.h"
#include "core/xattr_list.h"

#include <glib.h>

#define XATTR_USER    "user."
#define XATTR_TRUSTED "trusted."
#define XATTR_LABEL   "security.selinux"

/* --- xattrs */

static struct dec xattrs_begin(const uint8_t *xattrs, size_t len) {
        struct dec d;

        dec_init(&d, xattrs, len);
        return d;
}

static bool is_in(const struct xattr *x, const char *prefix) {
        return x->len > strlen(prefix) && memcmp(x->name, prefix, strlen(prefix)) == 0;
}

static bool is_named(const struct xattr *x, const char *name) {
        return x->len == strlen(name) && memcmp(x->name, name, x->len) == 0;
}

/* Whether the owner of an inode with that mode could set it. For a label, see keep_label. */
static enum delegation_verdict judge_xattr(const struct xattr *x, uint32_t mode) {
        if (is_named(x, XATTR_LABEL))
                return DELEGATION_PERMITTED;
        if (is_in(x, XATTR_USER) && (S_ISREG(mode) || S_ISDIR(mode)))
                return DELEGATION_PERMITTED;
        if (!(is_named(x, ACL_ACCESS) && !S_ISLNK(mode)) &&
            !(is_named(x, ACL_DEFAULT) && S_ISDIR(mode)))
                return DELEGATION_ROOTS_XATTR;
        return acl_check(x->value, x->value_len) == 0 ? DELEGATION_PERMITTED
                                                      : DELEGATION_INVALID_ACL;
}

static enum delegation_verdict judge_xattrs(const uint8_t *xattrs, size_t len, uint32_t mode) {
        enum delegation_verdict verdict = DELEGATION_PERMITTED;
        struct dec d = xattrs_begin(xattrs, len);
        struct xattr x;

        while (verdict == DELEGATION_PERMITTED && xattr_next(&d, &x))
                verdict = judge_xattr(&x, mode);
        return verdict;
}

static bool has_unreadable_xattr(const struct inode *in) {
        struct dec d = xattrs_begin(in->xattrs ? in->xattrs->data : NULL, xattrs_len(in->xattrs));
        struct xattr x;

        while (xattr_next(&d, &x))
                if (is_in(&x, XATTR_TRUSTED))
                        return true;
        return false;
}

void delegation_readable_xattrs(const uint8_t *xattrs, size_t len, struct enc *e) {
        struct dec d = xattrs_begin(xattrs, len);
        struct xattr x;

        while (xattr_next(&d, &x)) {
                if (is_in(&x, XATTR_TRUSTED))
                        continue;
                enc_bytes(e, x.name, x.len);
                enc_bytes(e, x.value, x.value_len);
        }
}

/* --- judging */

/* What the user cannot replace, the user cannot rid of root's xattrs either. */
static enum delegation_verdict judge_top(const struct txn_entry *e, const struct inode *top) {
        if (e->action == TXN_DELETE || (e->action == TXN_PUT && !S_ISDIR(e->node.mode)))
                return DELEGATION_LOSES_TOP;
        if (e->set & TXN_SET_XATTRS && top && top->xattrs)
                return judge_xattrs(top->xattrs->data, top->xattrs->len, top->mode);
        return DELEGATION_PERMITTED;
}

static enum delegation_verdict judge_entry(const struct tree *t, const struct grant *g,
                                           const struct txn_entry *e) {
        const struct inode *old = txn_path_inode(t, e->path);

        if (S_ISBLK(e->node.mode) || S_ISCHR(e->node.mode))
                return DELEGATION_DEVICE;
        if (e->condition == TXN_IF_STATE && old && has_unreadable_xattr(old))
                return DELEGATION_ROOTS_XATTR; /* the answer would test a guess at its value */
        const enum delegation_verdict verdict =
                judge_xattrs(e->node.xattrs, e->node.xattrs_len, e->node.mode);
        if (verdict == DELEGATION_PERMITTED && strcmp(e->path, g->top) == 0)
                return judge_top(e, old);
        return verdict;
}

static bool is_bare_check(const struct txn_entry *e) {
        return strcmp(e->path, "/") == 0 && e->action == TXN_CHECK && e->condition == TXN_IF_ANY;
}

static errint_t refuse(const struct txn_entry *e, struct judgement judgement,
                       struct delegation_refusal *ret) {
        ret->judgement = judgement;
        ret->entry = (struct txn_entry){
                .action = e->action, .condition = e->condition, .node.mode = e->node.mode};
        (void)g_strlcpy(ret->path, e->path, sizeof(ret->path));
        return -EPERM;
}

static errint_t refuse_for(const struct txn_entry *e, enum delegation_verdict verdict,
                           struct delegation_refusal *ret) {
        return refuse(e, (struct judgement){verdict, .fault_len = strlen(e->path)}, ret);
}

size_t delegation_count_names(const char *path) {
        size_t n = 0;

        for (; *path; path++)
                n += *path == '/';
        return n;
}

/* Each TXN_IF_SHA256 makes all members read a whole file while other operations wait. */
static errint_t check_size(const struct op *op, struct delegation_refusal *ret) {
        uint64_t bytes = 0, names = 0, checksums = 0;
        struct txn_reader reader;
        struct txn_entry e;

        for (txn_reader_init(&reader, op); txn_next(&reader, &e);) {
                bytes += strlen(e.path) + e.stored.raw_len;
                names += delegation_count_names(e.path);
                checksums += e.condition == TXN_IF_SHA256;
                if (bytes > DELEGATED_TXN_BYTES || names > DELEGATED_TXN_NAMES || checksums > 1)
                        return refuse_for(&e, DELEGATION_TOO_LARGE, ret);
        }
        return 0;
}

static errint_t judge_all(const struct delegation *d, const struct tree *t, const struct op *op,
                          struct delegation_refusal *ret) {
        struct txn_reader reader;
        struct txn_entry e;

        for (txn_reader_init(&reader, op); txn_next(&reader, &e);) {
                if (is_bare_check(&e) || txn_is_message(&e))
                        continue;
                struct judgement j = delegation_judge(d, e.path);
                if (j.verdict == DELEGATION_PERMITTED)
                        j.verdict = judge_entry(t, delegation_grant(d, j.grant), &e);
                if (j.verdict != DELEGATION_PERMITTED)
                        return refuse(&e, j, ret);
        }
        return 0;
}

/* --- guarding */

static void require_present_state(struct txn_entry *e, const struct inode *in) {
        e->condition = in ? TXN_IF_STATE : TXN_IF_ABSENT;
        if (in)
                e->state = txn_inode_state(in);
}

/* Adds a check for each directory above the path that comes after the builder's last entry. The
 * earlier ones are entries already. *names counts the names in these checks. */
static errint_t guard_way(const struct tree *t, const char *path, struct txn_builder *b,
                          size_t *names) {
        char above[LIMIT_PATH];
        size_t known = 0;

        while (b->last[known] && b->last[known] == path[known])
                known++;
        for (const char *slash = path + known; (slash = strchr(slash, '/')); slash++) {
                const size_t len = MAX_OF((size_t)(slash - path), strlen("/"));
                memcpy(above, path, len);
                above[len] = '\0';
                if (txn_path_cmp(b->last, above) >= 0)
                        continue;
                const struct inode *directory = txn_path_inode(t, above);
                struct txn_entry check = {.path = above, .action = TXN_CHECK};
                require_present_state(&check, directory);
                *names += delegation_count_names(above);
                errint_t r = *names > DELEGATED_TXN_NAMES ? -E2BIG : txn_builder_add(b, &check);
                if (r < 0)
                        return r;
        }
        return 0;
}

/* A rule that is removed meanwhile would no longer force these. */
static void force_owner(const struct rule_set *rules, struct txn_entry *e) {
        const struct rule_place place = place_of_path(rules, e->path);
        const struct rule_attrs attrs =
                place_force(&place, (struct rule_attrs){.mode = e->node.mode});

        e->node.mode = attrs.mode;
        e->node.uid = attrs.uid;
        e->node.gid = attrs.gid;
        e->set |= TXN_SET_UID | TXN_SET_GID;
}

/* With SELinux, every file has a label, which its owner can neither choose nor remove. So the entry
 * gets the one that the path has. Its xattrs then point into *ret_buffer, which the caller frees.
 */
static errint_t keep_label(struct txn_entry *e, const struct inode *old,
                           struct xattrs **ret_buffer) {
        const struct op_name name = {XATTR_LABEL, strlen(XATTR_LABEL)};
        cleanup_free struct xattrs *given = nullptr;
        const uint8_t *label = nullptr;
        size_t len = 0;
        errint_t r = xattrs_copy(e->node.xattrs, e->node.xattrs_len, &given);

        if (r < 0)
                return r;
        if (old && xattrs_find(old->xattrs, name.text, name.len, &label, &len))
                r = xattrs_put(given, name.text, name.len, label, len, ret_buffer);
        else if (xattrs_find(given, name.text, name.len, &label, &len))
                r = xattrs_drop(given, name.text, name.len, ret_buffer);
        else
                return 0;
        e->node.xattrs = *ret_buffer ? (*ret_buffer)->data : nullptr;
        e->node.xattrs_len = xattrs_len(*ret_buffer);
        return r;
}

/* A state that does not hold now could be the one that root gives the path later. Only a file that
 * is written without a condition may change meanwhile, as it may for root. */
static errint_t add_guarded(const struct delegation *d, const struct tree *t, struct txn_entry e,
                            struct txn_builder *b, size_t *names, struct delegation_refusal *ret) {
        const struct inode *old = txn_path_inode(t, e.path);
        cleanup_free struct xattrs *labelled = nullptr;

        /* A message has no effect, but the entries after it count on a guard for the root. */
        if (txn_is_message(&e))
                return guard_way(t, TXN_MESSAGE_PREFIX, b, names) ?: txn_builder_add(b, &e);
        if (e.condition != TXN_IF_SHA256 && !txn_condition_holds(&e, old))
                return refuse_for(&e, DELEGATION_CONDITION, ret);
        if (e.condition == TXN_IF_ANY && S_ISDIR(e.node.mode) && old && !inode_is_dir(old))
                return refuse_for(&e, DELEGATION_CONDITION, ret); /* a state would allow that */
        if (e.condition == TXN_IF_ANY && (S_ISDIR(e.node.mode) || e.action != TXN_PUT))
                require_present_state(&e, old);
        if (e.action == TXN_PUT)
                force_owner(delegation_rules(d), &e);
        errint_t r = e.path[1] ? guard_way(t, e.path, b, names) : 0;
        if (r == 0 && e.set & TXN_SET_XATTRS)
                r = keep_label(&e, old, &labelled);
        if (r == 0)
                r = txn_builder_add(b, &e);
        return r == -E2BIG ? refuse_for(&e, DELEGATION_TOO_LARGE, ret) : r;
}

errint_t delegation_admit(const struct delegation *d, const struct tree *t, const struct op *op,
                          struct txn_builder *into, struct delegation_refusal *ret_refusal) {
        errint_t r = check_size(op, ret_refusal) ?: judge_all(d, t, op, ret_refusal);
        struct txn_reader reader;
        struct txn_entry e;
        size_t names = 0;

        for (txn_reader_init(&reader, op); r == 0 && txn_next(&reader, &e);)
                r = add_guarded(d, t, e, into, &names, ret_refusal);
        return r;
}
