/* pieces.h: hands a reply out in pieces, to a client of pve2 that sets PIECES_BIT in the request's
 * id. Pure; one thread at a time.
 *
 * The reply has the id without that bit. After libqb's header come, each padded to 8 bytes:
 *
 *     u32 flags · u32 index, from 0
 *
 * The bytes of the piece follow; an error has none. While the flags say PIECE_MORE, the client asks
 * for the next one with the id PIECES_NEXT plus the bit, and its u32 index as the body. Any other
 * request drops the rest. */
#pragma once

#include "base/codec.h"

#include <glib.h>

constexpr int32_t PIECES_BIT = 1 << 30;
constexpr int32_t PIECES_NEXT = 1 << 16;

enum { PIECE_MORE = 2, PIECE_LAST = 4 };

struct piece_header {
        alignas(8) uint32_t flags;
        alignas(8) uint32_t index;
};

struct reply_piece {
        uint32_t flags, index;
        const uint8_t *data; /* valid until the next call for any client of its pool */
        size_t len;
};

/* The unfinished replies of several clients. Above `bytes_max`, the oldest are dropped, so that
 * clients which stop asking can neither use up the memory nor keep others from their replies. */
struct pieces_pool {
        size_t bytes_max;
        size_t bytes; /* this and the rest begin as zeros */
        GQueue clients;
};

/* One client's unfinished reply. Set `pool`; the rest begins as zeros. */
struct pieces {
        struct pieces_pool *pool;
        struct enc reply;
        size_t sent;
        uint32_t index; /* of the next piece; 0: there is none */
};

/* Returns the first piece, of at most `room` bytes. If more follow, it takes the memory of `reply`,
 * which is then empty. */
struct reply_piece pieces_begin(struct pieces *p, struct enc *reply, size_t room);
/* Answers PIECES_NEXT. -EINVAL: the body is not the index of the next piece. */
errint_t pieces_next(struct pieces *p, const void *body, size_t len, size_t room,
                     struct reply_piece *ret);
/* Frees the reply. Call it for any other request, and when the last piece has been sent. */
void pieces_drop(struct pieces *p);
