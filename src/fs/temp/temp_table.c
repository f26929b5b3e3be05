/* temp_table.c: the table of temporary names, and what readers see of it. */
#include "temp_table.h"

#include "base/hash.h"
#include "base/hold.h"
#include "base/log.h"
#include "core/op_traits.h"
#include "core/rule.h"
#include "fs/refused.h"

#define COOKIE_BASE (UINT64_C(1) << 62) /* above those of the tree */

static guint key_hash(gconstpointer p) {
        const struct temp_key *k = p;
        return (guint)(hash128_of(k->name.text, k->name.len).lo ^ k->dir);
}

static gboolean key_equal(gconstpointer p, gconstpointer q) {
        const struct temp_key *a = p, *b = q;
        return a->dir == b->dir && a->name.len == b->name.len &&
               memcmp(a->name.text, b->name.text, a->name.len) == 0;
}

struct temps *temps_new(void) {
        struct temps *all = NEW(struct temps);

        all->by_name = g_hash_table_new(key_hash, key_equal);
        all->by_ino = g_hash_table_new(g_int64_hash, g_int64_equal);
        return all;
}

void temps_free(struct fs *fs) {
        struct temps *all = fs->temps;
        struct tree *t = temp_lock(fs)->tree;

        while (all->all.head) {
                struct temp *e = all->all.head->data;
                if (e->state == TEMP_LOCAL)
                        e->loss = "the daemon stopped before it could be published";
                temp_drop(fs, t, e);
        }
        temp_unlock(fs);
        g_hash_table_destroy(all->by_name);
        g_hash_table_destroy(all->by_ino);
        free(steal_pointer(&fs->temps));
}

/* --- reading */

struct temp *temp_by_name(struct fs *fs, uint64_t dir, struct op_name name) {
        struct temp_key key = {dir, name};
        return temp_any(fs) ? g_hash_table_lookup(fs->temps->by_name, &key) : NULL;
}

struct temp *temp_by_ino(struct fs *fs, uint64_t ino) {
        return temp_any(fs) ? g_hash_table_lookup(fs->temps->by_ino, &ino) : NULL;
}

bool temp_dir_exists(const struct tree *t, uint64_t dir) {
        uint64_t self = 0;
        return tree_lookup(t, dir, ".", 1, &self) == 0;
}

uint64_t temp_in_tree(const struct tree *t, uint64_t dir, struct op_name name) {
        uint64_t ino = 0;
        return tree_lookup(t, dir, name.text, name.len, &ino) == 0 ? ino : 0;
}

static bool is_aside(const struct temp *e, const struct tree *t) {
        char buffer[LIMIT_NAME + 1];
        uint64_t ino = e->node->ino;
        return temp_in_tree(t, e->key.dir, temp_names_aside(e->key.name, ino, buffer)) == ino;
}

static bool is_visible(const struct temp *e, const struct tree *t) {
        if (e->state == TEMP_LOCAL)
                return temp_dir_exists(t, e->key.dir);
        return e->state == TEMP_ASIDE && is_aside(e, t);
}

uint64_t temp_lookup(struct fs *fs, const struct tree *t, uint64_t dir, const char *name,
                     size_t len) {
        const struct temp *e = temp_by_name(fs, dir, (struct op_name){name, len});
        return e && is_visible(e, t) ? e->node->ino : 0;
}

bool temp_exists(struct fs *fs, uint64_t dir, const char *name) {
        if (!temp_any(fs))
                return false;
        const struct tree *t = shared_state_read(fs->config.state)->tree;
        bool found = temp_lookup(fs, t, dir, name, strlen(name)) != 0;
        shared_state_done_read(fs->config.state);
        return found;
}

bool temp_is_local(struct fs *fs, uint64_t ino) {
        const struct temp *e = temp_by_ino(fs, ino);
        return e && e->state == TEMP_LOCAL;
}

bool temp_clashes(struct fs *fs, const struct tree *t, uint64_t ino) {
        const struct temp *e = temp_by_ino(fs, ino);

        if (e && e->state == TEMP_LOCAL)
                return temp_in_tree(t, e->key.dir, e->key.name) != 0;
        return e && e->state == TEMP_ASIDE;
}

void temp_readdir(struct fs *fs, const struct tree *t, uint64_t dir, uint64_t after,
                  tree_entry_fn fn, void *ctx) {
        for (const GList *l = fs->temps->all.head; l; l = l->next) {
                const struct temp *e = l->data;
                if (e->key.dir == dir && e->cookie > after && is_visible(e, t) &&
                    !fn(ctx, e->cookie, e->text, e->key.name.len, e->node->ino, S_IFREG))
                        return;
        }
}

bool temp_note_entry(void *ctx, [[maybe_unused]] uint64_t cookie, [[maybe_unused]] const char *name,
                     [[maybe_unused]] size_t len, [[maybe_unused]] uint64_t ino,
                     [[maybe_unused]] uint32_t mode) {
        *(bool *)ctx = true;
        return false;
}

void temp_path(struct fs *fs, const struct temp *e, char *ret, size_t size) {
        char dir[LIMIT_PATH];
        bool known = !e->loss && fs_path_now(fs, e->key.dir, dir, sizeof(dir)) == 0;
        g_autofree char *path = known ? g_build_filename(dir, e->text, NULL) : g_strdup(e->text);

        (void)log_quote(path, strlen(path), ret, size);
}

errint_t fs_local_path(struct fs *fs, const struct tree *t, uint64_t ino, char *ret, size_t size) {
        const struct temp *e = temp_by_ino(fs, ino);

        if (!e || e->state != TEMP_LOCAL)
                return tree_is_orphan(t, ino) ? -ENOENT : tree_path(t, ino, ret, size);
        const errint_t r = tree_path(t, e->key.dir, ret, size);
        if (r < 0)
                return r;
        g_autofree char *path = g_build_filename(ret, e->text, NULL);
        return g_strlcpy(ret, path, size) < size ? 0 : -ENAMETOOLONG;
}

errint_t temp_edit_by_rules(struct fs *fs, const struct tree *t, struct op *op) {
        const struct temp *e = temp_by_ino(fs, op_target(op, 0).ino);

        if (!e || e->state != TEMP_LOCAL)
                return 0;
        if (op->kind != OP_WRITE)
                atomic_store(&e->node->temp.has_attributes, true);
        return rule_edit_orphan(t, op, e->key.dir, e->key.name);
}

/* --- changing */

static void insert(struct temps *all, struct temp *e, uint64_t dir, struct op_name name) {
        PRE(name.len <= LIMIT_NAME);
        memcpy(e->text, name.text, name.len);
        e->text[name.len] = '\0';
        e->key = (struct temp_key){dir, {e->text, name.len}};
        e->cookie = COOKIE_BASE + ++all->cookies;
        bool fresh = g_hash_table_insert(all->by_name, &e->key, e);
        POST(fresh);
        g_queue_push_tail_link(&all->all, &e->link);
}

static void extract(struct temps *all, struct temp *e) {
        (void)g_hash_table_remove(all->by_name, &e->key);
        g_queue_unlink(&all->all, &e->link);
}

static errint_t failure_of_close(const struct temp *e) {
        if (e->loss)
                return -ESTALE;
        return e->state == TEMP_ASIDE ? -EEXIST : 0;
}

void temp_set_state(struct temp *e, const struct tree *t, enum temp_state state) {
        struct node *n = e->node;
        struct op create = {.kind = OP_CREATE, .create.name = e->key.name};
        uint32_t owner = 0;

        e->state = state;
        atomic_store(&n->temp.failure, failure_of_close(e));
        (void)pthread_mutex_lock(&n->lock);
        n->temp.overhead = state == TEMP_LOCAL ? tree_room_needed(t, &create, &owner) : 0;
        if (state != TEMP_LOCAL)
                atomic_store(&n->temp.in_doubt, false);
        gather_recount(n, t);
        (void)pthread_mutex_unlock(&n->lock);
}

void temp_entered_tree(struct temp *e, const struct tree *t) {
        temp_set_state(e, t, is_aside(e, t) ? TEMP_ASIDE : TEMP_DONE);
}

struct temp *temp_add(struct fs *fs, struct tree *t, uint64_t dir, struct op_name name,
                      uint64_t ino) {
        struct temp *e = NEW(struct temp);

        e->link.data = e;
        e->node = node_get(fs, ino);
        insert(fs->temps, e, dir, name);
        (void)g_hash_table_insert(fs->temps->by_ino, &e->node->ino, e);
        (void)atomic_fetch_add(&fs->temps->n, 1);
        temp_set_state(e, t, tree_is_orphan(t, ino) ? TEMP_LOCAL : TEMP_ASIDE);
        node_open_locked(e->node, t);
        return e;
}

void temp_drop(struct fs *fs, struct tree *t, struct temp *e) {
        struct node *n = e->node;
        bool unlinks = e->state == TEMP_LOCAL;

        PRE(!e->busy && !e->waiters);
        temp_set_state(e, t, TEMP_DONE);
        extract(fs->temps, e);
        if (temp_by_ino(fs, n->ino) == e)
                (void)g_hash_table_remove(fs->temps->by_ino, &n->ino);
        g_queue_push_tail_link(&fs->temps->removed, &e->link);
        n->removed_here = unlinks;
        if (unlinks)
                unlinked_keep(fs, t, n->ino);
}

struct temp *temp_review(struct fs *fs, struct tree *t, struct temp *e) {
        if (e && e->state == TEMP_LOCAL && !tree_is_orphan(t, e->node->ino))
                temp_entered_tree(e, t);
        if (!e || e->busy || is_visible(e, t))
                return e;
        if (e->state == TEMP_LOCAL)
                e->loss = "another node removed its directory";
        temp_drop(fs, t, e);
        return NULL;
}

/* The file is in the tree, and its writer's close will send what is gathered. */
static bool waits_for_writer(struct node *n) {
        HOLD(&n->lock);
        return !n->removed_here && n->writers.handles > 0;
}

static void release(struct fs *fs, struct temp *e) {
        struct node *n = e->node;
        char name[512];

        if (e->loss) {
                temp_path(fs, e, name, sizeof(name));
                log_warning("the temporary file %s is lost: %s", name, e->loss);
        }
        if (atomic_load(&n->overlay) && !waits_for_writer(n))
                (void)node_flush(n); /* while it is pinned; an error stays with the inode */
        node_close(n);
        unlinked_forgotten(fs, n->ino);
        node_unref(n);
        free(e);
}

struct state *temp_lock(struct fs *fs) {
        return shared_state_write(fs->config.state);
}

void temp_unlock(struct fs *fs) {
        GQueue removed = fs->temps->removed;
        GSList *nodes = g_slist_reverse(steal_pointer(&fs->temps->to_pump));

        g_queue_init(&fs->temps->removed);
        (void)atomic_fetch_sub(&fs->temps->n, removed.length);
        shared_state_done_write(fs->config.state);
        for (GList *l; (l = g_queue_pop_head_link(&removed));)
                release(fs, l->data);
        for (GSList *l = nodes; l; l = l->next) {
                node_pump(l->data);
                node_unref(l->data);
        }
        g_slist_free(nodes);
}
