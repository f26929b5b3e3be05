/* rule_grant.c: see rule_grant.h. */
#include "rule_grant.h"

#include <glib.h>

#define SEARCHABLE (S_IXUSR | S_IXGRP | S_IXOTH)
#define READABLE   (S_IRUSR | S_IRGRP | S_IROTH)

char *grant_only_path(const struct rule_pattern *p) {
        char name[LIMIT_NAME + 1];

        if (p->anywhere || p->depth == 0)
                return NULL;
        g_autoptr(GString) top = g_string_new(NULL);
        for (unsigned i = 0; i < p->depth; i++) {
                if (!pattern_only_name(p->names[i], name))
                        return NULL;
                g_string_append_printf(top, "/%s", name);
        }
        return g_string_free(g_steal_pointer(&top), FALSE);
}

char *grant_top(const struct rule_set *set, unsigned index) {
        const struct rule_pattern *p = &set->patterns[index];
        const struct rule_line *l = &set->lines[p->line];

        if (l->kind != RULE_MODE || l->forced.uid == RULE_UNSET || l->forced.uid == 0 ||
            l->forced.gid == RULE_UNSET)
                return nullptr;
        return grant_only_path(p);
}

static struct op_name name_at(const char *slash) {
        return (struct op_name){slash + 1, strcspn(slash + 1, "/")};
}

bool grant_is_concerned(const char *top, const struct rule_pattern *p) {
        for (unsigned i = 0; !p->anywhere && i < p->depth && top[0]; i++) {
                const struct op_name name = name_at(top);
                if (!pattern_match(p->names[i], name))
                        return false;
                top += name.len + 1;
        }
        return true;
}

/* RULE_UNSET has all bits, so a mode that is not forced restricts nothing. */
static bool restricts_owner(struct rule_forced forced) {
        return (forced.dir & S_IRWXU) != S_IRWXU ||
               (forced.file & (S_IRUSR | S_IWUSR)) != (S_IRUSR | S_IWUSR);
}

bool grant_is_owners(struct rule_forced forced, uint32_t uid) {
        return forced.uid == uid && !restricts_owner(forced);
}

bool grant_is_divided_by(const struct rule_set *set, unsigned index, const char *top,
                         uint32_t uid) {
        const struct rule_pattern *p = &set->patterns[index];
        struct rule_forced forced = set->lines[p->line].forced;

        if (forced.uid == RULE_UNSET)
                forced.uid = uid;
        if (grant_is_owners(forced, uid))
                return false;
        return p->anywhere ||
               (p->depth > delegation_count_names(top) && grant_is_concerned(top, p));
}

static enum delegation_verdict judge_rules(const struct rule_set *set, const char *top,
                                           uint32_t uid) {
        if (!grant_is_owners(place_of_path(set, top).forced, uid))
                return DELEGATION_EXCLUDED;
        for (unsigned i = 0; i < set->n_patterns; i++)
                if (grant_is_divided_by(set, i, top, uid))
                        return DELEGATION_DIVIDED;
        return DELEGATION_PERMITTED;
}

/* --- stamps */

static void stamp_numbers(struct hash128 *stamp, const uint64_t *numbers, size_t n) {
        uint8_t bytes[sizeof(uint64_t)];

        for (size_t i = 0; i < n; i++) {
                le_put(bytes, numbers[i], sizeof(bytes));
                *stamp = hash128_chain(*stamp, bytes, sizeof(bytes));
        }
}

/* Stamps are stored, so what goes into them must stay the same across releases. */
static void stamp_rules(struct grant *g, const struct rule_set *set) {
        for (const struct rule_pattern *p = set->patterns; p < set->patterns + set->n_patterns;
             p++) {
                const struct rule_line *l = &set->lines[p->line];
                if ((l->kind != RULE_MODE && l->kind != RULE_LOCK) ||
                    !grant_is_concerned(g->top, p))
                        continue;
                const uint64_t numbers[] = {l->kind,        l->forced.uid, l->forced.gid,
                                            l->forced.file, l->forced.dir, p->anywhere,
                                            p->depth};
                stamp_numbers(&g->stamp, numbers, ARRAY_LEN(numbers));
                for (unsigned i = 0; i < p->depth; i++)
                        g->stamp = hash128_chain(g->stamp, p->names[i].text, p->names[i].len);
        }
}

static const struct inode *directory_in(const struct tree *t, const struct inode *parent,
                                        struct op_name name) {
        const struct entry *e = entry_find(t, parent->ino, name.text, name.len);

        return e && inode_is_dir(e->child) ? e->child : NULL;
}

static bool is_roots(const struct inode *dir) {
        return dir->uid == 0 && (dir->mode & SEARCHABLE) == SEARCHABLE &&
               !(dir->mode & (S_IWGRP | S_IWOTH)) && !xattrs_have(dir->xattrs, XATTRS_ACL);
}

struct grant grant_examine(const struct tree *t, unsigned index, char *top) {
        struct grant g = {.top = top, .stamp = hash128_of(top, strlen(top))};
        const struct inode *dir = inode_find(t, INO_ROOT);

        while (top[g.fault_len]) {
                if (!is_roots(dir)) {
                        g.verdict = DELEGATION_NOT_ROOTS;
                        g.fault_len = MAX_OF(g.fault_len, strlen("/"));
                        return g;
                }
                const struct op_name name = name_at(top + g.fault_len);
                g.fault_len += name.len + 1;
                dir = directory_in(t, dir, name);
                if (!dir) {
                        g.verdict = DELEGATION_NO_TOP;
                        return g;
                }
                stamp_numbers(&g.stamp, &dir->ino, 1);
        }
        const uint64_t owner = grant_owner(t->rules, index);
        stamp_numbers(&g.stamp, &owner, 1);
        stamp_rules(&g, t->rules);
        g.verdict = judge_rules(t->rules, top, grant_owner(t->rules, index));
        return g;
}

static bool is_claimed(const struct rule_set *set, const char *directory) {
        for (unsigned i = 0; set && i < set->n_patterns; i++) {
                const struct rule_forced forced = set->lines[set->patterns[i].line].forced;
                if ((forced.uid != RULE_UNSET || restricts_owner(forced)) &&
                    grant_is_concerned(directory, &set->patterns[i]))
                        return true;
        }
        return false;
}

bool delegation_is_vacant(const struct tree *t, const char *directory) {
        const struct inode *dir = inode_find(t, INO_ROOT);

        if (txn_path_check(directory) < 0 || !directory[1] || is_claimed(t->rules, directory))
                return false;
        for (const char *at = directory; at[0]; at += name_at(at).len + 1) {
                const struct entry *e = entry_find(t, dir->ino, name_at(at).text, name_at(at).len);
                if (!is_roots(dir) || (e && !inode_is_dir(e->child)))
                        return false;
                if (!e)
                        return true;
                dir = e->child;
        }
        return is_roots(dir) && (dir->mode & READABLE) == READABLE && dir->dir->entries.live == 0;
}

struct grant_stamps *grant_stamps_of(const struct tree *t) {
        const unsigned n = t->rules ? t->rules->n_patterns : 0;
        struct grant_stamps *all = xcalloc(1, sizeof(*all) + n * sizeof(all->items[0]));

        for (unsigned i = 0; i < n; i++) {
                g_autofree char *top = grant_top(t->rules, i);
                if (!top)
                        continue;
                const struct grant g = grant_examine(t, i, top);
                if (g.verdict != DELEGATION_PERMITTED)
                        continue;
                all->n++;
                all->items[all->n - 1] = g.stamp;
        }
        return all;
}

/* --- operations */

/* The set of the directories above the tops, as far as they exist. */
static GHashTable *directories_above(const struct tree *t) {
        GHashTable *above = g_hash_table_new(g_int64_hash, g_int64_equal);

        for (unsigned i = 0; i < t->rules->n_patterns; i++) {
                g_autofree char *top = grant_top(t->rules, i);
                const struct inode *dir = inode_find(t, INO_ROOT);
                for (const char *at = top; dir && at && at[0]; at += name_at(at).len + 1) {
                        (void)g_hash_table_add(above, (void *)(uintptr_t)&dir->ino);
                        dir = directory_in(t, dir, name_at(at));
                }
        }
        return above;
}

/* The directory whose permissions or subdirectories the change is about, or 0. */
static uint64_t changed_directory(const struct tree *t, const struct change *c) {
        if (c->kind == CHANGE_ENTRY_ADD || c->kind == CHANGE_ENTRY_DEL)
                return c->is_dir ? c->parent : 0;
        const struct inode *in =
                c->kind == CHANGE_XATTR || c->rights ? inode_find(t, c->ino) : NULL;
        return in && inode_is_dir(in) ? in->ino : 0;
}

static bool may_change_stamps(const struct tree *t, const struct change_set *changes) {
        g_autoptr(GHashTable) above = NULL;

        for (const struct change *c = changes->items; c < changes->items + changes->n; c++) {
                if (c->kind == CHANGE_XATTR && c->ino == INO_ROOT) /* which holds the rules */
                        return true;
                const uint64_t directory = t->rules ? changed_directory(t, c) : 0;
                if (directory == 0)
                        continue;
                if (!above)
                        above = directories_above(t);
                if (g_hash_table_contains(above, &directory))
                        return true;
        }
        return false;
}

void grants_after_apply(struct apply *a) {
        if (a->changes->n > 0 && may_change_stamps(a->t, a->changes))
                a->changes->versions.grants = grant_stamps_of(a->t);
}
