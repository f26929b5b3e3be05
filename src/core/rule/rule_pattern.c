/* rule_pattern.c: see rule_set.h. */
#include "rule_set.h"

#include <string.h>

enum token_kind { TOKEN_BYTE, TOKEN_ANY, TOKEN_SET, TOKEN_STAR, TOKEN_NUMBER, TOKEN_LABEL };

struct token {
        enum token_kind kind;
        uint8_t byte;
        uint64_t max;       /* of a number; 0: no limit */
        struct op_name set; /* what stands between the brackets */
};

struct pattern_scanner {
        const char *p, *end;
        const char *fault;
};

static bool is_digit(char c) {
        return c >= '0' && c <= '9';
}

static bool is_alnum(char c) {
        return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static int hex_value(char c) {
        if (is_digit(c))
                return c - '0';
        return (c | 0x20) >= 'a' && (c | 0x20) <= 'f' ? (c | 0x20) - 'a' + 10 : -1;
}

static bool scan_text(struct pattern_scanner *s, const char *text) {
        size_t len = strlen(text);

        if ((size_t)(s->end - s->p) < len || memcmp(s->p, text, len) != 0)
                return false;
        s->p += len;
        return true;
}

static void scan_fail(struct pattern_scanner *s, const char *fault) {
        s->fault = s->fault ? s->fault : fault;
        s->p = s->end;
}

static uint8_t scan_byte(struct pattern_scanner *s) {
        if (*s->p != '\\')
                return (uint8_t)*s->p++;
        const char *p = s->p + 1;
        if (s->end - p >= 3 && p[0] == 'x' && hex_value(p[1]) >= 0 && hex_value(p[2]) >= 0) {
                s->p += 4;
                return (uint8_t)(16 * hex_value(p[1]) + hex_value(p[2]));
        }
        if (p < s->end && !is_alnum(*p)) {
                s->p += 2;
                return (uint8_t)*p;
        }
        scan_fail(s, "a backslash must be followed by xNN or by punctuation");
        return 0;
}

static struct op_name scan_set(struct pattern_scanner *s) {
        const char *start = s->p;

        (void)scan_text(s, "!");
        const char *first = s->p;
        while (s->p < s->end && *s->p != ']')
                (void)scan_byte(s);
        struct op_name set = {start, (size_t)(s->p - start)};
        if (s->p == first || !scan_text(s, "]"))
                scan_fail(s, "a [ needs at least one character and a ]");
        return set;
}

static struct token scan_token(struct pattern_scanner *s) {
        switch (*s->p) {
        case '*':
                s->p++;
                if (scan_text(s, "*"))
                        scan_fail(s, "** is not supported: * matches within one name");
                return (struct token){.kind = TOKEN_STAR};
        case '?':
                s->p++;
                return (struct token){.kind = TOKEN_ANY};
        case '[':
                s->p++;
                return (struct token){.kind = TOKEN_SET, .set = scan_set(s)};
        case '<':
                if (scan_text(s, "<label>"))
                        return (struct token){.kind = TOKEN_LABEL};
                if (scan_text(s, "<u32>"))
                        return (struct token){.kind = TOKEN_NUMBER, .max = UINT32_MAX};
                if (!scan_text(s, "<number>"))
                        scan_fail(s, "unknown class; valid: <number>, <u32>, <label>");
                return (struct token){.kind = TOKEN_NUMBER};
        default:
                return (struct token){.kind = TOKEN_BYTE, .byte = scan_byte(s)};
        }
}

const char *pattern_fault(struct op_name pattern) {
        struct pattern_scanner s = {pattern.text, pattern.text + pattern.len, NULL};
        bool in_braces = false;

        if (pattern.len == 0)
                return "a name is empty";
        if (pattern.len <= 2 && memcmp(pattern.text, "..", pattern.len) == 0)
                return "a name cannot be . or ..";
        while (s.p < s.end) {
                if (*s.p != '{' && *s.p != '}') {
                        (void)scan_token(&s);
                        continue;
                }
                if (in_braces == (*s.p++ == '{'))
                        return in_braces ? "braces cannot be nested" : "a } has no {";
                in_braces = !in_braces;
        }
        return !s.fault && in_braces ? "a { needs a } within the same name" : s.fault;
}

bool pattern_is_literal(struct op_name pattern) {
        for (size_t i = 0; i < pattern.len; i++)
                if (strchr("*?[{<\\", pattern.text[i]))
                        return false;
        return true;
}

bool pattern_only_name(struct op_name pattern, char ret[LIMIT_NAME + 1]) {
        struct pattern_scanner s = {pattern.text, pattern.text + pattern.len, NULL};
        size_t len = 0;

        while (s.p < s.end) {
                if (*s.p == '{' || len == LIMIT_NAME)
                        return false;
                const struct token t = scan_token(&s);
                if (t.kind != TOKEN_BYTE || t.byte == '\0' || t.byte == '/')
                        return false;
                ret[len++] = (char)t.byte;
        }
        ret[len] = '\0';
        return true;
}

/* --- matching */

/* at[i]: the pattern so far can match the first i bytes of the name. */
struct reach {
        bool at[LIMIT_NAME + 1];
};

static bool set_has(struct op_name set, uint8_t byte) {
        struct pattern_scanner s = {set.text, set.text + set.len, NULL};
        bool negated = scan_text(&s, "!");

        while (s.p < s.end) {
                uint8_t low = scan_byte(&s);
                uint8_t high = s.end - s.p >= 2 && scan_text(&s, "-") ? scan_byte(&s) : low;
                if (byte >= low && byte <= high)
                        return !negated;
        }
        return negated;
}

static bool takes_byte(const struct token *t, uint8_t byte) {
        return t->kind == TOKEN_ANY ||
               (t->kind == TOKEN_SET ? set_has(t->set, byte) : t->byte == byte);
}

static void reach_number(uint64_t max, struct op_name name, size_t from, struct reach *r) {
        uint64_t value = 0;

        for (size_t i = from; i < name.len && is_digit(name.text[i]) && name.text[from] != '0';
             i++) {
                value = max ? 10 * value + (uint64_t)(name.text[i] - '0') : 0;
                if (value > max)
                        return;
                r->at[i + 1] = true;
        }
}

static void reach_label(struct op_name name, size_t from, struct reach *r) {
        for (size_t i = from; i < name.len; i++) {
                if (is_alnum(name.text[i]))
                        r->at[i + 1] = true;
                else if (name.text[i] != '-' || i == from)
                        return;
        }
}

/* From the end, so that it works in place: a token only leads to later positions. */
static void advance(const struct token *t, struct op_name name, struct reach *r) {
        if (t->kind == TOKEN_STAR) {
                for (size_t i = 1; i <= name.len; i++)
                        r->at[i] |= r->at[i - 1];
                return;
        }
        r->at[name.len] = false;
        for (size_t i = name.len; i-- > 0;) {
                if (!r->at[i])
                        continue;
                r->at[i] = false;
                if (t->kind == TOKEN_NUMBER)
                        reach_number(t->max, name, i, r);
                else if (t->kind == TOKEN_LABEL)
                        reach_label(name, i, r);
                else if (takes_byte(t, (uint8_t)name.text[i]))
                        r->at[i + 1] = true;
        }
}

static void advance_alternatives(struct pattern_scanner *s, struct op_name name, struct reach *r) {
        struct reach before = *r;

        *r = (struct reach){0};
        do {
                struct reach one = before;
                while (*s->p != ',' && *s->p != '}') {
                        struct token t = scan_token(s);
                        advance(&t, name, &one);
                }
                for (size_t i = 0; i <= name.len; i++)
                        r->at[i] |= one.at[i];
        } while (*s->p++ == ',');
}

bool pattern_match(struct op_name pattern, struct op_name name) {
        struct pattern_scanner s = {pattern.text, pattern.text + pattern.len, NULL};
        struct reach r = {.at = {true}};

        if (name.len > LIMIT_NAME) /* no path of the tree has it */
                return false;
        while (s.p < s.end && memchr(r.at, 1, name.len + 1)) {
                if (scan_text(&s, "{")) {
                        advance_alternatives(&s, name, &r);
                } else {
                        struct token t = scan_token(&s);
                        advance(&t, name, &r);
                }
        }
        return r.at[name.len];
}
