/* folding.c: reads version 1 records and groups them by path; see folding.h. */
#include "folding.h"

#include "base/io.h"
#include "core/op_traits.h"
#include "print.h"
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>

#define RECORD_MAX (OP_HEAD_MAX + OP_PAYLOAD_MAX + 2 * CONFLICT_PATH_MAX + 4096u)

static void op_free(void *p) {
        struct saved_op *o = p;

        g_free(o->name);
        g_free(o->path);
        g_free(o->new_path);
        free(o->bytes);
        free(o->scratch);
        free(o);
}

static void file_free(void *p) {
        g_slist_free(((struct folded_file *)p)->overwritten);
        g_ptr_array_unref(((struct folded_file *)p)->ops);
        free(p);
}

static void path_free(void *path) {
        struct folded_path *p = path;

        g_ptr_array_unref(p->files);
        g_ptr_array_unref(p->ops);
        conflict_record_done(&p->summary);
        free(p->key);
        free(p);
}

static void folding_free(void *p) {
        struct folding *l = p;

        g_clear_pointer(&l->names, g_hash_table_unref);
        g_ptr_array_unref(l->listed);
        g_hash_table_unref(l->paths);
        g_ptr_array_unref(l->files);
        g_ptr_array_unref(l->ops);
        free(l);
}

static errint_t read_op(const struct conflict_dir *dir, const char *name, struct saved_op *o) {
        cleanup_fd int fd = openat(dir->fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        struct conflict *c = &o->record;
        struct stat st;
        size_t len = 0;
        errint_t r = 0;

        if (fd < 0 || fstat(fd, &st) < 0)
                return errno == ELOOP || errno == ENXIO ? -EBADMSG : -errno;
        if (!S_ISREG(st.st_mode) || (uint64_t)st.st_size > RECORD_MAX ||
            name[strspn(name, "0123456789abcdef-")] != '\0')
                return -EBADMSG;
        r = io_read_fd(fd, RECORD_MAX, &o->bytes, &len);
        if (r < 0 || (r = conflict_decode(o->bytes, len, c)) < 0 ||
            (r = op_decode(c->head, c->head_len, c->payload, c->payload_len, &o->op, &o->scratch)) <
                    0)
                return r;
        o->name = g_strdup(name);
        o->path = g_strndup(c->path, c->path_len);
        o->new_path = g_strndup(c->new_path, c->new_path_len);
        return op_kind_has(o->op.kind, OP_KEPT_IF_LOST) && o->op.kind != OP_TXN ? 0 : -EBADMSG;
}

/* Failed requests share one position, and are ordered by their numbers. */
static int by_position(const void *a, const void *b) {
        const struct saved_op *x = *(struct saved_op *const *)a, *y = *(struct saved_op *const *)b;
        int c = position_cmp(x->record.pos, y->record.pos);

        if (c == 0 && x->op.origin.number != y->op.origin.number)
                return x->op.origin.number < y->op.origin.number ? -1 : 1;
        return c != 0 ? c : strcmp(x->name, y->name);
}

/* --- replaying */

static struct folded_path *path_at(struct folding *l, const char *key) {
        struct folded_path *p = g_hash_table_lookup(l->paths, key);

        if (p)
                return p;
        p = NEW(struct folded_path);
        *p = (struct folded_path){.folding = l,
                                  .key = xstrdup(key),
                                  .files = g_ptr_array_new(),
                                  .ops = g_ptr_array_new()};
        g_hash_table_insert(l->paths, p->key, p);
        return p;
}

static struct folded_path *target_of(struct folding *l, const struct saved_op *o, unsigned i) {
        const char *path = i == 0 ? o->path : o->new_path;
        struct op_target t = op_target(&o->op, i);
        g_autofree char *key = NULL;

        if (o->op.kind == OP_SETTING)
                key = g_strndup(o->op.setting.name.text, o->op.setting.name.len);
        else if (path[0] != '/')
                key = g_strdup_printf("#%" PRIu64 "/%.*s", t.ino, t.name ? (int)t.name->len : 0,
                                      t.name ? t.name->text : "");
        return path_at(l, key ? key : path);
}

struct folded_file *folded_final_file(const struct folded_path *p) {
        return p && p->file && p->file->place == p && !p->file->remover ? p->file : NULL;
}

static void place(struct folded_file *f, struct folded_path *p) {
        f->place = p;
        f->remover = NULL;
        p->file = f;
}

static struct folded_file *file_new(struct folded_path *p, const struct saved_op *maker) {
        struct folded_file *f = NEW(struct folded_file);

        *f = (struct folded_file){
                .origin = maker ? NULL : p, .maker = maker, .ops = g_ptr_array_new()};
        g_ptr_array_add(p->folding->files, f);
        place(f, p);
        return f;
}

/* Gives the operation to the last file at p. */
static struct folded_file *touch(struct folded_path *p, struct saved_op *o) {
        struct folded_file *f = p->file ? p->file : file_new(p, NULL);

        g_ptr_array_add(f->ops, o);
        return f;
}

static void replay_rename(struct folding *l, struct saved_op *o) {
        struct folded_path *from = target_of(l, o, 0), *to = target_of(l, o, 1);
        struct folded_file *f = touch(from, o), *victim = folded_final_file(to);

        if (f->place != from || (victim && o->op.rename.flags & RENAME_NOREPLACE))
                return; /* it failed */
        if (o->op.rename.flags & RENAME_EXCHANGE)
                place(touch(to, o), from);
        else if (victim)
                victim->remover = o;
        else if (!to->file && !(o->op.rename.flags & RENAME_NOREPLACE))
                f->overwritten = g_slist_prepend(f->overwritten, to);
        place(f, to);
}

static void replay_name(struct folding *l, struct saved_op *o) {
        if (o->op.kind == OP_RENAME) {
                replay_rename(l, o);
                return;
        }
        struct folded_path *p = target_of(l, o, o->op.kind == OP_LINK);
        bool makes = o->op.kind == OP_CREATE || o->op.kind == OP_ADOPT || o->op.kind == OP_LINK;
        if (o->op.kind == OP_ADOPT && o->op.adopt.how == ADOPT_RENAME && folded_final_file(p))
                folded_final_file(p)->remover = o;
        if (makes && !folded_final_file(p))
                (void)file_new(p, o);
        struct folded_file *f = touch(p, o);
        if ((o->op.kind == OP_UNLINK || o->op.kind == OP_RMDIR) && f->place == p)
                f->remover = o;
}

/* Failed operations were recorded too. A directory that a final path leads through still exists. */
static void undo_failed_rmdirs(struct folding *l, const char *final_path) {
        cleanup_free char *path = xstrdup(final_path);

        for (char *slash; (slash = strrchr(path, '/'));) {
                *slash = '\0';
                const struct folded_path *p = g_hash_table_lookup(l->paths, path);
                if (p && p->file && p->file->place == p)
                        p->file->remover = NULL;
        }
}

static bool is_link(const struct folded_file *f) {
        return f->maker && f->maker->op.kind == OP_LINK;
}

/* A link whose record names no other path: if the same process next unlinks a name, the two
 * operations are a rename. */
static struct folded_file *unlinked_next(const struct folding *l, const struct saved_op *link) {
        const struct saved_op *next = NULL;
        unsigned at = 0;

        (void)g_ptr_array_find(l->ops, link, &at); /* it is there */
        while (!next && ++at < l->ops->len) {
                const struct saved_op *o = l->ops->pdata[at];
                if (o->op.caller.pid == link->op.caller.pid &&
                    o->op.origin.node == link->op.origin.node)
                        next = o;
        }
        for (size_t i = 0; next && next->op.kind == OP_UNLINK && i < l->files->len; i++) {
                struct folded_file *f = l->files->pdata[i];
                if (f->remover == next && !is_link(f))
                        return f;
        }
        return NULL;
}

static void resolve_link(struct folding *l, struct folded_file *f) {
        if (f->remover)
                return;
        struct folded_path *p = target_of(l, f->maker, 0);
        struct folded_file *other = p->file ? p->file : file_new(p, NULL);
        f->linked = is_link(other) ? unlinked_next(l, other->maker) : other;
        if (f->linked)
                f->linked->links++;
}

static void replay_edit(struct folding *l, struct saved_op *o) {
        const struct folded_file *f = touch(target_of(l, o, 0), o);

        if (f->linked)
                g_ptr_array_add(f->linked->ops, o);
}

/* --- listing */

/* What has no name any more is listed with the next operation that removed a name. */
static struct folded_path *next_removal(struct folding *l, const struct saved_op *after) {
        for (size_t i = 0; i < l->ops->len; i++) {
                const struct saved_op *o = l->ops->pdata[i];
                bool rename = o->op.kind == OP_RENAME;
                if ((rename || o->op.kind == OP_UNLINK || o->op.kind == OP_RMDIR) &&
                    position_cmp(o->record.pos, after->record.pos) > 0 &&
                    (rename ? o->new_path : o->path)[0] == '/')
                        return target_of(l, o, rename);
        }
        return NULL;
}

static void list_file(struct folding *l, struct folded_file *f) {
        struct folded_path *p = f->remover && f->origin && f->origin->key[0] != '#' ? f->origin
                                                                                    : f->place,
                           *named;

        if (f->ops->len == 0)
                return;
        if (f->origin && folded_final_file(f->origin) != f)
                f->origin->vacated = true;
        g_ptr_array_sort(f->ops, by_position);
        if (p->key[0] == '#' && (named = next_removal(l, f->ops->pdata[f->ops->len - 1])))
                p = named;
        if (p->files->len == 0)
                g_ptr_array_add(l->listed, p);
        g_ptr_array_add(p->files, f);
        g_ptr_array_extend(p->ops, f->ops, NULL, NULL);
}

static void summarize_setting(const struct op *op, struct conflict_record *r) {
        const struct op_name *name = &op->setting.name;
        struct settings s;

        settings_default(&s);
        r->item.kind = DISCARDED_SETTING;
        r->incomplete =
                settings_set(&s, name->text, name->len, op->setting.text, op->setting.len) < 0;
        if (!r->incomplete)
                discarded_set_value(&r->item, &s, settings_find(name->text, name->len));
}

/* That of the first operation, so that the records of one takeover share it. */
static struct discarded_base base_of(const struct folding *l) {
        const struct saved_op *first = l->ops->pdata[0];
        struct discarded_base base = {first->record.pos, first->op.time};

        for (size_t i = 1; i < l->ops->len; i++) {
                const struct saved_op *o = l->ops->pdata[i];
                if (timestamp_cmp(o->op.time, base.requested) < 0)
                        base.requested = o->op.time;
        }
        return base;
}

static void summarize(struct folded_path *p, struct discarded_base base) {
        const struct folded_file *f = folded_final_file(p);
        GString *sources = g_string_new(NULL);
        uint64_t bytes = 0;

        g_ptr_array_sort(p->ops, by_position);
        for (size_t i = 0; i < p->ops->len; i++) {
                const struct saved_op *o = p->ops->pdata[i];
                g_string_append_printf(sources, "%s%s", i > 0 ? " " : "", o->name);
                bytes += o->op.payload.raw_len;
        }
        const struct saved_op *last = p->ops->pdata[p->ops->len - 1];
        p->id = last->name;
        if (f && f->origin && f->origin != p && f->origin->key[0] == '/')
                p->renamed_from = f->origin->key;
        p->summary = (struct conflict_record){
                .item = {.kind = f ? DISCARDED_ENTRY : DISCARDED_REMOVAL,
                         .path = xstrdup(p->key[0] == '#' ? "" : p->key),
                         .attr.size = bytes,
                         .operation = (f && f->maker ? f->maker : last)->op.kind,
                         .pos = last->record.pos,
                         .node = last->op.origin.node,
                         .has_caller = true,
                         .caller = last->op.caller},
                .base = base,
                .status = CONFLICT_OPEN,
                .saved = last->record.when,
                .tag = (uint32_t)g_ascii_strtoull(strrchr(last->name, '-') + 1, NULL, 16),
                .sources = g_string_free(sources, false),
                .incomplete = p->key[0] == '#'};
        if (last->op.kind == OP_SETTING)
                summarize_setting(&last->op, &p->summary);
}

static int by_first_op(const void *a, const void *b) {
        return by_position((*(struct folded_path *const *)a)->ops->pdata,
                           (*(struct folded_path *const *)b)->ops->pdata);
}

static void fold(struct folding *l) {
        struct saved_op **ops = (struct saved_op **)l->ops->pdata;

        for (size_t i = 0; i < l->ops->len; i++) {
                const struct op *op = &ops[i]->op;
                if (!op_kind_has(op->kind, OP_EDITS_INODE))
                        replay_name(l, ops[i]);
                if (op->kind == OP_RENAME || op->kind == OP_LINK || op->kind == OP_RMDIR ||
                    (op->kind == OP_CREATE && S_ISDIR(op->create.mode)))
                        l->entangled = true;
        }
        for (size_t i = 0; i < l->files->len; i++)
                if (is_link(l->files->pdata[i]))
                        resolve_link(l, l->files->pdata[i]);
        for (size_t i = 0; i < l->ops->len; i++) {
                undo_failed_rmdirs(l, ops[i]->path);
                undo_failed_rmdirs(l, ops[i]->new_path);
                if (op_kind_has(ops[i]->op.kind, OP_EDITS_INODE))
                        replay_edit(l, ops[i]);
        }
        for (size_t i = 0; i < l->files->len; i++)
                list_file(l, l->files->pdata[i]);
        const struct discarded_base base = base_of(l);
        for (size_t i = 0; i < l->listed->len; i++)
                summarize(l->listed->pdata[i], base);
        g_ptr_array_sort(l->listed, by_first_op);
        l->entangled = l->entangled && l->listed->len > 1;
}

/* A takeover saves its records at once, and ends their epoch. */
static bool same_takeover(const struct conflict *a, const struct conflict *b) {
        return a->pos.epoch == b->pos.epoch || (uint64_t)b->when.sec - (uint64_t)a->when.sec <= 1;
}

GPtrArray *folding_load(const struct cli *cli, const struct conflict_dir *dir, size_t *unreadable) {
        GPtrArray *all = g_ptr_array_new_with_free_func(folding_free);
        g_autoptr(GPtrArray) ops = g_ptr_array_new();
        const struct saved_op *previous = NULL;
        struct folding *l = NULL;
        GHashTableIter names;

        g_hash_table_iter_init(&names, dir->op_files);
        for (void *name; g_hash_table_iter_next(&names, &name, NULL);) {
                struct saved_op *o = NEW(struct saved_op);
                errint_t r = read_op(dir, name, o);
                if (r == 0) {
                        g_ptr_array_add(ops, o);
                        continue;
                }
                print_unreadable(cli, dir, name, r);
                ++*unreadable;
                op_free(o);
        }
        g_ptr_array_sort(ops, by_position);
        for (size_t i = 0; i < ops->len; i++) {
                struct saved_op *o = ops->pdata[i];
                if (!previous || !same_takeover(&previous->record, &o->record)) {
                        l = NEW(struct folding);
                        l->ops = g_ptr_array_new_with_free_func(op_free);
                        l->files = g_ptr_array_new_with_free_func(file_free);
                        l->paths = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, path_free);
                        l->listed = g_ptr_array_new();
                        g_ptr_array_add(all, l);
                }
                g_ptr_array_add(l->ops, o);
                previous = o;
        }
        for (size_t i = 0; i < all->len; i++)
                fold(all->pdata[i]);
        return all;
}
