/* moment.c: see moment.h. */
#include "base/moment.h"

#include "base/when.h"

#include <string.h>

#define DIGITS    "0123456789"
#define NS_PER_MS 1000000u

static bool parse_position(const char *text, struct when *ret) {
        size_t n = strspn(text, DIGITS);
        size_t m = text[n] == '.' ? strspn(text + n + 1, DIGITS) : 0;

        if (n == 0 || n > 18 || m == 0 || m > 18 || text[n + 1 + m] != '\0')
                return false;
        *ret = (struct when){.kind = WHEN_POSITION,
                             .epoch = strtoull(text, NULL, 10),
                             .seq = strtoull(text + n + 1, NULL, 10)};
        return true;
}

/* Such as 03/04/2026, 3.4.26 or 18:05. */
static bool is_partial_date(const char *text) {
        size_t n = strspn(text, DIGITS);
        return n > 0 && n <= 2 && text[n] && strchr("/.-:", text[n]) &&
               text[strspn(text, DIGITS "/.-: ")] == '\0';
}

/* What parse_time rounds away. Several changes fit into a millisecond. */
static uint32_t below_ms(const char *text, uint32_t now_nsec) {
        const char *fraction = strchr(text, '.');
        size_t digits = fraction ? strspn(fraction + 1, DIGITS) : 0;
        uint32_t nsec = 0;

        if (!strchr(text, '-')) /* counted back from now */
                return now_nsec % NS_PER_MS;
        for (size_t i = 4; i <= 9; i++)
                nsec = 10 * nsec + (i <= digits ? (uint32_t)(fraction[i] - '0') : 0);
        return nsec;
}

const char *when_parse(const char *text, int64_t now_sec, uint32_t now_nsec, struct when *ret) {
        int64_t ms = 0;

        if (parse_position(text, ret))
                return NULL;
        errint_t r = parse_time(text, now_sec * 1000 + now_nsec / NS_PER_MS, &ms);
        if (r == -EDOM)
                return "this local time is ambiguous, as the clocks changed; add a zone (+01:00)";
        if (r < 0)
                return is_partial_date(text) ? "the date is ambiguous; write YYYY-MM-DD HH:MM"
                                             : "give a position such as 3.1042, or " TIME_SYNTAX;
        ms = MAX_OF(ms, 0);
        *ret = (struct when){.kind = WHEN_TIME,
                             .sec = ms / 1000,
                             .nsec = (uint32_t)(ms % 1000) * NS_PER_MS + below_ms(text, now_nsec)};
        return NULL;
}
