/* rule_place.c: what the rules say about a path, worked out one name at a time from the root.
 * A deeper match overrides a shallower one, key by key; at the same depth the later line wins. */
#include "rule_set.h"

#include <glib.h>

static void set_bit(struct rule_bits *b, unsigned i) {
        b->words[i / 64] |= UINT64_C(1) << (i % 64);
}

static uint32_t forced_or(uint32_t forced, uint32_t otherwise) {
        return forced == RULE_UNSET ? otherwise : forced;
}

static void take_line(struct rule_place *p, const struct rule_set *set, unsigned index) {
        const struct rule_line *l = &set->lines[index];

        switch (l->kind) {
        case RULE_MODE:
                p->forced.uid = forced_or(l->forced.uid, p->forced.uid);
                p->forced.gid = forced_or(l->forced.gid, p->forced.gid);
                p->forced.file = forced_or(l->forced.file, p->forced.file);
                p->forced.dir = forced_or(l->forced.dir, p->forced.dir);
                p->add |= l->add;
                if (l->quiet != QUIET_UNSET)
                        p->quiet = l->quiet == QUIET_YES;
                break;
        case RULE_PLAIN:
                p->plain = true;
                break;
        case RULE_UNIQUE:
                set_bit(&p->unique, index);
                break;
        case RULE_LOCK:
                p->lock_after_ms = l->after_ms;
                break;
        }
}

struct rule_place place_root(const struct rule_set *set) {
        struct rule_place p = {.forced = {RULE_UNSET, RULE_UNSET, RULE_UNSET, RULE_UNSET}};

        for (unsigned i = 0; i < set->n_patterns; i++) {
                if (set->patterns[i].depth == 0)
                        take_line(&p, set, set->patterns[i].line);
                else if (!set->patterns[i].anywhere)
                        set_bit(&p.below, i);
        }
        return p;
}

struct rule_place place_step(const struct rule_set *set, const struct rule_place *parent,
                             struct op_name name) {
        struct rule_place p = {.depth = parent->depth + 1,
                               .forced = parent->forced,
                               .quiet = parent->quiet,
                               .plain = parent->plain};

        for (unsigned i = 0; i < set->n_patterns; i++) {
                const struct rule_pattern *pattern = &set->patterns[i];
                unsigned at = pattern->anywhere ? 0 : parent->depth;
                if (!pattern->anywhere && !rule_bit(&parent->below, i))
                        continue;
                if (!pattern_match(pattern->names[at], name))
                        continue;
                if (at + 1 == pattern->depth)
                        take_line(&p, set, pattern->line);
                else
                        set_bit(&p.below, i);
        }
        return p;
}

struct rule_place place_of(const struct rule_set *set, const struct entry *e) {
        struct rule_place p = place_root(set);
        GArray *chain = g_array_new(false, false, sizeof(struct op_name));

        for (; e; e = e->parent->names) {
                struct op_name name = entry_name(e);
                g_array_append_val(chain, name);
        }
        for (unsigned i = chain->len; i-- > 0;)
                p = place_step(set, &p, g_array_index(chain, struct op_name, i));
        g_array_unref(chain);
        return p;
}

struct rule_place place_in(const struct rule_set *set, const struct inode *dir,
                           struct op_name name) {
        struct rule_place parent = place_of(set, dir->names);

        return place_step(set, &parent, name);
}

struct rule_place place_of_path(const struct rule_set *set, const char *path) {
        struct rule_place p = place_root(set);

        while (path[0] && path[1]) {
                struct op_name name = {path + 1, strcspn(path + 1, "/")};
                p = place_step(set, &p, name);
                path += name.len + 1;
        }
        return p;
}

bool places_alike_below(const struct rule_place *a, const struct rule_place *b) {
        static const struct rule_bits none;

        return memcmp(&a->below, &none, sizeof(none)) == 0 &&
               memcmp(&b->below, &none, sizeof(none)) == 0 && a->plain == b->plain &&
               memcmp(&a->forced, &b->forced, sizeof(a->forced)) == 0;
}

/* No set-ID bits with a forced owner, or anybody could make a program that runs as that user. */
struct rule_attrs place_force(const struct rule_place *p, struct rule_attrs attrs) {
        uint32_t type = attrs.mode & S_IFMT, mode = attrs.mode & 07777;

        if (type == S_IFDIR) {
                mode = forced_or(p->forced.dir, mode);
        } else if (type != S_IFLNK) {
                mode = forced_or(p->forced.file, mode) | p->add;
                if (p->forced.uid != RULE_UNSET)
                        mode &= ~(uint32_t)S_ISUID;
                if (p->forced.gid != RULE_UNSET)
                        mode &= ~(uint32_t)S_ISGID;
        }
        return (struct rule_attrs){type | mode, forced_or(p->forced.uid, attrs.uid),
                                   forced_or(p->forced.gid, attrs.gid)};
}

/* An ACL could grant what the forced mode denies. */
bool place_forbids_acls(const struct rule_place *p, uint32_t mode) {
        return S_ISDIR(mode) ? p->forced.dir != RULE_UNSET
                             : p->forced.file != RULE_UNSET || p->add != 0;
}
