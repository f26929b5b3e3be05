/* paths.c: see paths.h. */
#include "paths.h"

#include "cluster.h"
#include "reftree.h"

struct replay {
        struct reftree *tree;
        GHashTable *paths;
        GHashTable *contents; /* inode number -> hash, until the next write */
        uint64_t scans;
};

static uint64_t content_hash(const void *p, size_t n) {
        return hash128_of(n > 0 ? p : "", n).lo;
}

static uint64_t signature(uint32_t mode, uint32_t uid, uint32_t gid, uint64_t content) {
        const uint64_t parts[] = {mode, uid, gid, content};
        return hash128_of(parts, sizeof(parts)).lo | 1;
}

uint64_t paths_item_signature(const struct discarded_item *item) {
        if (item->kind != DISCARDED_ENTRY)
                return 0;
        size_t n = (size_t)blob_size(item->content);
        cleanup_free uint8_t *bytes = xmalloc(n + 1);

        if (n > 0)
                n = blob_read(item->content, 0, bytes, n);
        return signature(item->attr.mode, item->attr.uid, item->attr.gid, content_hash(bytes, n));
}

static struct path_facts state_of(struct replay *p, const struct ref_file *f) {
        uint64_t *content = g_hash_table_lookup(p->contents, &f->ino);

        if (!content) {
                content = NEW(uint64_t);
                *content = content_hash(f->bytes, f->size);
                g_hash_table_insert(p->contents, g_memdup2(&f->ino, sizeof(f->ino)), content);
        }
        return (struct path_facts){f->ino, signature(f->mode, f->uid, f->gid, *content)};
}

static void update(struct path_fate *fate, struct path_facts now, struct record *cause) {
        if (!cause)
                fate->at_fork = now;
        else if (now.ino != fate->now.ino || now.signature != fate->now.signature)
                g_ptr_array_add(fate->changes, cause);
        fate->now = now;
}

static void scan(struct replay *p, struct record *cause) {
        GHashTableIter iter;
        void *value;

        p->scans++;
        for (const struct ref_name *n = p->tree->names; n; n = n->next) {
                const char *path = *n->path ? n->path : "/";
                struct path_fate *fate = g_hash_table_lookup(p->paths, path);
                if (!fate) {
                        fate = NEW(struct path_fate);
                        fate->changes = g_ptr_array_new();
                        g_hash_table_insert(p->paths, xstrdup(path), fate);
                }
                fate->scan = p->scans;
                update(fate, state_of(p, n->file), cause);
        }
        g_hash_table_iter_init(&iter, p->paths);
        while (g_hash_table_iter_next(&iter, NULL, &value))
                if (((struct path_fate *)value)->scan != p->scans)
                        update(value, (struct path_facts){0}, cause);
}

/* Applies the records after `from` up to `to`. Once the paths were scanned, it tracks them. */
static void advance(struct replay *p, const struct record *from, struct record *to) {
        g_autoptr(GPtrArray) chain = g_ptr_array_new();

        for (struct record *r = to; r != from; r = r->parent)
                if (r->changed || (r->kind == OP_RESERVE_INO && r->result.error == 0))
                        g_ptr_array_add(chain, r);
        for (guint k = chain->len; k-- > 0;) {
                struct record *r = chain->pdata[k];
                cleanup_free void *scratch = NULL;
                struct op_result result;
                struct op op;

                errint_t error =
                        op_decode(r->head, r->head_len, r->payload, r->payload_len, &op, &scratch);
                POST(error == 0);
                if (op.kind == OP_RESERVE_INO && r->result.ino != p->tree->next_ino)
                        continue; /* a request that was delivered again */
                reftree_apply(p->tree, &op, &result);
                if (op.kind == OP_WRITE)
                        g_hash_table_remove(p->contents, &op.write.ino);
                if (p->scans > 0)
                        scan(p, r);
        }
}

static void fate_free(void *object) {
        struct path_fate *fate = object;

        g_ptr_array_unref(fate->changes);
        free(fate);
}

static struct replay replay_begin(struct reftree *tree) {
        return (struct replay){
                .tree = tree,
                .paths = g_hash_table_new_full(g_str_hash, g_str_equal, free, fate_free),
                .contents = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, free)};
}

static GHashTable *replay_end(struct replay *p) {
        reftree_free(p->tree);
        g_hash_table_unref(p->contents);
        return p->paths;
}

struct reftree *paths_empty_tree(const struct sim *s) {
        struct reftree *tree = reftree_new();

        tree->settings.feature_level = s->cluster->first_level;
        return tree;
}

static char *entry_key(GHashTable *side, const char *path) {
        g_autofree char *dir = g_path_get_dirname(path);
        return g_strdup_printf("%" G_GUINT64_FORMAT "%s", paths_state(side, dir).ino,
                               strrchr(path, '/'));
}

static GHashTable *index_entries(GHashTable *side) {
        GHashTable *entries = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        GHashTableIter iter;
        void *path, *fate;

        g_hash_table_iter_init(&iter, side);
        while (g_hash_table_iter_next(&iter, &path, &fate))
                g_hash_table_insert(entries, entry_key(side, path), fate);
        return entries;
}

/* What the same directory had under this name at the fork. */
static struct path_facts entry_at_fork(const struct path_sides *p, const char *path) {
        g_autofree char *key = entry_key(p->loser, path);
        const struct path_fate *fate = g_hash_table_lookup(p->entries, key);

        return fate ? fate->at_fork : (struct path_facts){0};
}

bool paths_placed_by_winner(const struct path_sides *p, const char *path) {
        g_autofree char *key = entry_key(p->winner, path);
        const struct path_fate *fate = g_hash_table_lookup(p->entries, key);

        return !fate || fate->at_fork.ino != paths_state(p->winner, path).ino;
}

bool paths_only_carried(const struct path_sides *p, const char *path) {
        struct path_facts was = entry_at_fork(p, path), now = paths_state(p->loser, path);
        cleanup_free char *dir = xstrdup(path);

        if (was.signature != now.signature)
                return false;
        while (entry_at_fork(p, dir).ino == paths_state(p->loser, dir).ino) {
                *strrchr(dir, '/') = '\0';
                if (!*dir || paths_state(p->loser, dir).ino == paths_state(p->winner, dir).ino)
                        return true;
        }
        return false;
}

struct path_sides paths_compare(const struct sim *s, struct record *fork, struct record *loser,
                                struct record *winner) {
        struct replay lost = replay_begin(paths_empty_tree(s));

        advance(&lost, NULL, fork);
        struct replay won = replay_begin(reftree_copy(lost.tree));
        scan(&lost, NULL);
        GHashTable *entries = index_entries(lost.paths);
        advance(&lost, fork, loser);
        advance(&won, fork, winner);
        scan(&won, NULL);
        return (struct path_sides){replay_end(&lost), replay_end(&won), entries};
}

void paths_done(struct path_sides *p) {
        g_hash_table_unref(p->entries);
        g_hash_table_unref(p->loser);
        g_hash_table_unref(p->winner);
}

struct path_facts paths_state(GHashTable *side, const char *path) {
        const struct path_fate *fate = g_hash_table_lookup(side, path);
        return fate ? fate->now : (struct path_facts){0};
}
