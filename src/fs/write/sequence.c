/* sequence.c: see sequence.h. */
#include "sequence.h"

#include "base/log.h"
#include "internal.h"

#include <fcntl.h>

#define REFUSED_KEPT 4096u /* bytes of a refused write by which its repetition is recognized */

struct write_sequence {
        _Atomic unsigned refs;
        _Atomic bool failed;
        _Atomic uint64_t acknowledged; /* the request that carried its last writes; 0: none */
        bool appends;                  /* O_APPEND: the writes do not depend on each other */
        bool rewrites;                 /* it began with an empty file */
        GBytes *refused;               /* the start of the write that has to come next, or NULL */
        uint64_t refused_offset;
};

struct write_sequence *sequence_new(int open_flags) {
        struct write_sequence *s = NEW(struct write_sequence);

        atomic_init(&s->refs, 1);
        s->appends = open_flags & O_APPEND;
        s->rewrites = open_flags & O_TRUNC;
        return s;
}

void sequence_unref(struct write_sequence *s) {
        if (!s || atomic_fetch_sub(&s->refs, 1) != 1)
                return;
        g_bytes_unref(s->refused);
        free(s);
}

bool sequence_has_failed(const struct write_sequence *s) {
        return s && atomic_load(&s->failed);
}

errint_t sequence_error(const struct node *n) {
        return atomic_load(&n->gone) ? -ESTALE : -EIO;
}

/* --- lists */

static bool contains(const GSList *list, const struct write_sequence *s) {
        while (list && list->data != s)
                list = list->next;
        return list != NULL;
}

void sequences_add(GSList **list, struct write_sequence *s) {
        if (!s || contains(*list, s))
                return;
        (void)atomic_fetch_add(&s->refs, 1);
        *list = g_slist_prepend(*list, s);
}

void sequences_free(GSList *list) {
        for (const GSList *l = list; l; l = l->next)
                sequence_unref(l->data);
        g_slist_free(list);
}

bool sequences_have_failed(const GSList *list) {
        while (list && !sequence_has_failed(list->data))
                list = list->next;
        return list != NULL;
}

bool sequences_intersect(const GSList *a, const GSList *b) {
        while (a && !contains(b, a->data))
                a = a->next;
        return a != NULL;
}

void sequences_acknowledged(const GSList *list, uint64_t number) {
        for (; list && number != 0; list = list->next)
                atomic_store(&((struct write_sequence *)list->data)->acknowledged, number);
}

/* --- failing */

static void log_failure(const struct tree *t, uint64_t ino, const char *why) {
        char name[FS_LOG_NAME];

        log_warning("a write to %s was lost: %s; further writes through this open file are refused",
                    fs_log_name(t, ino, name), why);
}

void sequence_fail(struct node *n, struct write_sequence *s, const char *why) {
        if (!s || atomic_exchange(&s->failed, true))
                return;
        const struct tree *t = shared_state_read(n->fs->config.state)->tree;
        log_failure(atomic_load(&n->gone) ? NULL : t, n->ino, why); /* its number may be reused */
        shared_state_done_read(n->fs->config.state);
}

struct takeover {
        uint64_t highest; /* request of this node that the new history has */
        GArray *inos;     /* of the sequences that it makes fail */
};

static void judge(struct takeover *t, struct write_sequence *s, uint64_t ino) {
        if (s && atomic_load(&s->acknowledged) > t->highest && !atomic_exchange(&s->failed, true))
                (void)g_array_append_vals(t->inos, &ino, 1);
}

/* What follows the lost writes may be on its way, and its handle may be gone. */
static void judge_unanswered(struct takeover *t, struct node *n) {
        (void)pthread_mutex_lock(&n->lock);
        for (const GSList *l = n->g.sequences; l; l = l->next)
                judge(t, l->data, n->ino);
        for (const struct flight *f = n->queue; f; f = f->next) {
                for (const GSList *l = f->sequences; l; l = l->next)
                        judge(t, l->data, n->ino);
                if (sequences_have_failed(f->sequences))
                        fence_close(f->fence);
        }
        (void)pthread_mutex_unlock(&n->lock);
}

void sequences_replaced(struct fs *fs, const struct state *now, const struct tree *old) {
        struct takeover t = {fs_last_request(fs, now), g_array_new(FALSE, FALSE, sizeof(uint64_t))};
        GPtrArray *nodes = node_all(fs);

        for (guint i = 0; i < nodes->len; i++)
                judge_unanswered(&t, g_ptr_array_index(nodes, i));
        g_ptr_array_unref(nodes);
        (void)pthread_mutex_lock(&fs->handles_lock);
        for (const struct handle *h = fs->handles; h; h = h->next)
                judge(&t, h->sequence, h->node->ino);
        (void)pthread_mutex_unlock(&fs->handles_lock);
        for (guint i = 0; i < t.inos->len; i++)
                log_failure(old, g_array_index(t.inos, uint64_t, i),
                            "it was made in a history that the cluster discarded");
        g_array_unref(t.inos);
}

/* --- writes that are refused at once */

void sequence_emptied(struct write_sequence *s) {
        if (!s)
                return;
        s->rewrites = true;
        g_bytes_unref(steal_pointer(&s->refused));
}

static bool may_come_next(const struct write_sequence *s, uint64_t offset, const void *p,
                          size_t len) {
        size_t kept = 0;

        if (!s->refused)
                return true;
        const void *refused = g_bytes_get_data(s->refused, &kept);
        return offset == s->refused_offset && memcmp(p, refused, MIN_OF(len, kept)) == 0;
}

errint_t sequence_admit(struct handle *h, uint64_t offset, const void *p, size_t len) {
        (void)pthread_mutex_lock(&h->node->lock);
        bool in_sequence = may_come_next(h->sequence, offset, p, len);
        (void)pthread_mutex_unlock(&h->node->lock);
        if (in_sequence)
                return 0;
        sequence_fail(h->node, h->sequence, "it was refused, and the program did not repeat it");
        return -EIO;
}

/* Programs know how to go on after the errors of a local disk, such as ENOSPC. */
void sequence_written(struct handle *h, uint64_t offset, const void *p, size_t len,
                      errint_t error) {
        struct write_sequence *s = h->sequence;

        (void)pthread_mutex_lock(&h->node->lock);
        if (error == 0) {
                g_bytes_unref(steal_pointer(&s->refused));
        } else if ((error == -EROFS || error == -EIO) && s->rewrites && !s->appends &&
                   !s->refused) {
                s->refused = g_bytes_new(p, MIN_OF(len, (size_t)REFUSED_KEPT));
                s->refused_offset = offset;
        }
        (void)pthread_mutex_unlock(&h->node->lock);
}

/* --- restarts */

enum { SAVED_FAILED = 1, SAVED_REWRITES = 2 };

void sequences_save(struct fs *fs, struct enc *e) {
        for (const struct handle *h = fs->handles; h; h = h->next) {
                const struct write_sequence *s = h->sequence;
                size_t len = 0;
                if (!s)
                        continue;
                const void *refused = s->refused ? g_bytes_get_data(s->refused, &len) : NULL;
                enc_varint(e, handle_fh(h));
                enc_u8(e, (uint8_t)((sequence_has_failed(s) ? SAVED_FAILED : 0) |
                                    (s->rewrites ? SAVED_REWRITES : 0)));
                enc_varint(e, atomic_load(&s->acknowledged));
                enc_varint(e, s->refused_offset);
                enc_bytes(e, refused, len);
        }
        enc_varint(e, 0);
}

static void load_sequence(struct write_sequence *s, struct dec *d) {
        unsigned saved = dec_u8(d);
        size_t len = 0;

        atomic_store(&s->failed, (saved & SAVED_FAILED) != 0);
        s->rewrites = saved & SAVED_REWRITES;
        atomic_store(&s->acknowledged, dec_varint(d));
        s->refused_offset = dec_varint(d);
        const uint8_t *refused = dec_bytes(d, REFUSED_KEPT, &len);
        if (!d->err && len > 0)
                s->refused = g_bytes_new(refused, len);
}

/* They were saved in the order of the list, which the loaded handles have again. */
void sequences_load(struct fs *fs, struct dec *d) {
        const struct handle *h = fs->handles;

        for (uint64_t fh = dec_varint(d); fh != 0; fh = dec_varint(d), h = h->next) {
                while (h && handle_fh(h) != fh)
                        h = h->next;
                if (!h || !h->sequence) {
                        dec_fail(d);
                        return;
                }
                load_sequence(h->sequence, d);
        }
}
