/* hash_bench.c: the time to capture a tree for a transfer by difference, with XXH3 and with
 * SHA-256. Donor and newcomer each do that once. */
#include "base/env.h"
#include "catchup/transfer.h"

#include <stdio.h>
#include <sys/stat.h>

#define RUNS 5

static uint64_t apply(struct state *s, const struct op *op) {
        CLEANUP(change_set_done) struct change_set changes;
        struct op_result result;

        change_set_init(&changes);
        errint_t r = tree_apply(s->tree, op, ++s->pos.seq, &changes, &result);
        POST(r == 0 && result.error == 0);
        return result.ino;
}

static void fill(struct state *s, unsigned files, size_t size) {
        cleanup_free uint8_t *data = memset(xmalloc(size), 'x', size);
        struct extent extent = {.length = size};

        for (unsigned i = 0; i < files; i++) {
                char name[16];
                size_t len = (size_t)snprintf(name, sizeof(name), "%u", i);
                struct op op = {
                        .kind = OP_CREATE,
                        .create = {.parent = INO_ROOT, .name = {name, len}, .mode = S_IFREG}};
                uint64_t ino = apply(s, &op);
                op = (struct op){
                        .kind = OP_WRITE,
                        .write = {.ino = ino, .size = size, .extents = &extent, .n_extents = 1},
                        .payload = {.raw_len = size, .data = data, .len = size}};
                (void)apply(s, &op);
        }
}

static double best_ms(const struct state *s, enum fingerprint_kind kind) {
        uint64_t best = UINT64_MAX;

        for (int run = 0; run < RUNS; run++) {
                CLEANUP(capture_freep) struct capture *c = NULL;
                uint64_t began = env_monotonic_ns(env_system());
                errint_t r = capture_take(s, kind, 0, &c);
                uint64_t took = env_monotonic_ns(env_system()) - began;
                POST(r == 0);
                best = MIN_OF(best, took);
        }
        return (double)best / 1e6;
}

static void row(unsigned files, size_t size) {
        CLEANUP(state_done) struct state s;

        state_init(&s);
        fill(&s, files, size);
        double weak = best_ms(&s, FINGERPRINT_XXH3), strong = best_ms(&s, FINGERPRINT_SHA256);
        (void)printf("%u files of %zu bytes: XXH3 %.2f ms, SHA-256 %.2f ms\n", files, size, weak,
                     strong);
}

int main(void) {
        row(100000, KIB);
        row(100, MIB);
        return 0;
}
