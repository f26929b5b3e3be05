/* image_parts.c: see repl/image_parts.h. */
#include "repl/image_parts.h"

#include "catchup/transfer.h"

#include <sys/stat.h>

#define JOIN_PIECE (64 * KIB)

struct image_splitter {
        const struct image_visitor *visitor;
        void *ctx;
        struct enc frame;  /* the one that has not arrived in full */
        struct enc record; /* likewise */
        uint64_t ino;      /* the last one; 0: none yet */
        uint64_t size, content_end;
        bool trailing, ended;
};

static errint_t decode(const uint8_t *p, size_t n, struct image_inode *ret,
                       struct dec *ret_entries) {
        struct record rec;
        struct dec digest;
        if (record_decode(p, n, &rec) < 0)
                return -EBADMSG;
        if (!S_ISDIR(rec.state.attr.mode))
                dec_init(&rec.entries, p + n, 0);
        dec_init(&digest, rec.digest.bytes, sizeof(rec.digest.bytes));
        *ret = (struct image_inode){.attr = rec.state.attr,
                                    .xattrs = rec.xattrs,
                                    .xattrs_len = rec.xattrs_len,
                                    .digest = dec_hash128(&digest),
                                    .record = p,
                                    .record_len = n - dec_left(&rec.entries)};
        *ret_entries = rec.entries;
        return 0;
}

errint_t image_inode_decode(const uint8_t *p, size_t n, struct image_inode *ret) {
        struct dec entries;
        errint_t r = decode(p, n, ret, &entries);
        return r == 0 && dec_left(&entries) > 0 ? -EBADMSG : r;
}

/* --- splitting --- */

struct image_splitter *image_splitter_new(const struct image_visitor *visitor, void *ctx) {
        struct image_splitter *s = NEW(struct image_splitter);
        s->visitor = visitor;
        s->ctx = ctx;
        enc_init(&s->frame, IMAGE_FRAME_MAX + 4);
        enc_init(&s->record, TRANSFER_OBJECT_MAX);
        return s;
}

void image_splitter_free(struct image_splitter *s) {
        if (!s)
                return;
        enc_done(&s->frame);
        enc_done(&s->record);
        free(s);
}

static errint_t split_record(struct image_splitter *s, uint64_t ino) {
        struct image_inode inode;
        struct dec d;
        if (decode(s->record.data, s->record.len, &inode, &d) < 0 || inode.attr.ino != ino ||
            ino <= s->ino)
                return -EBADMSG;
        s->ino = ino;
        s->size = inode.attr.size;
        s->content_end = 0;

        errint_t r = s->visitor->inode(s->ctx, &inode);
        struct image_entry e = {.parent = ino, .cookie = 2};
        while (r == 0 && dec_left(&d) > 0) {
                e.cookie += dec_varint(&d);
                e.name = (const char *)dec_bytes(&d, LIMIT_NAME, &e.len);
                e.ino = dec_varint(&d);
                r = d.err < 0 ? d.err : s->visitor->entry(s->ctx, &e);
        }
        enc_reset(&s->record);
        return r;
}

static errint_t split_frame(struct image_splitter *s) {
        struct piece p;
        struct dec d;
        dec_init(&d, s->frame.data + 4, s->frame.len - 4);
        if (!piece_decode(&d, &p) || dec_finish(&d) < 0 || s->ended)
                return -EBADMSG;
        if (p.kind == OBJECT_CONTENT) {
                if (s->trailing || s->ino == 0 || p.id != s->ino || p.total != s->size ||
                    p.offset < s->content_end)
                        return -EBADMSG;
                s->content_end = p.offset + p.len;
                return p.len > 0 ? s->visitor->content(s->ctx, p.offset, p.data, p.len) : 0;
        }
        if (s->content_end != s->size)
                return -EBADMSG;
        if (p.kind == OBJECT_INODE) {
                if (s->trailing || p.offset != s->record.len || p.len == 0)
                        return -EBADMSG;
                enc_raw(&s->record, p.data, p.len);
                return s->record.err == 0 && s->record.len == p.total ? split_record(s, p.id)
                                                                      : s->record.err;
        }
        if (s->record.len > 0)
                return -EBADMSG;
        s->trailing = s->ino != 0;
        s->ended = p.kind == OBJECT_SESSIONS && p.offset + p.len == p.total;
        return s->visitor->frames(s->ctx, s->trailing, s->frame.data, s->frame.len);
}

static size_t frame_size(const struct enc *frame) {
        struct dec d;
        if (frame->len < 4)
                return 4;
        dec_init(&d, frame->data, 4);
        return 4 + (size_t)dec_u32(&d);
}

errint_t image_splitter_add(struct image_splitter *s, const void *p, size_t n) {
        for (size_t at = 0; at < n;) {
                size_t part = MIN_OF(n - at, frame_size(&s->frame) - s->frame.len);
                enc_raw(&s->frame, (const uint8_t *)p + at, part);
                if (s->frame.err < 0)
                        return -EBADMSG;
                at += part;
                if (s->frame.len < frame_size(&s->frame))
                        continue;
                errint_t r = split_frame(s);
                enc_reset(&s->frame);
                if (r < 0)
                        return r;
        }
        return 0;
}

errint_t image_splitter_end(const struct image_splitter *s) {
        return s->ended && s->trailing && s->frame.len == 0 ? 0 : -EBADMSG;
}

/* --- joining --- */

static errint_t join(struct image_builder *b, struct piece rest) {
        CLEANUP(enc_done) struct enc e;
        errint_t r = 0;
        enc_init(&e, IMAGE_FRAME_MAX + 4);
        do {
                struct piece p = rest;
                p.len = MIN_OF(rest.len, (size_t)JOIN_PIECE);
                enc_reset(&e);
                enc_u32(&e, 0);
                piece_encode(&p, &e);
                if (e.err < 0)
                        return e.err;
                enc_patch_u32(&e, 0, (uint32_t)(e.len - 4));
                r = image_builder_add(b, e.data, e.len);
                rest.data += p.len;
                rest.offset += p.len;
                rest.len -= p.len;
        } while (r == 0 && rest.len > 0);
        return r;
}

errint_t image_join_inode(struct image_builder *b, const struct image_inode *inode,
                          const struct image_entry *entries, size_t n_entries) {
        CLEANUP(enc_done) struct enc e;
        enc_init(&e, TRANSFER_OBJECT_MAX);
        enc_raw(&e, inode->record, inode->record_len);
        for (size_t i = 0; i < n_entries; i++) {
                enc_varint(&e, entries[i].cookie - (i > 0 ? entries[i - 1].cookie : 2));
                enc_bytes(&e, entries[i].name, entries[i].len);
                enc_varint(&e, entries[i].ino);
        }
        if (e.err < 0)
                return e.err;
        return join(b, (struct piece){.kind = OBJECT_INODE,
                                      .id = inode->attr.ino,
                                      .total = e.len,
                                      .data = e.data,
                                      .len = e.len});
}

errint_t image_join_content(struct image_builder *b, const struct image_inode *inode,
                            uint64_t offset, const void *p, size_t n) {
        return join(b, (struct piece){.kind = OBJECT_CONTENT,
                                      .id = inode->attr.ino,
                                      .total = inode->attr.size,
                                      .offset = offset,
                                      .data = n > 0 ? p : "",
                                      .len = n});
}
