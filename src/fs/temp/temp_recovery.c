/* temp_recovery.c: temporary files across late operations, takeovers and restarts. */
#include "temp_table.h"

void temp_changed(struct fs *fs, const struct change_set *changes) {
        for (size_t i = 0; i < changes->n && temp_any(fs); i++) {
                if (changes->items[i].kind != CHANGE_INODE_NEW)
                        continue;
                struct tree *t = temp_lock(fs)->tree;
                struct temp *e = temp_by_ino(fs, changes->items[i].ino);
                if (e && e->state == TEMP_LOCAL) {
                        temp_entered_tree(e, t);
                        (void)temp_review(fs, t, e);
                }
                temp_unlock(fs);
        }
}

uint64_t temp_first_lost(struct fs *fs, const struct tree *now, uint64_t lost_ino) {
        struct tree_usage usage;
        struct attr attr;

        tree_usage(now, &usage);
        for (const GList *l = fs->temps->all.head; l; l = l->next) {
                const struct temp *e = l->data;
                uint64_t ino = e->node->ino;
                bool sent = e->state != TEMP_LOCAL || e->busy || e->node->temp.in_doubt;
                if (!sent && (ino >= usage.next_ino || tree_getattr(now, ino, &attr) == 0))
                        lost_ino = MIN_OF(lost_ino, ino);
        }
        return lost_ino;
}

static void follow(struct fs *fs, struct temp *e, const struct tree *now, uint64_t lost_ino) {
        struct node *n = e->node;

        if (!n->pinned || e->key.dir >= lost_ino) {
                if (e->state == TEMP_LOCAL)
                        e->loss = "it was created in a history that the cluster discarded";
                temp_set_state(e, now, TEMP_DONE);
                if (temp_by_ino(fs, n->ino) == e)
                        (void)g_hash_table_remove(fs->temps->by_ino, &n->ino);
        } else if (!tree_is_orphan(now, n->ino)) {
                temp_entered_tree(e, now);
        } else if (e->busy) { /* its operation is sent again, or fails */
                temp_set_state(e, now, TEMP_LOCAL);
        }
}

/* The timer drops the entries that are done. */
void temp_replaced(struct fs *fs, const struct tree *now, uint64_t lost_ino) {
        memset(fs->temps->numbers, 0, sizeof(fs->temps->numbers));
        for (GList *l = fs->temps->all.head; l; l = l->next)
                follow(fs, l->data, now, lost_ino);
}

void temp_save(struct fs *fs, struct enc *e) {
        const struct tree *t = shared_state_read(fs->config.state)->tree;

        for (const GList *l = fs->temps->all.head; l; l = l->next) {
                const struct temp *x = l->data;
                if (temp_lookup(fs, t, x->key.dir, x->text, x->key.name.len) == 0)
                        continue;
                enc_varint(e, x->node->ino);
                enc_varint(e, x->key.dir);
                enc_bytes(e, x->text, x->key.name.len);
                enc_u8(e, atomic_load(&x->node->temp.in_doubt));
                enc_u32(e, x->caller.uid);
                enc_u32(e, x->caller.gid);
        }
        shared_state_done_read(fs->config.state);
}

static void load_one(struct fs *fs, struct tree *t, struct dec *d, uint64_t now_ms) {
        uint64_t ino = dec_varint(d), dir = dec_varint(d);
        struct op_name name = {0};
        struct op_caller caller = {0};
        struct attr attr;

        name.text = (const char *)dec_bytes(d, LIMIT_NAME, &name.len);
        bool in_doubt = dec_u8(d) != 0;
        caller.uid = dec_u32(d);
        caller.gid = dec_u32(d);
        if (d->err || !op_name_valid(name.text, name.len) || tree_getattr(t, ino, &attr) < 0 ||
            !S_ISREG(attr.mode) || temp_by_ino(fs, ino) || temp_by_name(fs, dir, name)) {
                dec_fail(d);
                return;
        }
        struct temp *e = temp_add(fs, t, dir, name, ino);
        e->caller = caller;
        e->created_ms = now_ms;
        atomic_store(&e->node->temp.in_doubt, in_doubt && e->state == TEMP_LOCAL);
}

void temp_load(struct fs *fs, struct dec *d) {
        uint64_t now_ms = backend_of(fs)->monotonic_ms(backend_of(fs)->ctx);
        struct tree *t = temp_lock(fs)->tree;

        while (!d->err && dec_left(d) > 0)
                load_one(fs, t, d, now_ms);
        temp_unlock(fs);
}
