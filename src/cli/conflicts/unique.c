/* unique.c: see unique.h. */
#include "unique.h"

#include "mounted/mounted.h"

struct unique_names {
        const struct apply_target *target;
        GHashTable *open;     /* name -> GSList of the open entries that have it as a unique one */
        GHashTable *removals; /* name -> GSList of the open removals that have it */
        GHashTable *holders;  /* record -> path */
};

static const char *name_of(const char *path) {
        const char *slash = strrchr(path, '/');

        return slash ? slash + 1 : path;
}

static void list_free(void *list) {
        g_slist_free(list);
}

static void index_by_name(GHashTable *by_name, struct stored_conflict *s) {
        const char *name = name_of(s->record.item.path);
        GSList *same = g_hash_table_lookup(by_name, name);

        g_hash_table_steal(by_name, name);
        g_hash_table_insert(by_name, (void *)(uintptr_t)name, g_slist_prepend(same, s));
}

static void index_if_unique(const struct unique_names *u, GHashTable *by_name,
                            struct stored_conflict *s) {
        const struct discarded_item *x = &s->record.item;

        if (x->kind == DISCARDED_ENTRY &&
            rule_shaper_is_unique(u->target->rules, x->path, x->attr.mode))
                index_by_name(by_name, s);
}

static bool clashes(const struct unique_names *u, const struct stored_conflict *s, const char *path,
                    uint32_t mode) {
        const struct discarded_item *x = &s->record.item;

        return strcmp(x->path, path) != 0 &&
               rule_shaper_share_unique(u->target->rules, x->path, x->attr.mode, path, mode);
}

struct unique_names *unique_names_new(const struct apply_target *target,
                                      const struct conflict_dir *dir) {
        struct unique_names *u = NEW(struct unique_names);

        u->target = target;
        u->open = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, list_free);
        u->removals = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, list_free);
        u->holders = g_hash_table_new_full(NULL, NULL, NULL, g_free);
        for (guint i = 0; target->rules && i < dir->records->len; i++) {
                struct stored_conflict *s = dir->records->pdata[i];
                if (s->record.status != CONFLICT_OPEN)
                        continue;
                index_if_unique(u, u->open, s);
                if (s->record.item.kind == DISCARDED_REMOVAL)
                        index_by_name(u->removals, s);
        }
        return u;
}

void unique_names_free(struct unique_names *u) {
        if (!u)
                return;
        g_hash_table_unref(u->open);
        g_hash_table_unref(u->removals);
        g_hash_table_unref(u->holders);
        free(u);
}

/* If a directory cannot be listed, the daemon still refuses a second use of the name. */
void unique_names_find_holders(struct unique_names *u, const GPtrArray *records) {
        g_autoptr(GHashTable) wanted =
                g_hash_table_new_full(g_str_hash, g_str_equal, NULL, list_free);
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = u->target->root};

        for (guint i = 0; i < records->len; i++)
                index_if_unique(u, wanted, records->pdata[i]);
        if (g_hash_table_size(wanted) == 0)
                return;
        (void)mounted_walk_enter(&walk, "/");
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));) {
                for (GSList *l = g_hash_table_lookup(wanted, e->name); l; l = l->next)
                        if (clashes(u, l->data, e->path, mounted_type(walk.root, e->path)))
                                g_hash_table_insert(u->holders, l->data, g_strdup(e->path));
                if (e->is_directory)
                        (void)mounted_walk_enter(&walk, e->path);
        }
}

const char *unique_names_holder(const struct unique_names *u, const struct stored_conflict *s) {
        return g_hash_table_lookup(u->holders, s);
}

struct stored_conflict *unique_names_destination(const struct unique_names *u,
                                                 const struct stored_conflict *removal) {
        const struct discarded_item *x = &removal->record.item;

        for (GSList *l = g_hash_table_lookup(u->open, name_of(x->path)); l; l = l->next) {
                const struct stored_conflict *s = l->data;
                /* Old records of removals do not have the type. */
                if (clashes(u, s, x->path, x->attr.mode ?: s->record.item.attr.mode))
                        return l->data;
        }
        return NULL;
}

const char *unique_names_source(const struct unique_names *u, const struct stored_conflict *entry) {
        const struct discarded_item *x = &entry->record.item;

        if (x->kind != DISCARDED_ENTRY || !u->target->rules ||
            !rule_shaper_is_unique(u->target->rules, x->path, x->attr.mode))
                return NULL;
        for (GSList *l = g_hash_table_lookup(u->removals, name_of(x->path)); l; l = l->next) {
                const struct discarded_item *removal =
                        &((const struct stored_conflict *)l->data)->record.item;
                if (clashes(u, entry, removal->path, removal->attr.mode ?: x->attr.mode))
                        return removal->path;
        }
        return NULL;
}
