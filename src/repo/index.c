/* index.c: see repo/index.h. */
#include "repo/index.h"

#include "repo/chunk_set.h"

#include <inttypes.h>

#define MAGIC   "CoterIdx"
#define VERSION 2u

enum { FLAG_STALE = 1, FLAG_OWNERS = 2, FLAG_SLICES = 4 };
/* With FLAG_SLICES, this precedes each entry. SOURCE_KNOWN + n: the n-th chunk of SOURCE_NEW. */
enum { SOURCE_WHOLE, SOURCE_NEW, SOURCE_KNOWN };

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

/* --- names
 *
 * A name is stored in the field of the host, as "HOST/NAME@SEQUENCE". A program that knows no names
 * takes that for a host with only one backup, and every prune keeps the last backup of a host. */

const char *index_name_mistake(const char *name) {
        const size_t len = strlen(name);

        if (len > INDEX_NAME_MAX || !g_ascii_isalnum(name[0]) ||
            strspn(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "._-") < len)
                return "a name has up to 64 letters, digits, '.', '_' and '-', and begins with a "
                       "letter or digit";
        if (strspn(name, G_CSET_DIGITS "abcdefABCDEF") == len)
                return "it could be the beginning of an id; add another character, such as '-'";
        if (g_ascii_strcasecmp(name, "latest") == 0)
                return "`latest` always means the latest backup; choose another name";
        return nullptr;
}

static void encode_host(struct enc *e, const struct index_info *info) {
        g_autofree char *named =
                g_strdup_printf("%s/%s@%" PRIu64, info->host, info->name, info->pos.seq);

        enc_text(e, info->name[0] ? named : info->host);
}

static void split_name_from_host(struct index_info *info) {
        g_autofree char *end = g_strdup_printf("@%" PRIu64, info->pos.seq);
        char *slash = strrchr(info->host, '/');

        if (!slash || !g_str_has_suffix(slash, end))
                return;
        g_autofree char *name = g_strndup(slash + 1, strlen(slash + 1) - strlen(end));
        if (index_name_mistake(name))
                return;
        (void)g_strlcpy(info->name, name, sizeof(info->name)); /* it fits */
        *slash = '\0';
}

/* --- the bytes */

static uint32_t version_for(const struct index_info *info) {
        return info->tree != 0 || info->adopted != 0 || info->stale ? 2 : 1;
}

static uint8_t flags_for(const struct index *x) {
        bool slices = false;
        for (size_t i = 0; !slices && index_nth(x, i); i++)
                slices = index_nth(x, i)->is_slice;
        return (uint8_t)((x->info.stale ? FLAG_STALE : 0) |
                         (owners_count(x->owners) > 0 ? FLAG_OWNERS : 0) |
                         (slices ? FLAG_SLICES : 0));
}

/* sliced: the chunks of the slices so far; NULL without FLAG_SLICES. */
static void encode_source(struct enc *e, const struct index_chunk *c, struct chunk_set *sliced) {
        size_t known = c->is_slice ? chunk_set_find(sliced, &c->id) : SIZE_MAX;
        if (known != SIZE_MAX)
                enc_varint(e, SOURCE_KNOWN + known);
        else if (sliced)
                enc_varint(e, c->is_slice ? SOURCE_NEW : SOURCE_WHOLE);
        if (known == SIZE_MAX)
                enc_raw(e, c->id.bytes, SHA256_SIZE);
        if (c->is_slice) {
                chunk_set_add(sliced, &c->id);
                enc_varint(e, c->start);
        }
}

errint_t index_encode(const struct index *x, struct enc *e) {
        uint8_t flags = flags_for(x);
        CLEANUP(chunk_set_freep)
        struct chunk_set *sliced = flags & FLAG_SLICES ? chunk_set_new() : NULL;

        PRE(!sliced || version_for(&x->info) >= 2);
        enc_raw(e, MAGIC, strlen(MAGIC));
        enc_u32(e, version_for(&x->info));
        enc_timestamp(e, x->info.time);
        encode_host(e, &x->info);
        enc_u64(e, x->info.pos.epoch);
        enc_u64(e, x->info.pos.seq);
        enc_hash128(e, x->info.digest);
        enc_varint(e, x->info.inodes);
        if (version_for(&x->info) >= 2) {
                enc_u64(e, x->info.tree);
                enc_u64(e, x->info.adopted);
                enc_u8(e, flags);
                if (flags & FLAG_OWNERS)
                        owners_encode(x->owners, e);
        }
        for (enum index_section s = 0; s < SECTION_COUNT; s++) {
                enc_varint(e, x->sections[s]->len);
                for (size_t i = 0; i < x->sections[s]->len; i++) {
                        const struct index_chunk *c = index_chunk(x, s, i);
                        encode_source(e, c, sliced);
                        enc_varint(e, c->len);
                        if (s == SECTION_NAMES || s == SECTION_INODES)
                                enc_varint(e, c->first);
                        if (s == SECTION_INODES)
                                enc_varint(e, c->offset);
                }
        }
        return e->err;
}

static bool decode_source(struct dec *d, struct index_chunk *c, struct chunk_set *sliced) {
        uint64_t source = sliced ? dec_varint(d) : SOURCE_WHOLE;
        if (source >= SOURCE_KNOWN) {
                if (source - SOURCE_KNOWN >= chunk_set_size(sliced))
                        return false;
                c->id = *chunk_set_at(sliced, source - SOURCE_KNOWN);
        } else {
                const uint8_t *id = dec_raw(d, SHA256_SIZE);
                if (!id)
                        return false;
                memcpy(c->id.bytes, id, SHA256_SIZE);
        }
        if (source == SOURCE_WHOLE)
                return true;
        if (source == SOURCE_NEW && chunk_set_find(sliced, &c->id) != SIZE_MAX)
                return false;
        chunk_set_add(sliced, &c->id);
        c->is_slice = true;
        c->start = dec_varint(d);
        return c->start < CHUNK_MAX;
}

static void decode_section(struct dec *d, struct index *x, enum index_section s,
                           struct chunk_set *sliced) {
        struct index_chunk before = {0};
        for (uint64_t n = dec_varint(d); n > 0 && d->err == 0; n--) {
                struct index_chunk c = {0};
                bool named = decode_source(d, &c, sliced);
                c.len = dec_varint(d);
                if (s == SECTION_NAMES || s == SECTION_INODES)
                        c.first = dec_varint(d);
                if (s == SECTION_INODES)
                        c.offset = dec_varint(d);
                if (!named || c.len == 0 || c.len > CHUNK_MAX - c.start || c.first < before.first ||
                    c.offset > INT64_MAX) {
                        dec_fail(d);
                        return;
                }
                if (s == SECTION_CONTENT) {
                        c.offset = x->info.bytes;
                        x->info.bytes += c.len;
                }
                (void)g_array_append_vals(x->sections[s], &c, 1);
                before = c;
        }
}

/* A first chunk of content that lies before that of the first inode is the node's configuration. */
static void find_config(struct index *x) {
        if (x->sections[SECTION_INODES]->len == 0 || x->sections[SECTION_CONTENT]->len == 0)
                return;
        const struct index_chunk *first = index_chunk(x, SECTION_CONTENT, 0);
        if (first->is_slice || first->len != index_chunk(x, SECTION_INODES, 0)->offset)
                return;
        x->info.config_bytes = first->len;
        x->info.bytes -= first->len;
}

errint_t index_decode(const void *p, size_t n, struct index **ret) {
        CLEANUP(index_freep) struct index *x = index_new();
        struct dec d;
        size_t len = 0;
        uint8_t flags = 0;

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
                flags = dec_u8(&d);
                x->info.stale = flags & FLAG_STALE;
                if (flags & FLAG_OWNERS)
                        owners_decode(x->owners, &d);
        }
        CLEANUP(chunk_set_freep)
        struct chunk_set *sliced = flags & FLAG_SLICES ? chunk_set_new() : NULL;
        for (enum index_section s = 0; s < SECTION_COUNT; s++)
                decode_section(&d, x, s, sliced);
        if (dec_finish(&d) < 0 || flags != flags_for(x) || version != version_for(&x->info))
                return -EBADMSG;
        split_name_from_host(&x->info);
        find_config(x);
        *ret = steal_pointer(&x);
        return 0;
}
