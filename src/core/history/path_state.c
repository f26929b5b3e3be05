/* path_state.c: the codec of struct path_state (core/versions.h). docs/internals/format.md has the
 * layout. */
#include "core/limits.h"
#include "core/versions.h"

/* Bits above the mode: the field follows. */
enum {
        HAS_MTIME = 1 << 16,
        HAS_CHECK = 1 << 17,
        HAS_OWNER = 1 << 18,
        HAS_LINKS = 1 << 19,
        HAS_XATTRS = 1 << 20,
        HAS_RDEV = 1 << 21,
};

void history_state_encode(const struct path_state *s, int64_t near_sec, struct enc *e) {
        const struct timestamp mtime = {(int64_t)((uint64_t)s->mtime.sec - (uint64_t)near_sec),
                                        s->mtime.nsec};
        unsigned has = (mtime.sec != 0 || mtime.nsec != 0 ? HAS_MTIME : 0u) |
                       (s->check != 0 ? HAS_CHECK : 0u) |
                       (s->uid != 0 || s->gid != 0 ? HAS_OWNER : 0u) |
                       (s->rdev != 0 ? HAS_RDEV : 0u) | (s->nlink > 1 ? HAS_LINKS : 0u) |
                       (s->xattrs_len > 0 ? HAS_XATTRS : 0u);

        enc_varint(e, s->mode != 0 ? s->mode | has : 0);
        if (s->mode == 0)
                return;
        enc_varint(e, s->ino);
        enc_varint(e, s->size);
        if (has & HAS_MTIME)
                enc_timestamp(e, mtime);
        if (has & HAS_CHECK)
                enc_u64(e, s->check);
        if (has & HAS_OWNER) {
                enc_varint(e, s->uid);
                enc_varint(e, s->gid);
        }
        if (has & HAS_RDEV)
                enc_varint(e, s->rdev);
        if (has & HAS_LINKS)
                enc_varint(e, s->nlink);
        if (has & HAS_XATTRS)
                enc_bytes(e, s->xattrs, s->xattrs_len);
}

struct path_state history_state_decode(struct dec *d, int64_t near_sec) {
        const uint64_t has = dec_at_most(d, 2 * HAS_RDEV - 1);
        struct path_state s = {.mode = has & UINT16_MAX};

        if (s.mode == 0)
                return s;
        s.ino = dec_varint(d);
        s.size = dec_at_most(d, LIMIT_FILE_SIZE_MAX);
        s.mtime = has & HAS_MTIME ? dec_time(d) : (struct timestamp){0};
        s.mtime.sec = (int64_t)((uint64_t)s.mtime.sec + (uint64_t)near_sec);
        s.check = has & HAS_CHECK ? dec_u64(d) : 0;
        s.uid = has & HAS_OWNER ? dec_varint32(d) : 0;
        s.gid = has & HAS_OWNER ? dec_varint32(d) : 0;
        s.rdev = has & HAS_RDEV ? dec_varint32(d) : 0;
        s.nlink = has & HAS_LINKS ? dec_varint32(d) : 1;
        s.xattrs = has & HAS_XATTRS ? dec_bytes(d, OP_HEAD_MAX, &s.xattrs_len) : NULL;
        return s;
}
