/* store_memory_backing.c: what a store in memory writes to: a state, the operations since it, and the faults that a test wants. It outlives
 * the store, as a disk does. */
#include "store_memory_private.h"

#include <string.h>
#include <sys/stat.h>

/* --- a state of its own --- */

struct cloning {
        const struct tree *from;
        struct tree *to;
};
static bool clone_entry_to(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino, uint32_t mode);
struct clone_dir {
        struct cloning *c;
        uint64_t dir;
};
static bool clone_inode(void *ctx, const struct tree_inode_state *in) {
        struct cloning *c = ctx;
        struct enc e;
        enc_init(&e, OP_HEAD_MAX);
        errint_t r = tree_xattrs_encode(c->from, in->attr.ino, &e);
        if (r == 0)
                r = tree_restore_inode(c->to, in, e.data, e.len);
        POST(r == 0); /* from a tree that is one */
        enc_done(&e);
        struct clone_dir dir = {c, in->attr.ino};
        if (S_ISDIR(in->attr.mode))
                (void)tree_readdir(c->from, in->attr.ino, 2, clone_entry_to, &dir); /* it is a directory */
        return true;
}
static bool clone_entry_to(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino, uint32_t mode) {
        struct clone_dir *d = ctx;
        (void)mode;
        errint_t r = tree_restore_entry(d->c->to, d->dir, name, len, ino, cookie);
        POST(r == 0);
        return true;
}

static void clone_log(const struct tree *from, struct tree *to) {
        for (size_t i = 0; i < clusterlog_count(tree_log(from)); i++)
                (void)tree_restore_log_entry(to, clusterlog_at(tree_log(from), i)); /* was there once */
}

static void *duplicate(const void *p, size_t size) {
        return size > 0 ? memcpy(xmalloc(size), p, size) : NULL;
}

void memory_state_clone(const struct state *from, struct state *to, uint64_t hash_seed) {
        struct cloning c = {from->tree, tree_restore_begin()};
        struct tree_usage usage;
        char text[SETTING_TEXT_MAX], fault[128];
        tree_hash_seed(c.to, hash_seed);
        tree_each_inode(from->tree, 0, clone_inode, &c);
        for (size_t i = 0; i < settings_count(); i++) {
                const struct setting_info *info = settings_info(i);
                settings_text(tree_settings(from->tree), info, text);
                const struct setting_change *who = tree_setting_change(from->tree, info);
                CLEANUP(enc_done) struct enc change;
                enc_init(&change, SETTING_CHANGE_MAX);
                if (who)
                        (void)setting_change_encode(who, &change); /* fits */
                (void)tree_restore_setting(c.to, info->name, strlen(info->name), text, strlen(text), change.data,
                                           change.len); /* was taken once */
        }
        clone_log(from->tree, c.to);
        tree_usage(from->tree, &usage);
        errint_t r = tree_restore_end(c.to, usage.next_ino, fault, sizeof(fault));
        POST(r == 0);
        struct enc e;
        struct sessions *sessions = NULL;
        struct locks *locks = NULL;
        enc_init(&e, STATE_REST_MAX);
        r = state_rest_encode(from, &e);
        if (r == 0)
                r = state_rest_decode(e.data, e.len, &sessions, &locks);
        POST(r == 0);
        enc_done(&e);
        *to = (struct state){.tree = c.to, .sessions = sessions, .locks = locks, .pos = from->pos, .history = from->history};
        const struct lineage *l = &from->lineage;
        to->lineage = *l;
        to->lineage.marks = duplicate(l->marks, l->n * sizeof(*l->marks));
        to->lineage.touches.items = duplicate(l->touches.items, l->touches.n * sizeof(*l->touches.items));
}

/* --- backings --- */

struct store_backing *store_backing_new(void) {
        struct store_backing *b = NEW(struct store_backing);
        (void)pthread_mutex_init(&b->calls_lock, NULL);
        state_init(&b->base);
        b->records = memory_records();
        b->older = memory_records();
        b->clean = true;
        return b;
}
struct store_backing *store_backing_copy(const struct store_backing *b) {
        struct store_backing *c = store_backing_new();
        state_done(&c->base);
        memory_state_clone(&b->base, &c->base, tree_hash_seed_of(b->base.tree));
        for (guint i = 0; i < b->records->len; i++) {
                const struct kept_record *k = b->records->pdata[i];
                g_ptr_array_add(c->records,
                                memory_record((int)k->kind, k->pos, k->data, k->head_len, k->data + k->head_len, k->payload_len));
        }
        c->durable = c->records->len;
        c->promised = b->promised;
        c->adopted = b->adopted;
        memcpy(c->cluster_id, b->cluster_id, sizeof(c->cluster_id));
        memcpy(c->boot_id, b->boot_id, sizeof(c->boot_id));
        c->exists = b->exists;
        c->clean = b->clean;
        c->forgetful = b->forgetful;
        c->flushes = b->flushes;
        return c;
}
void store_backing_free(struct store_backing *b) {
        if (!b)
                return;
        PRE(!b->open);
        state_done(&b->base);
        g_ptr_array_free(b->records, TRUE);
        g_ptr_array_free(b->older, TRUE);
        (void)pthread_mutex_destroy(&b->calls_lock);
        free(b);
}
void store_backing_wipe(struct store_backing *b) {
        PRE(!b->open);
        state_done(&b->base);
        state_init(&b->base);
        g_ptr_array_set_size(b->records, 0);
        g_ptr_array_set_size(b->older, 0);
        b->durable = 0;
        b->promised = b->adopted = 0;
        memset(b->cluster_id, 0, sizeof(b->cluster_id));
        b->exists = false;
        b->clean = true;
}
uint64_t store_backing_unflushed(const struct store_backing *b) {
        return b->records->len - b->durable;
}
void store_backing_power_cut(struct store_backing *b, uint64_t random) {
        PRE(!b->open);
        size_t keep = b->durable + (size_t)(random % (store_backing_unflushed(b) + 1));
        g_ptr_array_set_size(b->records, (gint)keep);
        b->durable = keep;
}
void store_backing_fail(struct store_backing *b, const struct store_fault *f) {
        (void)pthread_mutex_lock(&b->calls_lock);
        b->fault = f ? *f : (struct store_fault){0};
        b->fault_seen = 0;
        (void)pthread_mutex_unlock(&b->calls_lock);
}
uint64_t store_backing_calls(struct store_backing *b, unsigned calls) {
        uint64_t n = 0;
        (void)pthread_mutex_lock(&b->calls_lock);
        for (unsigned i = 0; i < CALL_KINDS; i++)
                n += (calls & (1u << i)) ? b->calls[i] : 0;
        (void)pthread_mutex_unlock(&b->calls_lock);
        return n;
}

static errint_t fault_of(struct store_backing *b, enum store_call call) { /* calls_lock held */
        for (unsigned i = 0; i < CALL_KINDS; i++)
                b->calls[i] += (unsigned)call == (1u << i);
        if (!(b->fault.calls & call) || b->fault.nth == 0)
                return 0;
        b->fault_seen++;
        bool hit = b->fault_seen == b->fault.nth || (b->fault.sticky && b->fault_seen > b->fault.nth);
        return hit ? b->fault.error : 0;
}
errint_t memory_backing_call(struct store_backing *b, enum store_call call) {
        (void)pthread_mutex_lock(&b->calls_lock);
        errint_t r = fault_of(b, call);
        (void)pthread_mutex_unlock(&b->calls_lock);
        return r;
}

/* --- records --- */

GPtrArray *memory_records(void) {
        return g_ptr_array_new_with_free_func(free);
}

struct kept_record *memory_record(int kind, struct position pos, const void *head, size_t head_len, const void *payload,
                                  size_t payload_len) {
        struct kept_record *k = xmalloc(sizeof(*k) + head_len + payload_len);
        *k = (struct kept_record){.pos = pos, .head_len = head_len, .payload_len = payload_len};
        k->kind = kind;
        if (head_len > 0)
                memcpy(k->data, head, head_len);
        if (payload_len > 0)
                memcpy(k->data + head_len, payload, payload_len);
        return k;
}
