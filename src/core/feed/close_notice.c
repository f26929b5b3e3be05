/* close_notice.c: see core/close_notice.h. */
#include "core/close_notice.h"

void close_notice_encode(const struct close_notice *notice, uint8_t out[CLOSE_NOTICE_SIZE]) {
        out[0] = notice->closed;
        le_put(out + 1, notice->node, 4);
        le_put(out + 5, notice->ino, 8);
        le_put(out + 13, notice->seq, 8);
}

errint_t close_notice_decode(const void *p, size_t n, struct close_notice *ret) {
        struct dec d;
        dec_init(&d, p, n);
        uint8_t closed = dec_u8(&d);
        struct close_notice notice = {.closed = closed != 0};
        notice.node = dec_u32(&d);
        notice.ino = dec_u64(&d);
        notice.seq = dec_u64(&d);
        if (dec_finish(&d) < 0 || closed > 1 || notice.node == 0 || notice.ino == 0)
                return -EBADMSG;
        *ret = notice;
        return 0;
}
