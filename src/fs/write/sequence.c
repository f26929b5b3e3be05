/* sequence.c: see sequence.h. */
#include "sequence.h"

#include "base/log.h"
#include "content_flight.h"
#include "internal.h"

#include <fcntl.h>

#define REFUSED_KEPT 4096u /* bytes of a refused write by which its repetition is recognized */

struct write_sequence {
        _Atomic unsigned refs;
        _Atomic bool failed;
        _Atomic bool unreported;       /* appends were lost, and no call has said so */
        _Atomic uint64_t acknowledged; /* the request that carried its last writes; 0: none */
        _Atomic errint_t cause; /* of the loss, until an fsync or close has returned it; or 0 */
        struct path_use *use;   /* by which its file was found */
        bool has_written;
        bool is_call;    /* it belongs to one call, which reports its loss */
        bool appends;    /* O_APPEND: the writes do not depend on each other */
        bool locked;     /* its last write was made under a lock on its file */
        bool rewrites;   /* it began with an empty file */
        GBytes *refused; /* the start of the write that has to come next, or NULL */
        uint64_t refused_offset;
        struct incomplete_entry *entry; /* while it writes the file from its start without a loss */
};

static void set_refused(struct write_sequence *s, GBytes *refused) {
        if (!refused != !s->refused)
                incomplete_count_refusal(s->entry, refused ? 1 : -1);
        g_bytes_unref(s->refused);
        s->refused = refused;
}

void sequence_starts_file(struct node *n, struct write_sequence *s) {
        if (!s || s->entry || s->appends || sequence_has_failed(s) || atomic_load(&n->gone))
                return;
        s->entry = incomplete_writer_begin(n->fs->incomplete, n->ino);
        if (s->refused)
                incomplete_count_refusal(s->entry, 1);
}

static void end_file(struct write_sequence *s, bool lost) {
        incomplete_writer_end(steal_pointer(&s->entry), lost, s->refused != NULL);
        set_refused(s, NULL);
}

struct write_sequence *sequence_new(struct node *n, int open_flags) {
        struct write_sequence *s = NEW(struct write_sequence);

        atomic_init(&s->refs, 1);
        s->appends = open_flags & O_APPEND;
        s->rewrites = open_flags & O_TRUNC;
        if (open_flags & (O_CREAT | O_TRUNC)) /* the kernel passes O_CREAT only for a new file */
                sequence_starts_file(n, s);
        return s;
}

void sequence_set_use(struct write_sequence *s, struct path_use *use) {
        s->use = use;
}

struct write_sequence *sequence_for_call(struct node *n, uint32_t uid) {
        struct write_sequence *s = sequence_new(n, 0);

        s->is_call = true;
        s->use = path_use_of_call(n->fs, n->ino, 0, uid);
        return s;
}

struct write_sequence *sequence_ref(struct write_sequence *s) {
        if (s)
                (void)atomic_fetch_add(&s->refs, 1);
        return s;
}

void sequence_unref(struct write_sequence *s) {
        if (!s || atomic_fetch_sub(&s->refs, 1) != 1)
                return;
        end_file(s, false);
        path_use_free(s->use);
        free(s);
}

bool sequence_has_failed(const struct write_sequence *s) {
        return s && atomic_load(&s->failed);
}

errint_t sequence_error(const struct node *n) {
        return atomic_load(&n->gone) ? -ESTALE : -EIO;
}

void sequence_gathered(struct write_sequence *s, bool locked) {
        if (!s)
                return;
        s->locked = locked;
        s->has_written = true;
}

bool sequence_take_loss(struct write_sequence *s) {
        return s && s->appends && atomic_exchange(&s->unreported, false);
}

errint_t sequence_take_error(const struct node *n, struct write_sequence *s) {
        const errint_t cause = s ? atomic_exchange(&s->cause, 0) : 0;
        const bool lost = sequence_take_loss(s) || sequence_has_failed(s);

        if (cause < 0)
                return cause;
        return lost ? sequence_error(n) : 0;
}

bool sequence_has_written(const struct write_sequence *s) {
        return s && s->has_written;
}

bool sequence_may_be_later(const struct write_sequence *s) {
        return s && path_use_may_be_later(s->use);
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
        *list = g_slist_prepend(*list, sequence_ref(s));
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

bool sequences_start_file(const GSList *list) {
        while (list && !((const struct write_sequence *)list->data)->entry)
                list = list->next;
        return list != NULL;
}

bool sequences_bind(const GSList *list, struct fence *fence) {
        bool in_doubt = false;

        for (; list; list = list->next)
                in_doubt |= path_use_bind(((struct write_sequence *)list->data)->use, fence);
        return in_doubt;
}

/* A cause such as EROFS says that nothing has happened. That is no longer true of all the writes
 * that the next fsync or close answers for, if later ones have had another outcome. */
static void outcome_differs(struct write_sequence *s) {
        errint_t cause = atomic_load(&s->cause);

        if (cause < 0 && !sequence_has_failed(s))
                (void)atomic_compare_exchange_strong(&s->cause, &cause, -EIO);
}

void sequences_acknowledged(const GSList *list, uint64_t number) {
        for (; list; list = list->next) {
                struct write_sequence *s = list->data;
                outcome_differs(s);
                path_use_succeeded(s->use);
                if (number != 0)
                        atomic_store(&s->acknowledged, number);
        }
}

/* --- failing */

struct sequence_loss {
        uint64_t ino;
        bool fails;       /* its sequence */
        const char *path; /* NULL: the tree has it */
};

static bool can_go_on(const struct node *n, const struct write_sequence *s, bool truncation) {
        return s->appends && !s->locked && !(truncation && s->rewrites) && !atomic_load(&n->gone);
}

/* Returns true if that is news. `cause` may be 0. The node's lock is held. */
static bool record_loss(struct write_sequence *s, bool fails, errint_t cause) {
        if (!sequence_has_failed(s) && atomic_load(&s->cause) == 0)
                atomic_store(&s->cause, cause);
        else if (atomic_load(&s->cause) != cause)
                outcome_differs(s);
        if (!fails)
                return !sequence_has_failed(s) && !atomic_exchange(&s->unreported, true);
        end_file(s, true);
        return !atomic_exchange(&s->failed, true);
}

static void log_loss(const struct tree *t, struct sequence_loss loss, const char *why) {
        char buffer[FS_LOG_NAME];
        const char *name = loss.path ? log_quote(loss.path, strlen(loss.path), buffer, FS_LOG_NAME)
                                     : fs_log_name(t, loss.ino, buffer);

        if (loss.fails)
                log_warning("a write to %s was lost: %s; further writes through this open file are "
                            "refused",
                            name, why);
        else
                log_warning("what was last appended to %s may be lost: %s", name, why);
}

static void lose(struct node *n, struct write_sequence *s, bool always, bool truncation,
                 errint_t cause, const char *why) {
        const bool gone = atomic_load(&n->gone); /* its number may be reused */

        if (!s)
                return;
        (void)pthread_mutex_lock(&n->lock);
        struct sequence_loss loss = {n->ino, always || !can_go_on(n, s, truncation), NULL};
        bool is_news = record_loss(s, loss.fails, cause);
        (void)pthread_mutex_unlock(&n->lock);
        if (!is_news || s->is_call)
                return;
        const struct tree *t = shared_state_read(n->fs->config.state)->tree;
        loss.path = atomic_load(&n->revoked);
        log_loss(gone ? NULL : t, loss, why);
        shared_state_done_read(n->fs->config.state);
}

void sequence_fail(struct node *n, struct write_sequence *s, const char *why) {
        lose(n, s, true, false, 0, why);
}

void sequence_lose(struct node *n, struct write_sequence *s, bool truncation, errint_t cause,
                   const char *why) {
        lose(n, s, false, truncation, cause, why);
}

static void revoke_writes(struct node *n, const char *path) {
        bool lost = false;

        (void)pthread_mutex_lock(&n->lock);
        atomic_store(&n->revoked, xstrdup(path));
        for (const GSList *l = n->g.sequences; l; l = l->next)
                lost |= record_loss(l->data, true, -ESTALE);
        for (const struct flight *f = n->queue; f; f = f->next) {
                if (!pending_content_of(f))
                        continue;
                fence_limit(f->fence, 0);
                for (const GSList *l = flight_sequences(f); l; l = l->next)
                        lost |= record_loss(l->data, true, -ESTALE);
        }
        (void)pthread_mutex_unlock(&n->lock);
        if (lost)
                log_loss(NULL, (struct sequence_loss){n->ino, true, path}, SEQUENCE_REVOKED);
}

void sequences_changed(struct fs *fs, const struct change_set *changes) {
        for (size_t i = 0; i < changes->n_steps; i++) {
                const struct change_step *step = &changes->steps[i];
                CLEANUP(node_unrefp)
                struct node *n = step->revokes ? node_find(fs, step->old.ino) : NULL;
                if (n && !atomic_load(&n->revoked))
                        revoke_writes(n, step->path);
        }
}

struct takeover {
        uint64_t highest; /* request of this node that the new history has */
        GArray *losses;
};

/* The node's lock is held. */
static void judge(struct takeover *t, struct write_sequence *s, const struct node *n) {
        struct sequence_loss loss = {n->ino, !can_go_on(n, s, true), NULL};

        if (atomic_load(&s->acknowledged) <= t->highest)
                return;
        atomic_store(&s->acknowledged, 0);
        if (record_loss(s, loss.fails, 0))
                (void)g_array_append_vals(t->losses, &loss, 1);
}

/* What follows the lost writes may be on its way, and its handle may be gone. */
static void judge_unanswered(struct takeover *t, struct node *n) {
        (void)pthread_mutex_lock(&n->lock);
        for (const GSList *l = n->g.sequences; l; l = l->next)
                judge(t, l->data, n);
        for (const struct flight *f = n->queue; f; f = f->next) {
                for (const GSList *l = flight_sequences(f); l; l = l->next)
                        judge(t, l->data, n);
                if (sequences_have_failed(flight_sequences(f)))
                        fence_close(f->fence);
        }
        (void)pthread_mutex_unlock(&n->lock);
}

/* In two steps, because a node's lock comes before that of the handles. */
static void judge_open(struct takeover *t, struct fs *fs) {
        GSList *sequences = NULL;
        g_autoptr(GSList) nodes = NULL;

        (void)pthread_mutex_lock(&fs->handles_lock);
        for (const struct handle *h = fs->handles; h; h = h->next) {
                if (!h->sequence || atomic_load(&h->sequence->acknowledged) <= t->highest)
                        continue;
                sequences_add(&sequences, h->sequence);
                nodes = g_slist_prepend(nodes, node_ref(h->node));
        }
        (void)pthread_mutex_unlock(&fs->handles_lock);
        for (const GSList *s = sequences, *l = nodes; s && l; s = s->next, l = l->next) {
                CLEANUP(node_unrefp) struct node *n = l->data;
                (void)pthread_mutex_lock(&n->lock);
                judge(t, s->data, n);
                (void)pthread_mutex_unlock(&n->lock);
        }
        sequences_free(sequences);
}

void sequences_replaced(struct fs *fs, const struct state *now, const struct tree *old) {
        g_autoptr(GArray) losses = g_array_new(FALSE, FALSE, sizeof(struct sequence_loss));
        g_autoptr(GPtrArray) nodes = node_all(fs);
        struct takeover t = {fs_last_request(fs, now), losses};

        for (guint i = 0; i < nodes->len; i++)
                judge_unanswered(&t, g_ptr_array_index(nodes, i));
        judge_open(&t, fs);
        for (guint i = 0; i < losses->len; i++)
                log_loss(old, g_array_index(losses, struct sequence_loss, i),
                         "it was made in a history that the cluster discarded");
}

/* --- writes that are refused at once */

void sequence_emptied(struct node *n, struct write_sequence *s, bool resumed) {
        if (!s)
                return;
        s->rewrites = true;
        if (!resumed)
                set_refused(s, NULL);
        sequence_starts_file(n, s);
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
        bool goes_on = in_sequence || !h->sequence->rewrites; /* a new database may roll back */
        if (!in_sequence)
                end_file(h->sequence, true);
        (void)pthread_mutex_unlock(&h->node->lock);
        if (goes_on)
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
                set_refused(s, NULL);
        } else if ((error == -EROFS || error == -EIO) && s->entry && !s->refused) {
                set_refused(s, g_bytes_new(p, MIN_OF(len, (size_t)REFUSED_KEPT)));
                s->refused_offset = offset;
        }
        (void)pthread_mutex_unlock(&h->node->lock);
}

/* --- restarts */

enum { SAVED_FAILED = 1, SAVED_REWRITES = 2, SAVED_UNREPORTED = 4, SAVED_FOUND_EMPTY = 8 };

void sequences_save(struct fs *fs, struct enc *e) {
        for (const struct handle *h = fs->handles; h; h = h->next) {
                const struct write_sequence *s = h->sequence;
                size_t len = 0;
                if (!s)
                        continue;
                const void *refused = s->refused ? g_bytes_get_data(s->refused, &len) : NULL;
                bool failed = sequence_has_failed(s) || atomic_load(&h->node->revoked);
                bool found_empty = s->entry && !s->rewrites && !(h->flags & O_CREAT);
                enc_varint(e, handle_fh(h));
                enc_u8(e,
                       (uint8_t)((failed ? SAVED_FAILED : 0) | (s->rewrites ? SAVED_REWRITES : 0) |
                                 (atomic_load(&s->unreported) ? SAVED_UNREPORTED : 0) |
                                 (found_empty ? SAVED_FOUND_EMPTY : 0)));
                enc_varint(e, atomic_load(&s->acknowledged));
                enc_varint(e, s->refused_offset);
                enc_bytes(e, refused, len);
        }
        enc_varint(e, 0);
}

static void load_sequence(struct node *n, struct write_sequence *s, struct dec *d) {
        unsigned saved = dec_u8(d);
        size_t len = 0;

        atomic_store(&s->failed, (saved & SAVED_FAILED) != 0);
        s->rewrites = saved & SAVED_REWRITES;
        atomic_store(&s->unreported, (saved & SAVED_UNREPORTED) != 0);
        if (saved & SAVED_FAILED)
                end_file(s, false); /* the file's record says whether it is still incomplete */
        else if (saved & (SAVED_REWRITES | SAVED_FOUND_EMPTY))
                sequence_starts_file(n, s);
        atomic_store(&s->acknowledged, dec_varint(d));
        s->has_written =
                atomic_load(&s->acknowledged) != 0 || (saved & (SAVED_FAILED | SAVED_UNREPORTED));
        s->refused_offset = dec_varint(d);
        const uint8_t *refused = dec_bytes(d, REFUSED_KEPT, &len);
        if (!d->err && len > 0)
                set_refused(s, g_bytes_new(refused, len));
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
                load_sequence(h->node, h->sequence, d);
                const bool lost = h->sequence->failed || h->sequence->unreported;
                if (lost && h->error_seen + 1 == h->node->error_seq) /* only the last is saved */
                        atomic_store(&h->sequence->cause, h->node->error);
        }
}
