/* rule_parse.c: the text of rules. Every node must accept exactly the same texts, so a new kind,
 * key or pattern element needs a new feature level.
 *
 *   line = [ KIND ( PATTERN | KEY=VALUE )... ] [ #comment ]      words are separated by blanks */
#include "rule_set.h"

#include "core/feature.h"

#include <stdio.h>

#define AFTER_MAX_MS (UINT64_C(1000) * 86400 * 365)
#define SHOWN_MAX    80 /* bytes of a word in a message */

struct parser {
        struct rule_set *set;
        errint_t error;
        char fault[RULE_FAULT_MAX];
        unsigned line_number; /* 0: the text has one line */
};

static const char *const kinds[] = {
        [RULE_MODE] = "mode",
        [RULE_PLAIN] = "plain",
        [RULE_UNIQUE] = "unique",
        [RULE_LOCK] = "lock",
};

static void fail(struct parser *p, errint_t error, struct op_name word, const char *cause) {
        char where[32] = "";

        if (p->error < 0)
                return;
        p->error = error;
        if (p->line_number > 0)
                (void)snprintf(where, sizeof(where), "line %u: ", p->line_number);
        (void)snprintf(p->fault, sizeof(p->fault), "%s%.*s%s%s", where,
                       (int)MIN_OF(word.len, SHOWN_MAX), word.len > 0 ? word.text : "",
                       word.len > 0 ? ": " : "", cause);
}

static bool word_is(struct op_name word, const char *text) {
        return word.len == strlen(text) && memcmp(word.text, text, word.len) == 0;
}

/* Takes what comes before the first separator, and the separator. */
static struct op_name take_until(struct op_name *rest, char separator) {
        const char *end = memchr(rest->text, separator, rest->len);
        struct op_name part = {rest->text, end ? (size_t)(end - rest->text) : rest->len};
        size_t taken = part.len + (end != NULL);

        *rest = (struct op_name){rest->text + taken, rest->len - taken};
        return part;
}

static bool is_blank(char c) {
        return c == ' ' || c == '\t';
}

static bool take_word(struct op_name *rest, struct op_name *ret) {
        size_t start = 0;

        while (start < rest->len && is_blank(rest->text[start]))
                start++;
        if (start == rest->len || rest->text[start] == '#')
                return false;
        size_t end = start;
        while (end < rest->len && !is_blank(rest->text[end]))
                end++;
        *ret = (struct op_name){rest->text + start, end - start};
        *rest = (struct op_name){rest->text + end, rest->len - end};
        return true;
}

/* --- values */

/* Takes leading digits; false if there are none or the number exceeds max. */
static bool take_number(struct op_name *rest, unsigned base, uint64_t max, uint64_t *ret) {
        uint64_t value = 0;
        size_t n = 0;

        for (; n < rest->len && rest->text[n] >= '0' && rest->text[n] < (char)('0' + base); n++) {
                value = value * base + (uint64_t)(rest->text[n] - '0');
                if (value > max)
                        return false;
        }
        *rest = (struct op_name){rest->text + n, rest->len - n};
        *ret = value;
        return n > 0;
}

static const char *set_number(uint32_t *field, struct op_name value, unsigned base, uint32_t max,
                              const char *valid) {
        uint64_t number = 0;

        if (*field != RULE_UNSET)
                return "the key is given twice";
        if (!take_number(&value, base, max, &number) || value.len > 0)
                return valid;
        *field = (uint32_t)number;
        return NULL;
}

static const char *set_quiet(struct rule_line *l, struct op_name value) {
        if (l->quiet != QUIET_UNSET)
                return "the key is given twice";
        l->quiet = word_is(value, "yes") ? QUIET_YES : QUIET_NO;
        return word_is(value, "yes") || word_is(value, "no") ? NULL : "valid: yes or no";
}

static const char *set_mode_key(struct rule_line *l, struct op_name key, struct op_name value) {
        static const char id[] = "valid: a numeric id", mode[] = "valid: an octal mode up to 0777";

        if (word_is(key, "owner"))
                return set_number(&l->forced.uid, value, 10, RULE_UNSET - 1, id);
        if (word_is(key, "group"))
                return set_number(&l->forced.gid, value, 10, RULE_UNSET - 1, id);
        if (word_is(key, "file"))
                return set_number(&l->forced.file, value, 8, 0777, mode);
        if (word_is(key, "add"))
                return set_number(&l->add, value, 8, 0777, mode);
        if (word_is(key, "dir"))
                return set_number(&l->forced.dir, value, 8, 03777,
                                  "valid: an octal mode up to 3777");
        if (word_is(key, "quiet"))
                return set_quiet(l, value);
        return "unknown key; mode takes owner, group, file, dir, add and quiet";
}

static const char *set_after(struct rule_line *l, struct op_name value) {
        uint64_t n = 0;

        if (l->after_ms != 0)
                return "the key is given twice";
        if (take_number(&value, 10, AFTER_MAX_MS, &n))
                l->after_ms = word_is(value, "ms") ? n : word_is(value, "s") ? 1000 * n : 0;
        return l->after_ms > 0 && l->after_ms <= AFTER_MAX_MS
                       ? NULL
                       : "valid: 1ms up to a year, in ms or s";
}

static const char *set_type(struct rule_line *l, struct op_name value) {
        if (l->type != 0)
                return "the key is given twice";
        l->type = word_is(value, "file") ? S_IFREG : word_is(value, "dir") ? S_IFDIR : 0;
        return l->type ? NULL : "valid: file or dir";
}

static const char *set_key(struct rule_line *l, struct op_name word) {
        struct op_name key = take_until(&word, '=');

        switch (l->kind) {
        case RULE_MODE:
                return set_mode_key(l, key, word);
        case RULE_UNIQUE:
                return word_is(key, "type") ? set_type(l, word) : "unknown key; unique takes type";
        case RULE_LOCK:
                return word_is(key, "after") ? set_after(l, word) : "unknown key; lock takes after";
        default:
                return "plain takes no keys";
        }
}

/* --- patterns and lines */

static const char *set_pattern(struct rule_pattern *p, enum rule_kind kind, struct op_name word) {
        bool of_entries = kind == RULE_UNIQUE || kind == RULE_LOCK;

        p->anywhere = word.text[0] != '/';
        if (p->anywhere && (of_entries || memchr(word.text, '/', word.len)))
                return "the pattern must begin with /, the root of the mount";
        if (!p->anywhere)
                (void)take_until(&word, '/');
        while (word.len > 0) {
                if (p->depth == RULE_DEPTH_MAX)
                        return "a pattern has at most 16 names";
                p->names[p->depth] = take_until(&word, '/');
                const char *fault = pattern_fault(p->names[p->depth++]);
                if (fault)
                        return fault;
        }
        return of_entries && p->depth == 0 ? "the pattern must match entries, as /DIR/* does"
                                           : NULL;
}

static const char *line_fault(const struct rule_line *l) {
        const struct rule_forced *f = &l->forced;

        if (l->kind == RULE_MODE && (f->uid & f->gid & f->file & f->dir & l->add) == RULE_UNSET)
                return "give at least one of owner=, group=, file=, dir= and add=";
        if (l->kind == RULE_LOCK && l->after_ms == 0)
                return "give after=TIME, when an unrenewed lock may be broken";
        return NULL;
}

bool rule_word_is_key(struct op_name word) {
        return word.text[0] != '/' && memchr(word.text, '=', word.len);
}

static void parse_word(struct parser *p, struct rule_line *l, struct op_name word) {
        struct rule_set *set = p->set;
        const char *fault = NULL;

        if (rule_word_is_key(word)) {
                fault = set_key(l, word);
        } else if (set->n_patterns == RULE_PATTERNS_MAX) {
                fail(p, -E2BIG, word, "all rules together have at most 256 patterns");
        } else {
                set->patterns[set->n_patterns].line = set->n_lines;
                fault = set_pattern(&set->patterns[set->n_patterns++], l->kind, word);
        }
        if (fault)
                fail(p, -EINVAL, word, fault);
}

static void parse_line(struct parser *p, struct op_name rest) {
        struct rule_line l = {.forced = {RULE_UNSET, RULE_UNSET, RULE_UNSET, RULE_UNSET},
                              .add = RULE_UNSET};
        unsigned first_pattern = p->set->n_patterns;
        struct op_name kind, word;

        for (size_t i = 0; i < rest.len; i++)
                if (rest.text[i] != '\t' && (rest.text[i] < ' ' || rest.text[i] > '~'))
                        fail(p, -EINVAL, (struct op_name){0},
                             "write bytes other than printable ASCII as \\xNN");
        if (p->error < 0 || !take_word(&rest, &kind))
                return;
        while (l.kind < ARRAY_LEN(kinds) && !word_is(kind, kinds[l.kind]))
                l.kind++;
        if (l.kind == ARRAY_LEN(kinds))
                fail(p, -EINVAL, kind, "unknown kind; valid: mode, plain, unique, lock");
        while (p->error == 0 && take_word(&rest, &word))
                parse_word(p, &l, word);
        const char *fault =
                p->set->n_patterns == first_pattern ? "a pattern is missing" : line_fault(&l);
        if (fault)
                fail(p, -EINVAL, kind, fault);
        l.add = l.add == RULE_UNSET ? 0 : l.add;
        if (p->error == 0)
                p->set->lines[p->set->n_lines++] = l;
}

/* The name goes into the room that the last rule has left behind its text. */
static void name_lines(struct rule_set *set, unsigned first, struct op_name name) {
        if (name.len == 0)
                return;
        name.text = memcpy(set->texts + set->used - name.len, name.text, name.len);
        for (unsigned i = first; i < set->n_lines; i++)
                set->lines[i].rule = name;
}

static void parse_rule(void *ctx, struct op_name name, const char *text, size_t len) {
        struct parser *p = ctx;
        struct rule_set *set = p->set;
        unsigned first_line = set->n_lines;

        if (name.len + len > sizeof(set->texts) - set->used)
                fail(p, -E2BIG, (struct op_name){0}, "all rules together have at most 32 KiB");
        if (len > 0 && p->error == 0) {
                struct op_name rest = {memcpy(set->texts + set->used, text, len), len};
                bool numbered = memchr(text, '\n', len - 1) != NULL;
                set->used += name.len + len;
                for (unsigned n = 1; rest.len > 0 && p->error == 0; n++) {
                        p->line_number = numbered ? n : 0;
                        parse_line(p, take_until(&rest, '\n'));
                }
                name_lines(set, first_line, name);
        }
        p->line_number = 0;
        if (set->n_lines == first_line)
                fail(p, -EINVAL, (struct op_name){0}, "the rule is empty");
}

bool rule_name_valid(const char *name, size_t len) {
        static const char allowed[] =
                "-._abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";

        for (size_t i = 0; i < len; i++)
                if (!memchr(allowed, name[i], sizeof(allowed) - 1))
                        return false;
        return len > 0 && len <= RULE_NAME_MAX && name[0] != '-';
}

errint_t rule_text_check(const char *text, size_t len, char ret_fault[RULE_FAULT_MAX]) {
        cleanup_free struct rule_set *set = NEW(struct rule_set);
        struct parser p = {.set = set};

        parse_rule(&p, (struct op_name){0}, text, len);
        if (p.error < 0)
                memcpy(ret_fault, p.fault, RULE_FAULT_MAX);
        return p.error < 0 ? -EINVAL : 0;
}

unsigned rule_text_level(const char *text, size_t len) {
        cleanup_free struct rule_set *set = NEW(struct rule_set);
        struct parser p = {.set = set};

        parse_rule(&p, (struct op_name){0}, text, len);
        for (unsigned i = 0; i < set->n_lines; i++)
                if (set->lines[i].quiet != QUIET_UNSET)
                        return FEATURE_LEVEL_QUIET;
        return FEATURE_LEVEL_RULES;
}

static void parse_stored(void *ctx, struct op_name name, const char *text, size_t len) {
        struct parser *p = ctx;

        if (!p->set)
                p->set = NEW(struct rule_set);
        if (!rule_name_valid(name.text, name.len))
                p->error = -EINVAL;
        parse_rule(p, name, text, len);
}

errint_t rule_set_parse(const struct xattrs *x, struct rule_set **ret) {
        struct parser p = {0};

        xattrs_each_rule(x, parse_stored, &p);
        if (p.error < 0)
                free(p.set);
        else
                *ret = p.set;
        return p.error;
}
