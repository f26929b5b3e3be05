/* txngen.c: see txngen.h. */
#include "txngen.h"

#include <glib.h>
#include <sys/stat.h>

struct making {
        const struct txngen *g;
        const struct tree *t;
        GTree *entries; /* path -> struct txn_entry */
};

static uint64_t below(const struct making *m, uint64_t n) {
        return m->g->below(m->g->ctx, n);
}

static bool one_in(const struct making *m, uint64_t n) {
        return below(m, n) == 0;
}

static bool collect(void *names, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                    uint32_t mode) {
        (void)cookie;
        (void)ino;
        (void)mode;
        g_ptr_array_add(names, g_strndup(name, len));
        return true;
}

static GPtrArray *names_in(const struct making *m, uint64_t dir) {
        GPtrArray *names = g_ptr_array_new_with_free_func(g_free);

        (void)tree_readdir(m->t, dir, 2, collect, names); /* anything else has none */
        return names;
}

static struct attr child_of(const struct making *m, uint64_t dir, const char *name) {
        struct attr attr = {0};

        if (tree_lookup(m->t, dir, name, strlen(name), &attr.ino) == 0)
                POST(tree_getattr(m->t, attr.ino, &attr) == 0);
        return attr;
}

static void set_condition(const struct making *m, const struct attr *old, struct txn_entry *e) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        CLEANUP(enc_done) struct enc xattrs;
        struct sha256 h;
        const uint8_t *p = NULL;

        enc_init(&xattrs, OP_HEAD_MAX);
        (void)tree_content(m->t, old->ino, &content); /* none: it stays empty */
        (void)tree_xattrs_encode(m->t, old->ino, &xattrs);
        e->state = txn_node_state(&(struct txn_node){old->mode, old->uid, old->gid, old->rdev,
                                                     old->atime, old->mtime, xattrs.data,
                                                     xattrs.len, content});
        sha256_begin(&h);
        for (size_t at = 0, n = 0; (n = blob_span(content, at, &p)) > 0; at += n)
                sha256_add(&h, p, n);
        sha256_end(&h, e->sha256);
        e->condition = old->ino ? TXN_IF_STATE : TXN_IF_ABSENT;
        if (S_ISREG(old->mode) && one_in(m, 4))
                e->condition = TXN_IF_SHA256;
        if (one_in(m, 20))
                e->condition = (enum txn_condition)below(m, TXN_IF_STATE + 1);
}

/* NULL: the path has an entry already, or is too long. */
static struct txn_entry *add(struct making *m, const char *path, const struct attr *old,
                             enum txn_action action) {
        if (g_tree_lookup(m->entries, path) || txn_path_check(path) < 0)
                return NULL;
        struct txn_entry *e = NEW(struct txn_entry);
        char *copy = xstrdup(path);

        *e = (struct txn_entry){.path = copy, .action = action};
        set_condition(m, old, e);
        g_tree_insert(m->entries, copy, e);
        return e;
}

struct place {
        char *path;
        uint64_t ino;
};

static void delete_below(struct making *m, const char *path, uint64_t dir) {
        g_autoptr(GArray) todo = g_array_new(false, false, sizeof(struct place));
        struct place at = {g_strdup(path), dir};

        g_array_append_val(todo, at);
        for (guint k = 0; k < todo->len; k++) {
                at = g_array_index(todo, struct place, k);
                g_autoptr(GPtrArray) names = names_in(m, at.ino);
                for (guint i = 0; i < names->len; i++) {
                        struct attr old = child_of(m, at.ino, names->pdata[i]);
                        struct place next = {g_build_filename(at.path, names->pdata[i], NULL),
                                             old.ino};
                        if (!one_in(m, 30))
                                (void)add(m, next.path, &old, TXN_DELETE);
                        g_array_append_val(todo, next);
                }
                g_free(at.path);
        }
}

/* Sizes for a row, a shared unit and whole units of the content file; half of them compress. */
static struct blob *draw_content(const struct making *m, bool symlink) {
        static const size_t sizes[] = {0, 8, 8, 1500, 4096, 20000};
        size_t n = symlink ? 1 + below(m, 3) : sizes[below(m, ARRAY_LEN(sizes))];
        cleanup_free uint8_t *bytes = xmalloc(n + 1);
        uint64_t state = below(m, 4), mask = symlink || one_in(m, 2) ? 3 : 0xff;
        struct blob *content = NULL;

        for (size_t i = 0; i < n; i++) {
                state = state * UINT64_C(6364136223846793005) + 1;
                bytes[i] = (uint8_t)('a' + (state >> 56 & mask));
        }
        POST(blob_from_bytes(bytes, n, &content) == 0);
        return content;
}

static uint32_t put(struct making *m, const char *path, const struct attr *old) {
        static const uint32_t types[] = {S_IFREG, S_IFREG, S_IFREG, S_IFDIR,
                                         S_IFDIR, S_IFLNK, S_IFIFO, S_IFCHR};
        static const uint32_t permissions[] = {0644, 0644, 0700, 02775, 04755};
        static const uint8_t xattrs[] = "\6user.a\1x\6user.b";
        struct txn_entry *e = add(m, path, old, TXN_PUT);
        uint32_t type = types[below(m, ARRAY_LEN(types))];

        if (!e)
                return 0;
        if (old->ino == INO_ROOT || (old->ino && !one_in(m, 4)))
                type = old->mode & S_IFMT;
        e->set = (unsigned)below(m, TXN_SET_CONTENT);
        if (type != (old->mode & S_IFMT))
                e->set |= TXN_SET_XATTRS; /* the reference tree inherits no ACL */
        e->node.mode = type | permissions[below(m, ARRAY_LEN(permissions))];
        e->node.uid = below(m, 2) ? 1000 : 0;
        e->node.gid = (uint32_t)below(m, 2);
        e->node.rdev = (uint32_t)below(m, 2);
        e->node.mtime.sec = (int64_t)below(m, 3);
        if (m->g->atimes && one_in(m, 2)) {
                e->set |= TXN_SET_ATIME;
                e->node.atime = (struct timestamp){(int64_t)below(m, 2), (uint32_t)below(m, 2)};
        }
        e->node.xattrs = xattrs;
        e->node.xattrs_len = one_in(m, 3) ? sizeof(xattrs) : 0;
        if (type == S_IFLNK || (type == S_IFREG && !one_in(m, 4))) {
                e->set |= TXN_SET_CONTENT;
                e->node.content = draw_content(m, type == S_IFLNK);
        }
        return type;
}

static char *draw_name(const struct making *m, uint64_t dir) {
        g_autoptr(GPtrArray) names = names_in(m, dir);

        if (names->len > 0 && (dir != INO_ROOT || m->g->anywhere) && one_in(m, 2))
                return g_strdup(names->pdata[below(m, names->len)]);
        return g_strndup(&"abce"[below(m, 4)], 1);
}

static void change_one(struct making *m) {
        g_autoptr(GString) path = g_string_new(NULL);
        struct attr old = {.ino = INO_ROOT};

        do {
                g_autofree char *name = draw_name(m, old.ino);
                g_string_append_printf(path, "/%s", name);
                old = child_of(m, old.ino, name);
        } while (S_ISDIR(old.mode) ? !one_in(m, 4) : one_in(m, 30));
        uint64_t dice = below(m, 10);
        uint32_t type = dice < 7 ? put(m, path->str, &old) : 0;
        if (dice >= 7)
                (void)add(m, path->str, &old, dice < 9 ? TXN_DELETE : TXN_CHECK);
        if (type != S_IFDIR && dice < 9)
                delete_below(m, path->str, old.ino);
        for (uint64_t n = type == S_IFDIR ? below(m, 4) : 0; n > 0; n--) {
                g_autofree char *name = draw_name(m, old.ino);
                g_autofree char *child = g_build_filename(path->str, name, NULL);
                const struct attr was = child_of(m, old.ino, name);
                (void)put(m, child, &was);
        }
}

static int compare(const void *a, const void *b, void *ctx) {
        (void)ctx;
        return txn_path_cmp(a, b);
}

static gboolean build(void *path, void *entry, void *builder) {
        struct txn_entry *e = entry;

        (void)path;
        POST(txn_builder_add(builder, e) == 0);
        blob_unref(e->node.content);
        return false;
}

void txngen_make(const struct txngen *g, const struct tree *t, struct txn_builder *b,
                 struct op *op) {
        g_autoptr(GTree) entries = g_tree_new_full(compare, NULL, free, free);
        struct making m = {g, t, entries};
        const struct attr root = child_of(&m, INO_ROOT, ".");

        for (uint64_t n = 1 + below(&m, 3); n > 0; n--)
                change_one(&m);
        if (g->anywhere && one_in(&m, 10))
                (void)put(&m, "/", &root);
        if (g_tree_nnodes(entries) == 0)
                (void)add(&m, "/", &root, TXN_CHECK);
        g_tree_foreach(entries, build, b);
        POST(txn_builder_finish(b, op) == 0);
}
