/* text.c: see base/text.h. */
#include "base/text.h"

#include "base/log.h"

#include <inttypes.h>
#include <stdio.h>

#include <string.h>

/* The sequence of more than one byte at p (no overlong forms, surrogates or values above 10FFFF), and its code point; 0 if there is none.
 */
static size_t utf8_sequence(const uint8_t *p, size_t left, uint32_t *ret) {
        static const uint32_t least[5] = {0, 0, 0x80, 0x800, 0x10000};
        size_t n = (p[0] & 0xe0) == 0xc0 ? 2 : (p[0] & 0xf0) == 0xe0 ? 3 : (p[0] & 0xf8) == 0xf0 ? 4 : 0;

        if (n == 0 || n > left)
                return 0;
        uint32_t v = p[0] & (0x7fu >> n);
        for (size_t i = 1; i < n; i++) {
                if ((p[i] & 0xc0) != 0x80)
                        return 0;
                v = v << 6 | (p[i] & 0x3fu);
        }
        if (v < least[n] || v > 0x10ffff || (v >= 0xd800 && v <= 0xdfff))
                return 0;
        *ret = v;
        return n;
}

/* What would act on a terminal instead of showing. */
static bool is_unprintable(uint32_t v) {
        return v < 0xa0 || v == 0x200e || v == 0x200f || (v >= 0x2028 && v <= 0x202e) || (v >= 0x2066 && v <= 0x2069);
}

size_t text_unit(const uint8_t *p, size_t left) {
        uint32_t v;

        if (*p < 0x80)
                return *p >= 0x20 && *p < 0x7f ? 1 : 0;
        size_t n = utf8_sequence(p, left, &v);
        return n > 0 && !is_unprintable(v) ? n : 0;
}

bool text_is_printable(const void *p, size_t n) {
        const uint8_t *at = p;

        while (n > 0) {
                size_t unit = text_unit(at, n);
                if (unit == 0)
                        return false;
                at += unit;
                n -= unit;
        }
        return true;
}

errint_t text_escape(const void *p, size_t n, char *out, size_t max, size_t *ret_len) {
        static const char digits[] = "0123456789abcdef";
        const uint8_t *at = p;
        size_t len = 0;

        while (n > 0) {
                size_t unit = text_unit(at, n), need = unit > 0 ? unit : 4;
                if (need > max - len)
                        break;
                if (unit > 0)
                        memcpy(out + len, at, unit);
                else
                        memcpy(out + len, (char[]){'\\', 'x', digits[*at >> 4], digits[*at & 15]}, 4);
                len += need;
                at += unit > 0 ? unit : 1;
                n -= unit > 0 ? unit : 1;
        }
        *ret_len = len;
        return n > 0 ? -E2BIG : 0;
}

char *text_shown(const char *s) {
        size_t n = strlen(s);

        if (text_is_printable(s, n))
                return xstrdup(s);
        char *quoted = xmalloc(4 * n + 8);
        (void)log_quote(s, n, quoted, 4 * n + 8); /* returns quoted */
        return quoted;
}

struct counted counted(uint64_t n, const char *one, const char *several) {
        struct counted c;
        (void)snprintf(c.text, sizeof(c.text), "%" PRIu64 " %s", n, n == 1 ? one : several);
        return c;
}
