/* clusterlog.c: see core/clusterlog.h. */
#include "core/clusterlog.h"

#include "base/array.h"
#include "base/text.h"

#include <string.h>

#define VERSION 1u
#define URGENT  4u /* warnings, and what is worse */
#define HAS_LOGIN 128u /* in the byte of the severity */
static_assert(CLUSTERLOG_ENTRY_MAX - LIMIT_LOG_TAG - LIMIT_LOG_TEXT >= 5 * 10 + 2 * (10 + 4) + 1 + 4, "an entry fits");
static_assert(CLUSTERLOG_ENTRY_BYTES >= 2 * 10 + 4 * 5 + 2 * (10 + 4) + 1 + 3, "what an entry counts is no less than its encoded form");

struct item {
        struct clusterlog_entry e;
        uint64_t name; /* hash of what makes two entries the same */
        char text[];   /* tag, text */
};
struct clusterlog {
        struct item **items;
        size_t n, cap;
        uint64_t bytes[2]; /* of the urgent ones, of the others */
        struct hash128 digest;
};

/* --- what may be said */

static const char *const severities[] = {"emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"};

const char *clusterlog_severity_text(uint8_t severity) {
        return severity < ARRAY_LEN(severities) ? severities[severity] : "unknown";
}

errint_t clusterlog_severity(const char *text, uint8_t *ret) {
        static const struct {
                const char *text;
                uint8_t severity;
        } others[] = {{"panic", 0}, {"emergency", 0}, {"critical", 2}, {"error", 3}, {"warn", 4}, {"information", 6}};
        if (text[0] >= '0' && text[0] <= '7' && text[1] == '\0') {
                *ret = (uint8_t)(text[0] - '0');
                return 0;
        }
        for (uint8_t i = 0; i < ARRAY_LEN(severities); i++)
                if (strcmp(text, severities[i]) == 0) {
                        *ret = i;
                        return 0;
                }
        for (size_t i = 0; i < ARRAY_LEN(others); i++)
                if (strcmp(text, others[i].text) == 0) {
                        *ret = others[i].severity;
                        return 0;
                }
        return -EINVAL;
}

static bool is_visible(char c) {
        return c > ' ' && c < 0x7f;
}

errint_t clusterlog_check_text(uint8_t severity, const char *tag, size_t tag_len, const char *text, size_t text_len) {
        if (severity >= ARRAY_LEN(severities) || tag_len == 0 || text_len == 0)
                return -EINVAL;
        if (tag_len > LIMIT_LOG_TAG || text_len > LIMIT_LOG_TEXT)
                return -E2BIG;
        for (size_t i = 0; i < tag_len; i++)
                if (!is_visible(tag[i]))
                        return -EINVAL;
        return text_is_printable(text, text_len) ? 0 : -EINVAL;
}

errint_t clusterlog_make_text(const void *p, size_t n, char out[LIMIT_LOG_TEXT], size_t *ret_len) {
        const char *at = p;
        while (n > 0 && (at[n - 1] == '\n' || at[n - 1] == '\r' || at[n - 1] == ' ' || at[n - 1] == '\t'))
                n--;
        if (n == 0)
                return -EINVAL;
        return text_escape(p, n, out, LIMIT_LOG_TEXT, ret_len);
}

void clusterlog_make_tag(const char *name, char out[LIMIT_LOG_TAG], size_t *ret_len) {
        size_t n = 0;
        for (; *name && n < LIMIT_LOG_TAG; name++)
                out[n++] = is_visible(*name) ? *name : '_';
        if (n == 0)
                out[n++] = '-';
        *ret_len = n;
}

/* --- entries */

errint_t clusterlog_entry_encode(const struct clusterlog_entry *e, struct enc *out) {
        enc_varint(out, e->seq);
        enc_timestamp(out, e->first);
        enc_timestamp(out, e->last);
        enc_varint(out, e->count);
        enc_varint(out, e->node);
        enc_varint(out, e->uid);
        enc_svarint(out, e->pid);
        enc_u8(out, (uint8_t)(e->severity | (e->login.known ? HAS_LOGIN : 0)));
        login_encode(e->login, out);
        enc_bytes(out, e->tag, e->tag_len);
        enc_bytes(out, e->text, e->text_len);
        return out->err;
}

errint_t clusterlog_entry_decode(struct dec *d, struct clusterlog_entry *ret) {
        struct clusterlog_entry e = {.seq = dec_varint(d)};
        e.first = dec_time(d);
        e.last = dec_time(d);
        e.count = dec_varint(d);
        uint64_t node = dec_varint(d), uid = dec_varint(d);
        int64_t pid = dec_svarint(d);
        const uint8_t severity = dec_u8(d);
        e.severity = (uint8_t)(severity & ~HAS_LOGIN);
        e.login = login_decode(d, severity & HAS_LOGIN);
        e.tag = (const char *)dec_bytes(d, LIMIT_LOG_TAG, &e.tag_len);
        e.text = (const char *)dec_bytes(d, LIMIT_LOG_TEXT, &e.text_len);
        if (node > UINT32_MAX || uid > UINT32_MAX || pid < INT32_MIN || pid > INT32_MAX || e.count == 0 || e.seq == 0)
                dec_fail(d);
        if (d->err || clusterlog_check_text(e.severity, e.tag, e.tag_len, e.text, e.text_len) < 0) {
                dec_fail(d);
                return -EBADMSG;
        }
        e.node = (uint32_t)node;
        e.uid = (uint32_t)uid;
        e.pid = (int32_t)pid;
        *ret = e;
        return 0;
}

static struct hash128 entry_hash(const struct clusterlog_entry *e) {
        CLEANUP(enc_done) struct enc out;
        enc_init(&out, CLUSTERLOG_ENTRY_MAX + 8);
        enc_u8(&out, 'L');
        errint_t r = clusterlog_entry_encode(e, &out);
        POST(r == 0);
        return hash128_of(out.data, out.len);
}

static uint64_t entry_name(const struct clusterlog_entry *e) {
        uint8_t who[8];
        le_put(who, e->node, 4);
        le_put(who + 4, (uint64_t)e->severity << 16 | e->tag_len, 4);
        return hash128_chain(hash128_chain(hash128_of(who, sizeof(who)), e->tag, e->tag_len), e->text, e->text_len).lo;
}

static bool same_entry(const struct clusterlog_entry *a, const struct clusterlog_entry *b) {
        return a->node == b->node && a->severity == b->severity && a->tag_len == b->tag_len && a->text_len == b->text_len &&
               memcmp(a->tag, b->tag, a->tag_len) == 0 && memcmp(a->text, b->text, a->text_len) == 0;
}

static uint64_t entry_bytes(const struct clusterlog_entry *e) {
        return CLUSTERLOG_ENTRY_BYTES + e->tag_len + e->text_len;
}
static unsigned half_of(const struct clusterlog_entry *e) {
        return e->severity <= URGENT ? 0 : 1;
}

/* --- the list */

struct clusterlog *clusterlog_new(void) {
        return NEW(struct clusterlog);
}

void clusterlog_free(struct clusterlog *l) {
        if (!l)
                return;
        for (size_t i = 0; i < l->n; i++)
                free(l->items[i]);
        free(l->items);
        free(l);
}

static void push(struct clusterlog *l, const struct clusterlog_entry *e, uint64_t name) {
        ARRAY_GROW(l->items, l->n, l->cap, 16);
        struct item *x = xmalloc(sizeof(*x) + e->tag_len + e->text_len);
        x->e = *e;
        x->name = name;
        x->e.tag = memcpy(x->text, e->tag, e->tag_len);
        x->e.text = memcpy(x->text + e->tag_len, e->text, e->text_len);
        l->items[l->n++] = x;
        l->bytes[half_of(e)] += entry_bytes(e);
        l->digest = hash128_add(l->digest, entry_hash(e));
}

static void drop(struct clusterlog *l, size_t i) {
        struct item *x = l->items[i];
        l->digest = hash128_sub(l->digest, entry_hash(&x->e));
        l->bytes[half_of(&x->e)] -= entry_bytes(&x->e);
        free(x);
        l->n--;
        memmove(l->items + i, l->items + i + 1, (l->n - i) * sizeof(l->items[0]));
}

void clusterlog_trim(struct clusterlog *l, const struct settings *s) {
        while (l->n > 0 && (l->n > s->log_entries_max || clusterlog_bytes(l) > s->log_bytes_max)) {
                unsigned half = l->bytes[0] > l->bytes[1] ? 0 : 1;
                size_t i = 0;
                while (half_of(&l->items[i]->e) != half)
                        i++;
                drop(l, i);
        }
}

void clusterlog_append(struct clusterlog *l, const struct clusterlog_entry *e, const struct settings *s) {
        struct clusterlog_entry next = *e;
        uint64_t name = entry_name(e);
        char tag[LIMIT_LOG_TAG], text[LIMIT_LOG_TEXT];
        PRE(l->n == 0 || l->items[l->n - 1]->e.seq < e->seq);
        for (size_t i = l->n; i-- > 0;) {
                if (l->items[i]->name != name || !same_entry(&l->items[i]->e, e))
                        continue;
                next.first = l->items[i]->e.first;
                next.count = l->items[i]->e.count + e->count;
                next.tag = memcpy(tag, e->tag, e->tag_len); /* e may be the very entry that goes */
                next.text = memcpy(text, e->text, e->text_len);
                drop(l, i);
                break;
        }
        push(l, &next, name);
        clusterlog_trim(l, s);
}

size_t clusterlog_count(const struct clusterlog *l) {
        return l->n;
}

const struct clusterlog_entry *clusterlog_at(const struct clusterlog *l, size_t i) {
        PRE(i < l->n);
        return &l->items[i]->e;
}

size_t clusterlog_after(const struct clusterlog *l, uint64_t seq) {
        size_t low = 0, high = l->n;
        while (low < high) {
                size_t mid = low + (high - low) / 2;
                if (l->items[mid]->e.seq <= seq)
                        low = mid + 1;
                else
                        high = mid;
        }
        return low;
}

uint64_t clusterlog_bytes(const struct clusterlog *l) {
        return l->bytes[0] + l->bytes[1];
}

struct hash128 clusterlog_digest(const struct clusterlog *l) {
        return l->digest;
}

/* --- as a whole */

errint_t clusterlog_restore(struct clusterlog *l, const struct clusterlog_entry *e) {
        if (l->n > 0 && l->items[l->n - 1]->e.seq >= e->seq)
                return -EBADMSG;
        if (l->n >= LIMIT_LOG_ENTRIES_MAX || clusterlog_bytes(l) + entry_bytes(e) > LIMIT_LOG_BYTES_MAX)
                return -EBADMSG;
        push(l, e, entry_name(e));
        return 0;
}

errint_t clusterlog_encode(const struct clusterlog *l, struct enc *out) {
        enc_u8(out, VERSION);
        enc_varint(out, l->n);
        for (size_t i = 0; i < l->n; i++)
                (void)clusterlog_entry_encode(&l->items[i]->e, out); /* the error sticks */
        return out->err;
}

errint_t clusterlog_decode(const void *p, size_t n, struct clusterlog **ret) {
        CLEANUP(clusterlog_freep) struct clusterlog *l = clusterlog_new();
        struct dec d;
        dec_init(&d, p, n);
        if (dec_u8(&d) != VERSION)
                dec_fail(&d);
        uint64_t count = dec_varint(&d);
        for (uint64_t i = 0; i < count && !d.err; i++) {
                struct clusterlog_entry e;
                if (clusterlog_entry_decode(&d, &e) < 0 || clusterlog_restore(l, &e) < 0)
                        dec_fail(&d);
        }
        if (dec_finish(&d) < 0)
                return -EBADMSG;
        *ret = steal_pointer(&l);
        return 0;
}

bool clusterlog_is_sound(const struct clusterlog *l) {
        struct hash128 sum = {0};
        uint64_t bytes[2] = {0, 0};
        for (size_t i = 0; i < l->n; i++) {
                const struct clusterlog_entry *e = &l->items[i]->e;
                if ((i > 0 && l->items[i - 1]->e.seq >= e->seq) || e->count == 0 || l->items[i]->name != entry_name(e) ||
                    clusterlog_check_text(e->severity, e->tag, e->tag_len, e->text, e->text_len) < 0)
                        return false;
                bytes[half_of(e)] += entry_bytes(e);
                sum = hash128_add(sum, entry_hash(e));
        }
        return hash128_equal(sum, l->digest) && bytes[0] == l->bytes[0] && bytes[1] == l->bytes[1];
}
