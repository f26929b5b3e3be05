/* items.c: see items.h. */
#include "items.h"

/* A repository may come from anywhere, and its names become paths. */
errint_t items_decode_names(const uint8_t *p, size_t n, GArray *entries) {
        struct dec d;
        dec_init(&d, p, n);
        while (dec_left(&d) > 0) {
                struct image_entry e = {.parent = dec_varint(&d)};
                e.cookie = dec_varint(&d);
                e.name = (const char *)dec_bytes(&d, LIMIT_NAME, &e.len);
                e.ino = dec_varint(&d);
                uint64_t before = entries->len > 0 ? g_array_index(entries, struct image_entry,
                                                                   entries->len - 1)
                                                             .parent
                                                   : INO_ROOT;
                if (d.err < 0 || !op_name_valid(e.name, e.len) || e.parent < before ||
                    e.ino <= INO_ROOT)
                        return -EBADMSG;
                (void)g_array_append_vals(entries, &e, 1);
        }
        return 0;
}

static void decode_ranges(struct dec *d, struct snapshot_inode *inode) {
        uint64_t size = inode->image.attr.size;
        uint64_t count = dec_varint(d); /* 0: no holes; else one more than there are ranges */
        const uint8_t *start = d->p;
        uint64_t end = 0;

        inode->content_len = count == 0 ? size : 0;
        for (; count > 1 && d->err == 0; count--) {
                uint64_t offset = dec_varint(d);
                uint64_t length = dec_varint(d);
                if (offset < end || offset > size || length > size - offset || length == 0)
                        dec_fail(d);
                end = offset + length;
                inode->content_len += length;
        }
        dec_init(&inode->ranges, start, d->err == 0 ? (size_t)(d->p - start) : 0);
}

errint_t items_decode_inodes(const uint8_t *p, size_t n, uint64_t content_at, GArray *inodes) {
        struct dec d;
        dec_init(&d, p, n);
        while (dec_left(&d) > 0) {
                struct snapshot_inode inode = {.content_at = content_at};
                size_t len = 0;
                const uint8_t *record = dec_bytes(&d, CHUNK_MAX, &len);
                if (!record || image_inode_decode(record, len, &inode.image) < 0)
                        return -EBADMSG;
                decode_ranges(&d, &inode);
                uint64_t before = inodes->len > 0 ? g_array_index(inodes, struct snapshot_inode,
                                                                  inodes->len - 1)
                                                            .image.attr.ino
                                                  : 0;
                if (d.err < 0 || inode.image.attr.ino <= before)
                        return -EBADMSG;
                content_at += inode.content_len;
                (void)g_array_append_vals(inodes, &inode, 1);
        }
        return 0;
}
