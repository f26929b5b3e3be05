/* index.c: see repo/index.h. */
#include "repo/index.h"

#include "repo/chunks.h"

#define MAGIC   "CoterIdx"
#define VERSION 2u

enum { FLAG_STALE = 1, FLAG_OWNERS = 2 };

struct index *index_new(void) {
        struct index *x = NEW(struct index);
        x->owners = owners_new();
        for (size_t s = 0; s < SECTION_COUNT; s++)
                x->sections[s] = g_array_new(FALSE, FALSE, sizeof(struct index_chunk));
        return x;
}

void index_free(struct index *x) {
        for (size_t s = 0; x && s < SECTION_COUNT; s++)
                g_array_unref(x->sections[s]);
        if (x)
                owners_free(x->owners);
        free(x);
}

const struct index_chunk *index_nth(const struct index *x, size_t i) {
        for (enum index_section s = 0; s < SECTION_COUNT; s++) {
                if (i < x->sections[s]->len)
                        return index_chunk(x, s, i);
                i -= x->sections[s]->len;
        }
        return NULL;
}

size_t index_find(const struct index *x, enum index_section s, uint64_t key) {
        size_t low = 0;
        size_t high = x->sections[s]->len;
        while (high - low > 1) {
                size_t middle = low + (high - low) / 2;
                const struct index_chunk *c = index_chunk(x, s, middle);
                if ((s == SECTION_CONTENT ? c->offset : c->first) <= key)
                        low = middle;
                else
                        high = middle;
        }
        return low;
}

static uint32_t version_for(const struct index_info *info) {
        return info->tree != 0 || info->adopted != 0 || info->stale ? 2 : 1;
}

errint_t index_encode(const struct index *x, struct enc *e) {
        enc_raw(e, MAGIC, strlen(MAGIC));
        enc_u32(e, version_for(&x->info));
        enc_timestamp(e, x->info.time);
        enc_text(e, x->info.host);
        enc_u64(e, x->info.pos.epoch);
        enc_u64(e, x->info.pos.seq);
        enc_hash128(e, x->info.digest);
        enc_varint(e, x->info.inodes);
        if (version_for(&x->info) >= 2) {
                enc_u64(e, x->info.tree);
                enc_u64(e, x->info.adopted);
                bool named = owners_count(x->owners) > 0;
                enc_u8(e, (uint8_t)((x->info.stale ? FLAG_STALE : 0) | (named ? FLAG_OWNERS : 0)));
                if (named)
                        owners_encode(x->owners, e);
        }
        for (enum index_section s = 0; s < SECTION_COUNT; s++) {
                enc_varint(e, x->sections[s]->len);
                for (size_t i = 0; i < x->sections[s]->len; i++) {
                        const struct index_chunk *c = index_chunk(x, s, i);
                        enc_raw(e, c->id.bytes, SHA256_SIZE);
                        enc_varint(e, c->len);
                        if (s == SECTION_NAMES || s == SECTION_INODES)
                                enc_varint(e, c->first);
                        if (s == SECTION_INODES)
                                enc_varint(e, c->offset);
                }
        }
        return e->err;
}

static void decode_section(struct dec *d, struct index *x, enum index_section s) {
        struct index_chunk before = {0};
        for (uint64_t n = dec_varint(d); n > 0 && d->err == 0; n--) {
                const uint8_t *id = dec_raw(d, SHA256_SIZE);
                struct index_chunk c = {.len = dec_varint(d)};
                if (s == SECTION_NAMES || s == SECTION_INODES)
                        c.first = dec_varint(d);
                if (s == SECTION_INODES)
                        c.offset = dec_varint(d);
                if (!id || c.len == 0 || c.len > CHUNK_MAX || c.first < before.first ||
                    c.offset > INT64_MAX) {
                        dec_fail(d);
                        return;
                }
                if (s == SECTION_CONTENT) {
                        c.offset = x->info.bytes;
                        x->info.bytes += c.len;
                }
                memcpy(c.id.bytes, id, SHA256_SIZE);
                (void)g_array_append_vals(x->sections[s], &c, 1);
                before = c;
        }
}

errint_t index_decode(const void *p, size_t n, struct index **ret) {
        CLEANUP(index_freep) struct index *x = index_new();
        struct dec d;
        size_t len = 0;

        dec_init(&d, p, n);
        const uint8_t *magic = dec_raw(&d, strlen(MAGIC));
        uint32_t version = dec_u32(&d);
        if (!magic || memcmp(magic, MAGIC, strlen(MAGIC)) != 0 || version == 0)
                return -EBADMSG;
        if (version > VERSION)
                return -ENOTSUP;
        x->info.time = dec_timestamp(&d);
        const uint8_t *host = dec_bytes(&d, INDEX_HOST_MAX, &len);
        if (!host || memchr(host, '\0', len))
                return -EBADMSG;
        memcpy(x->info.host, host, len);
        x->info.pos.epoch = dec_u64(&d);
        x->info.pos.seq = dec_u64(&d);
        x->info.digest = dec_hash128(&d);
        x->info.inodes = dec_varint(&d);
        if (version >= 2) {
                x->info.tree = dec_u64(&d);
                x->info.adopted = dec_u64(&d);
                uint8_t flags = dec_u8(&d);
                x->info.stale = flags & FLAG_STALE;
                if (flags & FLAG_OWNERS)
                        owners_decode(x->owners, &d);
                int known = FLAG_STALE | (owners_count(x->owners) > 0 ? FLAG_OWNERS : 0);
                if (flags & ~known || version != version_for(&x->info))
                        return -EBADMSG;
        }
        for (enum index_section s = 0; s < SECTION_COUNT; s++)
                decode_section(&d, x, s);
        if (dec_finish(&d) < 0)
                return -EBADMSG;
        *ret = steal_pointer(&x);
        return 0;
}
