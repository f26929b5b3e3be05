/* timestamp.h: a point in time, and its bytes: as operations, transfers and files have it. Pure. */
#pragma once

#include "base/codec.h"

struct timestamp {
        int64_t sec;   /* since 1970, negative before */
        uint32_t nsec; /* 0..999,999,999 */
};
static inline int timestamp_cmp(struct timestamp a, struct timestamp b) {
        return a.sec != b.sec ? (a.sec < b.sec ? -1 : 1) : a.nsec == b.nsec ? 0 : a.nsec < b.nsec ? -1 : 1;
}

static inline void enc_timestamp(struct enc *e, struct timestamp t) {
        enc_svarint(e, t.sec);
        enc_u32(e, t.nsec);
}
/* The range of nsec is its reader's to check. */
static inline struct timestamp dec_timestamp(struct dec *d) {
        struct timestamp t = {.sec = dec_svarint(d)};
        t.nsec = dec_u32(d);
        return t;
}
static inline struct timestamp dec_time(struct dec *d) { /* checks it */
        struct timestamp t = dec_timestamp(d);
        if (t.nsec > 999999999u)
                dec_fail(d);
        return t;
}
