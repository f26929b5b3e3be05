/* slicer.c: see slicer.h. */
#include "slicer.h"

#define SLICES_MAX 32u
#define SAVING_MIN (8 * KIB) /* less is not worth a second file */
#define PACK_BYTES (64 * KIB)

/* Of a chunk of the previous backup. */
struct usage {
        struct repo_id id;
        uint64_t used, len;
};

struct slicer {
        struct chunks *chunks;
        struct previous *previous;
        enum index_section section;
        GArray *list;
        GHashTable *usage;
        struct enc pack;
        GArray *packed; /* guint: the places in the list that wait for the pack's id */
};

struct slicer_plan {
        struct slicer_step {
                struct index_chunk slice; /* of new bytes: `start` is in the offered chunk */
                size_t chunk_len;         /* 0: new bytes */
        } steps[SLICES_MAX];
        size_t n, saved;
};

struct slicer *slicer_new(struct chunks *c, struct previous *previous, enum index_section section,
                          GArray *list) {
        struct slicer *s = NEW(struct slicer);
        *s = (struct slicer){.chunks = c, .previous = previous, .section = section, .list = list};
        s->usage = g_hash_table_new_full(repo_id_hash, repo_id_equal, NULL, free);
        s->packed = g_array_new(FALSE, FALSE, sizeof(guint));
        enc_init(&s->pack, CHUNK_MAX);
        return s;
}

void slicer_free(struct slicer *s) {
        if (!s)
                return;
        g_hash_table_unref(s->usage);
        g_array_unref(s->packed);
        enc_done(&s->pack);
        free(s);
}

static struct index_chunk *entry_at(const struct slicer *s, guint i) {
        return &g_array_index(s->list, struct index_chunk, i);
}

/* --- packs --- */

static errint_t pack_flush(struct slicer *s) {
        struct repo_id id;
        if (s->pack.err < 0)
                return repo_fail_at(chunks_repo(s->chunks), s->pack.err, "assemble", "a chunk");
        if (s->pack.len == 0)
                return 0;
        errint_t r = chunks_put(s->chunks, s->pack.data, s->pack.len, &id);
        if (r < 0)
                return r;
        for (guint i = 0; i < s->packed->len; i++)
                entry_at(s, g_array_index(s->packed, guint, i))->id = id;
        (void)g_array_set_size(s->packed, 0);
        enc_reset(&s->pack);
        return 0;
}

/* p: the bytes of the list's entry i. */
static errint_t pack_add(struct slicer *s, guint i, const uint8_t *p) {
        entry_at(s, i)->start = s->pack.len;
        enc_raw(&s->pack, p, entry_at(s, i)->len);
        (void)g_array_append_vals(s->packed, &i, 1);
        return s->pack.len >= PACK_BYTES || s->pack.err < 0 ? pack_flush(s) : 0;
}

/* --- one chunk --- */

/* False: there are too many slices. */
static bool plan_add(struct slicer_plan *plan, const struct slicer_step *step) {
        struct slicer_step *last = plan->n > 0 ? &plan->steps[plan->n - 1] : NULL;
        plan->saved += step->chunk_len > 0 ? step->slice.len : 0;
        if (last && last->chunk_len == step->chunk_len &&
            repo_id_equal(&last->slice.id, &step->slice.id) &&
            last->slice.start + last->slice.len == step->slice.start)
                last->slice.len += step->slice.len;
        else if (plan->n < SLICES_MAX)
                plan->steps[plan->n++] = *step;
        else
                return false;
        return true;
}

/* The step for the beginning of a run, which is at p + at. An item of inodes stays whole. */
static struct slicer_step first_step(struct slicer *s, const struct slicer_run *run,
                                     const uint8_t *p, size_t at) {
        struct slicer_step step = {.slice = {.is_slice = true, .start = at, .len = run->len}};
        struct previous_bytes old;
        if (s->section == SECTION_INODES) {
                step.slice.first = run->ino;
                step.slice.offset = run->offset;
        }
        if (!previous_find(s->previous, s->section, run->ino, run->offset, &old) ||
            (s->section == SECTION_INODES && old.len != run->len))
                return step;
        step.slice.len = MIN_OF(run->len, old.len);
        if (memcmp(old.data, p + at, step.slice.len) == 0) {
                step.slice.id = old.id;
                step.slice.start = old.start;
                step.chunk_len = old.chunk_len;
        }
        return step;
}

static bool make_plan(struct slicer *s, const uint8_t *p, size_t n, const GArray *runs,
                      struct slicer_plan *plan) {
        size_t at = 0;
        for (guint i = 0; i < runs->len; i++)
                for (struct slicer_run run = g_array_index(runs, struct slicer_run, i);
                     run.len > 0;) {
                        struct slicer_step step = first_step(s, &run, p, at);
                        if (!plan_add(plan, &step))
                                return false;
                        at += step.slice.len;
                        run.offset += step.slice.len;
                        run.len -= step.slice.len;
                }
        POST(at == n);
        return plan->saved >= SAVING_MIN && plan->saved >= n / 2;
}

static void note_usage(struct slicer *s, const struct slicer_step *step) {
        struct usage *u = g_hash_table_lookup(s->usage, &step->slice.id);
        if (!u) {
                u = NEW(struct usage);
                *u = (struct usage){.id = step->slice.id, .len = step->chunk_len};
                (void)g_hash_table_insert(s->usage, &u->id, u);
        }
        u->used += step->slice.len;
}

errint_t slicer_offer(struct slicer *s, const struct repo_id *id, const uint8_t *p, size_t n,
                      const GArray *runs, bool *ret_taken) {
        char path[CHUNK_PATH];
        struct slicer_plan plan = {0};
        /* If the file is there, putting the chunk costs nothing, or repairs it. */
        bool taken = n <= CHUNK_MAX - PACK_BYTES &&
                     repo_check_exists(chunks_repo(s->chunks), chunk_path(id, path)) == -ENOENT &&
                     make_plan(s, p, n, runs, &plan);

        for (size_t i = 0; taken && i < plan.n; i++) {
                const struct slicer_step *step = &plan.steps[i];
                errint_t r = 0;
                (void)g_array_append_vals(s->list, &step->slice, 1);
                if (step->chunk_len > 0)
                        note_usage(s, step);
                else
                        r = pack_add(s, s->list->len - 1, p + step->slice.start);
                if (r < 0)
                        return r;
        }
        *ret_taken = taken;
        return 0;
}

/* --- the end --- */

static errint_t keep_or_copy(struct slicer *s, guint i) {
        const struct index_chunk *c = entry_at(s, i);
        const struct usage *u = c->is_slice ? g_hash_table_lookup(s->usage, &c->id) : NULL;
        struct repo *repo = chunks_repo(s->chunks);
        char path[CHUNK_PATH];
        struct chunk chunk;

        if (!u)
                return 0;
        if (3 * u->used >= 2 * u->len)
                return chunks_reuse(s->chunks, &c->id);
        if (!chunk_cache_get(previous_cache(s->previous), &c->id, &chunk))
                return repo_fail(repo, -ENOENT, "%s is now %s; " REPO_PRUNED_MEANWHILE,
                                 chunk_path(&c->id, path), chunks_fault(s->chunks, &c->id));
        return pack_add(s, i, chunk.data + c->start);
}

errint_t slicer_finish(struct slicer *s) {
        errint_t r = pack_flush(s);
        for (guint i = 0; i < s->list->len && r == 0; i++)
                r = keep_or_copy(s, i);
        return r < 0 ? r : pack_flush(s);
}
