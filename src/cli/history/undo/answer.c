/* answer.c: see answer.h. */
#include "answer.h"

#include "base/base.h"

#include <glib.h>
#include <string.h>

#define BLANKS " \t\r\n"
#define DIGITS "0123456789"

/* Also skips the blanks after the number. Returns 0 unless it is from 1 to `count`. */
static unsigned read_number(const char **text, unsigned count) {
        const char *p = *text;
        unsigned number = 0;

        for (; g_ascii_isdigit(*p); p++) {
                number = 10 * number + (unsigned)(*p - '0');
                if (number > count)
                        return 0;
        }
        *text = p + strspn(p, BLANKS);
        return number;
}

/* A number or a range. Returns its bits, or 0 if it is neither. */
static uint32_t read_item(const char **text, unsigned count) {
        const unsigned first = read_number(text, count);
        unsigned last = first;
        uint32_t numbers = 0;

        if (**text == '-') {
                *text += 1 + strspn(*text + 1, BLANKS);
                last = read_number(text, count);
        }
        if (first == 0 || last == 0)
                return 0;
        for (unsigned n = MIN_OF(first, last); n <= MAX_OF(first, last); n++)
                numbers |= answer_bit(n);
        return numbers;
}

enum answer answer_parse(const char *text, unsigned count, uint32_t *ret_numbers) {
        uint32_t numbers = 0;

        PRE(count <= ANSWER_NUMBER_MAX);
        text += strspn(text, BLANKS);
        if (!strpbrk(text, DIGITS))
                return g_ascii_tolower(*text) == 'y' ? ANSWER_YES : ANSWER_NO;
        for (;;) {
                const uint32_t item = read_item(&text, count);
                if (item == 0)
                        return ANSWER_UNCLEAR;
                numbers |= item;
                if (*text == '\0')
                        break;
                if (*text == ',')
                        text += 1 + strspn(text + 1, BLANKS);
        }
        *ret_numbers = numbers;
        return ANSWER_NUMBERS;
}
