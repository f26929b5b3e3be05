/* temp_create.c: creating a file under a temporary name, and the inode numbers for that. */
#include "temp_table.h"

#include "base/temp_match.h"
#include "core/rule.h"
#include "write/flight.h"

#include <fcntl.h>

/* --- numbers */

/* Numbers end with their epoch: after a split, an old number would pass for a file that both
 * sides once had. */
static uint64_t numbers_left(struct temps *all, const struct state *s) {
        struct number_range *r = all->numbers;

        if (all->numbers_epoch != s->pos.epoch)
                r[0] = r[1] = (struct number_range){0};
        all->numbers_epoch = s->pos.epoch;
        if (r[0].next == r[0].end) {
                r[0] = r[1];
                r[1] = (struct number_range){0};
        }
        return r[0].end - r[0].next + r[1].end - r[1].next;
}

bool temp_wants_numbers(struct fs *fs, const struct state *s) {
        return !fs->temps->reserving && numbers_left(fs->temps, s) < TEMP_NUMBERS / 2;
}

void temp_add_numbers(struct fs *fs, const struct state *s, uint64_t first, uint64_t count) {
        size_t slot = numbers_left(fs->temps, s) > 0;
        fs->temps->numbers[slot] = (struct number_range){first, first + count};
}

struct numbers_flight {
        struct flight flight;
        struct flight *create; /* that needs the numbers; a reference */
        int flags;             /* of its open(2) */
};

static void numbers_reserved(struct flight *reservation, const struct op_result *r) {
        const struct numbers_flight *numbers =
                CONTAINER_OF(reservation, struct numbers_flight, flight);
        struct flight *f = numbers->create;
        struct fs *fs = f->fs;

        if (r->error < 0) {
                flight_done(f, r);
                return;
        }
        temp_add_numbers(fs, temp_lock(fs), r->ino, TEMP_NUMBERS);
        temp_unlock(fs);
        waiting_add(fs, &f->w);
        temp_create_or_go(f, numbers->flags);
}

/* Only the first create of an epoch waits for this, or one in a long run without a close. */
static void reserve_numbers(struct flight *f, int flags) {
        waiting_remove(f->fs, &f->w);
        struct numbers_flight *numbers = NEW(struct numbers_flight);
        struct flight *reservation =
                flight_init(&numbers->flight, f->fs, NULL, NULL, OP_RESERVE_INO, f->w.reply);
        reservation->op.caller = f->op.caller;
        reservation->op.time = f->op.time;
        reservation->op.reserve_ino.extra = TEMP_NUMBERS - 1;
        reservation->submit_flags = SUBMIT_ORDINARY; /* as the create that it stands for */
        numbers->create = f;
        numbers->flags = flags;
        reservation->finish = numbers_reserved;
        flight_go(reservation);
}

/* --- limits */

static uint64_t local_files(struct fs *fs, uint32_t uid, bool of_anybody) {
        uint64_t n = 0;

        for (const GList *l = fs->temps->all.head; l; l = l->next) {
                const struct temp *e = l->data;
                n += e->state == TEMP_LOCAL && (of_anybody || e->caller.uid == uid);
        }
        return n;
}

uint64_t temp_count(struct fs *fs) {
        return local_files(fs, 0, true);
}

static errint_t inode_room(struct fs *fs, const struct tree *t, uint32_t uid) {
        uint64_t user_max = uid == 0 ? 0 : tree_settings(t)->user_inodes_max;
        struct tree_usage usage;
        struct tree_user user;

        tree_user(t, uid, &user);
        if (user_max > 0 && user.inodes + local_files(fs, uid, false) >= user_max)
                return fs_limit(fs, "user_inodes_max", -EDQUOT);
        tree_usage(t, &usage);
        bool near = usage.inodes + LIMIT_TEMP_FILES >= usage.inodes_max;
        return near && usage.inodes + temp_count(fs) >= usage.inodes_max
                       ? fs_limit(fs, "inodes_max", -ENOSPC)
                       : 0;
}

errint_t temp_admit(struct fs *fs, const struct op *op) {
        if (op->kind != OP_CREATE || !temp_any(fs))
                return 0;
        const struct tree *t = shared_state_read(fs->config.state)->tree;
        bool exists = temp_in_tree(t, op->create.parent, op->create.name) != 0;
        errint_t r = exists ? 0 : inode_room(fs, t, op->create.uid);
        shared_state_done_read(fs->config.state);
        return r;
}

/* --- creating */

enum name_kind { NAME_ORDINARY, NAME_WELL_KNOWN, NAME_LISTED };

static enum name_kind kind_of_name(const struct flight *f, int flags) {
        const struct temp_creation c = {.name = f->op.create.name.text,
                                        .flags = flags,
                                        .program = f->op.caller.program,
                                        .pid = f->op.caller.pid};
        char list[SETTING_TEXT_MAX];

        if ((flags & O_ACCMODE) == O_RDONLY) /* its close would wait for nothing */
                return NAME_ORDINARY;
        (void)g_strlcpy(list,
                        tree_settings(shared_state_read(f->fs->config.state)->tree)->temp_names,
                        sizeof(list));
        shared_state_done_read(f->fs->config.state);
        if (temp_is_listed(list, c.name))
                return NAME_LISTED;
        if (temp_is_common(list, &c))
                return NAME_WELL_KNOWN;
        if (temp_is_private(&c) && !fs_standing(f->fs).hides_adoptions)
                return NAME_WELL_KNOWN;
        return NAME_ORDINARY;
}

/* Other nodes must see that a directory with a file in it is not empty. */
static bool may_be_removed(const struct tree *t, uint64_t dir) {
        bool has_entries = false;

        (void)tree_readdir(t, dir, 2 /* after ".." */, temp_note_entry,
                           &has_entries); /* it exists */
        return dir != INO_ROOT && !has_entries;
}

/* Otherwise the ordinary operation decides, and finds the right error. */
static bool can_be_local(struct fs *fs, struct tree *t, const struct op *op) {
        uint64_t dir = op->create.parent;

        return temp_dir_exists(t, dir) && !may_be_removed(t, dir) &&
               temp_in_tree(t, dir, op->create.name) == 0 &&
               !temp_review(fs, t, temp_by_name(fs, dir, op->create.name)) &&
               fs->temps->all.length < LIMIT_TEMP_FILES && inode_room(fs, t, op->create.uid) == 0 &&
               quota_fits(fs, t, op) == 0 && !rule_name_is_unique(t, dir, op->create.name);
}

static struct temp *create_local(struct flight *f, struct tree *t, uint64_t ino) {
        const struct op *op = &f->op;
        struct attr attr = {.ino = ino,
                            .mode = op->create.mode,
                            .uid = op->create.uid,
                            .gid = op->create.gid,
                            .atime = op->time,
                            .mtime = op->time,
                            .ctime = op->time};
        struct temp *e = NULL;

        if (tree_orphan_new(t, &attr) < 0)
                return NULL;
        if (orphan_set_acl(t, ino, op, op->create.acl_access.data, op->create.acl_access.len) == 0)
                e = temp_add(f->fs, t, op->create.parent, op->create.name, ino);
        tree_unpin(t, ino); /* the node has its own pin */
        return e;
}

void temp_create_or_go(struct flight *f, int flags) {
        struct fs *fs = f->fs;
        const struct fs_backend *b = backend_of(fs);
        struct op_result result = {0};
        uint64_t due_ms = 0;

        const enum name_kind kind = kind_of_name(f, flags);
        if (kind == NAME_ORDINARY) {
                flight_go(f);
                return;
        }
        uint64_t now_ms = b->monotonic_ms(b->ctx);
        struct state *s = temp_lock(fs);
        rule_shape_create(s->tree, &f->op);
        bool local = can_be_local(fs, s->tree, &f->op);
        bool lacks_number = local && numbers_left(fs->temps, s) == 0;
        struct temp *e = local && !lacks_number
                                 ? create_local(f, s->tree, fs->temps->numbers[0].next++)
                                 : NULL;
        if (e) {
                e->caller = f->op.caller;
                e->created_ms = now_ms;
                e->listed = kind == NAME_LISTED;
                due_ms = temp_due_ms(fs, e);
                result.ino = e->node->ino;
                if (f->applied_fn)
                        f->applied_fn(f, s, &result);
        }
        temp_unlock(fs);
        if (lacks_number) {
                reserve_numbers(f, flags);
        } else if (result.ino == 0) {
                flight_go(f);
        } else {
                b->arm(b->ctx, due_ms);
                flight_done(f, &result);
        }
}
