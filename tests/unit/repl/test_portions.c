/* test_portions.c: no step of a freeze does more than a portion of work, whatever the tree is like
 * and however it changes. The linker wraps the calls that this work consists of. */
#include "catchup/transfer.h"
#include "suites.h"

#include <stdio.h>
#include <sys/stat.h>

#define FILES   30000U
#define PORTION (16 * KIB)

struct work {
        uint64_t inodes; /* copied from the tree */
        uint64_t fields; /* of any length that were encoded: one per inode, one per name */
        uint64_t hashed; /* bytes */
};
static struct work counted;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
errint_t __real_tree_xattrs_encode(const struct tree *t, uint64_t ino, struct enc *e);
errint_t __wrap_tree_xattrs_encode(const struct tree *t, uint64_t ino, struct enc *e);
errint_t __wrap_tree_xattrs_encode(const struct tree *t, uint64_t ino, struct enc *e) {
        counted.inodes++;
        return __real_tree_xattrs_encode(t, ino, e);
}

void __real_enc_bytes(struct enc *e, const void *p, size_t n);
void __wrap_enc_bytes(struct enc *e, const void *p, size_t n);
void __wrap_enc_bytes(struct enc *e, const void *p, size_t n) {
        counted.fields++;
        __real_enc_bytes(e, p, n);
}

void __real_sha256_add(struct sha256 *h, const void *p, size_t n);
void __wrap_sha256_add(struct sha256 *h, const void *p, size_t n);
void __wrap_sha256_add(struct sha256 *h, const void *p, size_t n) {
        counted.hashed += n;
        __real_sha256_add(h, p, n);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

struct world {
        struct state state;
        struct change_set changes;
        struct freeze *freeze;
        struct work most, total; /* of the freeze's steps */
};

static void end_step(struct world *w) {
        w->most.inodes = MAX_OF(w->most.inodes, counted.inodes);
        w->most.fields = MAX_OF(w->most.fields, counted.fields);
        w->most.hashed = MAX_OF(w->most.hashed, counted.hashed);
        w->total.inodes += counted.inodes;
        w->total.fields += counted.fields;
        w->total.hashed += counted.hashed;
        counted = (struct work){0};
}

static uint64_t apply(struct world *w, const struct op *op) {
        struct op_result result;
        errint_t error = tree_apply(w->state.tree, op, ++w->state.pos.seq, &w->changes, &result);

        POST(error == 0 && result.error == 0);
        counted = (struct work){0};
        if (w->freeze) {
                freeze_note(w->freeze, w->state.tree, &w->changes);
                end_step(w);
        }
        return result.ino;
}

static uint64_t create(struct world *w, uint64_t parent, unsigned number, uint32_t mode) {
        char name[16];
        size_t len = (size_t)snprintf(name, sizeof(name), "%u", number);

        return apply(w,
                     &(struct op){.kind = OP_CREATE,
                                  .create = {.parent = parent, .name = {name, len}, .mode = mode}});
}

static void unlink_number(struct world *w, unsigned number) {
        char name[16];
        size_t len = (size_t)snprintf(name, sizeof(name), "%u", number);

        apply(w,
              &(struct op){.kind = OP_UNLINK, .unlink = {.parent = INO_ROOT, .name = {name, len}}});
}

static void write_large(struct world *w, uint64_t ino) {
        size_t size = 4 * MIB;
        cleanup_free uint8_t *data = memset(xmalloc(size), 1, size);
        struct extent extent = {.length = size, .kind = EXTENT_DATA};

        apply(w,
              &(struct op){.kind = OP_WRITE,
                           .write = {.ino = ino, .size = size, .extents = &extent, .n_extents = 1},
                           .payload = {.raw_len = size, .data = data, .len = size}});
}

/* One huge directory and a large file. With _i, it gets names faster than a portion copies. */
START_TEST(every_step_is_a_portion) {
        struct world w = {0};
        CLEANUP(capture_freep) struct capture *c = NULL;
        unsigned oldest = 1, next = 0, steps = 0;

        state_init(&w.state);
        change_set_init(&w.changes);
        write_large(&w, create(&w, INO_ROOT, next++, S_IFREG));
        while (next < FILES)
                create(&w, INO_ROOT, next++, S_IFREG);
        w.freeze = freeze_begin(&w.state, FINGERPRINT_SHA256);
        while (freeze_copy(w.freeze, &w.state, 0, PORTION)) {
                end_step(&w);
                ck_assert_uint_lt(++steps, FILES / 100);
                for (int k = 0; k < _i * (steps < 20 ? 1000 : 10); k++) {
                        create(&w, INO_ROOT, next++, S_IFREG);
                        if (k % 2)
                                unlink_number(&w, oldest++);
                }
        }
        end_step(&w);
        while (freeze_hash(w.freeze, PORTION))
                end_step(&w);
        end_step(&w);
        ck_assert_int_eq(freeze_end(w.freeze, &c), 0);
        end_step(&w);

        ck_assert_uint_eq(c->n_inodes, 2 + next - oldest);
        ck_assert_uint_ge(w.total.inodes, FILES);
        ck_assert_uint_ge(w.total.fields, 2 * FILES);
        ck_assert_uint_ge(w.total.hashed, 4 * MIB);
        ck_assert_uint_le(w.most.inodes, PORTION / 64);
        ck_assert_uint_le(w.most.fields, PORTION / 16);
        ck_assert_uint_le(w.most.hashed, (8 * PORTION) + (2 * BLOB_CHUNK));
        freeze_free(w.freeze);
        change_set_done(&w.changes);
        state_done(&w.state);
}
END_TEST

Suite *suite_portions(void) {
        Suite *s = suite_create("portions");
        TCase *t = tcase_create("portions");

        tcase_set_timeout(t, 300);
        tcase_add_loop_test(t, every_step_is_a_portion, 0, 2);
        suite_add_tcase(s, t);
        return s;
}
