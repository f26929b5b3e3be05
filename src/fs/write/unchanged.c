/* unchanged.c: see unchanged.h. */
#include "unchanged.h"

#include "base/hold.h"
#include "content_flight.h"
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

void unchanged_write(struct content_flight *c, struct blob *base) {
        const bool early = fs_can_lag(c->flight.fs) && fs_standing(c->flight.fs).early != 0;

        if ((early && c->edit.data_bytes < WORTH_WAITING_MIN) || !blob_equal(c->source, base))
                return;
        c->unchanged = (struct unchanged){.state = UNCHANGED_GUESS};
        blob_unref(c->source);
        c->source = blob_ref(base); /* the next comparison is then one of pointers */
}

static bool was_right(const struct content_flight *c, const struct state *s) {
        const struct unchanged *u = &c->unchanged;
        CLEANUP(blob_unrefp) struct blob *content = NULL;

        if (tree_content(s->tree, c->flight.node->ino, &content) < 0)
                return false;
        if (u->epoch == 0)
                return blob_equal(content, c->source);
        return u->epoch == s->pos.epoch || blob_size(content) == u->size;
}

bool unchanged_applied(struct content_flight *c, const struct state *s) {
        const bool right = was_right(c, s);

        HOLD(&c->flight.node->lock);
        c->unchanged.state = right ? UNCHANGED_RIGHT : UNCHANGED_GUESS;
        return right;
}

static bool queue_with_edit(struct content_flight *c) {
        struct unchanged *u = &c->unchanged;

        HOLD(&c->flight.node->lock);
        if (!unchanged_omits(u) || (u->state == UNCHANGED_RIGHT && flight_epoch(&c->flight) != 0))
                return false;
        if (u->epoch != 0) {
                edit_truncate(&c->edit, u->size);
                c->flight.op.write.keep = c->flight.op.write.size = u->size;
        }
        u->state = UNCHANGED_WRONG;
        c->state = CONTENT_PENDING;
        flight_move(&c->flight, FLIGHT_QUEUED);
        gather_unsettled(c->flight.node);
        return true;
}

bool unchanged_takes(struct content_flight *c, errint_t error) {
        if (error < 0 || c->flight.outcome.orphaned || !queue_with_edit(c))
                return false;
        node_pump(c->flight.node);
        return true;
}
