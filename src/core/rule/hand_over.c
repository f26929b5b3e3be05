/* hand_over.c: compares the grants of two sets of rules; see core/hand_over.h. */
#include "core/hand_over.h"

#include "op/txn_plan.h"
#include "rule_grant.h"

#include <inttypes.h>

#define MARKER "taking-back-" /* then the uid, a hyphen and a hash of the top */

static void hand_over_free(void *hand_over) {
        struct hand_over *h = hand_over;

        g_free(h->top);
        g_free(h->pattern);
        g_free(h->rule);
        g_free(h->other_rule);
        free(h);
}

static char *rule_of(const struct rule_set *set, unsigned index) {
        const struct op_name name = set->lines[set->patterns[index].line].rule;

        return g_strndup(name.text, name.len);
}

/* Of a pattern that matches only one path. */
static struct hand_over *hand_over_new(const struct rule_set *set, unsigned index, uint32_t uid) {
        const struct rule_pattern *p = &set->patterns[index];
        struct hand_over *h = NEW(struct hand_over);
        GString *pattern = g_string_new(nullptr);

        for (unsigned i = 0; i < p->depth; i++)
                g_string_append_printf(pattern, "/%.*s", (int)p->names[i].len, p->names[i].text);
        *h = (struct hand_over){.uid = uid,
                                .top = grant_only_path(p),
                                .pattern = g_string_free(pattern, FALSE),
                                .rule = rule_of(set, index)};
        return h;
}

bool hand_over_path_within(const char *path, const char *top) {
        const size_t len = strlen(top);

        return strncmp(path, top, len) == 0 && (path[len] == '\0' || path[len] == '/');
}

errint_t hand_over_rules_after(const struct tree *t, const struct op *change,
                               struct rule_set **ret) {
        const struct xattrs *now = inode_find(t, INO_ROOT)->xattrs;
        cleanup_free struct xattrs *next = nullptr;
        const uint8_t *text = nullptr;
        size_t len = 0;
        errint_t r = 0;

        if (!change)
                return rule_set_parse(now, ret);
        const struct op_name name = change->setxattr.name;
        if (change->setxattr.len > 0)
                r = xattrs_put(now, name.text, name.len, change->setxattr.value,
                               change->setxattr.len, &next);
        else if (xattrs_find(now, name.text, name.len, &text, &len))
                r = xattrs_drop(now, name.text, name.len, &next);
        else
                return rule_set_parse(now, ret);
        return r < 0 ? r : rule_set_parse(next, ret);
}

/* --- divided directories */

static gboolean is_same_division(const void *one, const void *other) {
        const struct hand_over *a = one, *b = other;

        return a->uid == b->uid && strcmp(a->top, b->top) == 0 &&
               strcmp(a->other_rule, b->other_rule) == 0;
}

static bool has_division(GPtrArray *all, const struct hand_over *h) {
        return g_ptr_array_find_with_equal_func(all, h, is_same_division, nullptr);
}

/* A top that is missing may become a directory. A rule for a file hands nothing over. */
static bool may_hand_over(const struct tree *t, const struct rule_set *set, const char *top,
                          uint32_t uid) {
        const struct inode *in = txn_path_inode(t, top);

        return (!in || inode_is_dir(in)) && grant_is_owners(place_of_path(set, top).forced, uid);
}

static GPtrArray *divisions_of(const struct tree *t, const struct rule_set *set) {
        GPtrArray *all = g_ptr_array_new_with_free_func(hand_over_free);

        for (unsigned i = 0; set && i < set->n_patterns; i++) {
                g_autofree char *top = grant_top(set, i);
                const uint32_t uid = grant_owner(set, i);
                if (!top || !may_hand_over(t, set, top, uid))
                        continue;
                for (unsigned k = 0; k < set->n_patterns; k++) {
                        if (!grant_is_divided_by(set, k, top, uid))
                                continue;
                        struct hand_over *h = hand_over_new(set, i, uid);
                        h->other_rule = rule_of(set, k);
                        if (has_division(all, h))
                                hand_over_free(h);
                        else
                                g_ptr_array_add(all, h);
                }
        }
        return all;
}

GPtrArray *hand_overs_divided(const struct tree *t, const struct op *change) {
        g_autoptr(GPtrArray) before = divisions_of(t, t->rules);
        cleanup_free struct rule_set *set = nullptr;

        if (!change)
                return g_steal_pointer(&before);
        (void)hand_over_rules_after(t, change, &set); /* apply refuses such a change too */
        GPtrArray *after = divisions_of(t, set);
        for (guint i = after->len; i-- > 0;)
                if (has_division(before, after->pdata[i]))
                        (void)g_ptr_array_remove_index(after, i);
        return after;
}

/* --- directories that are taken back */

static bool forces(const struct rule_set *set, const char *path, uint32_t uid) {
        return set && place_of_path(set, path).forced.uid == uid;
}

/* Whether another grant of that user has the top in it. Of two equal ones, the first counts. */
static bool is_nested(const struct rule_set *set, unsigned index, const char *top) {
        const uint32_t uid = grant_owner(set, index);

        for (unsigned i = 0; i < set->n_patterns; i++) {
                g_autofree char *other = grant_top(set, i);
                if (other && grant_owner(set, i) == uid && hand_over_path_within(top, other) &&
                    forces(set, other, uid) && (i < index || strcmp(top, other) != 0))
                        return true;
        }
        return false;
}

GPtrArray *hand_overs_ending(const struct tree *t, const struct op *change) {
        GPtrArray *all = g_ptr_array_new_with_free_func(hand_over_free);
        cleanup_free struct rule_set *after = nullptr;
        const struct rule_set *now = t->rules;

        if (hand_over_rules_after(t, change, &after) < 0)
                return all; /* apply refuses such a change too */
        for (unsigned i = 0; now && i < now->n_patterns; i++) {
                g_autofree char *top = grant_top(now, i);
                const uint32_t uid = grant_owner(now, i);
                if (!top || !forces(now, top, uid) || forces(after, top, uid))
                        continue;
                const struct inode *in = txn_path_inode(t, top);
                if (in && inode_is_dir(in) && !is_nested(now, i, top))
                        g_ptr_array_add(all, hand_over_new(now, i, uid));
        }
        return all;
}

/* Whether the rules let others write in the directory now, and will say otherwise. */
static bool loses_writers(const struct rule_set *now, const struct rule_set *after,
                          const char *top) {
        const struct rule_forced a = place_of_path(now, top).forced;
        const struct rule_forced b = place_of_path(after, top).forced;

        return a.dir != RULE_UNSET && a.dir & (S_IWGRP | S_IWOTH) &&
               (a.dir != b.dir || a.gid != b.gid);
}

GPtrArray *hand_overs_named(const struct tree *t, const struct op *change, const char *rule) {
        GPtrArray *all = g_ptr_array_new_with_free_func(hand_over_free);
        cleanup_free struct rule_set *after = nullptr;

        (void)hand_over_rules_after(t, change, &after); /* apply refuses such a change too */
        for (unsigned i = 0; after && i < after->n_patterns; i++) {
                g_autofree char *top = grant_only_path(&after->patterns[i]);
                g_autofree char *name = rule_of(after, i);
                if (!top || strcmp(name, rule) != 0 ||
                    after->lines[after->patterns[i].line].kind != RULE_MODE ||
                    grant_owner(after, i) == RULE_UNSET)
                        continue;
                const struct inode *in = txn_path_inode(t, top);
                if (!in || !inode_is_dir(in) || (in->uid != 0 && forces(after, top, in->uid)))
                        continue;
                struct hand_over *h = hand_over_new(after, i, in->uid);
                h->keeps_links = forces(t->rules, top, 0) && !loses_writers(t->rules, after, top);
                g_ptr_array_add(all, h);
        }
        return all;
}

char *hand_over_marker_name(const struct hand_over *h) {
        return g_strdup_printf(MARKER "%" PRIu32 "-%016" PRIx64, h->uid,
                               hash128_of(h->top, strlen(h->top)).lo);
}

char *hand_over_marker_text(const struct hand_over *h) {
        return g_strdup_printf("unique %s\n", h->pattern);
}

bool hand_over_is_marker_name(const char *rule) {
        return g_str_has_prefix(rule, MARKER);
}

/* NULL: that pattern is not a marker's. */
static struct hand_over *read_marker(const struct rule_set *set, unsigned index) {
        g_autofree char *rule = rule_of(set, index);
        g_autofree char *top = grant_only_path(&set->patterns[index]);

        if (!top || !hand_over_is_marker_name(rule))
                return nullptr;
        const uint64_t uid = g_ascii_strtoull(rule + strlen(MARKER), nullptr, 10);
        struct hand_over *h = hand_over_new(set, index, (uint32_t)uid);
        g_autofree char *name = hand_over_marker_name(h);
        if (strcmp(name, rule) == 0)
                return h;
        hand_over_free(h);
        return nullptr;
}

static GPtrArray *markers_of(const struct rule_set *set) {
        GPtrArray *all = g_ptr_array_new_with_free_func(hand_over_free);

        for (unsigned i = 0; set && i < set->n_patterns; i++) {
                struct hand_over *h = read_marker(set, i);
                if (h)
                        g_ptr_array_add(all, h);
        }
        return all;
}

GPtrArray *hand_overs_marked(const struct tree *t, const struct op *change) {
        cleanup_free struct rule_set *after = nullptr;
        GPtrArray *all = markers_of(t->rules);

        (void)hand_over_rules_after(t, change, &after); /* apply refuses such a change too */
        for (guint i = 0; i < all->len; i++) {
                struct hand_over *h = all->pdata[i];
                h->stays = h->uid != 0 && forces(after, h->top, h->uid);
        }
        return all;
}

uint32_t hand_over_taken_from(const struct rule_set *set, const char *path) {
        g_autoptr(GPtrArray) all = markers_of(set);

        for (guint i = 0; i < all->len; i++) {
                const struct hand_over *h = all->pdata[i];
                if (hand_over_path_within(path, h->top))
                        return h->uid;
        }
        return 0;
}
