/* dentries.c: see dentries.h. */
#include "dentries.h"

#include "base/env.h"

#include <glib.h>
#include <pthread.h>
#include <stdatomic.h>

#define CHANGE_SLOTS     4096u
#define CONTENTION_SLOTS 251u
#define ENTRY_OVERHEAD   32u /* of the allocator and the hash table */
#define TRIM_MAX         64u /* names per call */

enum { SAVED_DIR = 1, SAVED_UNSURE = 2 };
enum { WORD_DIR, WORD_INO, WORD_FLAGS, WORDS }; /* of CRASH_NAME */

struct key {
        struct dentry_name name;
        guint hash;
};
struct dentries_entry {
        struct key key;
        struct dentry_value value;
        struct crash_record *record;
        GList link; /* in `directories` or `oldest` */
        size_t len;
        char text[] COUNTED_BY(len);
};
struct contention {
        uint64_t dir, until_ms;
        uint64_t established; /* directories up to this number are cached */
        uint64_t next_established, next_ms;
};
/* A name that a rename has marked as unsure, and what it was before. */
struct mark {
        bool existed;
        struct dentry_value before;
        uint64_t stamp;
};
struct dentry_op {
        struct dentries *table;
        enum dentry_op_kind kind;
        struct key from, to;
        uint64_t since;
        int32_t pid;
        struct mark marks[2]; /* of `from` and `to` */
        GList link;           /* in `renames` */
        size_t len;           /* of both names */
        char text[] COUNTED_BY(len);
};
struct dentries {
        bool shared;
        size_t bytes_max;
        struct crash_table *crash_table;
        uint64_t seed;
        _Atomic uint64_t clock;   /* written under the lock, as is */
        _Atomic uint64_t assumed; /* the clock at the last dentries_assume */
        _Atomic size_t bytes;     /* of the entries in `oldest` */
        pthread_mutex_t lock;     /* guards all that follows */
        GHashTable *entries;
        GQueue directories, oldest, renames;
        struct dentry_send *sends;
        uint64_t directory_renamed; /* the clock when the last local rename of one ended */
        GHashTable *uncached_handles;
        uint64_t stamps, highest_ino;
        uint64_t established; /* see dentries_establish */
        /* The clock at the last change of any name with this hash, and of all names. */
        uint64_t changed[CHANGE_SLOTS], all_changed;
        struct contention contention[CONTENTION_SLOTS];
};

static guint key_hash(gconstpointer key) {
        return ((const struct key *)key)->hash;
}

static gboolean key_equal(gconstpointer a, gconstpointer b) {
        return dentry_name_equal(((const struct key *)a)->name, ((const struct key *)b)->name);
}

static struct key key_of(const struct dentries *d, struct dentry_name name) {
        struct hash128 h = hash128_chain((struct hash128){d->seed, name.dir}, name.text, name.len);
        return (struct key){.name = name, .hash = (guint)h.lo};
}

struct dentries *dentries_new(bool shared, size_t bytes_max, struct crash_table *crash_table) {
        struct dentries *d = NEW(struct dentries);
        d->shared = shared;
        d->bytes_max = bytes_max;
        d->crash_table = crash_table;
        d->seed = (uint64_t)g_random_int() << 32 | g_random_int();
        (void)pthread_mutex_init(&d->lock, NULL);
        d->entries = g_hash_table_new_full(key_hash, key_equal, free, NULL);
        d->uncached_handles = g_hash_table_new_full(g_int64_hash, g_int64_equal, free, NULL);
        return d;
}

void dentries_free(struct dentries *d) {
        if (!d)
                return;
        g_hash_table_destroy(d->entries);
        g_hash_table_destroy(d->uncached_handles);
        (void)pthread_mutex_destroy(&d->lock);
        free(d);
}

static struct dentries *lock(struct dentries *d) {
        (void)pthread_mutex_lock(&d->lock);
        return d;
}

static void unlock(struct dentries **d) {
        (void)pthread_mutex_unlock(&(*d)->lock);
}
#define LOCK_SCOPE(d) CLEANUP(unlock) __attribute__((unused)) struct dentries *locked = lock(d)

/* --- entries; the lock is held --- */

static struct dentries_entry *find(const struct dentries *d, const struct key *key) {
        return g_hash_table_lookup(d->entries, key);
}

static size_t size_of(const struct dentries_entry *e) {
        return sizeof(*e) + e->key.name.len + ENTRY_OVERHEAD;
}

static void unlist(struct dentries *d, struct dentries_entry *e) {
        g_queue_unlink(e->value.is_dir ? &d->directories : &d->oldest, &e->link);
        if (!e->value.is_dir)
                d->bytes -= size_of(e);
}

static uint8_t flags_of(struct dentry_value value) {
        return (uint8_t)((value.is_dir ? SAVED_DIR : 0) | (value.unsure ? SAVED_UNSURE : 0));
}

static void set_value(struct dentries_entry *e, struct dentry_value value) {
        e->value = value;
        crash_set(e->record, WORD_FLAGS, SAVED_UNSURE); /* while the two do not agree */
        crash_set(e->record, WORD_INO, value.ino);
        crash_set(e->record, WORD_FLAGS, flags_of(value));
}

static void set_unsure(struct dentries_entry *e, bool unsure) {
        e->value.unsure = unsure;
        crash_set(e->record, WORD_FLAGS, flags_of(e->value));
}

static void put(struct dentries *d, const struct key *key, struct dentry_value value) {
        struct dentries_entry *e = find(d, key);
        if (e) {
                unlist(d, e);
        } else {
                e = xmalloc(sizeof(*e) + key->name.len);
                *e = (struct dentries_entry){.key = *key, .link.data = e, .len = key->name.len};
                e->key.name.text = memcpy(e->text, key->name.text, key->name.len);
                (void)g_hash_table_add(d->entries, e);
                const struct crash_item item = {
                        .words = {[WORD_DIR] = key->name.dir, [WORD_FLAGS] = SAVED_UNSURE},
                        .text = e->text,
                        .len = key->name.len};
                e->record = crash_add(d->crash_table, CRASH_NAME, WORDS, &item);
        }
        set_value(e, value);
        e->value.stamp = ++d->stamps;
        g_queue_push_tail_link(value.is_dir ? &d->directories : &d->oldest, &e->link);
        if (!value.is_dir)
                d->bytes += size_of(e);
}

static void put_unsure(struct dentries *d, const struct key *key) {
        const struct dentries_entry *e = find(d, key);
        struct dentry_value value = e ? e->value : (struct dentry_value){0};
        value.unsure = true;
        value.pid = 0;
        put(d, key, value);
}

static void erase(struct dentries *d, struct dentries_entry *e) {
        if (!e)
                return;
        unlist(d, e);
        crash_remove(d->crash_table, e->record);
        (void)g_hash_table_remove(d->entries, e);
}

static void record_change(struct dentries *d, const struct key *key) {
        d->changed[key->hash % CHANGE_SLOTS] = ++d->clock;
}

/* The name that a local rename gives to the kernel's entry for `key`; NULL if there is none. */
static const struct key *renamed_to(const struct dentries *d, const struct key *key) {
        for (const GList *l = d->renames.head; l; l = l->next) {
                const struct dentry_op *op = l->data;
                if (key_equal(&op->from, key))
                        return &op->to;
                if (op->kind == DENTRY_EXCHANGE && key_equal(&op->to, key))
                        return &op->from;
        }
        return NULL;
}

/* --- contention --- */

static const struct contention *contention_of(const struct dentries *d, uint64_t dir) {
        const struct contention *c = &d->contention[dir % CONTENTION_SLOTS];
        return c->dir == dir && env_monotonic_ms(env_system()) < c->until_ms ? c : NULL;
}

void dentries_collided(struct dentries *d, uint64_t dir) {
        uint64_t now = env_monotonic_ms(env_system());
        LOCK_SCOPE(d);
        struct contention *c = &d->contention[dir % CONTENTION_SLOTS];
        if (!contention_of(d, dir))
                *c = (struct contention){.dir = dir, .next_established = d->highest_ino};
        if (now >= c->next_ms) {
                c->established = c->next_established;
                c->next_established = d->highest_ino;
                c->next_ms = now + DENTRIES_CONTENDED_MS;
        }
        c->until_ms = now + DENTRIES_CONTENDED_MS;
}

bool dentries_contended(struct dentries *d, uint64_t dir) {
        LOCK_SCOPE(d);
        return contention_of(d, dir) != NULL;
}

void dentries_establish(struct dentries *d) {
        LOCK_SCOPE(d);
        d->established = d->highest_ino;
}

void dentries_inode_created(struct dentries *d, uint64_t ino) {
        LOCK_SCOPE(d);
        d->highest_ino = MAX_OF(d->highest_ino, ino);
}

/* --- replies --- */

uint64_t dentries_clock(const struct dentries *d) {
        return d->clock;
}

static bool unchanged(const struct dentries *d, const struct key *key, uint64_t since) {
        return MAX_OF(d->changed[key->hash % CHANGE_SLOTS], d->all_changed) <= since;
}

static bool is_established(const struct dentries *d, uint64_t dir, uint64_t ino) {
        const struct contention *c = contention_of(d, dir);
        return !c || ino <= MAX_OF(c->established, d->established);
}

static bool may_cache(const struct dentries *d, const struct key *key, struct dentry_value value,
                      uint64_t since) {
        if (!unchanged(d, key, since))
                return false;
        if (renamed_to(d, key) && !find(d, key))
                return false;
        if (value.is_dir)
                return is_established(d, key->name.dir, value.ino);
        return !contention_of(d, key->name.dir) && d->bytes < d->bytes_max + d->bytes_max / 4;
}

static void withhold(struct dentries *d, const struct key *key, struct dentry_value value) {
        const struct dentries_entry *old = find(d, key);
        if (!value.is_dir || !is_established(d, key->name.dir, value.ino) ||
            (old && old->value.ino == value.ino))
                return;
        value.unsure = true;
        put(d, key, value);
}

/* `replaces`: the kernel holds the directory's lock, and overwrites what it had. */
static bool grant(struct dentries *d, const struct key *key, struct dentry_value value,
                  uint64_t since, bool replaces) {
        struct dentries_entry *old = find(d, key);
        d->highest_ino = MAX_OF(d->highest_ino, value.ino);
        bool cached = may_cache(d, key, value, since);
        value.unsure = old && !replaces && (old->value.unsure || old->value.ino != value.ino);
        if (cached) {
                put(d, key, value);
        } else if (old && replaces) {
                erase(d, old);
        } else if (old) {
                uint64_t stamp = old->value.stamp;
                value.pid = old->value.pid;
                put(d, key, value);
                old->value.stamp = stamp;
        }
        if (!cached)
                withhold(d, key, value);
        return cached;
}

bool dentries_grant(struct dentries *d, struct dentry_name name, struct dentry_value value,
                    uint64_t since) {
        if (!d->shared && d->assumed <= since)
                return true;
        struct key key = key_of(d, name);
        LOCK_SCOPE(d);
        return d->shared ? grant(d, &key, value, since, false) : unchanged(d, &key, since);
}

void dentries_withhold(struct dentries *d, struct dentry_name name, struct dentry_value value) {
        if (!d->shared || !value.is_dir)
                return;
        struct key key = key_of(d, name);
        LOCK_SCOPE(d);
        withhold(d, &key, value);
}

bool dentries_get(struct dentries *d, struct dentry_name name, struct dentry_value *ret) {
        struct key key = key_of(d, name);
        LOCK_SCOPE(d);
        const struct dentries_entry *e = find(d, &key);
        if (e)
                *ret = e->value;
        return e != NULL;
}

uint64_t dentries_last_stamp(struct dentries *d) {
        LOCK_SCOPE(d);
        return d->stamps;
}

void dentries_remove(struct dentries *d, struct dentry_name name, uint64_t stamp) {
        struct key key = key_of(d, name);
        LOCK_SCOPE(d);
        struct dentries_entry *e = find(d, &key);
        if (e && e->value.stamp == stamp)
                erase(d, e);
}

void dentries_mark_unsure(struct dentries *d, struct dentry_name name, uint64_t ino) {
        struct key key = key_of(d, name);
        LOCK_SCOPE(d);
        struct dentries_entry *e = find(d, &key);
        record_change(d, &key);
        if (e && e->value.ino == ino)
                set_unsure(e, true);
}

void dentries_confirm(struct dentries *d, struct dentry_name name, uint64_t ino, uint64_t stamp) {
        LOCK_SCOPE(d);
        for (GList *l = d->directories.head, *next; l; l = next) {
                struct dentries_entry *e = l->data;
                next = l->next;
                if (e->value.ino != ino)
                        continue;
                if (dentry_name_equal(e->key.name, name))
                        set_unsure(e, false);
                else if (e->value.stamp <= stamp)
                        put(d, &e->key, (struct dentry_value){.unsure = true});
        }
}

/* --- changes --- */

static void report(const struct dentries_entry *e, dentries_fn fn, void *ctx) {
        if (e)
                fn(ctx, e->key.name, e->value);
}

static void report_all(const struct dentries *d, dentries_fn fn, void *ctx) {
        GHashTableIter at;
        gpointer e = NULL;
        g_hash_table_iter_init(&at, d->entries);
        while (g_hash_table_iter_next(&at, &e, NULL))
                report(e, fn, ctx);
}

void dentries_assume(struct dentries *d, struct dentry_name name, struct dentry_value removed) {
        if (d->shared)
                return;
        struct key key = key_of(d, name), listing = key_of(d, dentry_listing(name.dir));
        LOCK_SCOPE(d);
        const struct dentries_entry *e = find(d, &key);
        const struct key *to = renamed_to(d, &key);
        removed.unsure = e && e->value.unsure;
        put(d, &key, e && removed.ino == 0 ? e->value : removed);
        put_unsure(d, &listing);
        if (to)
                put_unsure(d, to);
        record_change(d, &key);
        d->assumed = d->clock;
}

void dentries_changed(struct dentries *d, struct dentry_name name, dentries_fn stale, void *ctx) {
        struct key key = key_of(d, name);
        LOCK_SCOPE(d);
        record_change(d, &key);
        const struct dentries_entry *e = find(d, &key);
        const struct key *to = e ? renamed_to(d, &key) : NULL;
        report(e, stale, ctx);
        if (to)
                report(find(d, to), stale, ctx);
}

void dentries_changed_all(struct dentries *d, dentries_fn stale, void *ctx) {
        LOCK_SCOPE(d);
        d->all_changed = ++d->clock;
        report_all(d, stale, ctx);
}

void dentries_each(struct dentries *d, dentries_fn fn, void *ctx) {
        LOCK_SCOPE(d);
        report_all(d, fn, ctx);
}

bool dentries_over_limit(const struct dentries *d) {
        return d->bytes > d->bytes_max;
}

void dentries_trim(struct dentries *d, dentries_fn evict, void *ctx) {
        LOCK_SCOPE(d);
        unsigned n = dentries_over_limit(d) ? MIN_OF(TRIM_MAX, d->oldest.length) : 0;
        for (unsigned i = 0; i < n; i++) {
                GList *l = g_queue_pop_head_link(&d->oldest);
                g_queue_push_tail_link(&d->oldest, l);
                report(l->data, evict, ctx);
        }
}

/* --- local requests --- */

static bool is_rename(const struct dentry_op *op) {
        return op->kind == DENTRY_RENAME || op->kind == DENTRY_EXCHANGE;
}

static struct mark mark_unsure(struct dentries *d, const struct key *key) {
        const struct dentries_entry *e = find(d, key);
        struct mark m = {.existed = e != NULL, .before = e ? e->value : (struct dentry_value){0}};
        put_unsure(d, key);
        m.stamp = d->stamps;
        return m;
}

/* Takes the mark back, unless the name has changed since. */
static void unmark(struct dentries *d, const struct key *key, const struct mark *m) {
        struct dentries_entry *e = find(d, key);
        if (!e || e->value.stamp != m->stamp || e->value.ino != m->before.ino)
                return;
        if (m->existed)
                set_unsure(e, m->before.unsure);
        else
                erase(d, e);
}

/* A renamed entry keeps its lifetime, so the new name counts as cached from the start. */
static void rename_begin(struct dentries *d, struct dentry_op *op) {
        LOCK_SCOPE(d);
        g_queue_push_tail_link(&d->renames, &op->link);
        if (op->kind == DENTRY_EXCHANGE && (find(d, &op->from) || find(d, &op->to))) {
                op->marks[0] = mark_unsure(d, &op->from);
                op->marks[1] = mark_unsure(d, &op->to);
        } else if (find(d, &op->from)) {
                op->marks[1] = mark_unsure(d, &op->to);
        }
}

struct dentry_op *dentries_op_begin(struct dentries *d, enum dentry_op_kind kind,
                                    struct dentry_name name, struct dentry_name to, int32_t pid) {
        struct dentry_op *op = xmalloc(sizeof(*op) + name.len + to.len);
        *op = (struct dentry_op){.table = d,
                                 .kind = kind,
                                 .since = d->clock,
                                 .pid = pid,
                                 .link.data = op,
                                 .len = name.len + to.len};
        name.text = memcpy(op->text, name.text, name.len);
        op->from = key_of(d, name);
        if (is_rename(op)) {
                to.text = memcpy(op->text + name.len, to.text, to.len);
                op->to = key_of(d, to);
                rename_begin(d, op);
        }
        return op;
}

bool dentries_is_renamed(struct dentries *d, struct dentry_name name) {
        struct key key = key_of(d, name);
        LOCK_SCOPE(d);
        return renamed_to(d, &key) != NULL;
}

void dentries_old_name(struct dentries *d, uint64_t ino, dentries_fn fn, void *ctx) {
        LOCK_SCOPE(d);
        for (const GList *l = d->renames.head; l; l = l->next) {
                const struct dentry_op *op = l->data;
                const struct dentries_entry *from = find(d, &op->from), *to = find(d, &op->to);
                if (from && from->value.ino == ino)
                        report(from, fn, ctx);
                else if (op->kind == DENTRY_EXCHANGE && to && to->value.ino == ino)
                        report(to, fn, ctx);
        }
}

uint64_t dentries_directory_renamed(struct dentries *d) {
        LOCK_SCOPE(d);
        return d->directory_renamed;
}

struct dentry_name dentries_op_name(const struct dentry_op *op) {
        return op->from.name;
}

/* Gives `key` the value of an entry, or none. Lookups under way are about the old entry. */
static void assign(struct dentries *d, const struct key *key, const struct dentry_value *value) {
        record_change(d, key);
        if (value)
                put(d, key, *value);
        else
                erase(d, find(d, key));
}

static bool may_be_directory(const struct dentries *d, const struct key *key) {
        const struct dentries_entry *e = find(d, key);
        return !d->shared || (e && e->value.is_dir);
}

static bool moves_directory_to(const struct dentry_op *op, struct dentry_name name) {
        return (dentry_name_equal(op->to.name, name) && may_be_directory(op->table, &op->from)) ||
               (op->kind == DENTRY_EXCHANGE && dentry_name_equal(op->from.name, name) &&
                may_be_directory(op->table, &op->to));
}

static bool names_directory(const struct dentry_op *op) {
        return may_be_directory(op->table, &op->from) || may_be_directory(op->table, &op->to);
}

static void rename_end(struct dentries *d, struct dentry_op *op) {
        g_queue_unlink(&d->renames, &op->link);
        if (names_directory(op))
                d->directory_renamed = ++d->clock;
        unmark(d, &op->from, &op->marks[0]);
        unmark(d, &op->to, &op->marks[1]);
}

static void rename_done(struct dentries *d, const struct dentry_op *op) {
        const struct dentries_entry *from = find(d, &op->from), *to = find(d, &op->to);
        struct dentry_value moved = from ? from->value : (struct dentry_value){0};
        struct dentry_value other = to ? to->value : (struct dentry_value){0};
        moved.pid = other.pid = op->pid;
        assign(d, &op->to, from ? &moved : NULL);
        assign(d, &op->from, to && op->kind == DENTRY_EXCHANGE ? &other : NULL);
}

void dentries_op_end(struct dentry_op *op, errint_t error) {
        if (!op)
                return;
        struct dentries *d = op->table;
        LOCK_SCOPE(d);
        if (is_rename(op))
                rename_end(d, op);
        if (error == -EIO) { /* the outcome is unknown, and the kernel assumes failure */
                put_unsure(d, &op->from);
                if (is_rename(op))
                        put_unsure(d, &op->to);
        } else if (error == 0 && is_rename(op)) {
                rename_done(d, op);
        } else if (error == 0 && op->kind == DENTRY_REMOVE) {
                erase(d, find(d, &op->from));
        }
        free(op);
}

bool dentries_op_grant(struct dentry_op *op, struct dentry_value value) {
        struct dentries *d = op->table;
        LOCK_SCOPE(d);
        value.pid = op->pid;
        bool cached = d->shared ? grant(d, &op->from, value, op->since, true)
                                : d->assumed <= op->since || unchanged(d, &op->from, op->since);
        free(op);
        return cached;
}

/* --- invalidations under way --- */

bool dentries_send_begin(struct dentries *d, struct dentry_send *send, uint64_t since) {
        LOCK_SCOPE(d);
        if (d->directory_renamed > since)
                return false;
        for (const GList *l = d->renames.head; l; l = l->next) {
                const struct dentry_op *op = l->data;
                if (names_directory(op) && (dentry_name_equal(op->from.name, send->name) ||
                                            dentry_name_equal(op->to.name, send->name)))
                        return false;
        }
        send->next = d->sends;
        d->sends = send;
        return true;
}

void dentries_send_end(struct dentries *d, struct dentry_send *send) {
        LOCK_SCOPE(d);
        struct dentry_send **link = &d->sends;
        while (*link != send)
                link = &(*link)->next;
        *link = send->next;
}

bool dentries_op_would_be_hit(const struct dentry_op *op) {
        LOCK_SCOPE(op->table);
        for (const struct dentry_send *send = op->table->sends; send; send = send->next)
                if (moves_directory_to(op, send->name))
                        return true;
        return false;
}

/* --- listings --- */

bool dentries_opendir(struct dentries *d, uint64_t dir, uint64_t fh) {
        LOCK_SCOPE(d);
        if (!contention_of(d, dir))
                return true;
        uint64_t *key = NEW(uint64_t);
        *key = fh;
        (void)g_hash_table_add(d->uncached_handles, key);
        return false;
}

void dentries_releasedir(struct dentries *d, uint64_t fh) {
        LOCK_SCOPE(d);
        (void)g_hash_table_remove(d->uncached_handles, &fh);
}

void dentries_readdir(struct dentries *d, uint64_t dir, uint64_t fh) {
        if (!d->shared)
                return;
        struct key key = key_of(d, dentry_listing(dir));
        LOCK_SCOPE(d);
        if (!g_hash_table_contains(d->uncached_handles, &fh))
                put(d, &key, (struct dentry_value){.unsure = true});
}

/* --- handover --- */

static void save_one(void *e, struct dentry_name name, struct dentry_value value) {
        enc_varint(e, name.dir);
        enc_bytes(e, name.text, name.len);
        enc_varint(e, value.ino);
        enc_u8(e, flags_of(value));
}

void dentries_save(struct dentries *d, struct enc *e) {
        LOCK_SCOPE(d);
        enc_varint(e, g_hash_table_size(d->entries));
        report_all(d, save_one, e);
}

/* The names of unanswered requests come last, and so replace what the table had for them. */
void dentries_save_crashed(const struct crash_view *v, struct enc *e) {
        static const enum crash_kind kinds[] = {CRASH_NAME, CRASH_PENDING_NAME};
        struct crash_item item;
        uint64_t n = 0;
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
                for (size_t at = 0; crash_next(v, kinds[i], &at, &item);)
                        n++;
        enc_varint(e, n);
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
                for (size_t at = 0; crash_next(v, kinds[i], &at, &item);) {
                        uint64_t flags =
                                kinds[i] == CRASH_NAME ? item.words[WORD_FLAGS] : SAVED_UNSURE;
                        save_one(e, (struct dentry_name){item.words[WORD_DIR], item.text, item.len},
                                 (struct dentry_value){.ino = item.words[WORD_INO],
                                                       .is_dir = (flags & SAVED_DIR) != 0,
                                                       .unsure = (flags & SAVED_UNSURE) != 0});
                }
}

errint_t dentries_load(struct dentries *d, struct dec *in) {
        LOCK_SCOPE(d);
        for (uint64_t left = dec_varint(in); left > 0; left--) {
                struct dentry_name name = {.dir = dec_varint(in)};
                name.text = (const char *)dec_bytes(in, LIMIT_NAME, &name.len);
                struct dentry_value value = {.ino = dec_varint(in)};
                unsigned flags = dec_u8(in);
                if (name.len == 0 || flags > (SAVED_DIR | SAVED_UNSURE))
                        dec_fail(in);
                if (in->err < 0)
                        break;
                value.is_dir = (flags & SAVED_DIR) != 0;
                value.unsure = (flags & SAVED_UNSURE) != 0;
                struct key key = key_of(d, name);
                put(d, &key, value);
                d->highest_ino = MAX_OF(d->highest_ino, value.ino);
        }
        return in->err;
}
