/* pieces.c: replies in pieces, and the limit on those that wait. */
#include "pve2/pieces.h"
#include "unit.h"

constexpr size_t ROOM = 4;

static struct reply_piece begin(struct pieces *p, struct enc *reply, size_t len) {
        enc_reset(reply);
        enc_raw(reply, "0123456789abcdef", len);
        return pieces_begin(p, reply, ROOM);
}

static errint_t next(struct pieces *p, uint8_t index, struct reply_piece *ret) {
        return pieces_next(p, (const uint8_t[4]){index}, 4, ROOM, ret);
}

START_TEST(every_length_arrives_whole) {
        struct pieces_pool pool = {.bytes_max = 1}; /* the newest reply is kept all the same */
        struct pieces client = {.pool = &pool};
        CLEANUP(enc_done) struct enc reply;

        enc_init(&reply, 16);
        for (size_t len = 1; len <= 16; len++) {
                struct reply_piece piece = begin(&client, &reply, len);
                size_t at = 0;
                for (uint8_t index = 0;; index++) {
                        ck_assert_uint_eq(piece.index, index);
                        ck_assert_uint_eq(piece.len, MIN_OF(ROOM, len - at));
                        ck_assert_mem_eq(piece.data, &"0123456789abcdef"[at], piece.len);
                        at += piece.len;
                        ck_assert_uint_eq(piece.flags, at == len ? PIECE_LAST : PIECE_MORE);
                        if (at == len)
                                break;
                        ck_assert_int_eq(next(&client, (uint8_t)(index + 1), &piece), 0);
                }
                ck_assert_int_eq(next(&client, (uint8_t)(piece.index + 1), &piece), -EINVAL);
                pieces_drop(&client);
                ck_assert_uint_eq(pool.bytes, 0);
        }
}
END_TEST

START_TEST(the_oldest_reply_makes_room) {
        struct pieces_pool pool = {.bytes_max = 20};
        struct pieces clients[3] = {{.pool = &pool}, {.pool = &pool}, {.pool = &pool}};
        CLEANUP(enc_done) struct enc reply;
        struct reply_piece piece;

        enc_init(&reply, 16);
        for (size_t i = 0; i < 3; i++)
                (void)begin(&clients[i], &reply, 10);
        ck_assert_uint_eq(pool.bytes, 20);
        for (size_t i = 0; i < 3; i++) {
                ck_assert_int_eq(next(&clients[i], 1, &piece), i == 0 ? -EINVAL : 0);
                pieces_drop(&clients[i]);
        }
        ck_assert_uint_eq(pool.bytes, 0);
}
END_TEST

static Suite *suite_pieces(void) {
        const TTest *const tests[] = {every_length_arrives_whole, the_oldest_reply_makes_room};
        return suite_of("pieces", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_pieces)
