/* pieces.c: see pieces.h. */
#include "pieces.h"

void pieces_drop(struct pieces *p) {
        if (p->index == 0)
                return;
        p->pool->bytes -= p->reply.len;
        (void)g_queue_remove(&p->pool->clients, p); /* it is there */
        enc_done(&p->reply);
        *p = (struct pieces){.pool = p->pool};
}

static struct reply_piece cut(struct pieces *p, size_t room) {
        struct reply_piece piece = {.flags = PIECE_MORE,
                                    .index = p->index++,
                                    .data = p->reply.data + p->sent,
                                    .len = MIN_OF(room, p->reply.len - p->sent)};

        p->sent += piece.len;
        if (p->sent == p->reply.len)
                piece.flags = PIECE_LAST;
        return piece;
}

struct reply_piece pieces_begin(struct pieces *p, struct enc *reply, size_t room) {
        struct pieces_pool *pool = p->pool;

        PRE(p->index == 0 && room > 0);
        if (reply->len <= room)
                return (struct reply_piece){
                        .flags = PIECE_LAST, .data = reply->data, .len = reply->len};
        while (pool->clients.length > 0 && pool->bytes + reply->len > pool->bytes_max)
                pieces_drop(g_queue_peek_head(&pool->clients));
        p->reply = *reply;
        enc_init(reply, p->reply.max);
        pool->bytes += p->reply.len;
        g_queue_push_tail(&pool->clients, p);
        return cut(p, room);
}

errint_t pieces_next(struct pieces *p, const void *body, size_t len, size_t room,
                     struct reply_piece *ret) {
        struct dec d;

        dec_init(&d, body, len);
        const uint32_t index = dec_u32(&d);
        if (dec_finish(&d) < 0 || index != p->index || p->sent == p->reply.len)
                return -EINVAL;
        *ret = cut(p, room);
        return 0;
}
