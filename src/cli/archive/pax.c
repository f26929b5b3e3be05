/* pax.c: see pax.h. The formats are described in tar(5). */
#include "pax.h"

#include <glib.h>
#include <string.h>
#include <sys/stat.h>

enum { BLOCK = 512, SIZE_AT = 124, SIZE_LEN = 12, TYPEFLAG_AT = 156 };

/* Each record is "LENGTH KEY=VALUE\n", where LENGTH counts all of it. */
static errint_t split_records(const uint8_t *data, size_t len, pax_record_fn fn, void *ctx) {
        cleanup_free char *copy = xcalloc(len + 1, 1);

        memcpy(copy, data, len);
        for (size_t at = 0; at < len;) {
                char *record = copy + at, *space;
                uint64_t n = g_ascii_strtoull(record, &space, 10);

                if (!g_ascii_isdigit(*record) || *space != ' ' || n == 0 || n > len - at ||
                    record[n - 1] != '\n')
                        return -EBADMSG;
                record[n - 1] = '\0';
                char *value = strchr(space, '=');
                if (!value)
                        return -EBADMSG;
                *value++ = '\0';
                fn(ctx, space + 1, value, (size_t)(record + n - 1 - value));
                at += n;
        }
        return 0;
}

static int each_record(const uint8_t *data, size_t len, const char *types, pax_record_fn fn,
                       void *ctx) {
        struct dec d;

        dec_init(&d, data, len);
        for (const uint8_t *header; (header = dec_raw(&d, BLOCK));) {
                char field[SIZE_LEN + 1] = "";
                int type = header[TYPEFLAG_AT];

                if (type == 0 || !strchr("xXgAKLV", type)) /* these precede the member's header */
                        return type;
                memcpy(field, header + SIZE_AT, SIZE_LEN);
                uint64_t size = g_ascii_strtoull(field, NULL, 8);
                if (size > len)
                        return -EBADMSG;
                const uint8_t *body = dec_raw(&d, (size + BLOCK - 1) / BLOCK * BLOCK);
                if (!body || (strchr(types, type) && split_records(body, size, fn, ctx) < 0))
                        return -EBADMSG;
        }
        return -EBADMSG;
}

int pax_each_record(const uint8_t *data, size_t len, pax_record_fn fn, void *ctx) {
        return each_record(data, len, "xX", fn, ctx);
}

int pax_each_global(const uint8_t *data, size_t len, pax_record_fn fn, void *ctx) {
        return each_record(data, len, "g", fn, ctx);
}

errint_t pax_parse_time(const char *text, struct timespec *ret) {
        g_autofree char *whole = g_strndup(text, strcspn(text, "."));
        const char *digit = text + strlen(whole);
        gint64 sec = 0;
        long nsec = 0;

        digit += *digit == '.';
        if (!g_ascii_string_to_signed(whole, 10, -INT64_MAX, INT64_MAX, &sec, NULL) ||
            digit[strspn(digit, "0123456789")] != '\0')
                return -EBADMSG;
        for (long unit = 100000000; unit > 0 && *digit; unit /= 10)
                nsec += unit * (*digit++ - '0');
        bool borrow = text[0] == '-' && nsec > 0;
        *ret = (struct timespec){sec - borrow, borrow ? 1000000000 - nsec : nsec};
        return 0;
}

void pax_decode_name(char *name) {
        for (const char *from = name; (*name = *from) != '\0'; name++, from++) {
                if (*from != '%' || !g_ascii_isxdigit(from[1]) || !g_ascii_isxdigit(from[2]))
                        continue;
                int c = 16 * g_ascii_xdigit_value(from[1]) + g_ascii_xdigit_value(from[2]);
                if (c == '%' || c == '=' || (c != 0 && !g_ascii_isgraph(c))) {
                        *name = (char)c;
                        from += 2;
                }
        }
}

static int64_t parse_id(const char *text) {
        guint64 id;

        if (!text || !g_ascii_string_to_unsigned(text, 10, 0, UINT32_MAX - 1, &id, NULL))
                return -1;
        return (int64_t)id;
}

static uint32_t parse_tag(const char *word, bool named) {
        static const struct {
                const char *word;
                uint32_t plain, named;
        } tags[] = {{"user", ACL_OWNER, ACL_USER},
                    {"group", ACL_OWN_GROUP, ACL_GROUP},
                    {"mask", ACL_MASK, 0},
                    {"other", ACL_OTHER, 0}};

        for (size_t i = 0; i < ARRAY_LEN(tags); i++)
                if (word[0] && g_str_has_prefix(tags[i].word, word))
                        return named ? tags[i].named : tags[i].plain;
        return 0;
}

/* [default:]TAG[:QUALIFIER]:PERMISSIONS[:ID]. The tag is 0 if the name is unknown. */
static errint_t parse_entry(const char *text, pax_lookup_fn lookup, void *ctx,
                            struct acl_entry *ret) {
        g_auto(GStrv) all = g_strsplit(text, ":", 5);
        char **fields = all + (strcmp(all[0], "default") == 0 || strcmp(all[0], "d") == 0);

        if (!fields[0] || !fields[1])
                return -EBADMSG;
        const char *who = fields[2] ? fields[1] : "", *bits = fields[2] ? fields[2] : fields[1];
        struct acl_entry e = {.tag = parse_tag(fields[0], who[0] != '\0')};
        int64_t id = who[0] ? parse_id(who) : ACL_NO_ID;

        if (e.tag == 0 || bits[strspn(bits, "rwx-")] != '\0' || g_str_has_suffix(who, "\\"))
                return -EBADMSG;
        e.perm = (strchr(bits, 'r') ? S_IROTH : 0u) | (strchr(bits, 'w') ? S_IWOTH : 0u) |
                 (strchr(bits, 'x') ? S_IXOTH : 0u);
        if (id < 0) {
                g_autofree char *name = g_strcompress(who); /* libacl writes a space as \040 */
                id = lookup(ctx, e.tag == ACL_GROUP, name, parse_id(fields[3]));
        }
        *ret = (struct acl_entry){id < 0 ? 0 : e.tag, e.perm, (uint32_t)id};
        return 0;
}

static int by_tag(const void *a, const void *b) {
        return (int)((const struct acl_entry *)a)->tag - (int)((const struct acl_entry *)b)->tag;
}

errint_t pax_encode_acl(const char *text, pax_lookup_fn lookup, void *ctx, struct enc *out) {
        g_autoptr(GArray) entries = g_array_new(false, false, sizeof(struct acl_entry));
        g_auto(GStrv) lines = g_strsplit_set(text, ",\n", -1);

        for (char **line = lines; *line; line++) {
                struct acl_entry e;

                *strchrnul(*line, '#') = '\0';
                if (*g_strstrip(*line) == '\0')
                        continue;
                if (parse_entry(*line, lookup, ctx, &e) < 0)
                        return -EBADMSG;
                if (e.tag != 0)
                        g_array_append_val(entries, e);
        }
        g_array_sort(entries, by_tag); /* the kernel requires it; the sort is stable */
        if (entries->len == 0)
                enc_u32(out, ACL_VERSION);
        for (guint i = 0; i < entries->len; i++)
                acl_put(out, i, g_array_index(entries, struct acl_entry, i));
        return out->err ? -EBADMSG : 0;
}
