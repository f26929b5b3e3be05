/* feed.c: see core/feed.h. */
#include "core/feed.h"
#include "op/op_internal.h"
#include "tree/tree_internal.h"

#include <stdio.h> /* RENAME_EXCHANGE */

/* --- paths */

struct room {
        char *at;
        size_t left;
};

/* The path of a directory, then name if there is one; false: no room for it. */
static bool put_path(struct room *room, const struct inode *dir, const char *name, size_t len, struct feed_text *ret) {
        size_t need = name ? 1 + len : 0;
        for (const struct inode *i = dir; i->names; i = i->names->parent)
                need += 1u + i->names->len;
        if (MAX_OF(need, (size_t)1) > room->left)
                return false;
        char *p = room->at + need;
        if (name) {
                p -= len;
                memcpy(p, name, len);
                *--p = '/';
        }
        for (const struct inode *i = dir; i->names; i = i->names->parent) {
                p -= i->names->len;
                memcpy(p, i->names->name, i->names->len);
                *--p = '/';
        }
        if (need == 0)
                room->at[need++] = '/'; /* the root itself */
        *ret = (struct feed_text){room->at, need};
        room->at += need;
        room->left -= need;
        return true;
}

static struct feed_text under(const struct tree *t, struct room *room, uint64_t parent, const struct op_name *name) {
        struct feed_text path = {0};
        const struct inode *dir = inode_find(t, parent);
        if (dir)
                (void)put_path(room, dir, name->text, name->len, &path);
        return path;
}

static int compare_paths(const void *x, const void *y) {
        const struct feed_text *a = x, *b = y;
        int d = memcmp(a->text, b->text, MIN_OF(a->len, b->len));
        return d != 0 ? d : a->len < b->len ? -1 : a->len > b->len;
}

/* All names of an inode. Their order in memory is not the same on all nodes. */
static void paths_of(const struct inode *in, struct room *room, struct feed_event *ret) {
        if (inode_is_dir(in)) {
                ret->n_paths = put_path(room, in, NULL, 0, &ret->paths[0]);
                return;
        }
        for (const struct entry *e = in->names; e && ret->n_paths < FEED_PATHS_MAX; e = e->next)
                if (put_path(room, e->parent, e->name, e->len, &ret->paths[ret->n_paths]))
                        ret->n_paths++;
        for (size_t i = 1; i < ret->n_paths; i++) /* few, and nearly always one */
                for (size_t k = i; k > 0 && compare_paths(&ret->paths[k - 1], &ret->paths[k]) > 0; k--) {
                        struct feed_text swap = ret->paths[k];
                        ret->paths[k] = ret->paths[k - 1];
                        ret->paths[k - 1] = swap;
                }
}

/* --- what an operation was */

static struct feed_text text_of(const struct op_name *name) {
        return (struct feed_text){name->text, name->len};
}

static const struct change *change_of(const struct change_set *changes, enum change_kind kind, uint64_t ino) {
        for (size_t i = 0; i < changes->n; i++)
                if (changes->items[i].kind == kind && changes->items[i].ino == ino)
                        return &changes->items[i];
        return NULL;
}

static void set_path(struct feed_event *ev, struct feed_text path) {
        ev->paths[0] = path;
        ev->n_paths = path.len > 0;
}

/* Also of a temporary name, which only its node had. */
static void of_rename(const struct op *op, const struct change_set *changes, const struct tree *t, struct room *room,
                      struct feed_event *ev) {
        bool temp = op->kind == OP_ADOPT;
        ev->kind = !temp && op->rename.flags & RENAME_EXCHANGE ? FEED_EXCHANGE : FEED_RENAME;
        ev->from = temp ? under(t, room, op->adopt.from_parent, &op->adopt.from) : under(t, room, op->rename.parent, &op->rename.name);
        set_path(ev, temp ? under(t, room, op->adopt.parent, &op->adopt.name) : under(t, room, op->rename.new_parent, &op->rename.new_name));
        for (size_t i = 0; i < changes->n && ev->kind == FEED_RENAME; i++)
                ev->replaced |= changes->items[i].kind == CHANGE_ENTRY_DEL && changes->items[i].ino != ev->ino;
        if (ev->from.len == 0)
                ev->n_paths = 0; /* half of it would mislead */
}

/* Kinds that change an inode and no name. */
static void of_inode(enum feed_kind kind, const struct tree *t, struct room *room, struct feed_event *ev) {
        const struct inode *in = inode_find(t, ev->ino);
        ev->kind = kind;
        if (in)
                paths_of(in, room, ev);
}

static void of_step(const struct change_step *step, const struct tree *t, struct feed_event *ev) {
        const struct inode *in = inode_find(t, step->ino);
        const struct attr *old = &step->old;
        ev->ino = in ? in->ino : old->ino;
        ev->dir = S_ISDIR(old->mode);
        ev->replaced = step->kind == STEP_REPLACE;
        set_path(ev, (struct feed_text){step->path, strlen(step->path)});
        if (!in)
                ev->kind = FEED_DELETE;
        else if (step->kind != STEP_UPDATE)
                ev->kind = S_ISREG(old->mode) && S_ISREG(in->mode) ? FEED_WRITE : FEED_CREATE;
        else if (in->mode != old->mode || in->uid != old->uid || in->gid != old->gid || in->mtime_sec != old->mtime.sec ||
                 in->mtime_nsec != old->mtime.nsec || in->atime_sec != old->atime.sec || in->atime_nsec != old->atime.nsec)
                ev->kind = FEED_ATTR;
        else
                ev->kind = FEED_XATTR;
}

static bool of_kind(const struct op *op, const struct change_set *changes, const struct tree *t, struct room *room, struct feed_event *ev) {
        switch (op->kind) {
        case OP_CREATE:
                ev->kind = FEED_CREATE;
                set_path(ev, under(t, room, op->create.parent, &op->create.name));
                return true;
        case OP_ADOPT:
                if (op->adopt.how == ADOPT_RENAME || op->adopt.how == ADOPT_RENAME_NOREPLACE)
                        of_rename(op, changes, t, room, ev);
                else
                        of_inode(FEED_CREATE, t, room, ev);
                return true;
        case OP_LINK:
                ev->kind = FEED_LINK;
                set_path(ev, under(t, room, op->link.parent, &op->link.name));
                return true;
        case OP_UNLINK:
        case OP_RMDIR:
                ev->kind = FEED_DELETE;
                ev->dir = op->kind == OP_RMDIR;
                set_path(ev, under(t, room, op->unlink.parent, &op->unlink.name));
                return true;
        case OP_RENAME:
                of_rename(op, changes, t, room, ev);
                return true;
        case OP_WRITE: /* new times alone are no write */
                of_inode(change_of(changes, CHANGE_CONTENT, ev->ino) ? FEED_WRITE : FEED_ATTR, t, room, ev);
                return true;
        case OP_SETATTR:
                of_inode(FEED_ATTR, t, room, ev);
                return true;
        case OP_SETXATTR:
                of_inode(FEED_XATTR, t, room, ev);
                ev->name = text_of(&op->setxattr.name);
                return true;
        case OP_REMOVEXATTR:
                of_inode(FEED_XATTR, t, room, ev);
                ev->name = text_of(&op->removexattr.name);
                return true;
        case OP_SETTING:
                ev->kind = FEED_SETTING;
                ev->name = text_of(&op->setting.name);
                return true;
        case OP_TXN:
                of_step(changes->steps, t, ev);
                return true;
        default: /* numbers, locks, log entries: nothing of the tree */
                return false;
        }
}

bool feed_event_of(const struct op *op, const struct op_result *result, const struct change_set *changes, const struct tree *t,
                   struct position pos, char buffer[FEED_PATH_BYTES], struct feed_event *ret) {
        struct room room = {buffer, FEED_PATH_BYTES};
        if (changes->n == 0)
                return false;
        ret->kind = FEED_MARK;
        ret->dir = ret->replaced = false;
        ret->pos = pos;
        ret->prev = (struct position){0, 0};
        ret->time = op->time;
        ret->node = op->origin.node;
        ret->uid = op->caller.uid;
        ret->gid = op->caller.gid;
        ret->pid = op->caller.pid;
        ret->login = op->caller.facts.login;
        memcpy(ret->program, op->caller.program, LIMIT_PROGRAM);
        ret->program[LIMIT_PROGRAM] = '\0';
        ret->ino = result->ino;
        ret->size = 0;
        ret->links = ret->part = ret->parts = 0;
        ret->name = ret->from = (struct feed_text){0};
        ret->n_paths = 0;
        if (!of_kind(op, changes, t, &room, ret))
                return false;
        const struct inode *in = inode_find(t, ret->ino);
        if (in) {
                ret->dir = inode_is_dir(in);
                ret->size = inode_has_content(in) ? blob_size(in->content) : 0;
                ret->links = ret->dir ? 0 : in->nlink;
        }
        return true;
}

/* --- as bytes */

enum { FLAG_DIR = 1, FLAG_REPLACED = 2, FLAG_PART = 4, FLAG_LOGIN = 8 };

static void enc_feed_text(struct enc *e, struct feed_text t) {
        enc_bytes(e, t.text, t.len);
}

void feed_event_encode(const struct feed_event *ev, struct enc *e) {
        enc_u8(e, (uint8_t)ev->kind);
        enc_u8(e, (uint8_t)((ev->dir ? FLAG_DIR : 0) | (ev->replaced ? FLAG_REPLACED : 0) | (ev->parts ? FLAG_PART : 0) |
                            (ev->login.known ? FLAG_LOGIN : 0)));
        enc_varint(e, ev->pos.epoch);
        enc_varint(e, ev->pos.seq);
        enc_varint(e, ev->prev.epoch);
        enc_varint(e, ev->prev.seq);
        enc_svarint(e, ev->time.sec);
        enc_varint(e, ev->time.nsec);
        enc_varint(e, ev->node);
        enc_varint(e, ev->uid);
        enc_varint(e, ev->gid);
        enc_svarint(e, ev->pid);
        login_encode(ev->login, e);
        enc_text(e, ev->program);
        enc_varint(e, ev->ino);
        enc_varint(e, ev->size);
        enc_varint(e, ev->links);
        enc_feed_text(e, ev->name);
        enc_feed_text(e, ev->from);
        enc_varint(e, ev->n_paths);
        for (size_t i = 0; i < ev->n_paths; i++)
                enc_feed_text(e, ev->paths[i]);
        if (ev->parts == 0)
                return;
        enc_varint(e, ev->part);
        enc_varint(e, ev->parts);
}

static struct feed_text dec_feed_text(struct dec *d, size_t max) {
        struct feed_text t;
        t.text = (const char *)dec_bytes(d, max, &t.len);
        return t;
}

errint_t feed_event_decode(const void *p, size_t n, struct feed_event *ret) {
        struct feed_event ev = {0};
        struct dec d;
        dec_init(&d, p, n);
        ev.kind = (enum feed_kind)dec_u8(&d);
        uint8_t flags = dec_u8(&d);
        ev.dir = flags & FLAG_DIR;
        ev.replaced = flags & FLAG_REPLACED;
        ev.pos.epoch = dec_varint(&d);
        ev.pos.seq = dec_varint(&d);
        ev.prev.epoch = dec_varint(&d);
        ev.prev.seq = dec_varint(&d);
        ev.time.sec = dec_svarint(&d);
        ev.time.nsec = dec_varint32(&d);
        ev.node = dec_varint32(&d);
        ev.uid = dec_varint32(&d);
        ev.gid = dec_varint32(&d);
        ev.pid = (int32_t)dec_svarint(&d);
        ev.login = login_decode(&d, flags & FLAG_LOGIN);
        struct feed_text program = dec_feed_text(&d, LIMIT_PROGRAM);
        ev.ino = dec_varint(&d);
        ev.size = dec_varint(&d);
        ev.links = dec_varint32(&d);
        ev.name = dec_feed_text(&d, LIMIT_NAME);
        ev.from = dec_feed_text(&d, FEED_PATH_BYTES);
        uint64_t paths = dec_varint(&d);
        if (paths > FEED_PATHS_MAX || ev.kind >= FEED_KIND_COUNT)
                dec_fail(&d);
        for (; d.err == 0 && ev.n_paths < paths; ev.n_paths++)
                ev.paths[ev.n_paths] = dec_feed_text(&d, FEED_PATH_BYTES);
        if (flags & FLAG_PART) {
                ev.part = dec_varint32(&d);
                ev.parts = dec_varint32(&d);
                if (ev.part == 0 || ev.part > ev.parts)
                        dec_fail(&d);
        }
        errint_t error = dec_finish(&d);
        if (error < 0)
                return error;
        memcpy(ev.program, program.text, program.len);
        *ret = ev;
        return 0;
}

/* --- filters */

/* Is `path` the directory `dir`, or below it? */
static bool is_within(struct feed_text path, struct feed_text dir) {
        if (dir.len == 1) /* "/" */
                return path.len > 0;
        return path.len >= dir.len && memcmp(path.text, dir.text, dir.len) == 0 && (path.len == dir.len || path.text[dir.len] == '/');
}

static bool matches(const struct feed_event *ev, struct feed_text filter) {
        bool moves = ev->kind == FEED_RENAME || ev->kind == FEED_EXCHANGE;
        for (size_t i = 0; i < ev->n_paths; i++)
                if (is_within(ev->paths[i], filter) || (moves && is_within(filter, ev->paths[i])))
                        return true;
        return moves && ev->from.len > 0 && (is_within(ev->from, filter) || is_within(filter, ev->from));
}

bool feed_event_matches(const struct feed_event *ev, const struct feed_text *filters, size_t n) {
        bool any = n == 0 || ev->kind == FEED_GAP;
        /* Too long a path to tell may be below any of them. */
        any |= ev->n_paths == 0 && ev->kind != FEED_SETTING;
        for (size_t i = 0; i < n && !any; i++)
                any = matches(ev, filters[i]);
        return any;
}

errint_t feed_filter_check(const char *path, size_t len) {
        if (len == 0 || path[0] != '/' || len > LIMIT_PATH)
                return -EINVAL;
        if (len == 1)
                return 0;
        for (size_t at = 0; at < len;) {
                const char *name = path + at + 1;
                const char *end = memchr(name, '/', len - at - 1);
                size_t n = end ? (size_t)(end - name) : len - at - 1;
                if (!op_name_valid(name, n))
                        return -EINVAL;
                at += 1 + n;
        }
        return 0;
}
