/* text.c: see base/text.h. */
#include "base/text.h"

#include "base/log.h"

#include <glib.h>
#include <inttypes.h>
#include <stdio.h>

#include <string.h>

/* What would act on a terminal instead of showing. */
static bool is_unprintable(uint32_t v) {
        return v < 0xa0 || v == 0x200e || v == 0x200f || (v >= 0x2028 && v <= 0x202e) || (v >= 0x2066 && v <= 0x2069);
}

size_t text_unit(const uint8_t *p, size_t left) {
        if (*p < 0x80)
                return *p >= 0x20 && *p < 0x7f ? 1 : 0;
        const gunichar c = g_utf8_get_char_validated((const char *)p, (gssize)left);
        return g_unichar_validate(c) && !is_unprintable(c) ? (size_t)g_utf8_skip[*p] : 0;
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
