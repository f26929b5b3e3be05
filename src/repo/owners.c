/* owners.c: see repo/owners.h. */
#include "repo/owners.h"

#include <glib.h>
#include <grp.h>
#include <pwd.h>

struct owner {
        uint64_t key; /* twice the id, plus 1 for a group */
        char *name;
        int64_t local; /* -1: not looked up yet */
};

struct owners {
        GTree *all; /* struct owner, by key */
        size_t named;
};

static int by_key(const void *a, const void *b, void *ctx) {
        uint64_t first = *(const uint64_t *)a;
        uint64_t second = *(const uint64_t *)b;
        (void)ctx;
        return first < second ? -1 : first > second;
}

static void owner_free(void *p) {
        g_free(((struct owner *)p)->name);
        free(p);
}

struct owners *owners_new(void) {
        struct owners *o = NEW(struct owners);
        o->all = g_tree_new_full(by_key, NULL, NULL, owner_free);
        return o;
}

void owners_free(struct owners *o) {
        if (o)
                g_tree_unref(o->all);
        free(o);
}

static struct owner *add(struct owners *o, uint64_t key, const char *name, size_t len) {
        struct owner *owner = NEW(struct owner);
        bool named = len > 0 && len <= OWNER_NAME_MAX;
        *owner = (struct owner){key, named ? g_strndup(name, len) : NULL, -1};
        o->named += named;
        g_tree_insert(o->all, &owner->key, owner);
        return owner;
}

const char *owners_learn(struct owners *o, bool group, uint32_t id) {
        uint64_t key = 2 * (uint64_t)id + group;
        const struct owner *known = g_tree_lookup(o->all, &key);
        if (known)
                return known->name;
        const struct group *g = group ? getgrgid(id) : NULL;
        const struct passwd *p = group ? NULL : getpwuid(id);
        const char *name = g ? g->gr_name : p ? p->pw_name : "";
        return add(o, key, name, strlen(name))->name;
}

uint32_t owners_translate(struct owners *o, bool group, uint32_t id) {
        uint64_t key = 2 * (uint64_t)id + group;
        struct owner *owner = g_tree_lookup(o->all, &key);
        if (!owner || !owner->name)
                return id;
        if (owner->local < 0) {
                const struct group *g = group ? getgrnam(owner->name) : NULL;
                const struct passwd *p = group ? NULL : getpwnam(owner->name);
                owner->local = g ? g->gr_gid : p ? p->pw_uid : id;
        }
        return (uint32_t)owner->local;
}

size_t owners_count(const struct owners *o) {
        return o->named;
}

static gboolean encode_one(void *key, void *value, void *e) {
        const struct owner *owner = value;
        (void)key;
        if (owner->name) {
                enc_varint(e, owner->key);
                enc_text(e, owner->name);
        }
        return FALSE;
}

void owners_encode(const struct owners *o, struct enc *e) {
        enc_varint(e, o->named);
        g_tree_foreach(o->all, encode_one, e);
}

void owners_decode(struct owners *o, struct dec *d) {
        uint64_t least = 0;
        for (uint64_t n = dec_varint(d); n > 0 && d->err == 0; n--) {
                size_t len = 0;
                uint64_t key = dec_varint(d);
                const uint8_t *name = dec_bytes(d, OWNER_NAME_MAX, &len);
                if (!name || len == 0 || memchr(name, '\0', len) || key < least ||
                    key / 2 > UINT32_MAX) {
                        dec_fail(d);
                        return;
                }
                (void)add(o, key, (const char *)name, len);
                least = key + 1;
        }
}
