/* reftree_txn.c: a transaction, carried out on a copy that then takes the tree's place. The table
 * is read with core/txn.h. Default ACLs are not modelled. */
#include "reftree_private.h"

#include "core/txn.h"

#include <glib.h>
#include <sys/stat.h>

struct step {
        struct txn_entry entry;
        char *path, *parent; /* as the reference tree has them */
        struct ref_file wanted;
        bool removes, creates;
};

static void step_done(void *p) {
        struct step *s = p;

        free(s->path);
        g_free(s->parent);
        free(s->wanted.bytes);
        ref_xattrs_free(s->wanted.xattrs);
}

static struct ref_file *file_at(const struct reftree *r, const char *path) {
        const struct ref_name *n = reftree_name(r, path);

        return n ? n->file : NULL;
}

static struct step *step_at(GArray *steps, const char *path) {
        for (guint i = 0; i < steps->len; i++)
                if (strcmp(g_array_index(steps, struct step, i).path, path) == 0)
                        return &g_array_index(steps, struct step, i);
        return NULL;
}

static struct enc xattrs_of(const struct ref_file *f) {
        struct enc e;

        enc_init(&e, OP_HEAD_MAX);
        for (const struct ref_xattr *x = f->xattrs; x; x = x->next) {
                enc_bytes(&e, x->name, strlen(x->name));
                enc_bytes(&e, x->value, x->len);
        }
        return e;
}

static struct hash128 state_of(const struct ref_file *f) {
        CLEANUP(enc_done) struct enc xattrs = xattrs_of(f);
        CLEANUP(blob_unrefp) struct blob *content = NULL;

        POST(blob_from_bytes(f->bytes, f->size, &content) == 0);
        return txn_node_state(&(struct txn_node){f->mode, f->uid, f->gid, f->rdev, f->atime,
                                                 f->mtime, xattrs.data, xattrs.len, content});
}

static bool holds(const struct txn_entry *e, const struct ref_file *f) {
        uint8_t sum[SHA256_SIZE];
        struct sha256 h;

        if (e->condition == TXN_IF_ANY || !f)
                return e->condition == TXN_IF_ANY || e->condition == TXN_IF_ABSENT;
        if (e->condition == TXN_IF_STATE)
                return hash128_equal(state_of(f), e->state);
        sha256_begin(&h);
        if (f->size > 0)
                sha256_add(&h, f->bytes, f->size);
        sha256_end(&h, sum);
        return e->condition == TXN_IF_SHA256 && S_ISREG(f->mode) &&
               memcmp(sum, e->sha256, sizeof(sum)) == 0;
}

static bool same_bytes(const struct ref_file *a, const struct ref_file *b) {
        return a->size == b->size && (a->size == 0 || memcmp(a->bytes, b->bytes, a->size) == 0);
}

static void want_content(struct step *s, const struct ref_file *kept) {
        const struct op_payload *p = &s->entry.stored;
        bool keeps = kept && !(s->entry.set & TXN_SET_CONTENT);
        struct ref_file *w = &s->wanted;

        w->size = keeps ? kept->size : p->raw_len;
        w->bytes = xmalloc(w->size + 1);
        if (p->form == FORM_ZSTD)
                POST(decompress_zstd(p->data, p->len, w->bytes, w->size) == 0);
        else if (w->size > 0)
                memcpy(w->bytes, keeps ? kept->bytes : p->data, w->size);
        w->allocated = ref_allocated(w->bytes, w->size);
}

static void drop_capability(struct ref_file *f) {
        struct ref_xattr **at = &f->xattrs;

        while (*at && strcmp((*at)->name, "security.capability") != 0)
                at = &(*at)->next;
        struct ref_xattr *gone = *at;
        if (gone)
                *at = steal_pointer(&gone->next);
        ref_xattrs_free(gone);
}

static void want(struct step *s, const struct ref_file *kept, const struct ref_file *dir) {
        const struct txn_node *n = &s->entry.node;
        const unsigned set = s->entry.set;
        struct ref_file *w = &s->wanted;

        *w = (struct ref_file){.mode = n->mode, .uid = n->uid, .gid = n->gid, .rdev = n->rdev};
        want_content(s, kept);
        if (kept) {
                w->uid = set & TXN_SET_UID ? w->uid : kept->uid;
                w->gid = set & TXN_SET_GID ? w->gid : kept->gid;
                w->mode = set & TXN_SET_MODE ? w->mode : kept->mode;
                if (!(set & TXN_SET_MODE) && (w->uid != kept->uid || w->gid != kept->gid))
                        ref_kill_suid(w);
        } else if (dir->mode & S_ISGID) {
                w->gid = set & TXN_SET_GID ? w->gid : dir->gid;
                w->mode |= S_ISDIR(w->mode) && !(set & TXN_SET_MODE) ? S_ISGID : 0;
        }
        CLEANUP(enc_done) struct enc old = xattrs_of(kept ? kept : w);
        POST(set & TXN_SET_XATTRS ? ref_parse_xattrs(w, n->xattrs, n->xattrs_len)
                                  : ref_parse_xattrs(w, old.data, old.len));
        ref_chmod_acl(w);
        if (kept && !(set & TXN_SET_XATTRS) &&
            (w->uid != kept->uid || w->gid != kept->gid || !same_bytes(w, kept)))
                drop_capability(w);
}

static bool differs(const struct step *s, const struct ref_file *f) {
        return !hash128_equal(state_of(&s->wanted), state_of(f)) ||
               (s->entry.set & TXN_SET_ATIME &&
                timestamp_cmp(s->entry.node.atime, f->atime) != 0) ||
               (s->entry.set & TXN_SET_MTIME && timestamp_cmp(s->entry.node.mtime, f->mtime) != 0);
}

static int check_put(const struct reftree *r, GArray *steps, struct step *s) {
        const struct ref_file *old = file_at(r, s->path), *dir = file_at(r, s->parent);
        const struct step *up = s->path[0] ? step_at(steps, s->parent) : NULL;
        bool same_type = old && (old->mode & S_IFMT) == (s->entry.node.mode & S_IFMT);
        uint64_t size = s->entry.stored.raw_len;

        if (up && up->entry.action == TXN_PUT && !ref_is_dir(dir = &up->wanted))
                return -ENOTDIR;
        if (!dir || !ref_is_dir(dir) || (up && up->entry.action == TXN_DELETE))
                return -ENOENT;
        if (old && !same_type && s->entry.condition != TXN_IF_STATE)
                return ref_is_dir(old) ? -EISDIR : -EEXIST;
        if (S_ISREG(s->entry.node.mode) && size > r->settings.file_size_max &&
            !(same_type && size <= old->size))
                return -EFBIG;
        want(s, same_type ? old : NULL, dir);
        size_t xattrs = ref_xattrs_bytes(s->wanted.xattrs);
        if (xattrs > r->settings.xattr_inode_max &&
            !(old && xattrs <= ref_xattrs_bytes(old->xattrs)))
                return -ENOSPC;
        s->creates = !same_type || old->rdev != s->wanted.rdev || !same_bytes(old, &s->wanted);
        if (!s->creates && !ref_is_dir(old) && reftree_nlink(r, old) > 1 && differs(s, old)) {
                s->creates = true;
                if (!(s->entry.set & TXN_SET_MTIME))
                        s->entry.node.mtime = old->mtime;
                s->entry.set |= TXN_SET_MTIME;
        }
        s->removes = old && s->creates;
        return 0;
}

static int check(const struct reftree *r, const struct op *op, GArray *steps, uint64_t *ret_at) {
        struct txn_reader reader;
        struct txn_entry e;

        for (txn_reader_init(&reader, op); txn_next(&reader, &e);) {
                struct step fresh = {.entry = e, .path = xstrdup(e.path[1] ? e.path : "")};
                fresh.parent = g_strndup(e.path, (size_t)(strrchr(e.path, '/') - e.path));
                g_array_append_val(steps, fresh);
                struct step *s = &g_array_index(steps, struct step, steps->len - 1);
                *ret_at = steps->len;
                if (!holds(&e, file_at(r, s->path)))
                        return -ECANCELED;
                s->removes = e.action == TXN_DELETE && file_at(r, s->path);
                int error = e.action == TXN_PUT ? check_put(r, steps, s) : 0;
                if (error)
                        return error;
        }
        for (guint i = 0; i < steps->len; i++) {
                const struct step *s = &g_array_index(steps, struct step, i), *child = NULL;
                *ret_at = i + 1;
                for (const struct ref_name *n = r->names; n && s->removes; n = n->next)
                        if (ref_is_child(n->path, s->path) &&
                            !((child = step_at(steps, n->path)) && child->removes))
                                return -ENOTEMPTY;
        }
        *ret_at = 0;
        return 0;
}

static void take_attributes(struct ref_file *f, struct step *s, struct timestamp now) {
        f->mode = s->wanted.mode;
        f->uid = s->wanted.uid;
        f->gid = s->wanted.gid;
        f->ctime = now;
        if (s->entry.set & TXN_SET_ATIME)
                f->atime = s->entry.node.atime;
        if (s->entry.set & TXN_SET_MTIME)
                f->mtime = s->entry.node.mtime;
        ref_xattrs_free(f->xattrs);
        f->xattrs = steal_pointer(&s->wanted.xattrs);
}

static void create(struct reftree *r, struct step *s, struct timestamp now) {
        struct ref_file *f = ref_file_add(r, r->next_ino++);
        struct ref_spot spot = {.dir = file_at(r, s->parent)};

        f->atime = f->mtime = now;
        f->rdev = s->wanted.rdev;
        f->bytes = steal_pointer(&s->wanted.bytes);
        f->size = s->wanted.size;
        f->allocated = s->wanted.allocated;
        f->next_cookie = S_ISDIR(s->wanted.mode) ? 3 : 0;
        take_attributes(f, s, now);
        (void)g_strlcpy(spot.name, strrchr(s->path, '/') + 1, sizeof(spot.name));
        ref_adopt_place(r, &spot, f, now);
}

/* Directories that the transaction gives an mtime keep what they have while entries change. */
static void restore_mtime(struct reftree *r, GArray *steps, const char *dir, struct timestamp was) {
        const struct step *up = step_at(steps, dir);

        if (up && up->entry.set & TXN_SET_MTIME)
                file_at(r, dir)->mtime = was;
}

static void carry_out(struct reftree *r, struct timestamp now, GArray *steps,
                      struct op_result *res) {
        for (guint i = steps->len; i-- > 0;) {
                const struct step *s = &g_array_index(steps, struct step, i);
                struct ref_file *old = file_at(r, s->path), *dir = file_at(r, s->parent);
                if (!s->removes || (s->creates && !ref_is_dir(old) && !ref_is_dir(&s->wanted)))
                        continue;
                struct timestamp was = dir->mtime;
                old->ctime = dir->mtime = dir->ctime = now;
                ref_name_remove(r, reftree_name(r, s->path));
                ref_file_collect(r, old);
                restore_mtime(r, steps, s->parent, was);
                res->offset++;
        }
        for (guint i = 0; i < steps->len; i++) {
                struct step *s = &g_array_index(steps, struct step, i);
                if (s->creates) {
                        struct timestamp was = file_at(r, s->parent)->mtime;
                        res->ino = res->ino ? res->ino : r->next_ino;
                        create(r, s, now);
                        restore_mtime(r, steps, s->parent, was);
                        res->offset++;
                } else if (s->entry.action == TXN_PUT && differs(s, file_at(r, s->path))) {
                        take_attributes(file_at(r, s->path), s, now);
                        res->offset++;
                }
        }
}

static bool grows_beyond(uint64_t before, uint64_t after, uint64_t max) {
        return max > 0 && after > before && after > max;
}

static int check_room(const struct reftree *before, const struct reftree *after, uint32_t caller) {
        const struct settings *s = &before->settings;

        for (const struct ref_file *f = after->files; f && caller != 0; f = f->next) {
                uint64_t had = 0, has = 0;
                if (f->uid != 0 && (s->user_size_max || s->user_inodes_max) &&
                    (grows_beyond(reftree_owned(before, f->uid, &had),
                                  reftree_owned(after, f->uid, &has), s->user_size_max) ||
                     grows_beyond(had, has, s->user_inodes_max)))
                        return -EDQUOT;
        }
        if (grows_beyond(reftree_bytes(before), reftree_bytes(after), s->tree_size_max) ||
            grows_beyond(ref_inodes(before), ref_inodes(after), s->inodes_max))
                return -ENOSPC;
        return 0;
}

void ref_txn(struct reftree *r, const struct op *op, struct op_result *ret) {
        g_autoptr(GArray) steps = g_array_new(false, false, sizeof(struct step));

        g_array_set_clear_func(steps, step_done);
        *ret = (struct op_result){0};
        ret->error = check(r, op, steps, &ret->offset);
        if (ret->error)
                return;
        struct reftree *copy = reftree_copy(r);
        carry_out(copy, op->time, steps, ret);
        int error = check_room(r, copy, op->caller.uid);
        if (error) {
                *ret = (struct op_result){.error = error};
        } else {
                struct reftree old = *r;
                *r = *copy;
                *copy = old;
        }
        reftree_free(copy);
}
