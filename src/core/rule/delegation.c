/* delegation.c: judges paths, and shows a user the rules; see core/delegation.h. */
#include "rule_grant.h"

#include <glib.h>

struct delegation {
        uint32_t uid;
        struct rule_set *rules; /* a copy; NULL: the user has no grant */
        size_t n;
        struct grant grants[RULE_PATTERNS_MAX];
};

struct delegation *delegation_new(const struct tree *t, uint32_t uid) {
        struct delegation *d = NEW(struct delegation);

        d->uid = uid;
        for (unsigned i = 0; t->rules && i < t->rules->n_patterns; i++) {
                char *top = grant_owner(t->rules, i) == uid ? grant_top(t->rules, i) : NULL;
                if (top)
                        d->grants[d->n++] = grant_examine(t, i, top);
        }
        if (d->n > 0) /* they were parsed before */
                POST(rule_set_parse(inode_find(t, INO_ROOT)->xattrs, &d->rules) == 0);
        return d;
}

void delegation_free(struct delegation *d) {
        if (!d)
                return;
        for (size_t i = 0; i < d->n; i++)
                g_free(d->grants[i].top);
        free(d->rules);
        free(d);
}

size_t delegation_count(const struct delegation *d) {
        return d->n;
}

const struct grant *delegation_grant(const struct delegation *d, size_t i) {
        PRE(i < d->n);
        return &d->grants[i];
}

const struct rule_set *delegation_rules(const struct delegation *d) {
        return d->rules;
}

/* --- paths */

/* The outermost, since the directories above any other are not root's. d->n: there is none. */
static size_t find_grant(const struct delegation *d, const char *path) {
        size_t found = d->n, shortest = SIZE_MAX;

        for (size_t i = 0; i < d->n; i++) {
                const size_t len = strlen(d->grants[i].top);
                if (len < shortest && hand_over_path_within(path, d->grants[i].top)) {
                        found = i;
                        shortest = len;
                }
        }
        return found;
}

struct judgement delegation_judge(const struct delegation *d, const char *path) {
        const size_t index = txn_path_check(path) == 0 ? find_grant(d, path) : d->n;

        if (index == d->n)
                return (struct judgement){DELEGATION_NO_RULE, .fault_len = strlen(path)};
        const struct grant *g = &d->grants[index];
        return (struct judgement){g->verdict, index, g->fault_len};
}

/* --- the list of rules */

struct delegation_selection {
        const struct delegation *delegation;
        const struct rule_pattern *next; /* the parser has met the patterns in the same order */
        rule_fn fn;
        void *ctx;
};

static bool concerns_user(const struct delegation *d, const struct rule_pattern *p) {
        for (size_t i = 0; i < d->n; i++)
                if (grant_is_concerned(d->grants[i].top, p))
                        return true;
        return false;
}

static void select_line(struct delegation_selection *s, const char *line, GString *into) {
        g_auto(GStrv) words = g_strsplit_set(line, " \t", -1);
        g_autoptr(GString) kept = g_string_new(NULL);
        bool has_pattern = false;

        for (char **word = words; *word; word++) {
                const struct op_name name = {*word, strlen(*word)};
                if (name.len == 0)
                        continue;
                const bool is_pattern = kept->len > 0 && !rule_word_is_key(name);
                if (is_pattern && !concerns_user(s->delegation, s->next++))
                        continue;
                has_pattern = has_pattern || is_pattern;
                g_string_append_printf(kept, "%s ", *word);
        }
        if (has_pattern)
                g_string_append_printf(into, "%s\n", kept->str);
}

static void select_rule(void *selection, struct op_name name, const char *text, size_t len) {
        struct delegation_selection *s = selection;
        g_autofree char *copy = g_strndup(text, len);
        g_auto(GStrv) lines = g_strsplit(copy, "\n", -1);
        g_autoptr(GString) kept = g_string_new(NULL);

        for (char **line = lines; *line; line++)
                select_line(s, *line, kept);
        if (kept->len > 0)
                s->fn(s->ctx, name, kept->str, kept->len);
}

void delegation_each_rule(const struct tree *t, uint32_t uid, rule_fn fn, void *ctx) {
        CLEANUP(delegation_freep) struct delegation *d = delegation_new(t, uid);

        if (d->rules)
                rule_each(t, select_rule,
                          &(struct delegation_selection){d, d->rules->patterns, fn, ctx});
}
