/* unchanged.c: see unchanged.h. */
#include "unchanged.h"

#include "base/hold.h"
#include "flight.h"
#include "internal.h"

#define WORTH_WAITING_MIN (4 * KIB) /* less fits into one page of the log */

bool unchanged_truncation(struct node *n, uint64_t size) {
        if (!fs_can_lag(n->fs))
                return true;
        const struct fs_standing now = fs_standing(n->fs);
        if (now.epoch == 0 || now.early != 0)
                return false;
        n->g.unchanged = (struct unchanged){UNCHANGED_GUESS, now.epoch, size};
        return true;
}

void unchanged_write(struct flight *f, struct blob *base) {
        const bool early = fs_can_lag(f->fs) && fs_standing(f->fs).early != 0;

        if ((early && f->edit.data_bytes < WORTH_WAITING_MIN) || !blob_equal(f->source, base))
                return;
        f->unchanged = (struct unchanged){.state = UNCHANGED_GUESS};
        blob_unref(f->source);
        f->source = blob_ref(base); /* the next comparison is then one of pointers */
}

static bool was_right(const struct flight *f, const struct state *s) {
        const struct unchanged *u = &f->unchanged;
        CLEANUP(blob_unrefp) struct blob *content = NULL;

        if (tree_content(s->tree, f->node->ino, &content) < 0)
                return false;
        if (u->epoch == 0)
                return blob_equal(content, f->source);
        return u->epoch == s->pos.epoch || blob_size(content) == u->size;
}

bool unchanged_applied(struct flight *f, const struct state *s) {
        const bool right = was_right(f, s);

        HOLD(&f->node->lock);
        f->unchanged.state = right ? UNCHANGED_RIGHT : UNCHANGED_GUESS;
        return right;
}

static bool queue_with_edit(struct flight *f) {
        struct unchanged *u = &f->unchanged;

        HOLD(&f->node->lock);
        if (!unchanged_omits(u) || (u->state == UNCHANGED_RIGHT && flight_epoch(f) != 0))
                return false;
        if (u->epoch != 0) {
                edit_truncate(&f->edit, u->size);
                f->op.write.keep = f->op.write.size = u->size;
        }
        u->state = UNCHANGED_WRONG;
        f->launched = f->applied = f->in_tree = false;
        f->reserved = 0; /* released by the first attempt */
        gather_unsettled(f->node);
        return true;
}

bool unchanged_takes(struct flight *f, errint_t error) {
        if (error < 0 || f->orphaned || !queue_with_edit(f))
                return false;
        node_pump(f->node);
        return true;
}
