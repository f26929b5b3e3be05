/* backup.c: see repl/backup.h. */
#include "repl/backup.h"

#include "base/compress.h"

void backup_encode_head(const struct image_info *info, struct enc *ret) {
        enc_init(ret, BACKUP_HEAD);
        enc_raw(ret, BACKUP_MAGIC, 8);
        enc_u32(ret, BACKUP_VERSION);
        enc_u64(ret, info->pos.epoch);
        enc_u64(ret, info->pos.seq);
        enc_hash128(ret, info->digest);
        enc_u64(ret, info->inodes);
        enc_u64(ret, info->bytes);
        enc_u32(ret, crc32c(0, ret->data, ret->len));
        POST(ret->err == 0 && ret->len == BACKUP_HEAD);
}

errint_t backup_encode_block(struct backup_blocks *b, const void *p, size_t n, struct enc *ret) {
        cleanup_free uint8_t *small = NULL;
        size_t small_len = n;

        if (n == 0 || n > BACKUP_BLOCK_MAX)
                return -EMSGSIZE;
        errint_t r = compress_zstd(p, n, &small, &small_len);
        if (r < 0 && r != -ENODATA)
                return r;
        const size_t stored_len = small ? small_len : n;
        enc_init(ret, 8 + stored_len);
        enc_u32(ret, (uint32_t)n);
        enc_u32(ret, (uint32_t)stored_len);
        enc_raw(ret, small ? small : p, stored_len);
        POST(ret->err == 0);
        b->total += n;
        b->hash = hash128_chain(b->hash, p, n);
        return 0;
}

void backup_encode_end(const struct backup_blocks *b, struct enc *ret) {
        enc_init(ret, 32);
        enc_u64(ret, 0);
        enc_u64(ret, b->total);
        enc_hash128(ret, b->hash);
        POST(ret->err == 0);
}
