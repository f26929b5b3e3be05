/* guests.c: see guests.h. */
#include "guests.h"

#include "json.h"
#include "properties.h"
#include "stored.h"

#include <glib.h>
#include <stdio.h>
#include <sys/stat.h>

#define NODES       "/nodes"
#define GUEST_DEPTH 4u /* components of a guest's path */

static const struct {
        const char *directory, *type;
} kinds[] = {{"/qemu-server/", "qemu"}, {"/lxc/", "lxc"}, {"/openvz/", "openvz"}};

/* What a path says about its guest. */
struct place {
        uint32_t id;
        size_t node_len; /* the name begins after "/nodes/" */
        const char *type;
};

struct guest {
        struct place place;
        uint64_t version;
        uint64_t ino, change_seq;
        struct blob *content;
        size_t path_size;
        char path[] COUNTED_BY(path_size);
};

struct guests {
        GHashTable *by_id;
        uint64_t version;       /* of the list */
        uint64_t guest_version; /* the last one given to a guest */
        bool changed;           /* since the list's version last moved */
        bool duplicates;        /* possible only if the profile's rule was removed */
};

static bool parse_id(const char *name, uint32_t *ret) {
        size_t digits = strspn(name, "0123456789");

        if (digits == 0 || digits > 10 || name[0] == '0' || strcmp(name + digits, ".conf") != 0)
                return false;
        uint64_t id = strtoull(name, NULL, 10);
        *ret = (uint32_t)id;
        return id <= UINT32_MAX;
}

static bool parse_place(const char *path, struct place *ret) {
        if (!g_str_has_prefix(path, NODES "/"))
                return false;
        const char *node = path + sizeof(NODES);
        size_t len = strspn(node, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-");
        if (len == 0 || node[0] == '-' || node[len - 1] == '-')
                return false;
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
                *ret = (struct place){.node_len = len, .type = kinds[i].type};
                if (g_str_has_prefix(node + len, kinds[i].directory))
                        return parse_id(node + len + strlen(kinds[i].directory), &ret->id);
        }
        return false;
}

static void guest_free(void *p) {
        struct guest *x = p;

        blob_unref(x->content);
        free(x);
}

static void put(struct guests *g, const struct tree *t, const char *path, struct place place,
                const struct attr *a) {
        size_t size = strlen(path) + 1;
        struct guest *x = xcalloc(1, sizeof(*x) + size);

        x->place = place;
        x->version = ++g->guest_version;
        x->ino = a->ino;
        x->change_seq = a->change_seq;
        (void)tree_content(t, a->ino, &x->content); /* it was just found */
        x->path_size = size;
        memcpy(x->path, path, size);
        g_hash_table_insert(g->by_id, GUINT_TO_POINTER(place.id), x);
        g->changed = true;
}

/* Brings the index in line with what is, or is no longer, at this path. */
static void sync_path(struct guests *g, const struct tree *t, const char *path) {
        struct place place;
        struct attr a, other;

        if (!parse_place(path, &place))
                return;
        const struct guest *x = g_hash_table_lookup(g->by_id, GUINT_TO_POINTER(place.id));
        bool listed_here = x && strcmp(x->path, path) == 0;
        if (!stored_find(t, path, &a)) {
                if (listed_here)
                        g->changed = g_hash_table_remove(g->by_id, GUINT_TO_POINTER(place.id));
        } else if (x && !listed_here && stored_find(t, x->path, &other)) {
                g->duplicates = true;
        } else if (!listed_here || x->ino != a.ino || x->change_seq != a.change_seq) {
                put(g, t, path, place, &a);
        }
}

struct guests_scan {
        struct guests *guests;
        const struct tree *tree;
        char path[GUEST_DEPTH * (LIMIT_NAME + 1) + 1];
        size_t len;
        unsigned depth;
};

static bool scan_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                       uint32_t mode) {
        struct guests_scan *s = ctx;
        size_t before = s->len;

        (void)cookie, (void)mode;
        if (!op_name_valid(name, len))
                return true; /* "." and ".." */
        s->len += (size_t)sprintf(s->path + before, "/%.*s", (int)len, name);
        if (++s->depth == GUEST_DEPTH)
                sync_path(s->guests, s->tree, s->path);
        else
                (void)tree_readdir(s->tree, ino, 0, scan_entry, s); /* it may be a file */
        s->depth--;
        s->len = before;
        return true;
}

static gboolean is_gone(void *id, void *guest, void *scan) {
        struct attr a;

        (void)id;
        return !stored_find(((struct guests_scan *)scan)->tree, ((struct guest *)guest)->path, &a);
}

static void rescan(struct guests *g, const struct tree *t) {
        struct guests_scan s = {.guests = g, .tree = t};
        uint64_t nodes;

        g->duplicates = false;
        if (g_hash_table_foreach_remove(g->by_id, is_gone, &s) > 0)
                g->changed = true;
        if (tree_lookup(t, INO_ROOT, "nodes", strlen("nodes"), &nodes) == 0)
                (void)scan_entry(&s, 0, "nodes", strlen("nodes"), nodes, 0); /* always true */
}

/* Returns false if the change may have affected more than one guest. */
static bool follow(struct guests *g, const struct tree *t, const struct change *c) {
        char path[LIMIT_PATH + LIMIT_NAME + 2];
        struct attr a;

        if (c->kind == CHANGE_CONTENT || c->kind == CHANGE_ATTR) {
                if (tree_getattr(t, c->ino, &a) < 0 || !S_ISREG(a.mode))
                        return true;
                if (tree_path(t, c->ino, path, LIMIT_PATH) == 0)
                        sync_path(g, t, path);
                return a.nlink <= 1;
        }
        if ((c->kind != CHANGE_ENTRY_ADD && c->kind != CHANGE_ENTRY_DEL) ||
            tree_path(t, c->parent, path, LIMIT_PATH) < 0)
                return true;
        (void)sprintf(path + (c->parent == INO_ROOT ? 0 : strlen(path)), "/%s", c->name);
        sync_path(g, t, path);
        return !c->is_dir || !g_str_has_prefix(path, NODES);
}

static void publish(struct guests *g) {
        g->version += g->changed;
        g->changed = false;
}

void guests_update(struct guests *g, const struct tree *t, const struct change_set *changes) {
        bool followed = true;

        for (size_t i = 0; i < changes->n; i++)
                followed = follow(g, t, &changes->items[i]) && followed;
        if (!followed || (g->duplicates && g->changed))
                rescan(g, t);
        publish(g);
}

void guests_replaced(struct guests *g, const struct tree *t) {
        g_hash_table_remove_all(g->by_id);
        g->changed = true;
        rescan(g, t);
        publish(g);
}

struct guests *guests_new(const struct tree *t) {
        struct guests *g = NEW(struct guests);

        g->by_id = g_hash_table_new_full(NULL, NULL, NULL, guest_free);
        guests_replaced(g, t);
        return g;
}

void guests_free(struct guests *g) {
        g_hash_table_destroy(g->by_id);
        free(g);
}

uint64_t guests_version(const struct guests *g) {
        return g->version;
}

static void guest_json(const struct guest *x, struct enc *out) {
        json_number(out, "\"", x->place.id);
        json_raw(out, "\": { \"node\": \"");
        enc_raw(out, x->path + sizeof(NODES), x->place.node_len);
        json_raw(out, "\", \"type\": \"");
        json_raw(out, x->place.type);
        json_number(out, "\", \"version\": ", x->version);
        json_raw(out, " }");
}

void guests_json(const struct guests *g, struct enc *out) {
        const char *before = ",\n\"ids\": {\n";
        GHashTableIter it;
        void *x;

        json_number(out, "{\n\"version\": ", g->version);
        g_hash_table_iter_init(&it, g->by_id);
        for (; g_hash_table_iter_next(&it, NULL, &x); before = ",\n") {
                json_raw(out, before);
                guest_json(x, out);
        }
        json_raw(out, g_hash_table_size(g->by_id) > 0 ? "}\n\n}\n" : "\n}\n");
}

errint_t guests_properties(const struct guests *g, const struct property_query *query,
                           struct enc *out) {
        const struct guest *one = g_hash_table_lookup(g->by_id, GUINT_TO_POINTER(query->guest));
        CLEANUP(property_list_done) struct property_list list;
        GHashTableIter it;
        void *p;

        property_list_begin(&list, query, out);
        if (query->guest == 0) {
                g_hash_table_iter_init(&it, g->by_id);
                while (g_hash_table_iter_next(&it, NULL, &p)) {
                        const struct guest *x = p;
                        property_list_add(&list, x->place.id, x->content);
                }
        } else if (!one || blob_size(one->content) == 0) {
                return one ? -EIO : -ENOENT;
        } else {
                property_list_add(&list, one->place.id, one->content);
        }
        return property_list_end(&list);
}
