/* cutter.c: see cutter.h. Bytes are cut by a gear hash, which depends on the last 64 of them (Xia
 * et al., "FastCDC", USENIX ATC 2016). Changing a constant here breaks no backup, but the next one
 * shares no chunks with the earlier ones. */
#include "cutter.h"

#include "slicer.h"

#define BYTES_MIN  (32 * KIB)
#define BYTES_SOFT (96 * KIB) /* from here on, a cut is four times as likely */
#define BYTES_MAX  (256 * KIB)
#define ITEMS_MIN  (16 * KIB)
#define ITEMS_MEAN (32 * KIB) /* beyond the minimum */
#define ITEMS_MAX  (128 * KIB)

struct cutter {
        struct chunks *chunks;
        GArray *list;
        struct slicer *slicer; /* may be NULL */
        struct enc buffer;
        GArray *runs; /* struct slicer_run: what is in the buffer */
        struct index_chunk next;
        uint64_t hash;
        uint64_t gear[256];
};

static uint64_t mix(uint64_t value) {
        uint8_t bytes[8];
        le_put(bytes, value, sizeof(bytes));
        return hash128_of(bytes, sizeof(bytes)).lo;
}

struct cutter *cutter_new(struct chunks *chunks, struct previous *previous,
                          enum index_section section, GArray *list) {
        struct cutter *c = NEW(struct cutter);
        c->chunks = chunks;
        c->list = list;
        if (previous && (section == SECTION_INODES || section == SECTION_CONTENT))
                c->slicer = slicer_new(chunks, previous, section, list);
        c->runs = g_array_new(FALSE, FALSE, sizeof(struct slicer_run));
        enc_init(&c->buffer, CHUNK_MAX);
        for (size_t i = 0; i < ARRAY_LEN(c->gear); i++)
                c->gear[i] = mix(i);
        return c;
}

void cutter_free(struct cutter *c) {
        if (!c)
                return;
        slicer_free(c->slicer);
        enc_done(&c->buffer);
        g_array_unref(c->runs);
        free(c);
}

static void append(struct cutter *c, const void *p, struct slicer_run run) {
        enc_raw(&c->buffer, p, run.len);
        (void)g_array_append_vals(c->runs, &run, 1);
}

static errint_t cut(struct cutter *c) {
        bool sliced = false;
        errint_t r = 0;
        if (c->buffer.err < 0)
                return repo_fail_at(chunks_repo(c->chunks), c->buffer.err, "assemble", "a chunk");
        if (c->buffer.len == 0)
                return 0;
        c->next.len = c->buffer.len;
        c->next.id = repo_id_of(c->buffer.data, c->buffer.len);
        if (c->slicer)
                r = slicer_offer(c->slicer, &c->next.id, c->buffer.data, c->buffer.len, c->runs,
                                 &sliced);
        if (r == 0 && !sliced)
                r = chunks_put_as(c->chunks, &c->next.id, c->buffer.data, c->buffer.len);
        if (r < 0)
                return r;
        if (!sliced)
                (void)g_array_append_vals(c->list, &c->next, 1);
        enc_reset(&c->buffer);
        (void)g_array_set_size(c->runs, 0);
        c->hash = 0;
        return 0;
}

errint_t cutter_finish(struct cutter *c) {
        errint_t r = cut(c);
        return r == 0 && c->slicer ? slicer_finish(c->slicer) : r;
}

/* How many of the bytes still belong to the current chunk; ret_ends: it ends with them. */
static size_t scan(struct cutter *c, const uint8_t *p, size_t n, bool *ret_ends) {
        size_t have = c->buffer.len;
        size_t room = MIN_OF(n, (size_t)BYTES_MAX - have);
        uint64_t hash = c->hash;

        for (size_t i = have < BYTES_MIN ? BYTES_MIN - have : 0; i < room; i++) {
                hash = (hash << 1) + c->gear[p[i]];
                if (hash >> 50 == 0 && (hash >> 48 == 0 || have + i >= BYTES_SOFT)) {
                        *ret_ends = true;
                        return i + 1;
                }
        }
        c->hash = hash;
        *ret_ends = have + room == BYTES_MAX;
        return room;
}

errint_t cutter_add_bytes(struct cutter *c, uint64_t ino, uint64_t offset, const void *p,
                          size_t n) {
        errint_t r = 0;
        for (size_t at = 0; at < n && r == 0;) {
                bool ends = false;
                size_t part = scan(c, (const uint8_t *)p + at, n - at, &ends);
                append(c, (const uint8_t *)p + at, (struct slicer_run){ino, offset + at, part});
                at += part;
                r = ends || c->buffer.err < 0 ? cut(c) : 0;
        }
        return r;
}

errint_t cutter_add_item(struct cutter *c, const struct cutter_item *item) {
        if (c->buffer.len == 0)
                c->next = (struct index_chunk){.first = item->first, .offset = item->offset};
        append(c, item->p, (struct slicer_run){item->first, item->offset, item->len});
        /* Longer items end a chunk more often. Rounding keeps that stable under small changes. */
        size_t weight = (size_t)1 << g_bit_storage(item->len);
        bool ends = c->buffer.len >= ITEMS_MIN && mix(item->key) % ITEMS_MEAN < weight;
        return ends || c->buffer.len >= ITEMS_MAX || c->buffer.err < 0 ? cut(c) : 0;
}
