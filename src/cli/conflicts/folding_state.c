/* folding_state.c: derives final states from folded version 1 records; see folding.h. */
#include "folding.h"

#include "base/acl.h"
#include "core/op_traits.h"
#include "item.h"
#include <sys/stat.h>

#define SCRATCH_INO 2u

struct derivation {
        const struct folded_path *path;
        struct folding *folding;
        const struct conflict_dir *dir;
        int root;
        GArray *records;
        size_t first; /* index of this path's first record */
};

/* --- where a file is in the surviving tree */

static const GPtrArray *names_of(const struct derivation *d, uint64_t ino) {
        if (!d->folding->names)
                d->folding->names = mounted_index(d->root);
        return g_hash_table_lookup(d->folding->names, &ino);
}

/* The path in the surviving tree of the file that was first at `key`, or NULL. */
static char *original_path(const struct derivation *d, const char *key) {
        g_autoptr(GString) rest = g_string_new(NULL);
        g_autofree char *head = g_strdup(key);
        size_t renames = 0;

        for (char *slash; (slash = strrchr(head, '/'));) {
                g_string_prepend(rest, slash);
                *slash = '\0';
                const struct folded_file *f =
                        folded_final_file(g_hash_table_lookup(d->folding->paths, head));
                if (!f || !f->origin || f->origin == f->place)
                        continue;
                if (++renames > d->folding->ops->len)
                        return NULL; /* a cycle */
                g_free(head);
                head = g_strdup(f->origin->key);
        }
        if (head[0] != '#')
                return g_strdup(rest->str);
        /* A directory that held a file before the fork has the same number on both sides. */
        const GPtrArray *names =
                rest->len > 1 ? names_of(d, g_ascii_strtoull(head + 1, NULL, 10)) : NULL;
        return names ? g_strconcat(names->pdata[0], rest->str, NULL) : NULL;
}

/* Builds on an earlier open record of the path, because the result will supersede that. */
static errint_t read_original(const struct derivation *d, const char *path,
                              struct discarded_item *ret) {
        const struct stored_conflict *s = path ? g_hash_table_lookup(d->dir->open, path) : NULL;

        if (s && timestamp_cmp(s->record.saved, d->path->summary.saved) <= 0)
                return conflict_dir_read(d->dir, s, ret);
        return path && d->root >= 0 ? item_read(d->root, path, ret) : 0;
}

/* --- the state of one file */

static void add_xattr(struct enc *e, const char *name, const void *value, size_t len) {
        if (len == 0)
                return;
        enc_text(e, name);
        enc_bytes(e, value, len);
}

static errint_t created(const struct op *op, struct discarded_item *x) {
        struct enc e;

        x->attr = (struct attr){.mode = op->create.mode,
                                .uid = op->create.uid,
                                .gid = op->create.gid,
                                .rdev = op->create.rdev,
                                .atime = op->time,
                                .mtime = op->time};
        enc_init(&e, OP_HEAD_MAX);
        add_xattr(&e, ACL_ACCESS, op->create.acl_access.data, op->create.acl_access.len);
        add_xattr(&e, ACL_DEFAULT, op->create.acl_default.data, op->create.acl_default.len);
        x->xattrs = e.data;
        x->xattrs_len = e.len;
        return e.err ? e.err
                     : blob_from_bytes(op->create.target.text, op->create.target.len, &x->content);
}

static errint_t adopted(const struct op *op, struct discarded_item *x) {
        const struct op_payload *p = &op->payload;

        x->attr = op->adopt.attr;
        x->attr.ino = 0;
        x->xattrs = g_memdup2(op->adopt.xattrs, op->adopt.xattrs_len);
        x->xattrs_len = op->adopt.xattrs_len;
        if (p->form != FORM_ZSTD)
                return blob_from_bytes(p->data, p->len, &x->content);
        cleanup_free uint8_t *raw = try_malloc(p->raw_len + 1);
        errint_t r = raw ? decompress_zstd(p->data, p->len, raw, p->raw_len) : -ENOMEM;
        return r < 0 ? r : blob_from_bytes(raw, p->raw_len, &x->content);
}

static errint_t lift_limit(struct tree *t, const char *name) {
        g_autofree char *max =
                g_strdup_printf("%" G_GUINT64_FORMAT, settings_find(name, strlen(name))->max);

        return tree_restore_setting(t, name, strlen(name), max, strlen(max), NULL, 0);
}

/* A tree with only this file, so that edits mean exactly what they mean in the daemon. */
static errint_t fill_scratch_tree(struct tree *t, const struct discarded_item *x) {
        bool directory = S_ISDIR(x->attr.mode);
        struct tree_inode_state root = {
                .attr = {.ino = INO_ROOT, .mode = S_IFDIR, .nlink = directory ? 3 : 2},
                .parent = INO_ROOT,
                .next_cookie = 4};
        struct tree_inode_state file = {.attr = x->attr,
                                        .content = x->content,
                                        .parent = directory ? INO_ROOT : 0,
                                        .next_cookie = directory ? 3 : 0};
        char fault[128];
        errint_t r;

        file.attr.ino = SCRATCH_INO;
        file.attr.nlink = directory ? 2 : 1;
        file.attr.size = blob_size(x->content);
        if ((r = tree_restore_inode(t, &root, NULL, 0)) < 0 ||
            (r = tree_restore_inode(t, &file, x->xattrs, x->xattrs_len)) < 0 ||
            (r = tree_restore_entry(t, INO_ROOT, "f", 1, SCRATCH_INO, 3)) < 0 ||
            (r = lift_limit(t, "file_size_max")) < 0 || (r = lift_limit(t, "xattr_inode_max")) < 0)
                return r;
        return tree_restore_end(t, SCRATCH_INO + 1, fault, sizeof(fault));
}

static errint_t edit(const struct folded_file *f, struct conflict_record *record) {
        CLEANUP(tree_freep) struct tree *t = tree_restore_begin();
        CLEANUP(change_set_done) struct change_set changes;
        struct discarded_item *x = &record->item;
        struct attr before = x->attr;
        struct enc xattrs;

        change_set_init(&changes);
        errint_t r = fill_scratch_tree(t, x);
        for (size_t i = 0; i < f->ops->len && r == 0; i++) {
                struct op op = ((const struct saved_op *)f->ops->pdata[i])->op;
                struct op_result result = {0};
                const uint64_t ino = SCRATCH_INO;
                if (!op_kind_has(op.kind, OP_EDITS_INODE))
                        continue;
                memcpy((char *)&op + op_traits(op.kind)->targets[0].ino, &ino, sizeof(ino));
                r = tree_apply(t, &op, i + 1, &changes, &result);
                if (result.error < 0 && result.error != -ENODATA && result.error != -EEXIST)
                        record->incomplete = true;
        }
        if (r < 0 || (r = tree_getattr(t, SCRATCH_INO, &x->attr)) < 0)
                return r;
        x->attr.ino = before.ino;
        x->attr.nlink = before.nlink;
        enc_init(&xattrs, OP_HEAD_MAX);
        r = tree_xattrs_encode(t, SCRATCH_INO, &xattrs);
        free(x->xattrs);
        x->xattrs = xattrs.data;
        x->xattrs_len = xattrs.len;
        if (r < 0 || !S_ISREG(x->attr.mode))
                return r;
        blob_unref(steal_pointer(&x->content));
        return tree_content(t, SCRATCH_INO, &x->content);
}

static bool is_written(const struct folded_file *f) {
        for (size_t i = 0; i < f->ops->len; i++)
                if (op_kind_has(((const struct saved_op *)f->ops->pdata[i])->op.kind,
                                OP_HAS_PAYLOAD))
                        return true;
        return false;
}

/* A new file without a write never empties an existing one: the write may have had no record,
 * and O_CREAT may have opened that very file. */
static errint_t keep_existing(const struct derivation *d, const struct folded_file *f,
                              struct conflict_record *record) {
        CLEANUP(conflict_item_done) struct discarded_item now = {0};
        errint_t r = read_original(d, f->place->key, &now);

        if (r < 0 || d->path->vacated || !S_ISREG(now.attr.mode) || blob_size(now.content) == 0)
                return r;
        if (f->maker->op.create.or_open && d->path->ops->len == 1) {
                struct discarded_item empty = record->item;
                record->item = now;
                now = empty;
        } else {
                record->incomplete = true;
        }
        return 0;
}

/* Whether the result has bytes of the file that the operations were applied to. *ret_in_place: they
 * were partly overwritten or cut off, which is right only for the bytes that the writer saw. */
static bool keeps_old_bytes(const struct folded_file *f, bool *ret_in_place) {
        *ret_in_place = false;
        for (size_t i = 0; i < f->ops->len; i++) {
                const struct op *op = &((const struct saved_op *)f->ops->pdata[i])->op;
                if (op->kind == OP_WRITE && op->write.keep == 0)
                        return false;
                *ret_in_place |= op->kind == OP_WRITE && !(op->write.flags & WRITE_APPEND);
        }
        return true;
}

static errint_t file_state(const struct derivation *d, const struct folded_file *f,
                           const char *original, struct conflict_record *record) {
        struct discarded_item *x = &record->item;
        errint_t r = 0;

        if (!f->maker) {
                r = read_original(d, original, x);
        } else if (f->maker->op.kind != OP_LINK) {
                x->kind = DISCARDED_ENTRY;
                r = (f->maker->op.kind == OP_CREATE ? created : adopted)(&f->maker->op, x);
                if (r == 0 && S_ISREG(x->attr.mode) && !is_written(f) && f->place->key[0] == '/')
                        r = keep_existing(d, f, record);
        }
        if (r < 0)
                return r;
        if (x->kind != DISCARDED_ENTRY || (is_written(f) && !S_ISREG(x->attr.mode))) {
                conflict_item_done(x);
                *x = (struct discarded_item){.kind = DISCARDED_ENTRY, .attr.mode = S_IFREG | 0600};
                if (f->maker &&
                    f->maker->op.kind == OP_LINK) /* holds back the old name's removal */
                        x->attr.ino = f->maker->op.link.ino;
                record->incomplete = true;
        }
        bool in_place = false;
        if (is_written(f) && (blob_size(x->content) == 0 || !keeps_old_bytes(f, &in_place)))
                x->certainty = CERTAINTY_KNOWN;
        else if (in_place && !f->maker)
                x->certainty = CERTAINTY_ESTIMATED;
        return edit(f, record);
}

/* --- records */

/* Appends a copy of the state under this path. The first record gets the listed id. */
static void emit(const struct derivation *d, const char *path, const struct discarded_item *state,
                 bool incomplete) {
        struct conflict_record r = d->path->summary;
        uint32_t nth = (uint32_t)(d->records->len - d->first);

        r.tag += nth;
        r.sources = xstrdup(nth == 0 ? r.sources : d->path->id);
        r.incomplete = r.incomplete || incomplete;
        r.item.path = xstrdup(path);
        r.item.kind = state->kind;
        r.item.certainty = state->certainty;
        r.item.attr = state->attr;
        r.item.content = blob_ref(state->content);
        r.item.xattrs = g_memdup2(state->xattrs, state->xattrs_len);
        r.item.xattrs_len = state->xattrs_len;
        r.item.hard_link = g_strdup(state->hard_link);
        g_array_append_val(d->records, r);
}

static errint_t emit_removal(const struct derivation *d, const char *path) {
        CLEANUP(conflict_item_done) struct discarded_item now = {0};
        errint_t r = read_original(d, path, &now);

        if (r == 0 && now.kind == DISCARDED_ENTRY &&
            !folded_final_file(g_hash_table_lookup(d->folding->paths, path)))
                emit(d, path, &(struct discarded_item){.kind = DISCARDED_REMOVAL, .attr = now.attr},
                     false);
        return r;
}

/* The entries of a renamed directory that no operation mentions move with it. */
static errint_t emit_children(const struct derivation *d, const char *from, const char *to) {
        g_autoptr(GPtrArray) entries = NULL;
        errint_t r = mounted_list(d->root, from, &entries);

        for (size_t i = 0; r == 0 && i < entries->len; i++) {
                const struct mounted_entry *e = entries->pdata[i];
                g_autofree char *old = g_build_filename(from, e->name, NULL);
                g_autofree char *new = g_build_filename(to, e->name, NULL);
                const struct folded_path *p = g_hash_table_lookup(d->folding->paths, new);
                CLEANUP(conflict_item_done) struct discarded_item x = {0};

                if ((r = emit_removal(d, old)) < 0 || (p && p->file && p->file->ops->len > 0) ||
                    (r = read_original(d, old, &x)) < 0)
                        continue;
                free(x.hard_link);
                x.hard_link = x.attr.nlink > 1 ? xstrdup(old) : NULL;
                emit(d, new, &x, false);
                if (e->is_directory)
                        r = emit_children(d, old, new);
        }
        return r;
}

/* An edit also changed the other names that the file had before the fork. */
static void emit_other_names(const struct derivation *d, const char *original,
                             const struct discarded_item *x) {
        const GPtrArray *names = names_of(d, x->attr.ino);
        bool same_inode = false;

        for (size_t i = 0; names && i < names->len; i++)
                same_inode = same_inode || strcmp(names->pdata[i], original) == 0;
        for (size_t i = 0; same_inode && i < names->len; i++)
                if (strcmp(names->pdata[i], original) != 0 &&
                    !g_hash_table_contains(d->folding->paths, names->pdata[i]))
                        emit(d, names->pdata[i], x, false);
}

static errint_t emit_file(const struct derivation *d, const struct folded_file *named) {
        const struct folded_file *f = named->linked ? named->linked : named;
        g_autofree char *original = f->origin ? original_path(d, f->origin->key) : NULL;
        CLEANUP(conflict_record_done) struct conflict_record state = {0};
        struct discarded_item *x = &state.item;
        const char *path = d->path->key;
        unsigned index = 0;
        CLEANUP(conflict_item_done) struct discarded_item now = {0};
        errint_t r = file_state(d, f, original, &state);

        if (r < 0)
                return r;
        /* The write that was to follow a truncation, or to precede a rename, may have no record. */
        if (S_ISREG(x->attr.mode) && blob_size(x->content) == 0 && !d->path->vacated &&
            read_original(d, path, &now) == 0 && blob_size(now.content) > 0)
                x->certainty = CERTAINTY_ESTIMATED;
        bool moved = original && strcmp(original, path) != 0;
        bool had_links = x->attr.nlink > 1 && !S_ISDIR(x->attr.mode);
        if (f->links > 0 && f->maker && g_ptr_array_find(d->folding->files, f, &index))
                x->attr.ino = INO_RESERVED + index;
        x->attr.nlink = MAX_OF(x->attr.nlink, 1) + f->links;
        free(x->hard_link);
        x->hard_link = g_strdup(f != named && !f->remover ? f->place->key
                                : moved && had_links      ? original
                                                          : NULL);
        emit(d, path, x, state.incomplete);
        if (state.incomplete || f != named || !original)
                return 0;
        if (had_links)
                emit_other_names(d, original, x);
        if (moved && (r = emit_removal(d, original)) == 0 && S_ISDIR(x->attr.mode))
                r = emit_children(d, original, path);
        return r;
}

static errint_t emit_first_file_removal(const struct derivation *d, const struct folded_path *p) {
        g_autofree char *original = original_path(d, p->key);

        return original ? emit_removal(d, original) : 0;
}

errint_t folded_states(const struct folded_path *p, const struct conflict_dir *dir, int root,
                       GArray *records) {
        const struct derivation d = {.path = p,
                                     .folding = p->folding,
                                     .dir = dir,
                                     .root = root,
                                     .records = records,
                                     .first = records->len};
        const struct folded_file *final = folded_final_file(p);

        if (p->summary.item.kind == DISCARDED_SETTING || (p->summary.incomplete && !final)) {
                emit(&d, p->key, &p->summary.item, false);
                return 0;
        }
        errint_t r = final ? emit_file(&d, final) : 0;
        for (size_t i = 0; i < p->files->len && r == 0; i++) {
                const struct folded_file *f = p->files->pdata[i];
                if (f->remover && f->origin)
                        r = emit_first_file_removal(&d, f->origin);
                for (const GSList *at = f->overwritten; at && r == 0; at = at->next)
                        r = emit_first_file_removal(&d, at->data);
        }
        return r;
}
