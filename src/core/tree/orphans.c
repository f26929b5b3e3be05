/* orphans.c: see core/orphans.h. */
#include "core/orphans.h"

#include "base/array.h"
#include "core/sparse.h"
#include "tree_internal.h"

size_t orphans_list(const struct tree *t, uint64_t **ret) {
        uint64_t *inos = xcalloc((size_t)t->orphans.n + 1, sizeof(*inos));
        size_t n = 0;

        for (uint32_t i = 0; i < t->orphans.cap; i++) {
                const struct inode *in = t->orphans.slots[i];
                if (in)
                        inos[n++] = in->ino;
        }
        qsort(inos, n, sizeof(*inos), compare_u64);
        *ret = inos;
        return n;
}

static void encode_content(const struct blob *b, struct enc *e) {
        enc_varint(e, blob_size(b));
        for (struct extent x = sparse_next(b, 0); x.length > 0;
             x = sparse_next(b, x.offset + x.length)) {
                enc_varint(e, x.length);
                enc_varint(e, x.offset);
                uint8_t *to = enc_space(e, x.length);
                if (to)
                        (void)blob_read(b, x.offset, to, x.length); /* within the blob */
        }
        enc_varint(e, 0);
}

void orphan_encode(const struct tree *t, uint64_t ino, struct enc *e) {
        const struct inode *in = inode_find_any(t, ino);

        PRE(in && inode_is_orphan(in));
        enc_varint(e, ino);
        enc_u16(e, in->mode);
        enc_u32(e, in->uid);
        enc_u32(e, in->gid);
        enc_u32(e, in->rdev);
        enc_timestamp(e, (struct timestamp){in->atime_sec, in->atime_nsec});
        enc_timestamp(e, (struct timestamp){in->mtime_sec, in->mtime_nsec});
        enc_timestamp(e, (struct timestamp){in->ctime_sec, in->ctime_nsec});
        enc_bytes(e, in->xattrs ? in->xattrs->data : NULL, xattrs_len(in->xattrs));
        if (inode_has_content(in))
                encode_content(in->content, e);
}

static errint_t decode_content(struct dec *d, struct blob **ret) {
        CLEANUP(sparse_done) struct sparse parts = {0};
        uint64_t size = dec_varint(d);

        if (size > LIMIT_FILE_SIZE_MAX)
                return -EBADMSG;
        for (uint64_t length = dec_varint(d); length > 0; length = dec_varint(d)) {
                uint64_t offset = dec_varint(d);
                const uint8_t *p = dec_raw(d, length);
                if (!p || offset > size || length > size - offset)
                        return -EBADMSG;
                errint_t r = sparse_append(&parts, offset, p, length);
                if (r < 0)
                        return r;
        }
        return d->err < 0 ? d->err : sparse_to_blob(&parts, size, ret);
}

static bool has_type(uint32_t mode) {
        return S_ISREG(mode) || S_ISDIR(mode) || S_ISLNK(mode) || S_ISCHR(mode) || S_ISBLK(mode) ||
               S_ISFIFO(mode) || S_ISSOCK(mode);
}

DEFINE_FREEP(inode_free, struct inode)

errint_t orphan_decode(struct tree *t, struct dec *d, uint64_t *ret_ino) {
        uint64_t ino = dec_varint(d);
        uint32_t mode = dec_u16(d);
        size_t len = 0;

        if (!has_type(mode) || ino <= INO_ROOT || ino >= t->next_ino || inode_find_any(t, ino))
                return -EBADMSG;
        CLEANUP(inode_freep) struct inode *in = inode_new(ino, mode);
        in->flags = INODE_ORPHAN;
        in->uid = dec_u32(d);
        in->gid = dec_u32(d);
        in->rdev = dec_u32(d);
        inode_set_atime(in, dec_time(d));
        inode_set_mtime(in, dec_time(d));
        inode_set_ctime(in, dec_time(d));
        const uint8_t *xattrs = dec_bytes(d, UINT32_MAX, &len);
        if (d->err || !xattrs_valid(xattrs, len))
                return -EBADMSG;
        errint_t r = xattrs_copy(xattrs, len, &in->xattrs);
        if (r == 0 && inode_has_content(in))
                r = decode_content(d, &in->content);
        if (r < 0)
                return r;
        ptrtab_insert(&t->orphans, inode_hash(t, ino), steal_pointer(&in));
        *ret_ino = ino;
        return tree_pin(t, ino);
}
