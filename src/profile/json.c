/* json.c: see json.h. */
#include "json.h"

#include <glib.h>
#include <stdio.h>

#define ESCAPE_LEN ((size_t)6)

static void put_escape(struct enc *e, uint16_t unit) {
        char text[8];

        (void)snprintf(text, sizeof(text), "\\u%04x", unit);
        json_raw(e, text);
}

/* Returns the length of the character at p, or 0 if there is no valid one. */
static size_t decode(const char *p, size_t left, gunichar *ret) {
        *ret = g_utf8_get_char_validated(p, (gssize)left);
        return g_unichar_validate(*ret) ? (size_t)g_unichar_to_utf8(*ret, NULL) : 0;
}

static bool is_plain(uint8_t c) {
        return c >= ' ' && c < 0x7f && c != '"' && c != '\\';
}

void json_bytes(struct enc *e, const char *p, size_t n) {
        const char *end = p + n;

        enc_u8(e, '"');
        while (p < end) {
                const char *run = p;
                while (p < end && is_plain((uint8_t)*p))
                        p++;
                enc_raw(e, run, (size_t)(p - run));
                if (p == end)
                        break;
                gunichar c = (uint8_t)*p;
                size_t len = c >= 0x80 ? decode(p, (size_t)(end - p), &c) : 0;
                if (len > 0)
                        enc_raw(e, p, len);
                else if (*p == '"' || *p == '\\')
                        enc_raw(e, (char[]){'\\', *p}, 2);
                else
                        put_escape(e, (uint8_t)*p);
                p += MAX_OF(len, 1);
        }
        enc_u8(e, '"');
}

void json_text(struct enc *e, const char *text) {
        json_bytes(e, text, strlen(text));
}

static void put_log_character(struct enc *e, gunichar c) {
        char text[8];

        if (c > 0xffff) {
                put_escape(e, (uint16_t)(0xd800 + ((c - 0x10000) >> 10)));
                put_escape(e, (uint16_t)(0xdc00 + (c & 0x3ff)));
        } else if (c >= 0x80) {
                put_escape(e, (uint16_t)c);
        } else if (is_plain((uint8_t)c)) {
                enc_u8(e, (uint8_t)c);
        } else if (c == '"' || c == '\\') {
                enc_raw(e, (char[]){'\\', (char)c}, 2);
        } else {
                (void)snprintf(text, sizeof(text), "#%03u", c);
                json_raw(e, text);
        }
}

/* The UTF-16 code unit of the escape \uXXXX that `text` begins with, or 0. */
static unsigned escaped_unit(const char *text) {
        unsigned unit = 0;

        if (text[0] != '\\' || text[1] != 'u')
                return 0;
        for (size_t i = 2; i < ESCAPE_LEN; i++) {
                if (!g_ascii_isxdigit(text[i]))
                        return 0;
                unit = unit << 4 | (unsigned)g_ascii_xdigit_value(text[i]);
        }
        return unit;
}

/* Of the escaped character that `text` begins with, or 0. Parsers refuse half a surrogate pair. */
static size_t escape_length(const char *text) {
        const unsigned unit = escaped_unit(text);

        if (unit == 0 || (unit & 0xfc00) == 0xdc00)
                return 0;
        if ((unit & 0xfc00) != 0xd800)
                return ESCAPE_LEN;
        return (escaped_unit(text + ESCAPE_LEN) & 0xfc00) == 0xdc00 ? 2 * ESCAPE_LEN : 0;
}

void json_log_text(struct enc *e, const char *text) {
        const char *end = text + strlen(text);

        enc_u8(e, '"');
        while (text < end) {
                size_t len = escape_length(text);
                if (len > 0) {
                        enc_raw(e, text, len);
                        text += len;
                        continue;
                }
                gunichar c;
                len = decode(text, (size_t)(end - text), &c);
                put_log_character(e, len > 0 ? c : '?');
                text += MAX_OF(len, 1);
        }
        enc_u8(e, '"');
}
