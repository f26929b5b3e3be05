/* properties.c: see properties.h. */
#include "properties.h"

#include "core/limits.h"
#include "json.h"
#include "stored.h"

#include <glib.h>

struct property_span {
        const char *begin, *end;
};

static struct property_span trimmed(struct property_span s) {
        while (s.begin < s.end && g_ascii_isspace(*s.begin))
                s.begin++;
        while (s.begin < s.end && g_ascii_isspace(s.end[-1]))
                s.end--;
        return s;
}

static void match_line(const struct property_query *query, struct property_span line,
                       struct property_span *values) {
        for (size_t i = 0; i < query->n; i++) {
                size_t len = query->names[i].len;
                if (len >= (size_t)(line.end - line.begin) || line.begin[len] != ':' ||
                    memcmp(line.begin, query->names[i].text, len) != 0)
                        continue;
                struct property_span value =
                        trimmed((struct property_span){line.begin + len + 1, line.end});
                if (value.begin < value.end)
                        values[i] = value;
                return;
        }
}

static struct property_span contiguous(struct property_list *l, const struct blob *content) {
        const uint8_t *p = NULL;
        size_t len = blob_span(content, 0, &p);

        if (len < blob_size(content) && !l->copy.err) {
                enc_reset(&l->copy);
                stored_append(content, &l->copy);
                p = l->copy.data;
                len = l->copy.len;
        }
        return len > 0 ? (struct property_span){(const char *)p, (const char *)p + len}
                       : (struct property_span){0};
}

static void put_guest(struct property_list *l, uint32_t guest, const struct property_span *values) {
        bool first = true;

        for (size_t i = 0; i < l->query->n; i++) {
                if (!values[i].begin)
                        continue;
                if (first) {
                        json_raw(l->out, l->empty ? "\"" : ",\n\"");
                        enc_decimal(l->out, guest);
                }
                json_raw(l->out, first ? "\":{" : ",");
                json_bytes(l->out, l->query->names[i].text, l->query->names[i].len);
                json_raw(l->out, ": ");
                json_bytes(l->out, values[i].begin, (size_t)(values[i].end - values[i].begin));
                first = l->empty = false;
        }
        if (!first)
                json_raw(l->out, "}");
}

void property_list_begin(struct property_list *l, const struct property_query *query,
                         struct enc *out) {
        *l = (struct property_list){.query = query, .out = out, .empty = true};
        enc_init(&l->copy, LIMIT_FILE_SIZE_MAX);
        for (size_t i = 0; i < query->n; i++)
                l->initial[(uint8_t)query->names[i].text[0]] = true;
        json_raw(out, "{\n");
}

void property_list_add(struct property_list *l, uint32_t guest, const struct blob *content) {
        struct property_span values[PROPERTIES_MAX];
        struct property_span rest = contiguous(l, content);

        memset(values, 0, l->query->n * sizeof(values[0]));
        while (rest.begin != rest.end && *rest.begin != '[') {
                const char *newline = memchr(rest.begin, '\n', (size_t)(rest.end - rest.begin));
                if (l->initial[(uint8_t)*rest.begin])
                        match_line(l->query,
                                   (struct property_span){rest.begin, newline ? newline : rest.end},
                                   values);
                rest.begin = newline ? newline + 1 : rest.end;
        }
        put_guest(l, guest, values);
}

errint_t property_list_end(struct property_list *l) {
        json_raw(l->out, "\n}\n");
        return l->copy.err;
}

void property_list_done(struct property_list *l) {
        enc_done(&l->copy);
}
