/* strays.c: see strays.h. */
#include "strays.h"

#include "base/hold.h"
#include "lock_request.h"
#include "write/flight.h"

#define RELEASE_DELAY_MS 1000u

void strays_suspect(struct fs *fs) {
        const struct fs_backend *b = backend_of(fs);

        atomic_store(&fs->locks_doubt, true);
        b->arm(b->ctx, b->monotonic_ms(b->ctx) + RELEASE_DELAY_MS);
}

struct strays_search {
        uint64_t incarnation;
        GArray *found;
};

/* A stray lease ends by itself, because nobody renews it. */
static bool collect(void *ctx, const struct lock_info *info) {
        const struct strays_search *s = ctx;

        if (info->owner.incarnation == s->incarnation && info->what != LOCK_LEASE)
                (void)g_array_append_vals(s->found, info, 1);
        return true;
}

/* The struct lock_info of all that this node holds or waits for. */
static GArray *own_entries(struct fs *fs, const struct state *s) {
        struct strays_search search = {self(fs, 0).incarnation,
                                       g_array_new(FALSE, FALSE, sizeof(struct lock_info))};

        locks_each(s->locks, collect, &search);
        return search.found;
}

void strays_replaced(struct fs *fs, const struct state *s) {
        g_autoptr(GArray) own = own_entries(fs, s);

        if (own->len > 0)
                atomic_store(&fs->locks_doubt, true);
}

static bool is_waited_for(struct fs *fs, uint64_t number) {
        HOLD(&fs->locks_lock);
        for (const struct lock_request *q = fs->lock_requests; q; q = q->next)
                if (q->number == number)
                        return true;
        return false;
}

static void withdrawn(struct flight *f, const struct op_result *r) {
        if (r->error < 0) /* -ENOENT: it was granted meanwhile */
                strays_suspect(f->fs);
}

/* False if an overlapping request is about to be answered. One that is queued may wait for long,
 * even for a process that the stray blocks, so the release goes ahead. */
static bool pass_requests(struct fs *fs, struct lock_id id, uint64_t start, uint64_t end) {
        HOLD(&fs->locks_lock);
        for (struct lock_request *q = fs->lock_requests; q; q = q->next) {
                if (!lock_id_equal(request_id(q), id) || q->op.lock.start > end ||
                    q->op.lock.end < start)
                        continue;
                if (q->in_flight || q->withdrawing || q->lost || q->granted_seq != 0)
                        return false;
                request_repeat_when_granted(q);
        }
        return true;
}

/* The owner may lock the range again at any time. This runs when the unlock leaves its inode's
 * queue, so a request is either seen here or applied after the unlock. A request turns into a
 * grant, so it is looked for first. */
static errint_t check_unwanted(struct flight *f) {
        const struct op *op = &f->op;
        const struct lock_id id = {op->unlock.ino, op->unlock.owner, op->unlock.flags & LOCK_WHOLE};

        if (mapping_needs(f->fs, id.ino, id.owner) ||
            !pass_requests(f->fs, id, op->unlock.start, op->unlock.end))
                return -EBUSY;
        return grants_may_overlap(f->fs, id, op->unlock.start, op->unlock.end) ? -EBUSY : 0;
}

static void release_ungranted(struct fs *fs, const struct lock_info *info) {
        const struct lock_id id = {info->ino, info->owner.owner, info->what == LOCK_FLOCK};
        g_autoptr(GArray) ranges = grants_missing(fs, id, info->start, info->end);

        for (guint i = 0; i < ranges->len; i++) {
                const struct range r = g_array_index(ranges, struct range, i);
                CLEANUP(node_unrefp) struct node *n = node_get(fs, id.ino);
                (void)node_flush(n); /* an error stays with the inode */
                locks_unlock_if(n, id, r.start, r.end, check_unwanted);
        }
}

static void compare(struct flight *f, const struct op_result *r) {
        struct fs *fs = f->fs;

        if (r->error < 0) {
                strays_suspect(fs);
                return;
        }
        const struct state *s = shared_state_read(fs->config.state);
        g_autoptr(GArray) own = own_entries(fs, s);
        lock_budget_recount_all(fs->lock_budget, s); /* unlocks may have outlived their callers */
        shared_state_done_read(fs->config.state);
        for (guint i = 0; i < own->len; i++) {
                const struct lock_info *info = &g_array_index(own, struct lock_info, i);
                if (info->number != 0 && !is_waited_for(fs, info->number))
                        locks_withdraw(fs, info->number, withdrawn, NULL);
                else if (info->number == 0 && !mapping_needs(fs, info->ino, info->owner.owner))
                        release_ungranted(fs, info);
        }
}

void strays_release(struct fs *fs) {
        static const struct fs_caller nobody;

        if (!atomic_exchange(&fs->locks_doubt, false))
                return;
        if (fs_writable(fs) < 0) {
                strays_suspect(fs);
                return;
        }
        struct flight *f = flight_new(fs, NULL, &nobody, OP_NOTHING, NULL);
        f->finish = compare;
        flight_go(f);
}
