/* units.c: see units.h. */
#include "base/units.h"

#include <glib.h>
#include <string.h>

#define DIGITS          "0123456789"
#define FRACTION_DIGITS 6u /* further ones are ignored, so that scaling cannot overflow */
#define DAY_MS          UINT64_C(86400000)

struct unit {
        const char *names; /* separated by blanks */
        uint64_t factor;
};

/* One number and its unit. */
struct term {
        uint64_t whole, fraction, divisor;
        bool positive; /* also by the digits that are ignored */
        const char *unit;
        size_t unit_len;
};

static errint_t read_term(const char **text, struct term *ret) {
        const char *p = *text;
        struct term t = {.divisor = 1};

        if (!g_ascii_isdigit(*p))
                return -EINVAL;
        for (; g_ascii_isdigit(*p); p++)
                if (__builtin_mul_overflow(t.whole, 10u, &t.whole) ||
                    __builtin_add_overflow(t.whole, (uint64_t)(*p - '0'), &t.whole))
                        return -ERANGE;
        if (*p == '.') {
                size_t n = strspn(++p, DIGITS);
                if (n == 0)
                        return -EINVAL;
                for (size_t i = 0; i < MIN_OF(n, (size_t)FRACTION_DIGITS); i++) {
                        t.fraction = 10 * t.fraction + (uint64_t)(p[i] - '0');
                        t.divisor *= 10;
                }
                p += n;
        }
        t.positive = strspn(*text, "0.") < (size_t)(p - *text);
        t.unit = p + strspn(p, " ");
        while (g_ascii_isalpha(t.unit[t.unit_len]))
                t.unit_len++;
        *text = t.unit + t.unit_len;
        *ret = t;
        return 0;
}

static bool has_unit(const struct term *t, const struct unit *u) {
        for (const char *name = u->names; *name; name += strspn(name, " ")) {
                size_t len = strcspn(name, " ");
                if (len == t->unit_len && g_ascii_strncasecmp(name, t->unit, len) == 0)
                        return true;
                name += len;
        }
        return false;
}

/* Returns 0 for an unknown unit. */
static uint64_t factor_of(const struct term *t, const struct unit *units, size_t n) {
        for (size_t i = 0; i < n; i++)
                if (has_unit(t, &units[i]))
                        return units[i].factor;
        return 0;
}

static errint_t add_scaled(const struct term *t, uint64_t factor, uint64_t *sum) {
        uint64_t whole = 0;

        if (factor == 0)
                return -EINVAL;
        if (t->positive && t->whole == 0 && t->fraction * factor < t->divisor)
                return -EINVAL; /* it would become 0, which often means "no limit" */
        if (__builtin_mul_overflow(t->whole, factor, &whole) ||
            __builtin_add_overflow(*sum, whole, sum) ||
            __builtin_add_overflow(*sum, t->fraction * factor / t->divisor, sum))
                return -ERANGE;
        return 0;
}

errint_t parse_bytes(const char *text, uint64_t *ret) {
        static const struct unit units[] = {{"b byte bytes", 1},
                                            {"k kb kib", UINT64_C(1) << 10},
                                            {"m mb mib", UINT64_C(1) << 20},
                                            {"g gb gib", UINT64_C(1) << 30},
                                            {"t tb tib", UINT64_C(1) << 40}};
        struct term t;
        uint64_t bytes = 0;
        errint_t error = read_term(&text, &t);

        if (error < 0)
                return error;
        uint64_t factor = t.unit_len == 0 ? 1 : factor_of(&t, units, ARRAY_LEN(units));
        if (*text || (factor == 1 && t.divisor > 1))
                return -EINVAL;
        error = add_scaled(&t, factor, &bytes);
        if (error == 0)
                *ret = bytes;
        return error;
}

/* Only an age takes the last two. */
static const struct unit time_units[] = {{"ms msec millisecond milliseconds", 1},
                                         {"s sec secs second seconds", 1000},
                                         {"m min mins minute minutes", 60000},
                                         {"h hr hrs hour hours", 3600000},
                                         {"d day days", DAY_MS},
                                         {"w week weeks", 7 * DAY_MS},
                                         {"mo month months", 30 * DAY_MS},
                                         {"y yr year years", 365 * DAY_MS}};

static errint_t parse_terms(const char *text, size_t n_units, uint64_t *ret_ms) {
        uint64_t ms = 0;

        if (g_ascii_strcasecmp(text, "never") == 0) {
                *ret_ms = DURATION_NEVER;
                return 0;
        }
        for (bool first = true; first || *text; first = false) {
                struct term t;
                errint_t error = read_term(&text, &t);
                if (error < 0)
                        return error;
                bool bare = first && t.unit_len == 0 && !*text;
                error = add_scaled(&t, bare ? 1000 : factor_of(&t, time_units, n_units), &ms);
                if (error < 0)
                        return error;
                text += strspn(text, " ");
        }
        *ret_ms = ms;
        return 0;
}

errint_t parse_duration(const char *text, uint64_t *ret_ms) {
        return parse_terms(text, ARRAY_LEN(time_units) - 2, ret_ms);
}

errint_t parse_age(const char *text, uint64_t *ret_ms) {
        return parse_terms(text, ARRAY_LEN(time_units), ret_ms);
}

errint_t parse_duration_within(const char *text, uint64_t min_ms, uint64_t max_ms,
                               uint64_t *ret_ms) {
        uint64_t ms = 0;
        errint_t error = parse_duration(text, &ms);

        if (error < 0)
                return error;
        if (ms < min_ms || ms > max_ms)
                return -ERANGE;
        *ret_ms = ms;
        return 0;
}
