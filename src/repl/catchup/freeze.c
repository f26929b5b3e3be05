/* freeze.c: a capture of a state that goes on changing while it is taken; see transfer.h. */
#include "image/treecopy.h"

#define HASHED_PER_BYTE 8u /* hashing is about so many times as fast as making records */

enum stage { STAGE_WALK, STAGE_NEXT, STAGE_HASH_CONTENT, STAGE_HASH_RECORD, STAGE_DONE };
struct freeze {
        enum stage stage;
        struct treecopy *treecopy;
        struct capture *c;
        struct capture_inode inode; /* that is being hashed */
        struct fingerprint_job job;
        struct enc e;
        errint_t err;
};

struct freeze *freeze_begin(const struct state *s, enum fingerprint_kind kind) {
        struct freeze *f = NEW(struct freeze);
        f->treecopy = treecopy_new(s->tree, kind);
        f->c = NEW(struct capture);
        f->c->kind = kind;
        enc_init(&f->e, TRANSFER_OBJECT_MAX);
        return f;
}

void freeze_free(struct freeze *f) {
        if (!f)
                return;
        treecopy_free(f->treecopy);
        capture_free(f->c);
        free(f->inode.record);
        blob_unref(f->inode.content);
        enc_done(&f->e);
        free(f);
}

/* --- copying */
static void take_bytes(struct enc *e, uint8_t **ret, size_t *ret_len) {
        *ret = memcpy(xmalloc(e->len), e->data, e->len);
        *ret_len = e->len;
        enc_reset(e);
}

static errint_t take_rest(struct freeze *f, const struct state *s) {
        struct capture *c = f->c;
        struct tree_usage usage;
        tree_usage(s->tree, &usage);
        c->pos = s->pos;
        c->history = s->history;
        c->digest = state_digest(s);
        c->next_ino = usage.next_ino;
        c->settings = *tree_settings(s->tree);
        c->setting_changes = xcalloc(settings_count(), sizeof(*c->setting_changes));
        for (size_t i = 0; i < settings_count(); i++) {
                const struct setting_change *who = tree_setting_change(s->tree, settings_info(i));
                if (who)
                        c->setting_changes[i] = *who;
        }
        errint_t r = state_rest_encode(s, &f->e);
        if (r < 0)
                return r;
        take_bytes(&f->e, &c->sessions, &c->sessions_len);
        r = clusterlog_encode(tree_log(s->tree), &f->e);
        if (r < 0)
                return r;
        take_bytes(&f->e, &c->clusterlog, &c->clusterlog_len);
        lineage_encode(&s->lineage, s->history, &f->e);
        if (f->e.err < 0)
                return f->e.err;
        take_bytes(&f->e, &c->lineage, &c->lineage_len);
        return 0;
}

bool freeze_copy(struct freeze *f, const struct state *s, uint64_t adopted, uint64_t bytes) {
        if (f->stage != STAGE_WALK)
                return false;
        if (treecopy_walk(f->treecopy, s->tree, &bytes))
                return true;
        f->err = take_rest(f, s);
        f->c->adopted = adopted;
        f->stage = STAGE_NEXT;
        return false;
}

void freeze_note(struct freeze *f, const struct tree *t, const struct change_set *changes) {
        if (f->stage == STAGE_WALK)
                treecopy_record(f->treecopy, t, changes);
}

bool freeze_is_current(const struct freeze *f, const struct state *s) {
        return f->stage == STAGE_WALK || f->c->pos.seq == s->pos.seq;
}

/* --- hashing */
static void next_inode(struct freeze *f, uint64_t *budget) {
        if (treecopy_next(f->treecopy, budget, &f->inode)) {
                budget_spend(budget, MIN_OF(f->inode.len, (size_t)KIB));
                f->stage = record_has_content(f->inode.record, f->inode.len) ? STAGE_HASH_CONTENT : STAGE_HASH_RECORD;
        } else if (*budget > 0) {
                f->stage = STAGE_DONE;
        }
}

static void hash_more(struct freeze *f, uint64_t *budget) {
        struct capture_inode *x = &f->inode;
        enum fingerprint_kind kind = f->c->kind;
        struct fingerprint hash;
        uint64_t before = f->job.hashed;
        bool done = f->stage == STAGE_HASH_CONTENT ? fingerprint_content_step(kind, &f->job, x->content, &hash)
                                                   : fingerprint_bytes_step(kind, &f->job, x->record, x->len, &hash);
        budget_spend(budget, (f->job.hashed - before) / HASHED_PER_BYTE);
        if (!done)
                return;
        f->job = (struct fingerprint_job){0};
        if (f->stage == STAGE_HASH_CONTENT) {
                memcpy(x->record + x->len - (size_t)kind, hash.bytes, (size_t)kind); /* the record ends with it */
                f->stage = STAGE_HASH_RECORD;
                return;
        }
        x->hash = hash;
        capture_append(f->c, x);
        *x = (struct capture_inode){0};
        f->stage = STAGE_NEXT;
}

bool freeze_hash(struct freeze *f, uint64_t bytes) {
        PRE(f->stage != STAGE_WALK);
        while (bytes > 0 && f->stage != STAGE_DONE)
                f->stage == STAGE_NEXT ? next_inode(f, &bytes) : hash_more(f, &bytes);
        return f->stage != STAGE_DONE;
}

errint_t freeze_end(struct freeze *f, struct capture **ret) {
        (void)freeze_hash(f, UINT64_MAX); /* leaves nothing */
        errint_t r = f->err < 0 ? f->err : treecopy_error(f->treecopy);
        if (r < 0)
                return r;
        capture_index(f->c);
        *ret = steal_pointer(&f->c);
        return 0;
}

errint_t capture_take(const struct state *s, enum fingerprint_kind kind, uint64_t adopted, struct capture **ret) {
        CLEANUP(freeze_freep) struct freeze *f = freeze_begin(s, kind);
        (void)freeze_copy(f, s, adopted, UINT64_MAX); /* leaves nothing */
        return freeze_end(f, ret);
}
