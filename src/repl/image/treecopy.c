/* treecopy.c: see treecopy.h. */
#include "treecopy.h"

#include <glib.h>
#include <sys/stat.h>

#define NAME_WORK 16u /* what a name costs beside its bytes */

/* An inode as it was copied. The record of a directory lacks its names, unless the walk made it. */
struct treecopy_inode {
        uint64_t ino;
        uint8_t *record; /* NULL: the inode is gone */
        struct blob *content;
        uint32_t len;
        uint32_t names_at; /* in the record; 0: it is no directory */
};

struct name_patch {
        uint64_t parent;
        struct record_entry entry; /* ino 0: the name is gone */
        size_t len;
        char text[] COUNTED_BY(len);
};

/* A directory whose names are being walked, or merged with patches. */
struct treecopy_directory {
        uint64_t ino; /* 0: none */
        struct enc record;
        uint32_t names_at;
        uint64_t cookie;              /* of the last name in the record */
        uint64_t end_cookie;          /* walking: later names come as patches */
        struct treecopy_inode walked; /* merging */
        struct dec walked_names;
        struct record_entry next_walked; /* ino 0: none is left */
};

struct treecopy {
        enum fingerprint_kind kind;
        uint64_t next_ino, end_ino; /* of the walk; later inodes come as patches */
        GArray *walked;             /* struct treecopy_inode, by number */
        guint handed_over;          /* of those */
        GTree *inodes;              /* patches: struct treecopy_inode, by number */
        GTree *names;               /* patches: struct name_patch, by parent and name */
        GTree *cookies;             /* those of them that exist, by parent and cookie */
        struct treecopy_directory listing;
        struct enc scratch;
        errint_t error;
};

static int compare_numbers(uint64_t a, uint64_t b) {
        return (a > b) - (a < b);
}

static int by_ino(const void *a, const void *b, void *unused) {
        (void)unused;
        return compare_numbers(((const struct treecopy_inode *)a)->ino,
                               ((const struct treecopy_inode *)b)->ino);
}

static int by_name(const void *a, const void *b, void *unused) {
        const struct name_patch *x = a, *y = b;

        (void)unused;
        if (x->parent != y->parent)
                return compare_numbers(x->parent, y->parent);
        if (x->entry.len != y->entry.len)
                return compare_numbers(x->entry.len, y->entry.len);
        return memcmp(x->entry.name, y->entry.name, x->entry.len);
}

static int by_cookie(const void *a, const void *b) {
        const struct name_patch *x = a, *y = b;

        return x->parent != y->parent ? compare_numbers(x->parent, y->parent)
                                      : compare_numbers(x->entry.cookie, y->entry.cookie);
}

static void copy_done(struct treecopy_inode *x) {
        free(x->record);
        blob_unref(x->content);
        *x = (struct treecopy_inode){0};
}

static void copy_free(void *x) {
        copy_done(x);
        free(x);
}

struct treecopy *treecopy_new(const struct tree *t, enum fingerprint_kind kind) {
        struct treecopy *s = NEW(struct treecopy);
        struct tree_usage usage;

        tree_usage(t, &usage);
        s->kind = kind;
        s->end_ino = usage.next_ino;
        s->walked =
                g_array_sized_new(FALSE, FALSE, sizeof(struct treecopy_inode), (guint)usage.inodes);
        s->inodes = g_tree_new_full(by_ino, NULL, copy_free, NULL);
        s->names = g_tree_new_full(by_name, NULL, free, NULL);
        s->cookies = g_tree_new(by_cookie);
        enc_init(&s->scratch, TRANSFER_OBJECT_MAX);
        return s;
}

void treecopy_free(struct treecopy *s) {
        if (!s)
                return;
        for (guint i = s->handed_over; i < s->walked->len; i++)
                copy_done(&g_array_index(s->walked, struct treecopy_inode, i));
        g_array_unref(s->walked);
        g_tree_unref(s->inodes);
        g_tree_unref(s->cookies);
        g_tree_unref(s->names);
        copy_done(&s->listing.walked);
        enc_done(&s->listing.record);
        enc_done(&s->scratch);
        free(s);
}

errint_t treecopy_error(const struct treecopy *s) {
        return s->error;
}

/* Damaged content becomes the zeros that its digest stands for, because a healing reuses every
 * content whose digest the donor names. */
static struct blob *copy_content(struct blob *b) {
        return blob_is_damaged(b) ? blob_stand_in(blob_size(b), blob_digest(b)) : blob_ref(b);
}

static struct treecopy_inode copy_inode(struct treecopy *s, const struct tree *t,
                                        const struct tree_inode_state *inode) {
        struct enc *e = &s->scratch;

        enc_reset(e);
        errint_t error = record_encode_head(t, inode, s->kind, e);
        if (error < 0) {
                s->error = error;
                return (struct treecopy_inode){.ino = inode->attr.ino};
        }
        return (struct treecopy_inode){.ino = inode->attr.ino,
                                       .record = memcpy(xmalloc(e->len), e->data, e->len),
                                       .content = copy_content(inode->content),
                                       .len = (uint32_t)e->len,
                                       .names_at =
                                               S_ISDIR(inode->attr.mode) ? (uint32_t)e->len : 0};
}

/* --- listings */

static void listing_begin(struct treecopy_directory *l, const struct treecopy_inode *directory) {
        *l = (struct treecopy_directory){.ino = directory->ino,
                                         .names_at = directory->names_at,
                                         .cookie = RECORD_COOKIE_START};
        enc_init(&l->record, TRANSFER_OBJECT_MAX);
        enc_raw(&l->record, directory->record, directory->names_at);
}

static void listing_add(struct treecopy_directory *l, const struct record_entry *entry) {
        record_entry_encode(entry, l->cookie, &l->record);
        l->cookie = entry->cookie;
}

static struct treecopy_inode listing_end(struct treecopy *s) {
        struct treecopy_directory *l = &s->listing;
        struct treecopy_inode x = {
                .ino = l->ino, .len = (uint32_t)l->record.len, .names_at = l->names_at};

        if (l->record.err < 0)
                s->error = l->record.err;
        else
                x.record = xrealloc(steal_pointer(&l->record.data), x.len);
        enc_done(&l->record);
        copy_done(&l->walked);
        *l = (struct treecopy_directory){0};
        return x;
}

/* --- the walk */

struct treecopy_walk {
        struct treecopy *s;
        const struct tree *tree;
        uint64_t budget;
};

static bool walk_name(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                      uint32_t mode) {
        struct treecopy_walk *w = ctx;

        (void)mode;
        if (cookie >= w->s->listing.end_cookie)
                return false;
        listing_add(&w->s->listing, &(struct record_entry){cookie, name, len, ino});
        budget_spend(&w->budget, NAME_WORK + len);
        return w->budget > 0;
}

static void walk_names(struct treecopy_walk *w) {
        struct treecopy *s = w->s;

        /* If it fails, the directory is gone, and a patch says so. */
        (void)tree_readdir(w->tree, s->listing.ino, s->listing.cookie, walk_name, w);
        if (w->budget == 0)
                return;
        struct treecopy_inode x = listing_end(s);
        g_array_append_val(s->walked, x);
}

static bool walk_inode(void *ctx, const struct tree_inode_state *inode) {
        struct treecopy_walk *w = ctx;
        struct treecopy *s = w->s;

        if (inode->attr.ino >= s->end_ino)
                return false;
        s->next_ino = inode->attr.ino + 1;
        struct treecopy_inode x = copy_inode(s, w->tree, inode);
        budget_spend(&w->budget, x.len);
        if (x.names_at == 0) {
                g_array_append_val(s->walked, x);
        } else {
                listing_begin(&s->listing, &x);
                s->listing.end_cookie = inode->next_cookie;
                copy_done(&x);
                walk_names(w);
        }
        return w->budget > 0;
}

bool treecopy_walk(struct treecopy *s, const struct tree *t, uint64_t *budget) {
        struct treecopy_walk w = {.s = s, .tree = t, .budget = *budget};

        PRE(w.budget > 0);
        if (s->listing.ino != 0)
                walk_names(&w);
        if (w.budget > 0)
                tree_each_inode(t, s->next_ino, walk_inode, &w);
        *budget = w.budget;
        return w.budget == 0;
}

/* --- patches */

static void patch_inode(struct treecopy *s, const struct tree *t, uint64_t ino) {
        struct treecopy_inode *x = NEW(struct treecopy_inode);
        struct tree_inode_state inode;

        *x = tree_inode_state(t, ino, &inode) == 0 ? copy_inode(s, t, &inode)
                                                   : (struct treecopy_inode){.ino = ino};
        g_tree_replace(s->inodes, x, x);
}

static void patch_name(struct treecopy *s, const struct tree *t, const struct change *c) {
        struct name_patch *p = xmalloc(sizeof(*p) + c->name_len);

        *p = (struct name_patch){.parent = c->parent, .entry.len = c->name_len, .len = c->name_len};
        p->entry.name = memcpy(p->text, c->name, c->name_len);
        const struct name_patch *old = g_tree_lookup(s->names, p);
        if (old)
                g_tree_remove(s->cookies, old);
        if (tree_entry_cookie(t, c->parent, c->name, c->name_len, &p->entry.ino,
                              &p->entry.cookie) == 0)
                g_tree_insert(s->cookies, p, p);
        g_tree_replace(s->names, p, p);
}

void treecopy_record(struct treecopy *s, const struct tree *t, const struct change_set *changes) {
        for (size_t i = 0; i < changes->n; i++) {
                const struct change *c = &changes->items[i];

                if (c->ino != 0)
                        patch_inode(s, t, c->ino);
                if (c->kind != CHANGE_ENTRY_ADD && c->kind != CHANGE_ENTRY_DEL)
                        continue;
                patch_inode(s, t, c->parent);
                patch_name(s, t, c);
        }
}

/* --- merging */

static void *first_of(GTree *tree) {
        GTreeNode *node = g_tree_node_first(tree);

        return node ? g_tree_node_key(node) : NULL;
}

static void read_walked_name(struct treecopy_directory *l) {
        if (!record_entry_decode(&l->walked_names, &l->next_walked))
                l->next_walked.ino = 0;
}

/* Takes `walked` over. It is empty if the directory is newer than the walk. */
static void merge_begin(struct treecopy_directory *l, const struct treecopy_inode *patch,
                        struct treecopy_inode walked) {
        listing_begin(l, patch);
        l->walked = walked;
        if (walked.names_at == 0)
                return;
        dec_init(&l->walked_names, walked.record + walked.names_at, walked.len - walked.names_at);
        l->next_walked.cookie = RECORD_COOKIE_START;
        read_walked_name(l);
}

/* One name of the listing, in order of cookies. False: none was left. */
static bool merge_name(struct treecopy *s, uint64_t *budget) {
        struct treecopy_directory *l = &s->listing;
        const struct name_patch *patch = first_of(s->cookies);
        struct name_patch walked = {.parent = l->ino, .entry = l->next_walked};

        if (patch && patch->parent == l->ino &&
            (walked.entry.ino == 0 || patch->entry.cookie < walked.entry.cookie)) {
                listing_add(l, &patch->entry);
                budget_spend(budget, NAME_WORK + patch->entry.len);
                g_tree_remove(s->cookies, patch);
                return true;
        }
        if (walked.entry.ino == 0)
                return false;
        if (!g_tree_lookup(s->names, &walked))
                listing_add(l, &walked.entry);
        budget_spend(budget, NAME_WORK + walked.entry.len);
        read_walked_name(l);
        return true;
}

/* The next inode into ret. That stays empty if the inode is gone, or has names to be merged.
 * False: none was left. */
static bool merge_inode(struct treecopy *s, struct treecopy_inode *ret) {
        struct treecopy_inode *patch = first_of(s->inodes);
        struct treecopy_inode walked = {0};

        if (s->handed_over < s->walked->len) {
                const struct treecopy_inode *next =
                        &g_array_index(s->walked, struct treecopy_inode, s->handed_over);

                if (!patch || next->ino <= patch->ino) {
                        walked = *next;
                        s->handed_over++;
                }
        }
        if (!patch || (walked.ino != 0 && walked.ino < patch->ino)) {
                *ret = walked;
                return walked.ino != 0;
        }
        g_tree_steal(s->inodes, patch);
        if (patch->names_at != 0) {
                merge_begin(&s->listing, patch, walked);
                copy_done(patch);
        } else {
                copy_done(&walked);
                *ret = *patch;
        }
        free(patch);
        return true;
}

bool treecopy_next(struct treecopy *s, uint64_t *budget, struct capture_inode *ret) {
        while (*budget > 0) {
                struct treecopy_inode x = {0};

                if (s->listing.ino == 0) {
                        if (!merge_inode(s, &x))
                                return false;
                        budget_spend(budget, NAME_WORK);
                } else if (!merge_name(s, budget)) {
                        x = listing_end(s);
                }
                if (x.record) {
                        *ret = (struct capture_inode){.ino = x.ino,
                                                      .record = x.record,
                                                      .len = x.len,
                                                      .content = x.content};
                        return true;
                }
        }
        return false;
}
