/* recent.c: see recent.h. */
#include "recent.h"

#include "base/hold.h"
#include "write/path_use.h"

#define SLOTS 1024u
#define ALL   SLOTS       /* the slot that counts for every inode */
#define DIRS  (SLOTS + 1) /* the slot that any directory marks besides its own */

struct recent_changes {
        pthread_mutex_t lock; /* guards the rest */
        struct recent_slot {
                uint64_t until_ms; /* its last change came before this */
                uint64_t taken;    /* the last inode that got another owner */
                uint32_t former_uid;
                bool missed;
        } slots[DIRS + 1];
};

struct recent_changes *recent_new(void) {
        struct recent_changes *t = NEW(struct recent_changes);

        (void)pthread_mutex_init(&t->lock, NULL);
        return t;
}

void recent_free(struct recent_changes *t) {
        (void)pthread_mutex_destroy(&t->lock);
        free(t);
}

static void set_former_owner(struct recent_changes *t, uint64_t ino, uint32_t uid) {
        t->slots[ino % SLOTS].taken = ino;
        t->slots[ino % SLOTS].former_uid = uid;
}

/* A removed directory was empty, so no path led through it. */
static bool moves_directory(const struct change_set *part, const struct change *c) {
        for (size_t i = 0; c->is_dir && i < part->n; i++)
                if (part->items[i].kind == CHANGE_INODE_GONE && part->items[i].ino == c->ino)
                        return false;
        return c->is_dir;
}

void recent_changed(struct recent_changes *t, const struct change_set *changes, uint64_t now_ms) {
        HOLD(&t->lock);
        for (size_t i = 0; i < change_set_parts(changes); i++) {
                const struct change_set part = change_set_part(changes, i);
                for (size_t k = 0; k < part.n; k++) {
                        const struct change *c = &part.items[k];
                        if (!c->rights && !change_takes_name(c))
                                continue;
                        if (c->rights ? c->is_dir : moves_directory(&part, c))
                                t->slots[DIRS].until_ms = now_ms + 1;
                        const bool all = c->is_symlink && !c->rights;
                        t->slots[all ? ALL : c->ino % SLOTS].until_ms = now_ms + 1;
                        if (c->new_owner)
                                set_former_owner(t, c->ino, c->former_uid);
                }
        }
}

struct recent_comparison {
        struct recent_changes *recent;
        const struct tree *now;
};

static bool compare_owner(void *ctx, const struct tree_inode_state *old) {
        const struct recent_comparison *c = ctx;
        struct attr a;

        if (tree_getattr(c->now, old->attr.ino, &a) == 0 && a.uid != old->attr.uid)
                set_former_owner(c->recent, a.ino, old->attr.uid);
        return true;
}

void recent_replaced(struct recent_changes *t, const struct tree *old, const struct tree *now,
                     uint64_t now_ms) {
        HOLD(&t->lock);
        t->slots[ALL].until_ms = now_ms + 1;
        tree_each_inode(old, 0, compare_owner, &(struct recent_comparison){t, now});
}

bool recent_since(struct recent_changes *t, uint64_t ino, uint64_t since_ms) {
        HOLD(&t->lock);
        return t->slots[ALL].until_ms > since_ms || t->slots[DIRS].until_ms > since_ms ||
               t->slots[ino % SLOTS].until_ms > since_ms;
}

bool recent_set_missed(struct recent_changes *t, uint64_t since_ms, bool keep) {
        bool any = false;

        HOLD(&t->lock);
        for (struct recent_slot *s = t->slots; s <= t->slots + DIRS; s++) {
                any |= s->until_ms > since_ms;
                s->missed = (keep && s->missed) || s->until_ms > since_ms;
        }
        return any;
}

bool recent_was_missed(struct recent_changes *t, const struct tree *tree, uint64_t ino,
                       bool any_directory) {
        char name[LIMIT_NAME + 1];

        HOLD(&t->lock);
        if (t->slots[ALL].missed || (any_directory && t->slots[DIRS].missed))
                return true;
        while (ino != 0 && !t->slots[ino % SLOTS].missed)
                if (!t->slots[DIRS].missed || ino == INO_ROOT ||
                    tree_name(tree, ino, &ino, name) < 0)
                        return false;
        return ino != 0;
}

bool recent_was_owner(struct recent_changes *t, uint64_t ino, uint32_t uid) {
        HOLD(&t->lock);
        return t->slots[ino % SLOTS].taken == ino && t->slots[ino % SLOTS].former_uid == uid;
}
