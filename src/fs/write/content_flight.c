/* content_flight.c: see content_flight.h. */
#include "content_flight.h"

#include "base/large_buffer.h"
#include "lock/reclaim.h"

void content_flight_clear(struct content_flight *c) {
        edit_done(&c->edit);
        blob_unref(c->source);
        sequences_free(c->sequences);
}

/* --- the payload */

#define COMPRESS_MIN  64u             /* a smaller payload is not worth trying */
#define BATCHED_BELOW FS_RESERVE_UNIT /* a payload that needs only the log */
#define ROOM_KEPT_MIN (64 * KIB)
#define ROOM_KEPT_MAX (1 * MIB)

/* Where a payload is put together. That of a large one is kept until nobody writes: the kernel
 * takes longer to find fresh pages for it than its bytes take to copy. */
static struct room *room_take(struct fs *fs, size_t n) {
        struct room *room = n >= ROOM_KEPT_MIN ? atomic_exchange(&fs->spare, NULL) : NULL;
        if (room && room->size >= n)
                return room;
        free(room);
        room = try_malloc(sizeof(*room) + n);
        if (room)
                room->size = n;
        return room;
}

static void room_give(struct fs *fs, struct room *room) {
        bool keep = room && room->size >= ROOM_KEPT_MIN && room->size <= ROOM_KEPT_MAX;
        large_buffer_free(keep ? atomic_exchange(&fs->spare, room) : room);
}

void content_room_drop(struct fs *fs) {
        free(atomic_exchange(&fs->spare, NULL));
}

/* Small lazy payloads stay raw, because the log compresses many of them together, and compressed
 * ones have nothing in common. Only the origin can choose: the stored form is part of the history's
 * hash, so every log must have the same. */
static bool waits_for_a_batch(struct fs *fs, const struct op *op) {
        const struct fs_backend *b = backend_of(fs);

        return op->payload.len < BATCHED_BELOW && b->is_lazy && b->is_lazy(b->ctx, op);
}

uint8_t *payload_compress(struct fs *fs, struct op *op) {
        struct op_payload *p = &op->payload;
        uint8_t *packed = nullptr;

        if (p->len < COMPRESS_MIN || waits_for_a_batch(fs, op) ||
            compress_zstd(p->data, p->raw_len, &packed, &p->len) < 0)
                return nullptr;
        p->form = FORM_ZSTD;
        p->data = packed;
        return packed;
}

errint_t content_payload(const struct content_flight *c, struct op *op, struct payload *ret) {
        size_t len = (size_t)c->edit.data_bytes;
        if (len == 0)
                return 0;
        ret->room = room_take(c->flight.fs, len);
        if (!ret->room)
                return -ENOMEM;
        edit_bytes(&c->edit, c->source, ret->room->bytes);
        op->payload = (struct op_payload){.form = FORM_RAW,
                                          .raw_len = len,
                                          .data = ret->room->bytes,
                                          .len = len,
                                          .source = c->edit.append ? NULL : c->source};
        ret->packed = payload_compress(c->flight.fs, op);
        if (ret->packed)
                room_give(c->flight.fs, steal_pointer(&ret->room));
        return 0;
}

void payload_done(struct fs *fs, struct payload *p) {
        room_give(fs, p->room);
        free(p->packed);
}

/* --- the result */

void content_settle(struct content_flight *c, errint_t error) {
        struct node *n = c->flight.node;

        (void)pthread_mutex_lock(&n->lock);
        c->state = error == 0 ? CONTENT_IN_TREE : CONTENT_DROPPED;
        n->view_stale = n->view_stale || error < 0;
        gather_settled(n);
        (void)pthread_mutex_unlock(&n->lock);
}

void content_applied(struct content_flight *c, const struct state *s, errint_t error) {
        const struct flight *f = &c->flight;

        if (!f->outcome.orphaned && c->sequences)
                c->number = fs_last_request(f->fs, s);
        if (error < 0 || f->outcome.orphaned || !unchanged_omits(&c->unchanged) ||
            unchanged_applied(c, s))
                content_settle(c, error);
}

static const char *reason_for_loss(const struct content_flight *c, errint_t error) {
        const struct flight *f = &c->flight;
        if (guard_is_fenced(f->guard))
                return "the lock that it was made under is gone";
        if (sequences_have_failed(c->sequences))
                return "it was gathered with writes that had to be refused";
        if (error == -EROFS)
                return "this node was read-only";
        if (error == -ESTALE && !atomic_load(&f->node->gone))
                return "another node had replaced, moved or removed the file";
        return error == -EIO ? "the cluster did not confirm it" : strerror(-error);
}

static void fail_sequences(const struct content_flight *c, errint_t error) {
        const struct flight *f = &c->flight;
        const char *why = reason_for_loss(c, error);
        for (const GSList *l = c->sequences; l; l = l->next)
                sequence_lose(f->node, l->data,
                              c->edit.size != BLOB_KEEP_ALL || c->unchanged.epoch != 0, error, why);
        node_flush_refused(f->node);
}

/* Shells ignore the error of close(2), so the bytes are saved. Replication does that itself if it
 * answers EIO. Pages of a mapping are of no use on their own. */
void content_keep_lost(const struct content_flight *c, errint_t error) {
        const struct flight *f = &c->flight;
        const struct fs_backend *b = backend_of(f->fs);
        const bool unsent = error == -EROFS || error == -ESTALE || error == -ENOLCK ||
                            (error == -EIO && !c->submitted);
        struct payload payload = {0};
        struct op op = f->op;
        if (!(unsent || f->outcome.stale) || !fs_can_lag(f->fs) || !b->keep_lost ||
            c->edit.data_bytes == 0 || guard_has_stores(f->guard))
                return;
        if (atomic_load(&f->node->gone)) /* its number may be another file's */
                op.write.ino += INO_RESERVED;
        if (content_payload(c, &op, &payload) == 0)
                b->keep_lost(b->ctx, &op);
        payload_done(f->fs, &payload);
}

void content_answered(struct content_flight *c, const struct op_result *r) {
        const struct flight *f = &c->flight;
        struct fs *fs = f->fs;
        struct node *n = f->node;
        (void)pthread_mutex_lock(&n->lock);
        bool applied = c->state != CONTENT_PENDING;
        (void)pthread_mutex_unlock(&n->lock);
        if (!applied) /* refused without a position */
                content_settle(c, r->error);
        if (!applied && r->error == 0) { /* it came with a state that was taken over */
                c->number = fs_last_request(fs, shared_state_read(fs->config.state));
                shared_state_done_read(fs->config.state);
        }
        if (r->error == 0)
                sequences_acknowledged(c->sequences, c->number);
        if (r->error < 0 && !sequences_have_failed(c->sequences)) { /* else the first cause stays */
                (void)pthread_mutex_lock(&n->lock);
                n->error = r->error;
                n->error_seq++;
                n->error_seen = false;
                (void)pthread_mutex_unlock(&n->lock);
        }
        if (r->error < 0) {
                /* One that was applied here, but not confirmed, is lost only in a takeover. That
                 * ends its locks anyway. */
                const bool lost = r->error != -EIO || c->state != CONTENT_IN_TREE;
                fail_sequences(c, r->error);
                guard_answered(f->guard, lost);
                if (lost && guard_has_stores(f->guard))
                        mapping_lost_stores(n);
                reclaims_review(fs);
        }
        bool moved = (f->op.write.flags & WRITE_APPEND) && r->offset != c->kernel_offset;
        /* The kernel's pages show what is not in the file, or not at that place. */
        if (r->error < 0 || moved || c->unchanged.state == UNCHANGED_WRONG)
                backend_of(fs)->invalidate_inode(backend_of(fs)->ctx, n->ino);
}
