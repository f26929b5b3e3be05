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
        uint64_t number = 0;

        for (; g_ascii_isdigit(*p); p++) {
                number = 10 * number + (unsigned)(*p - '0');
                if (number > count)
                        return 0;
        }
        *text = p + strspn(p, BLANKS);
        return (unsigned)number;
}

/* Marks a number or a range in `chosen`. False: it is neither. */
static bool read_item(const char **text, unsigned count, bool *chosen) {
        const unsigned first = read_number(text, count);
        unsigned last = first;

        if (**text == '-') {
                *text += 1 + strspn(*text + 1, BLANKS);
                last = read_number(text, count);
        }
        if (first == 0 || last == 0)
                return false;
        for (unsigned n = MIN_OF(first, last); n <= MAX_OF(first, last); n++)
                chosen[n] = true;
        return true;
}

static enum answer read_yes(const char *text) {
        while (g_ascii_isalpha(*text))
                text++;
        return text[strspn(text, BLANKS)] == '\0' ? ANSWER_YES : ANSWER_UNCLEAR;
}

static bool read_list(const char *text, unsigned count, bool *chosen) {
        while (read_item(&text, count, chosen)) {
                if (*text == '\0')
                        return true;
                if (*text == ',')
                        text += 1 + strspn(text + 1, BLANKS);
        }
        return false;
}

enum answer answer_parse(const char *text, unsigned count, bool *ret_chosen) {
        text += strspn(text, BLANKS);
        if (g_ascii_tolower(*text) == 'y')
                return read_yes(text);
        if (!strpbrk(text, DIGITS))
                return ANSWER_NO;
        bool *chosen = g_new0(bool, count + 1);
        const bool valid = read_list(text, count, chosen);
        if (valid)
                memcpy(ret_chosen, chosen, (count + 1) * sizeof(*chosen));
        g_free(chosen);
        return valid ? ANSWER_NUMBERS : ANSWER_INVALID;
}
