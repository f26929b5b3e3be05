/* herald_queue.c: see herald_queue.h. From change sets to what was done: names that came, went or moved, or else inodes that were touched.
 */
#include "herald_queue.h"

#include <string.h>
#include <sys/stat.h>

static guint name_hash(const struct herald_name *n) {
        guint h = (guint)n->dir * 0x9e3779b1u;
        for (size_t i = 0; i < n->len; i++)
                h = h * 31u + (unsigned char)n->text[i];
        return h;
}

static guint entry_hash(gconstpointer p) {
        const struct herald_entry *e = p;
        return name_hash(&e->from) * 31u + name_hash(&e->to) + (guint)e->kind;
}

static bool name_equal(const struct herald_name *a, const struct herald_name *b) {
        return a->dir == b->dir && a->len == b->len && memcmp(a->text, b->text, a->len) == 0;
}

static gboolean entry_equal(gconstpointer a, gconstpointer b) {
        const struct herald_entry *x = a, *y = b;
        return x->kind == y->kind && x->is_dir == y->is_dir && name_equal(&x->from, &y->from) && name_equal(&x->to, &y->to);
}

void herald_queue_init(struct herald_queue *q) {
        g_queue_init(&q->entries);
        q->names = g_hash_table_new(entry_hash, entry_equal);
        q->touched = g_hash_table_new(g_int64_hash, g_int64_equal);
        q->missed = g_hash_table_new(g_direct_hash, g_direct_equal);
}

void herald_queue_done(struct herald_queue *q) {
        herald_backlog_clear(&q->backlog);
        for (GList *l; (l = g_queue_pop_head_link(&q->entries));)
                free(l->data);
        g_hash_table_destroy(q->names);
        g_hash_table_destroy(q->touched);
        g_hash_table_destroy(q->missed);
}

static void count(struct herald_queue *q) {
        atomic_store(&q->n, q->entries.length + q->backlog.n);
}

static void append(struct herald_queue *q, struct herald_entry *e) {
        if (e->kind == HERALD_TOUCH && e->from.dir == 0)
                (void)g_hash_table_replace(q->touched, &e->ino, e);
        e->link.data = e;
        g_queue_push_tail_link(&q->entries, &e->link);
        count(q);
}

struct herald_entry *herald_queue_head(struct herald_queue *q, uint64_t seq) {
        if (!q->entries.head && q->backlog.n > 0)
                append(q, herald_backlog_pop(&q->backlog));
        struct herald_entry *e = q->entries.head ? q->entries.head->data : NULL;
        return e && e->seq <= seq ? e : NULL;
}

static void forget(struct herald_queue *q, struct herald_entry *e) {
        GHashTable *table = e->kind == HERALD_TOUCH ? q->touched : q->names;
        gconstpointer key = e->kind == HERALD_TOUCH ? (gconstpointer)&e->ino : e;
        if (g_hash_table_lookup(table, key) == e)
                (void)g_hash_table_remove(table, key);
}

void herald_queue_take(struct herald_queue *q, struct herald_entry *e) {
        forget(q, e);
        g_queue_unlink(&q->entries, &e->link);
        count(q);
}

static bool moves_directory(const struct herald_entry *e) {
        return e->kind == HERALD_MOVE && e->is_dir;
}

/* Path walks wait for the move of a directory, so it overtakes the backlog. */
static bool is_for_backlog(const struct herald_queue *q, const struct herald_entry *e) {
        return !moves_directory(e) && (q->backlog.n > 0 || q->entries.length >= HERALD_DECODED_MAX);
}

static void drop(struct herald_queue *q, const struct herald_entry *e) {
        uint64_t ino = e->kind == HERALD_TOUCH ? e->ino : e->kind == HERALD_MOVE ? e->to.dir : e->from.dir;
        if (g_hash_table_size(q->missed) < HERALD_MISSED_MAX)
                (void)g_hash_table_add(q->missed, (gpointer)(uintptr_t)ino);
        q->dropped++;
}

static void defer(struct herald_queue *q, const struct herald_entry *e) {
        if (!herald_backlog_push(&q->backlog, e))
                drop(q, e);
        count(q);
}

static void add(struct herald_queue *q, const struct herald_entry *new) {
        if (is_for_backlog(q, new)) {
                defer(q, new);
        } else if (q->entries.length >= q->room) {
                drop(q, new);
        } else {
                struct herald_entry *e = NEW(struct herald_entry);
                *e = *new;
                if (e->kind != HERALD_TOUCH)
                        (void)g_hash_table_add(q->names, e);
                append(q, e);
        }
}

void herald_queue_restore(struct herald_queue *q, struct herald_entry *e) {
        if (!is_for_backlog(q, e)) {
                append(q, e);
                return;
        }
        defer(q, e);
        free(e);
}

void herald_queue_rebase(struct herald_queue *q) {
        struct herald_backlog kept = {0};

        for (struct herald_entry *e; (e = herald_queue_head(q, UINT64_MAX)); free(e)) {
                herald_queue_take(q, e);
                e->seq = 0;
                if (!moves_directory(e) && !herald_backlog_push(&kept, e))
                        drop(q, e);
        }
        q->backlog = kept;
        count(q);
}

gpointer *herald_queue_missed(struct herald_queue *q) {
        gpointer *inos = (gpointer *)g_hash_table_get_keys_as_array(q->missed, NULL);
        g_hash_table_remove_all(q->missed);
        return inos;
}

static struct herald_name name_of(const struct change *c) {
        struct herald_name n = {.dir = c->parent, .len = c->name_len};
        memcpy(n.text, c->name, c->name_len);
        return n;
}

/* What was touched under a name that is going away keeps that one. */
static void name_touched(struct herald_queue *q, uint64_t ino, const struct herald_name *name) {
        struct herald_entry *e = g_hash_table_lookup(q->touched, &ino);
        if (q->current.ino == ino && q->current.lost_name.dir == 0)
                q->current.lost_name = *name;
        if (!e)
                return;
        forget(q, e);
        e->from = *name;
}

static void add_named(struct herald_queue *q, const struct herald_entry *new) {
        struct herald_entry *old = g_hash_table_lookup(q->names, new);
        if (old && !moves_directory(new)) { /* the same once more: those who watch hear of the last time */
                herald_queue_take(q, old);
                free(old);
                q->coalesced++;
        }
        add(q, new);
}

static void add_touched(struct herald_queue *q, uint64_t ino, bool is_dir, unsigned bits, uint64_t seq, uint64_t now_ms) {
        struct herald_entry *e = g_hash_table_lookup(q->touched, &ino);
        if (e) {
                e->bits = (bits & HERALD_SELF) ? e->bits | (bits & ~(unsigned)HERALD_SELF) : (e->bits | bits) & ~(unsigned)HERALD_SELF;
                e->seq = seq;
                q->coalesced++;
                return;
        }
        add(q, &(struct herald_entry){.kind = HERALD_TOUCH, .bits = bits, .ino = ino, .is_dir = is_dir, .seq = seq, .queued_ms = now_ms});
}

/* --- */

static const struct change *find(const struct change_set *s, enum change_kind kind, const struct change *but, uint64_t ino) {
        for (size_t i = 0; i < s->n; i++)
                if (s->items[i].kind == kind && &s->items[i] != but && s->items[i].ino == ino)
                        return &s->items[i];
        return NULL;
}

/* What had the name that was moved to, and is not what came from there (an exchange). */
static uint64_t replaced_by(const struct change_set *s, const struct change *to) {
        for (size_t i = 0; i < s->n; i++) {
                const struct change *c = &s->items[i];
                if (c->kind == CHANGE_ENTRY_DEL && c->ino != to->ino && c->parent == to->parent && c->name_len == to->name_len &&
                    memcmp(c->name, to->name, c->name_len) == 0)
                        return find(s, CHANGE_ENTRY_ADD, NULL, c->ino) ? 0 : c->ino;
        }
        return 0;
}

/* The removal of what had the name that was moved to, if that has moved the other way. */
static const struct change *exchanged_with(const struct change_set *s, const struct change *to) {
        for (size_t i = 0; i < s->n; i++)
                if (s->items[i].kind == CHANGE_ENTRY_DEL && s->items[i].ino != to->ino && find(s, CHANGE_ENTRY_ADD, NULL, s->items[i].ino))
                        return &s->items[i];
        return NULL;
}

static bool is_replaced(const struct change_set *s, const struct change *del) {
        for (size_t i = 0; i < s->n; i++)
                if (s->items[i].kind == CHANGE_ENTRY_ADD && s->items[i].ino != del->ino && replaced_by(s, &s->items[i]) == del->ino)
                        return true;
        return false;
}

static void add_written(struct herald_queue *q, const struct change_set *s, uint64_t ino, uint64_t seq, uint64_t now_ms) {
        add_touched(q, ino, false, HERALD_MODIFY, seq, now_ms);
        struct herald_entry *e = g_hash_table_lookup(q->touched, &ino);
        if (e)
                e->writer = s->origin;
}

static void add_entry(struct herald_queue *q, const struct change_set *s, const struct change *c, struct herald_entry *e) {
        e->ino = c->ino;
        e->is_dir = c->is_dir;
        if (c->kind == CHANGE_ENTRY_ADD) {
                if (find(s, CHANGE_ENTRY_DEL, NULL, c->ino))
                        return; /* moved: told with the name that it had */
                const struct change *born = find(s, CHANGE_INODE_NEW, NULL, c->ino);
                e->kind = HERALD_CREATE;
                e->from = name_of(c);
                e->replaced = replaced_by(s, c);
                if (born && born->parent != 0) { /* renamed from a temporary name */
                        e->kind = HERALD_MOVE;
                        e->to = e->from;
                        e->from = name_of(born);
                }
                add_named(q, e);
                if (!born) /* a further link */
                        add_touched(q, c->ino, false, HERALD_ATTRIB | HERALD_SELF, e->seq, e->queued_ms);
                if (born && born->had_attributes_set)
                        add_touched(q, c->ino, false, HERALD_ATTRIB, e->seq, e->queued_ms);
                if (born && born->was_written)
                        add_written(q, s, c->ino, e->seq, e->queued_ms);
                return;
        }
        const struct change *to = find(s, CHANGE_ENTRY_ADD, NULL, c->ino);
        e->from = name_of(c);
        name_touched(q, c->ino, &e->from);
        if (to) {
                const struct change *other = exchanged_with(s, to);
                if (other && other->is_dir && (!c->is_dir || other < c))
                        return;
                e->kind = HERALD_MOVE;
                e->to = name_of(to);
                e->exchange = other && c->is_dir;
                e->replaced = e->exchange ? other->ino : replaced_by(s, to);
                e->replaced_is_dir = e->exchange && other->is_dir;
                add_named(q, e);
        } else if (!is_replaced(s, c)) {
                e->kind = HERALD_DELETE;
                add_named(q, e);
        }
        if (!to && !find(s, CHANGE_INODE_GONE, NULL, c->ino)) /* one link less */
                add_touched(q, c->ino, false, HERALD_ATTRIB | HERALD_SELF, e->seq, e->queued_ms);
}

static void queue_part(struct herald_queue *q, const struct change_set *s, uint64_t seq, uint64_t now_ms) {
        bool entries = false, contents = false; /* a rule's fix can have all files in one part */
        for (size_t i = 0; i < s->n; i++) {
                entries |= s->items[i].kind == CHANGE_ENTRY_ADD || s->items[i].kind == CHANGE_ENTRY_DEL;
                contents |= s->items[i].kind == CHANGE_CONTENT;
        }
        for (size_t i = 0; i < s->n; i++) {
                const struct change *c = &s->items[i];
                if (c->kind == CHANGE_ENTRY_ADD || c->kind == CHANGE_ENTRY_DEL) {
                        struct herald_entry e = {.seq = seq, .queued_ms = now_ms};
                        add_entry(q, s, c, &e);
                } else if (c->kind == CHANGE_CONTENT && !find(s, CHANGE_INODE_NEW, NULL, c->ino)) {
                        add_written(q, s, c->ino, seq, now_ms);
                } else if (c->kind == CHANGE_INODE_GONE && !entries) {
                        add_touched(q, c->ino, c->is_dir, HERALD_GONE_ITSELF | HERALD_SELF, seq, now_ms);
                } else if ((c->kind == CHANGE_ATTR || c->kind == CHANGE_XATTR) && !entries && !(contents && find(s, CHANGE_CONTENT, NULL, c->ino))) {
                        add_touched(q, c->ino, c->is_dir, HERALD_ATTRIB, seq, now_ms);
                }
        }
}

/* A transaction, and what a node has missed, arrive faster than any replay: they bring their own room, until the queue has run empty. */
void herald_queue_changes(struct herald_queue *q, const struct change_set *s, uint64_t seq, uint64_t now_ms, bool missed) {
        if (atomic_load(&q->n) == 0)
                q->room = HERALD_QUEUE_MAX;
        if (missed) /* the second half is for moves of directories */
                q->room = MAX_OF(q->room, (size_t)2 * HERALD_DECODED_MAX);
        q->room = MAX_OF(q->room, HERALD_QUEUE_MAX + 2 * s->n_steps);
        for (size_t i = 0; i < change_set_parts(s); i++) {
                const struct change_set part = change_set_part(s, i);
                queue_part(q, &part, seq, now_ms);
                if (part.n_steps > 0 && part.steps->kind != STEP_UPDATE && S_ISREG(part.steps->mode)) /* it was written and closed */
                        add_touched(q, part.steps->ino, false, HERALD_MODIFY, seq, now_ms);
        }
}
