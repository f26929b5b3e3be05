/* feed_text.c: events and positions as text. A name may have any byte but a slash: what JSON cannot say as it is, or a terminal would act
 * on, is replaced, and the bytes follow in hexadecimal. */
#include "core/feed.h"

#include "base/text.h"
#include "base/utc.h"
#include <inttypes.h>
#include <stdio.h>

const char *feed_kind_text(enum feed_kind kind) {
        static const char *const texts[FEED_KIND_COUNT] = {
                [FEED_MARK] = "mark",         [FEED_GAP] = "gap",       [FEED_CREATE] = "create",   [FEED_WRITE] = "write",
                [FEED_ATTR] = "attr",         [FEED_XATTR] = "xattr",   [FEED_LINK] = "link",       [FEED_RENAME] = "rename",
                [FEED_EXCHANGE] = "exchange", [FEED_DELETE] = "delete", [FEED_SETTING] = "setting",
        };
        PRE(kind < FEED_KIND_COUNT);
        return texts[kind];
}

/* --- positions */

void position_text(struct position pos, char buf[POSITION_TEXT]) {
        (void)snprintf(buf, POSITION_TEXT, "%" PRIu64 ".%" PRIu64, pos.epoch, pos.seq); /* fits */
}

static bool parse_number(const char **p, uint64_t *ret) {
        uint64_t v = 0;
        const char *begin = *p;
        for (; **p >= '0' && **p <= '9'; (*p)++) {
                unsigned digit = (unsigned)(**p - '0');
                if (v > (UINT64_MAX - digit) / 10)
                        return false;
                v = 10 * v + digit;
        }
        *ret = v;
        return *p > begin;
}

errint_t position_parse(const char *text, struct position *ret) {
        struct position pos;
        if (!parse_number(&text, &pos.epoch) || *text++ != '.' || !parse_number(&text, &pos.seq) || *text)
                return -EINVAL;
        *ret = pos;
        return 0;
}

/* --- JSON */

static void put(struct enc *e, const char *text) {
        enc_raw(e, text, strlen(text));
}

static const char hex[] = "0123456789abcdef";

/* Between quotes. False: some of it was replaced. */
static bool put_string(struct enc *e, struct feed_text t) {
        const uint8_t *p = (const uint8_t *)t.text;
        bool exact = true;
        enc_u8(e, '"');
        for (size_t left = t.len; left > 0;) {
                size_t unit = text_unit(p, left);
                if (unit == 1 && (*p == '"' || *p == '\\'))
                        enc_u8(e, '\\');
                if (unit > 0) {
                        enc_raw(e, p, unit);
                } else if (*p < 0x80) {
                        enc_raw(e, (const char[]){'\\', 'u', '0', '0', hex[*p >> 4], hex[*p & 15]}, 6);
                } else {
                        put(e, "\\ufffd");
                        exact = false;
                }
                unit = MAX_OF(unit, (size_t)1);
                p += unit;
                left -= unit;
        }
        enc_u8(e, '"');
        return exact;
}

static void put_hex(struct enc *e, struct feed_text t) {
        enc_u8(e, '"');
        for (size_t i = 0; i < t.len; i++) {
                uint8_t c = (uint8_t)t.text[i];
                enc_raw(e, (const char[]){hex[c >> 4], hex[c & 15]}, 2);
        }
        enc_u8(e, '"');
}

static void put_key(struct enc *e, const char *key) {
        put(e, ",\"");
        put(e, key);
        put(e, "\":");
}

static void member_text(struct enc *e, const char *key, struct feed_text t) {
        put_key(e, key);
        if (put_string(e, t))
                return;
        put(e, ",\"");
        put(e, key);
        put(e, "_hex\":");
        put_hex(e, t);
}

static void member_number(struct enc *e, const char *key, uint64_t v) {
        put_key(e, key);
        enc_decimal(e, v);
}

static void member_paths(struct enc *e, const struct feed_event *ev) {
        bool exact = true;
        put_key(e, "paths");
        for (size_t i = 0; i < ev->n_paths; i++) {
                enc_u8(e, i == 0 ? '[' : ',');
                exact &= put_string(e, ev->paths[i]);
        }
        enc_u8(e, ']');
        if (exact)
                return;
        put_key(e, "paths_hex");
        for (size_t i = 0; i < ev->n_paths; i++) {
                enc_u8(e, i == 0 ? '[' : ',');
                put_hex(e, ev->paths[i]);
        }
        enc_u8(e, ']');
}

static void put_time(struct enc *e, struct timestamp t) {
        char text[UTC_TEXT];
        enc_u8(e, '"');
        put(e, utc_text_ns(t.sec, t.nsec, text));
        enc_u8(e, '"');
}

static void member_position(struct enc *e, const char *key, struct position pos) {
        char text[POSITION_TEXT];
        position_text(pos, text);
        put(e, key);
        put(e, text);
        enc_u8(e, '"');
}

static void members_of_paths(struct enc *e, const struct feed_event *ev) {
        if (ev->n_paths > 0)
                member_text(e, "path", ev->paths[0]);
        if (ev->n_paths > 1)
                member_paths(e, ev);
        if (ev->from.len > 0 && ev->n_paths > 0)
                member_text(e, "from", ev->from);
        if (ev->replaced)
                put(e, ",\"replaced\":true");
        if (ev->name.len > 0)
                member_text(e, "name", ev->name);
        if (ev->kind == FEED_SETTING)
                return;
        put(e, ev->dir ? ",\"directory\":true" : ",\"directory\":false");
        member_number(e, "size", ev->size);
        if (!ev->dir)
                member_number(e, "links", ev->links);
        member_number(e, "inode", ev->ino);
}

void feed_event_json(const struct feed_event *ev, struct enc *e) {
        member_position(e, "{\"position\":\"", ev->pos);
        if (ev->kind == FEED_GAP) {
                member_position(e, ",\"kind\":\"gap\",\"after\":\"", ev->prev);
                put(e, "}\n");
                return;
        }
        put_key(e, "time");
        put_time(e, ev->time);
        put(e, ",\"kind\":\"");
        put(e, feed_kind_text(ev->kind));
        enc_u8(e, '"');
        members_of_paths(e, ev);
        if (ev->parts > 0) {
                member_number(e, "part", ev->part);
                member_number(e, "parts", ev->parts);
        }
        member_number(e, "node", ev->node);
        member_number(e, "uid", ev->uid);
        member_number(e, "gid", ev->gid);
        if (ev->login.known)
                member_number(e, "login_uid", ev->login.uid);
        put_key(e, "pid");
        if (ev->pid < 0)
                enc_u8(e, '-');
        enc_decimal(e, ev->pid < 0 ? (uint64_t) - (int64_t)ev->pid : (uint64_t)ev->pid);
        member_text(e, "program", (struct feed_text){ev->program, strlen(ev->program)});
        put(e, "}\n");
}
