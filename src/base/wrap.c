/* wrap.c: greedy line breaking. */
#include "base/wrap.h"

#include "base/base.h"

#include <string.h>

size_t wrap_columns(const char *text, size_t n) {
        size_t columns = 0;

        for (size_t i = 0; i < n; i++)
                columns += ((unsigned char)text[i] & 0xc0) != 0x80;
        return columns;
}

char *wrap_text(const char *text, size_t indent, size_t width) {
        size_t len = strlen(text), column = indent, at = 0;
        char *out = xmalloc(len + (len / 2 + 1) * indent + 1); /* at most one break per word */

        while (*text) {
                size_t gap = strspn(text, " "), n = gap + strcspn(text + gap, " ");
                if (at > 0 && n > gap && column + wrap_columns(text, n) > width) {
                        out[at++] = '\n';
                        memset(out + at, ' ', indent);
                        at += indent;
                        column = indent;
                        text += gap;
                        n -= gap;
                }
                memcpy(out + at, text, n);
                at += n;
                column += wrap_columns(text, n);
                text += n;
        }
        out[at] = '\0';
        return out;
}
