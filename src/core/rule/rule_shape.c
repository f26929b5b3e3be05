/* rule_shape.c: see rule_shape.h. */
#include "core/rule_shape.h"

#include "rule_grant.h"

#include <glib.h>

struct rule_shaper {
        struct xattrs *rules; /* as the root has them */
        struct rule_set *set; /* NULL: there are none */
        struct xattrs *shaped;
};

struct rule_shaper *rule_shaper_new(void) {
        return NEW(struct rule_shaper);
}

void rule_shaper_free(struct rule_shaper *s) {
        if (!s)
                return;
        free(s->rules);
        free(s->set);
        free(s->shaped);
        free(s);
}

errint_t rule_shaper_add(struct rule_shaper *s, const char *name, const char *text) {
        char key[RULE_XATTR_MAX];

        if (!rule_name_valid(name, strlen(name)))
                return -EINVAL;
        const struct op_name xattr = rule_op(name, key, NULL, 0, 0).setxattr.name;
        errint_t r = xattrs_set(&s->rules, xattr, text, strlen(text));
        free(steal_pointer(&s->set));
        return r < 0 ? r : rule_set_parse(s->rules, &s->set);
}

static void add_rule(void *shaper, struct op_name name, const char *text, size_t len) {
        g_autofree char *name_copy = g_strndup(name.text, name.len);
        g_autofree char *text_copy = g_strndup(text, len);

        (void)rule_shaper_add(shaper, name_copy, text_copy); /* the tree has accepted it */
}

struct rule_shaper *rule_shaper_of_tree(const struct tree *t) {
        struct rule_shaper *s = rule_shaper_new();

        rule_each(t, add_rule, s);
        return s;
}

errint_t rule_shape(struct rule_shaper *s, const char *path, struct txn_node *node) {
        if (!s->set)
                return 0;
        const struct rule_place place = place_of_path(s->set, path);
        const struct rule_attrs attrs =
                place_force(&place, (struct rule_attrs){node->mode, node->uid, node->gid});
        node->mode = attrs.mode;
        node->uid = attrs.uid;
        node->gid = attrs.gid;
        if (node->xattrs_len == 0 || !place_forbids_acls(&place, node->mode))
                return 0;
        free(steal_pointer(&s->shaped));
        errint_t r = xattrs_copy(node->xattrs, node->xattrs_len, &s->shaped);
        if (r < 0)
                return r;
        xattrs_remove(&s->shaped, XATTRS_ACL);
        node->xattrs = s->shaped ? s->shaped->data : NULL;
        node->xattrs_len = xattrs_len(s->shaped);
        return 0;
}

bool rule_shaper_allows_type(const struct rule_shaper *s, const char *path, uint32_t mode) {
        if (!s->set)
                return true;
        const struct rule_place place = place_of_path(s->set, path);
        return !place_forbids_type(&place, mode);
}

bool rule_shaper_share_unique(const struct rule_shaper *s, const char *path, uint32_t mode,
                              const char *other, uint32_t other_mode) {
        if (!s->set)
                return false;
        const struct rule_place a = place_of_path(s->set, path), b = place_of_path(s->set, other);
        for (unsigned line = 0; line < s->set->n_lines; line++)
                if (place_is_unique(s->set, &a, line, mode) &&
                    place_is_unique(s->set, &b, line, other_mode))
                        return true;
        return false;
}

bool rule_shaper_is_unique(const struct rule_shaper *s, const char *path, uint32_t mode) {
        return rule_shaper_share_unique(s, path, mode, path, mode);
}

uint32_t rule_shaper_taken_from(const struct rule_shaper *s, const char *path) {
        return hand_over_taken_from(s->set, path);
}

bool rule_shaper_hands_over(const struct rule_shaper *s, const char *path, uint32_t uid) {
        for (unsigned i = 0; s->set && i < s->set->n_patterns; i++) {
                g_autofree char *top = grant_top(s->set, i);
                if (top && grant_owner(s->set, i) == uid && hand_over_path_within(path, top))
                        return true;
        }
        return false;
}

bool rule_shaper_concerns(const struct rule_shaper *s, const char *name, const char *path) {
        for (unsigned i = 0; s->set && i < s->set->n_patterns; i++) {
                const struct rule_pattern *p = &s->set->patterns[i];
                const struct op_name rule = s->set->lines[p->line].rule;
                if (rule.len == strlen(name) && memcmp(rule.text, name, rule.len) == 0 &&
                    (!path[1] || grant_is_concerned(path, p)))
                        return true;
        }
        return false;
}

static bool has_kind(const struct rule_shaper *s, enum rule_kind kind) {
        for (unsigned i = 0; s->set && i < s->set->n_lines; i++)
                if (s->set->lines[i].kind == kind)
                        return true;
        return false;
}

bool rule_shaper_has_modes(const struct rule_shaper *s) {
        return has_kind(s, RULE_MODE);
}

bool rule_shaper_has_locks(const struct rule_shaper *s) {
        return has_kind(s, RULE_LOCK);
}

bool rule_shaper_is_lock(const struct rule_shaper *s, const char *path) {
        if (!rule_shaper_has_locks(s))
                return false;
        const struct rule_place place = place_of_path(s->set, path);
        return place_is_lock(&place, S_IFDIR);
}
