/* gain.c: see gain.h. */
#include "gain.h"

#include <glib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool gain_same_rights(const struct acl_file *a, const struct acl_file *b) {
        return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid && a->len == b->len &&
               (a->len == 0 || memcmp(a->acl, b->acl, a->len) == 0);
}

static bool same_view(const struct gain_view *a, const struct gain_view *b) {
        if (a->depth != b->depth || !gain_same_rights(&a->self, &b->self))
                return false;
        for (size_t i = 0; i < a->depth; i++)
                if (!gain_same_rights(&a->directories[i], &b->directories[i]))
                        return false;
        return true;
}

static bool existed(const struct gain_case *c) {
        return (c->before.self.mode & S_IFMT) == (c->after.self.mode & S_IFMT);
}

/* --- one person */

static bool permits(struct acl_file file, struct acl_user who, unsigned want) {
        file.mode |= S_IRWXU;
        return acl_permits(file, who, want);
}

/* The first directory that keeps the user out; v->depth if none does. */
static size_t barrier_of(const struct gain_view *v, struct acl_user who) {
        size_t i = 0;

        while (i < v->depth && permits(v->directories[i], who, X_OK))
                i++;
        return i;
}

static bool allows(const struct gain_view *v, struct acl_user who, enum gain_kind kind) {
        const struct acl_file *f = &v->self;
        const bool is_directory = S_ISDIR(f->mode);

        if (f->mode == 0 || barrier_of(v, who) < v->depth)
                return false;
        switch (kind) {
        case GAIN_READ:
                return permits(*f, who, R_OK);
        case GAIN_WRITE:
                if (is_directory)
                        return permits(*f, who, W_OK | X_OK);
                return permits(*f, who, W_OK);
        case GAIN_ENTER:
                return is_directory && permits(*f, who, X_OK);
        case GAIN_DELETE:
                return is_directory && permits(*f, who, W_OK | X_OK) &&
                       (!(f->mode & S_ISVTX) || who.uid == f->uid);
        default:
                return S_ISREG(f->mode) && f->mode & (S_ISUID | S_ISGID) && who.uid != f->uid &&
                       permits(*f, who, X_OK);
        }
}

/* Whether a program gets no id that it did not run with before. */
static bool keeps_ids(const struct acl_file *before, const struct acl_file *after) {
        if (after->mode & ~before->mode & (S_ISUID | S_ISGID))
                return false;
        return (!(after->mode & S_ISUID) || after->uid == before->uid) &&
               (!(after->mode & S_ISGID) || after->gid == before->gid);
}

static bool allowed_by(const struct gain_case *c, const struct gain_view *v, struct acl_user who,
                       enum gain_kind kind) {
        return allows(v, who, kind) && (kind != GAIN_SET_ID || keeps_ids(&v->self, &c->after.self));
}

static bool is_anybody(struct acl_user who) {
        return who.uid == ACL_NO_ID && who.n_groups == 0;
}

/* Whether the origin kept that user from the content. A file is no secret from its owner. A user
 * or group that may write to the new file has been named by somebody, unlike all others. */
static bool was_kept_out(const struct gain_case *c, struct acl_user who, enum gain_kind kind) {
        const struct gain_view *origin = &c->origin;

        if (origin->self.mode == 0 || who.uid == origin->self.uid)
                return false;
        if (barrier_of(origin, who) < origin->depth)
                return true;
        if (!c->brings_content)
                return false;
        if (kind == GAIN_READ || (kind == GAIN_WRITE && is_anybody(who)))
                return !allows(origin, who, kind);
        return false;
}

static bool gains(const struct gain_case *c, struct acl_user who, enum gain_kind kind) {
        if (!allows(&c->after, who, kind))
                return false;
        const bool had = existed(c) && allowed_by(c, &c->before, who, kind);
        if (c->brings_content && was_kept_out(c, who, kind) &&
            (kind == GAIN_READ || (kind == GAIN_WRITE && !had)))
                return true;
        if (had || !existed(c))
                return false;
        if (!c->origin_entitles || c->origin.self.mode == 0)
                return true;
        return who.uid != c->origin.self.uid && !allowed_by(c, &c->origin, who, kind);
}

static bool is_tolerated(const struct gain_case *c, struct acl_user who, enum gain_kind kind) {
        if (kind == GAIN_READ || kind == GAIN_ENTER)
                return false;
        if (c->only_reading)
                return true;
        if (kind == GAIN_SET_ID)
                return false;
        return (c->owner_is_forced && who.uid == c->after.self.uid) ||
               (c->group_is_forced && acl_in_group(who, c->after.self.gid));
}

static bool find_for(const struct gain_case *c, struct acl_user who, struct gain *ret) {
        static const enum gain_kind kinds[] = {GAIN_ENTER, GAIN_READ, GAIN_WRITE, GAIN_DELETE,
                                               GAIN_SET_ID};

        for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
                if (!gains(c, who, kinds[i]) || is_tolerated(c, who, kinds[i]))
                        continue;
                *ret = (struct gain){.kind = kinds[i],
                                     .uid = who.uid,
                                     .gid = ACL_NO_ID,
                                     .n_groups = who.n_groups,
                                     .by_origin = was_kept_out(c, who, kinds[i]),
                                     .barrier = barrier_of(&c->origin, who)};
                if (who.n_groups > 0)
                        ret->gid = who.groups[0];
                return true;
        }
        return false;
}

/* --- everybody */

static void add_id(GArray *ids, uint32_t id) {
        for (guint i = 0; i < ids->len; i++)
                if (g_array_index(ids, uint32_t, i) == id)
                        return;
        g_array_append_val(ids, id);
}

static void add_named(const struct acl_file *f, GArray *uids, GArray *gids) {
        struct acl_entry e;

        if (f->mode == 0)
                return;
        add_id(uids, f->uid);
        add_id(gids, f->gid);
        for (size_t i = 0; f->acl && acl_get(f->acl, f->len, i, &e); i++) {
                if (e.tag == ACL_USER)
                        add_id(uids, e.id);
                if (e.tag == ACL_GROUP)
                        add_id(gids, e.id);
        }
}

static bool find_for_stranger(const struct gain_case *c, const uint32_t *groups, size_t n,
                              struct gain *ret) {
        return find_for(c, (struct acl_user){ACL_NO_ID, ACL_NO_ID, groups, n}, ret);
}

static bool find_for_users(const struct gain_case *c, const GArray *uids, struct gain *ret) {
        uint32_t groups[GAIN_GROUPS_MAX];

        for (guint i = 0; i < uids->len; i++) {
                const uint32_t uid = g_array_index(uids, uint32_t, i);
                if (uid == 0 || uid == c->caller)
                        continue;
                const size_t n = c->groups_of(c->ctx, uid, groups);
                if (find_for(c, (struct acl_user){uid, ACL_NO_ID, groups, n}, ret))
                        return true;
        }
        return false;
}

/* It may take one group to enter the directory, and another to read the file. */
static bool find_for_groups(const struct gain_case *c, GArray *gids, struct gain *ret) {
        for (guint i = gids->len; i-- > 0;)
                if (c->is_private_group(c->ctx, g_array_index(gids, uint32_t, i)))
                        g_array_remove_index(gids, i);
        const uint32_t *all = (const void *)gids->data;

        for (guint i = 0; i < gids->len; i++)
                if (find_for_stranger(c, &all[i], 1, ret))
                        return true;
        if (gids->len > GAIN_COMBINED_MAX)
                return find_for_stranger(c, all, gids->len, ret);
        for (unsigned set = 1; set < 1U << gids->len; set++) {
                uint32_t some[GAIN_COMBINED_MAX];
                size_t n = 0;
                for (guint i = 0; i < gids->len; i++)
                        if (set >> i & 1)
                                some[n++] = all[i];
                if (n > 1 && find_for_stranger(c, some, n, ret))
                        return true;
        }
        return false;
}

/* This counts even in a private directory: the id may be another person's on the other nodes, and
 * the path may be installed elsewhere. */
static bool gets_new_owner(const struct gain_case *c) {
        const uint32_t uid = c->after.self.uid;

        if (c->only_reading || c->owner_is_forced)
                return false;
        if (c->origin_entitles && c->origin.self.mode != 0 && c->origin.self.uid == uid)
                return false;
        return existed(c) && uid != c->before.self.uid && uid != 0 && uid != c->caller;
}

/* Most paths of a large change are new or keep their rights, and need no search. */
static bool may_gain(const struct gain_case *c) {
        if (c->after.self.mode == 0 || S_ISLNK(c->after.self.mode))
                return false;
        if (existed(c) && !same_view(&c->before, &c->after))
                return true;
        return c->brings_content && c->origin.self.mode != 0 &&
               (c->origin.depth > 0 || !gain_same_rights(&c->origin.self, &c->after.self));
}

struct gain gain_find(const struct gain_case *c) {
        const struct gain_view *const views[] = {&c->after, &c->before, &c->origin};
        struct gain found = {0};

        if (c->after.self.mode != 0 && gets_new_owner(c))
                return (struct gain){.kind = GAIN_OWNER, .uid = c->after.self.uid};
        if (!may_gain(c) || find_for_stranger(c, NULL, 0, &found))
                return found;
        g_autoptr(GArray) uids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
        g_autoptr(GArray) gids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
        for (size_t i = 0; i < ARRAY_LEN(views); i++) {
                add_named(&views[i]->self, uids, gids);
                for (size_t k = 0; k < views[i]->depth; k++)
                        add_named(&views[i]->directories[k], uids, gids);
        }
        if (!find_for_users(c, uids, &found))
                (void)find_for_groups(c, gids, &found); /* else it stays GAIN_NONE */
        return found;
}
