/* conflict_record.c: see core/conflict_record.h. */
#include "core/conflict_record.h"

#include <inttypes.h>
#include <stdio.h>

#define MAGIC   "CoterieX"
#define VERSION 2u

enum { FLAG_CONTESTED = 1, FLAG_CALLER = 2, FLAG_INCOMPLETE = 4, FLAG_LOGIN = 8, FLAGS_KNOWN = 15 };
/* Status bytes that versions up to 0.3.0 do not know, and so read as CONFLICT_OPEN. */
enum { OPEN_KNOWN = 'w', OPEN_ESTIMATED = 'i' };

void conflict_header_encode(const struct conflict_header *h, struct enc *e) {
        size_t at = e->len;

        enc_raw(e, MAGIC, 8);
        enc_u32(e, VERSION);
        enc_u32(e, h->records);
        enc_u64(e, h->index_offset);
        if (!e->err)
                enc_u32(e, crc32c(0, e->data + at, e->len - at));
}

errint_t conflict_header_decode(const void *p, size_t n, struct conflict_header *ret) {
        struct conflict_header h;
        struct dec d;

        if (n < CONFLICT_HEADER_SIZE || memcmp(p, MAGIC, 8) != 0)
                return -EBADMSG;
        dec_init(&d, (const uint8_t *)p + 8, n - 8);
        if (dec_u32(&d) != VERSION)
                return -ENOTSUP;
        h.records = dec_u32(&d);
        h.index_offset = dec_u64(&d);
        if (dec_u32(&d) != crc32c(0, p, CONFLICT_HEADER_SIZE - 4) ||
            h.index_offset < (uint64_t)CONFLICT_HEADER_SIZE + h.records)
                return -EBADMSG;
        *ret = h;
        return 0;
}

const char *conflict_status_text(enum conflict_status status) {
        switch (status) {
        case CONFLICT_OPEN:
                return "open";
        case CONFLICT_PRECAUTION:
                return "precaution";
        case CONFLICT_REPLACED:
                return "replaced";
        case CONFLICT_SUPERSEDED:
                return "superseded";
        case CONFLICT_DROPPED:
                return "dropped";
        }
        return NULL;
}

uint8_t conflict_status_encode(const struct conflict_record *r) {
        if (r->status != CONFLICT_OPEN || r->item.certainty == CERTAINTY_UNSTATED)
                return (uint8_t)r->status;
        return r->item.certainty == CERTAINTY_KNOWN ? OPEN_KNOWN : OPEN_ESTIMATED;
}

void conflict_status_decode(uint8_t byte, struct conflict_record *r) {
        r->status = conflict_status_text(byte) ? byte : CONFLICT_OPEN;
        /* Versions up to 0.3.0 did not mark estimates. Theirs must not undo the winner's work. */
        if (byte == OPEN_KNOWN)
                r->item.certainty = CERTAINTY_KNOWN;
        else if (r->status == CONFLICT_OPEN && (byte != CONFLICT_OPEN || r->item.contested))
                r->item.certainty = CERTAINTY_ESTIMATED;
}

/* --- index entries */

/* A zero-terminated copy, or NULL if the field is empty. */
static void *dec_copy(struct dec *d, size_t *ret_len) {
        const uint8_t *p = dec_bytes(d, dec_left(d), ret_len);

        return d->err || *ret_len == 0 ? NULL : memcpy(xcalloc(*ret_len + 1, 1), p, *ret_len);
}

static char *dec_text_or_null(struct dec *d) {
        cleanup_free char *text = dec_text(d, dec_left(d));

        return text[0] ? steal_pointer(&text) : NULL;
}

static void encode_entry(const struct conflict_record *r, struct enc *e) {
        const struct discarded_item *x = &r->item;

        enc_u8(e, (uint8_t)x->kind);
        enc_u8(e,
               (uint8_t)((x->contested ? FLAG_CONTESTED : 0) | (x->has_caller ? FLAG_CALLER : 0) |
                         (r->incomplete ? FLAG_INCOMPLETE : 0) |
                         (x->caller.facts.login.known ? FLAG_LOGIN : 0)));
        enc_u8(e, (uint8_t)x->operation);
        enc_timestamp(e, r->saved);
        enc_varint(e, x->pos.epoch);
        enc_varint(e, x->pos.seq);
        enc_u32(e, r->tag);
        enc_varint(e, x->node);
        enc_varint(e, x->caller.uid);
        enc_varint(e, x->caller.gid);
        enc_varint(e, (uint32_t)x->caller.pid);
        login_encode(x->caller.facts.login, e);
        enc_text(e, x->path);
        enc_text(e, x->hard_link);
        enc_text(e, r->sources);
        enc_varint(e, x->attr.ino);
        enc_varint(e, x->attr.mode);
        enc_varint(e, x->attr.uid);
        enc_varint(e, x->attr.gid);
        enc_varint(e, x->attr.nlink);
        enc_varint(e, x->attr.rdev);
        enc_varint(e, x->attr.size);
        enc_timestamp(e, x->attr.atime);
        enc_timestamp(e, x->attr.mtime);
        enc_bytes(e, x->xattrs, x->xattrs_len);
        enc_varint(e, x->value);
        enc_varint(e, r->content_offset);
        enc_varint(e, r->content_len);
        enc_u32(e, r->content_crc);
}

static errint_t decode_entry(struct dec *d, struct conflict_record *r) {
        struct discarded_item *x = &r->item;

        x->kind = dec_u8(d);
        uint8_t flags = dec_u8(d);
        x->contested = flags & FLAG_CONTESTED;
        x->has_caller = flags & FLAG_CALLER;
        r->incomplete = flags & FLAG_INCOMPLETE;
        x->operation = dec_u8(d);
        r->saved = dec_time(d);
        x->pos.epoch = dec_varint(d);
        x->pos.seq = dec_varint(d);
        r->tag = dec_u32(d);
        x->node = dec_varint32(d);
        x->caller.uid = dec_varint32(d);
        x->caller.gid = dec_varint32(d);
        x->caller.pid = (int32_t)dec_varint32(d);
        x->caller.facts.login = login_decode(d, flags & FLAG_LOGIN);
        x->path = dec_text_or_null(d);
        x->hard_link = dec_text_or_null(d);
        r->sources = dec_text_or_null(d);
        x->attr.ino = dec_varint(d);
        x->attr.mode = dec_varint32(d);
        x->attr.uid = dec_varint32(d);
        x->attr.gid = dec_varint32(d);
        x->attr.nlink = dec_varint32(d);
        x->attr.rdev = dec_varint32(d);
        x->attr.size = dec_varint(d);
        x->attr.atime = dec_time(d);
        x->attr.mtime = dec_time(d);
        x->xattrs = dec_copy(d, &x->xattrs_len);
        x->value = dec_varint(d);
        r->content_offset = dec_varint(d);
        r->content_len = dec_varint(d);
        r->content_crc = dec_u32(d);
        if (x->kind < DISCARDED_ENTRY || x->kind > DISCARDED_SETTING || flags > FLAGS_KNOWN ||
            !x->path || r->content_len > CONFLICT_CONTENT_MAX || r->saved.sec == INT64_MAX)
                dec_fail(d);
        return dec_finish(d);
}

errint_t conflict_record_encode(const struct conflict_record *r, struct enc *e) {
        CLEANUP(enc_done) struct enc entry;

        enc_init(&entry, e->max);
        encode_entry(r, &entry);
        if (entry.err)
                return entry.err;
        enc_bytes(e, entry.data, entry.len);
        enc_u32(e, crc32c(0, entry.data, entry.len));
        return e->err;
}

errint_t conflict_record_decode(struct dec *d, struct conflict_record *ret) {
        struct conflict_record r = {.status = CONFLICT_OPEN};
        struct dec entry;
        size_t n = 0;
        const uint8_t *p = dec_bytes(d, dec_left(d), &n);
        uint32_t crc = dec_u32(d);

        if (d->err || crc != crc32c(0, p, n))
                return -EBADMSG;
        dec_init(&entry, p, n);
        if (decode_entry(&entry, &r) < 0) {
                conflict_record_done(&r);
                return -EBADMSG;
        }
        *ret = r;
        return 0;
}

void conflict_record_done(struct conflict_record *r) {
        conflict_item_done(&r->item);
        free(steal_pointer(&r->sources));
}

/* --- the base */

#define NS_PER_SEC 1000000000u

const char *conflict_base_text(const struct discarded_base *base, char buf[CONFLICT_BASE_TEXT]) {
        buf[0] = '\0';
        if (base->pos.epoch != 0)
                (void)snprintf(buf, CONFLICT_BASE_TEXT, "@%" PRIu64 ".%" PRIu64 "@%" PRIu64,
                               base->pos.epoch, base->pos.seq, lineage_time_ns(base->requested));
        return buf;
}

/* Reads the separator and the number that follows it. */
static bool take_number(const char **at, char separator, uint64_t *ret) {
        if (!*at || **at != separator)
                return false;
        const char *digits = ++*at;
        for (*ret = 0; **at >= '0' && **at <= '9'; ++*at)
                if (__builtin_mul_overflow(*ret, 10, ret) ||
                    __builtin_add_overflow(*ret, **at - '0', ret))
                        return false;
        return *at > digits;
}

struct discarded_base conflict_base_of_name(const char *name) {
        const char *at = strchr(name, '@');
        struct position pos = {0};
        uint64_t ns = 0;

        if (!take_number(&at, '@', &pos.epoch) || !take_number(&at, '.', &pos.seq) ||
            !take_number(&at, '@', &ns))
                return (struct discarded_base){0};
        return (struct discarded_base){pos,
                                       {(int64_t)(ns / NS_PER_SEC), (uint32_t)(ns % NS_PER_SEC)}};
}

/* --- contents */

errint_t conflict_content_encode(const struct blob *content, struct enc *e) {
        for (int64_t at = 0; (at = blob_next(content, (uint64_t)at, true)) >= 0;) {
                const uint8_t *p;
                size_t n = blob_span(content, (uint64_t)at, &p);

                enc_varint(e, (uint64_t)at);
                enc_bytes(e, p, n);
                at += (int64_t)BLOB_CHUNK; /* the rest of the chunk is zeros */
        }
        return e->err;
}

errint_t conflict_content_decode(const void *p, size_t n, uint64_t size, struct blob **ret) {
        CLEANUP(enc_done) struct enc data = {0};
        size_t count = 0;
        uint64_t end = 0;
        struct dec d;

        if (size > LIMIT_FILE_SIZE_MAX)
                return -EBADMSG;
        size_t runs_max = (size_t)(size / BLOB_CHUNK) + 1;
        cleanup_free struct extent *runs = xcalloc(runs_max, sizeof(*runs));
        enc_init(&data, LIMIT_FILE_SIZE_MAX);
        for (dec_init(&d, p, n); dec_left(&d) > 0;) {
                size_t len = 0;
                uint64_t at = dec_varint(&d);
                const uint8_t *bytes = dec_bytes(&d, size, &len);

                if (d.err || len == 0 || at < end || at > size - len || count == runs_max)
                        return -EBADMSG;
                runs[count++] = (struct extent){.offset = at, .length = len};
                enc_raw(&data, bytes, len);
                end = at + len;
        }
        return data.err ? data.err
                        : blob_edit(NULL, 0, runs, count, data.data, data.len, size, ret);
}

/* --- items */

void conflict_item_done(struct discarded_item *item) {
        free(item->path);
        free(item->xattrs);
        free(item->hard_link);
        blob_unref(item->content);
        memset(item, 0, sizeof(*item));
}

struct discarded_item conflict_item_copy(const struct discarded_item *x) {
        struct discarded_item copy = *x;

        copy.path = xstrdup(x->path);
        if (x->hard_link)
                copy.hard_link = xstrdup(x->hard_link);
        copy.xattrs = NULL;
        if (x->xattrs_len > 0)
                copy.xattrs = memcpy(xmalloc(x->xattrs_len), x->xattrs, x->xattrs_len);
        copy.content = blob_ref(x->content);
        return copy;
}

bool conflict_item_same(const struct discarded_item *a, const struct discarded_item *b) {
        if (a->kind != b->kind)
                return false;
        if (a->kind != DISCARDED_ENTRY)
                return a->value == b->value;
        return a->attr.mode == b->attr.mode && a->attr.uid == b->attr.uid &&
               a->attr.gid == b->attr.gid && a->attr.rdev == b->attr.rdev &&
               a->xattrs_len == b->xattrs_len &&
               (a->xattrs_len == 0 || memcmp(a->xattrs, b->xattrs, a->xattrs_len) == 0) &&
               blob_equal(a->content, b->content);
}
