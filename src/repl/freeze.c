/* freeze.c: a capture of a state that goes on changing while it is taken; see transfer.h. */
#include "transfer.h"

struct freeze {
        struct capture *c;
        uint64_t next_ino; /* those below have been walked past */
        uint64_t end_ino;  /* where portions end: they do, however fast files are made */
        uint64_t *changed; /* behind the walk; in any order, also twice */
        size_t n_changed, cap_changed;
        struct enc e; /* used again for each record */
        errint_t err;
};

struct freeze *freeze_begin(const struct state *s, enum fingerprint_kind kind) {
        struct freeze *f = NEW(struct freeze);
        struct tree_usage usage;
        tree_usage(s->tree, &usage);
        f->c = NEW(struct capture);
        f->c->kind = kind;
        f->end_ino = usage.next_ino;
        enc_init(&f->e, TRANSFER_OBJECT_MAX);
        return f;
}

void freeze_free(struct freeze *f) {
        if (!f)
                return;
        capture_free(f->c);
        free(f->changed);
        enc_done(&f->e);
        free(f);
}

static void take_bytes(struct enc *e, uint8_t **ret, size_t *ret_len) {
        *ret = memcpy(xmalloc(e->len), e->data, e->len);
        *ret_len = e->len;
        enc_reset(e);
}

/* Returns the work that it took, in bytes of records. Hashing content is about eight times as fast as making those. */
static size_t take_inode(struct freeze *f, const struct tree *tree, const struct tree_inode_state *s) {
        if (s->attr.nlink == 0 || f->err < 0) /* an orphan is this node's alone */
                return 0;
        f->err = record_encode(tree, s, f->c->kind, &f->e);
        if (f->err < 0)
                return 0;
        struct capture_inode x = {
                .ino = s->attr.ino, .hash = fingerprint_bytes(f->c->kind, f->e.data, f->e.len), .content = blob_ref(s->content)};
        take_bytes(&f->e, &x.record, &x.len);
        (void)capture_add(f->c, &x); /* its place is its number's */
        return x.len + (f->c->kind == FINGERPRINT_SHA256 ? blob_allocated(s->content) / 8 : 0);
}

/* --- the walk, in order of inode numbers */
struct walk {
        struct freeze *f;
        const struct tree *tree;
        uint64_t bytes_left;
};
static bool walk_inode(void *ctx, const struct tree_inode_state *s) {
        struct walk *w = ctx;
        uint64_t bytes = take_inode(w->f, w->tree, s);
        w->f->next_ino = s->attr.ino + 1;
        w->bytes_left -= MIN_OF(bytes, w->bytes_left);
        return w->bytes_left > 0 && w->f->err == 0;
}

bool freeze_portion(struct freeze *f, const struct state *s, uint64_t bytes) {
        struct walk w = {.f = f, .tree = s->tree, .bytes_left = bytes};
        PRE(bytes > 0);
        tree_each_inode(s->tree, f->next_ino, walk_inode, &w);
        return w.bytes_left == 0 && f->next_ino < f->end_ino;
}

/* --- what changes behind it */
static int number_cmp(const void *a, const void *b) {
        const uint64_t *x = a, *y = b;
        return *x < *y ? -1 : *x > *y;
}

/* In order, and each once. */
static void changed_sort(struct freeze *f) {
        if (f->n_changed == 0)
                return;
        qsort(f->changed, f->n_changed, sizeof(*f->changed), number_cmp);
        size_t n = 1;
        for (size_t i = 1; i < f->n_changed; i++)
                if (f->changed[i] != f->changed[n - 1])
                        f->changed[n++] = f->changed[i];
        f->n_changed = n;
}

/* The list grows with the inodes that change, not with the operations. */
static void note_inode(struct freeze *f, uint64_t ino) {
        if (ino == 0 || ino >= f->next_ino)
                return;
        if (f->n_changed == f->cap_changed) {
                changed_sort(f);
                f->cap_changed = 2 * f->n_changed + 8;
                f->changed = xrealloc(f->changed, f->cap_changed * sizeof(*f->changed));
        }
        f->changed[f->n_changed++] = ino;
}

void freeze_note(struct freeze *f, const struct change_set *changes) {
        for (size_t i = 0; i < changes->n; i++) {
                note_inode(f, changes->items[i].ino);
                note_inode(f, changes->items[i].parent);
        }
}

/* A merge, because an inode may also be new among the old ones: a file of O_TMPFILE has its number long before its name. */
static void take_changed(struct freeze *f, const struct tree *tree) {
        struct capture *c = f->c;
        cleanup_free struct capture_inode *old = steal_pointer(&c->inodes);
        size_t n_old = c->n_inodes, at = 0;
        c->n_inodes = c->cap_inodes = 0;
        changed_sort(f);
        for (size_t i = 0; i < f->n_changed; i++) {
                uint64_t ino = f->changed[i];
                struct tree_inode_state now;
                while (at < n_old && old[at].ino < ino)
                        (void)capture_add(c, &old[at++]);
                if (at < n_old && old[at].ino == ino) {
                        free(old[at].record);
                        blob_unref(old[at++].content);
                }
                if (tree_inode_state(tree, ino, &now) == 0)
                        (void)take_inode(f, tree, &now);
        }
        while (at < n_old)
                (void)capture_add(c, &old[at++]);
}

/* --- the end */
static errint_t take_rest(struct freeze *f, const struct state *s) {
        struct capture *c = f->c;
        struct tree_usage usage;
        tree_usage(s->tree, &usage);
        c->pos = s->pos;
        c->history = s->history;
        c->digest = state_digest(s);
        c->next_ino = usage.next_ino;
        c->settings = *tree_settings(s->tree);
        c->setting_changes = xcalloc(settings_count(), sizeof(*c->setting_changes));
        for (size_t i = 0; i < settings_count(); i++) {
                const struct setting_change *who = tree_setting_change(s->tree, settings_info(i));
                if (who)
                        c->setting_changes[i] = *who;
        }
        errint_t r = state_rest_encode(s, &f->e);
        if (r < 0)
                return r;
        take_bytes(&f->e, &c->sessions, &c->sessions_len);
        r = clusterlog_encode(tree_log(s->tree), &f->e);
        if (r < 0)
                return r;
        take_bytes(&f->e, &c->clusterlog, &c->clusterlog_len);
        lineage_encode(&s->lineage, s->history, &f->e);
        if (f->e.err < 0)
                return f->e.err;
        take_bytes(&f->e, &c->lineage, &c->lineage_len);
        return 0;
}

errint_t freeze_end(struct freeze *f, const struct state *s, uint64_t adopted, struct capture **ret) {
        if (f->n_changed > 0)
                take_changed(f, s->tree);
        (void)freeze_portion(f, s, UINT64_MAX); /* leaves nothing */
        errint_t r = f->err < 0 ? f->err : take_rest(f, s);
        if (r < 0)
                return r;
        f->c->adopted = adopted;
        capture_index(f->c);
        *ret = steal_pointer(&f->c);
        return 0;
}

errint_t capture_take(const struct state *s, enum fingerprint_kind kind, uint64_t adopted, struct capture **ret) {
        CLEANUP(freeze_freep) struct freeze *f = freeze_begin(s, kind);
        return freeze_end(f, s, adopted, ret);
}
