/* verify.c: see repo/verify.h. */
#include "repo/verify.h"
#include "base/array.h"

#define SAMPLE_MIN    4u   /* chunks in a run; with fewer, the order does not matter */
#define SAMPLE_MAX    128u /* 12 MiB or so: enough for read-ahead to show */
#define SAMPLE_SHARE  32u
#define SAMPLE_ROUNDS 4u

struct repo_verification {
        struct chunks *chunks;
        const struct chunk_set *set;
        const struct verify_options *options;
        /* One word per chunk: its inode number above, and its number in the set in the low bits. */
        uint64_t *by_inode;
        unsigned bits;
        uint64_t largest_inode;
        uint8_t *done; /* one bit per chunk */
        size_t n, n_done;
};

/* --- sorting --- */

static errint_t note_inode(void *ctx, const struct repo_id *id, uint64_t ino) {
        struct repo_verification *v = ctx;
        size_t i = chunk_set_find(v->set, id);
        if (i != SIZE_MAX) {
                v->by_inode[i] = ino;
                v->largest_inode = MAX_OF(v->largest_inode, ino);
        }
        return 0;
}

static unsigned bits_of(uint64_t value) {
        return 64 - (unsigned)__builtin_clzll(value | 1);
}

/* The numbers come from the directories, so no inode is read before its turn. */
static errint_t sort_by_inode(struct repo_verification *v) {
        errint_t r = chunks_each(v->chunks, note_inode, v);
        v->bits = bits_of(v->n);
        unsigned needed = bits_of(v->largest_inode) + v->bits;
        unsigned dropped = needed > 64 ? needed - 64 : 0;
        for (size_t i = 0; i < v->n; i++)
                v->by_inode[i] = (v->by_inode[i] >> dropped << v->bits) | i;
        qsort(v->by_inode, v->n, sizeof(*v->by_inode), compare_u64);
        return r;
}

/* --- reading --- */

/* Up to `count` chunks that have not been read, from a place in one of the orders. */
static errint_t read_run(struct repo_verification *v, enum verify_order order, size_t from,
                         size_t count) {
        struct repo *repo = chunks_repo(v->chunks);
        for (size_t k = from; k < v->n && count > 0; k++) {
                size_t i =
                        order == VERIFY_INDEX ? k : v->by_inode[k] & ((UINT64_C(1) << v->bits) - 1);
                struct chunk chunk;
                if (v->done[i / 8] & (1u << (i % 8)))
                        continue;
                if (repo_check_interrupt(repo) < 0)
                        return -EINTR;
                if (v->options->reading)
                        v->options->reading(v->options->ctx, chunk_set_at(v->set, i));
                (void)chunks_get(v->chunks, chunk_set_at(v->set, i), &chunk); /* keeps the fault */
                v->done[i / 8] |= (uint8_t)(1u << (i % 8));
                repo_progress(repo, ++v->n_done);
                count--;
        }
        return 0;
}

/* Times runs in both orders, spread over the repository. They take turns at being first. */
static errint_t choose(struct repo_verification *v, size_t run, enum verify_order *ret) {
        double ns[2] = {0};
        double bytes[2] = {1, 1};
        for (size_t i = 0; i < (size_t)2 * SAMPLE_ROUNDS; i++) {
                enum verify_order order = (i + i / 2) % 2 == 0 ? VERIFY_INDEX : VERIFY_INODE;
                uint64_t read_before = chunks_counts(v->chunks)->read_bytes;
                uint64_t start = v->options->now_ns(v->options->ctx);
                errint_t r = read_run(v, order, i * v->n / ((size_t)2 * SAMPLE_ROUNDS), run);
                if (r < 0)
                        return r;
                ns[order] += (double)(v->options->now_ns(v->options->ctx) - start);
                bytes[order] += (double)(chunks_counts(v->chunks)->read_bytes - read_before);
        }
        bool faster =
                ns[VERIFY_INODE] / bytes[VERIFY_INODE] < ns[VERIFY_INDEX] / bytes[VERIFY_INDEX];
        *ret = faster ? VERIFY_INODE : VERIFY_INDEX;
        return 0;
}

errint_t verify_chunks(struct chunks *c, const struct chunk_set *set,
                       const struct verify_options *options, struct verify_result *ret) {
        size_t n = chunk_set_size(set);
        size_t run = MIN_OF(n / SAMPLE_SHARE, (size_t)SAMPLE_MAX);
        struct verify_result result = {.order = options->order};
        if (n == 0 || (result.order == VERIFY_AUTO && run < SAMPLE_MIN))
                result.order = VERIFY_INDEX;

        bool sorts = result.order != VERIFY_INDEX;
        cleanup_free uint8_t *done = xcalloc(n / 8 + 1, 1);
        cleanup_free uint64_t *by_inode = sorts ? xcalloc(n, sizeof(uint64_t)) : NULL;
        struct repo_verification v = {.chunks = c,
                                      .set = set,
                                      .options = options,
                                      .by_inode = by_inode,
                                      .done = done,
                                      .n = n};
        errint_t r = sorts ? sort_by_inode(&v) : 0;
        result.sort_bytes = sorts ? 2 * n * sizeof(uint64_t) : 0;
        if (r == 0 && result.order == VERIFY_AUTO)
                r = choose(&v, run, &result.order);
        result.sampled = v.n_done;
        if (r == 0)
                r = read_run(&v, result.order, 0, n);
        if (r == 0)
                *ret = result;
        return r;
}
