/* test_image.c: a state with something of everything as one stream, and what it has besides its tree. The bytes are pinned by image/small
 * and rest/small in tests/fuzz/corpus, which are also what the fuzz targets begin from; COTERIE_WRITE_GOLDEN=1 writes those that are
 * missing. */
#include "image_take.h"
#include "repl/image.h"
#include "suites.h"
#include "unit.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define PIECES 7u /* bytes at a time: the first byte of the seed, which says so to the fuzz target */

struct world {
        struct state state;
        struct change_set changes;
        uint64_t number;
};

static struct op_result apply(struct world *w, struct op *op) {
        CLEANUP(enc_done) struct enc e;
        struct op_result r;
        op->origin =
                (struct op_origin){.node = 1 + (uint32_t)(w->number % 2), .incarnation = 1000, .number = ++w->number, .lowest_waiting = 1};
        op->caller = (struct op_caller){.uid = 1000, .gid = 100, .pid = 4321, .program = "bash"};
        op->time = (struct timestamp){1790000000 + (int64_t)w->number, 5};
        enc_init(&e, OP_HEAD_MAX);
        ck_assert_int_eq(op_encode_head(op, &e), 0);
        ck_assert_int_eq(state_apply(&w->state, 3, op, e.data, e.len, &w->changes, &r), 0);
        ck_assert_int_eq(r.error, 0);
        return r;
}

static struct op_name name_of(const char *text) {
        return (struct op_name){text, strlen(text)};
}

static uint64_t make(struct world *w, const char *name, uint32_t mode) {
        struct op op = {.kind = OP_CREATE};
        op.create.parent = INO_ROOT;
        op.create.name = name_of(name);
        op.create.mode = mode;
        if (S_ISLNK(mode)) {
                op.create.target.text = "file";
                op.create.target.len = 4;
        }
        return apply(w, &op).ino;
}

static void fill(struct world *w, uint64_t ino) {
        static const struct extent extents[] = {{0, 5, EXTENT_DATA}, {20, 3, EXTENT_DATA}};
        struct op op = {.kind = OP_WRITE};
        op.write.ino = ino;
        op.write.keep = op.write.size = BLOB_KEEP_ALL;
        op.write.extents = extents;
        op.write.n_extents = ARRAY_LEN(extents);
        op.payload = (struct op_payload){.raw_len = 8, .data = (const uint8_t *)"helloend", .len = 8};
        (void)apply(w, &op);
        op = (struct op){.kind = OP_SETXATTR};
        op.setxattr.ino = ino;
        op.setxattr.name = name_of("user.x");
        op.setxattr.value = (const uint8_t *)"y";
        op.setxattr.len = 1;
        (void)apply(w, &op);
        op = (struct op){.kind = OP_LINK};
        op.link.ino = ino;
        op.link.parent = INO_ROOT;
        op.link.name = name_of("second");
        (void)apply(w, &op);
}

static void say(struct world *w) {
        struct op op = {.kind = OP_SETTING};
        op.setting.name = name_of("file_size_max");
        op.setting.text = "32M";
        op.setting.len = 3;
        (void)apply(w, &op);
        op = (struct op){.kind = OP_LOG};
        op.log.severity = 4;
        op.log.tag = "backup";
        op.log.tag_len = 6;
        op.log.text = "it takes long";
        op.log.text_len = 13;
        (void)apply(w, &op);
}

static void lock(struct world *w, uint64_t ino, uint64_t owner, uint32_t flags) {
        struct op op = {.kind = OP_LOCK};
        op.lock.ino = ino;
        op.lock.owner = owner;
        op.lock.flags = flags;
        op.lock.start = flags & LOCK_WHOLE ? 0 : 100;
        op.lock.end = flags & LOCK_WHOLE ? UINT64_MAX : 199;
        (void)apply(w, &op);
}

static void lease(struct world *w, uint64_t owner) {
        struct op op = {.kind = OP_LEASE_TAKE};
        op.lease_take.name = name_of("backup");
        op.lease_take.owner = owner;
        op.lease_take.ttl_ms = 30000;
        op.lease_take.flags = LOCK_WAIT;
        (void)apply(w, &op);
}

static void world_fill(struct world *w) {
        state_init(&w->state);
        change_set_init(&w->changes);
        w->number = 0;
        uint64_t file = make(w, "file", S_IFREG | 0640);
        (void)make(w, "dir", S_IFDIR | 02755);
        (void)make(w, "symlink", S_IFLNK | 0777);
        (void)make(w, "fifo", S_IFIFO | 0600);
        fill(w, file);
        say(w);
        lock(w, file, 7, LOCK_EXCLUSIVE);
        lock(w, file, 8, LOCK_WAIT);
        lock(w, file, 9, LOCK_WHOLE);
        lease(w, 10);
        lease(w, 11);
}

static void world_done(struct world *w) {
        change_set_done(&w->changes);
        state_done(&w->state);
}

/* A seed of the fuzz targets, written where it is missing: its bytes. */
static size_t corpus_bytes(const char *name, const struct enc *e, uint8_t *buf, size_t size) {
        char path[300];
        (void)snprintf(path, sizeof(path), "%s/%s", unit_data("../fuzz/corpus"), name);
        FILE *f = getenv("COTERIE_WRITE_GOLDEN") ? fopen(path, "wbx") : NULL;
        if (f) {
                ck_assert_uint_eq(fwrite(e->data, 1, e->len, f), e->len);
                ck_assert_int_eq(fclose(f), 0);
        }
        f = fopen(path, "rb");
        ck_assert_msg(f != NULL, "%s is missing; COTERIE_WRITE_GOLDEN=1 writes it", path);
        size_t n = fread(buf, 1, size, f);
        (void)fclose(f); /* read only */
        return n;
}

START_TEST(bytes_and_back) {
        struct world w;
        struct state back;
        uint8_t bytes[8192];
        char fault[256];
        uint64_t adopted = 0;
        CLEANUP(image_freep) struct image *i = NULL;
        CLEANUP(enc_done) struct enc e;
        CLEANUP(image_builder_freep) struct image_builder *b = image_builder_new();
        world_fill(&w);
        enc_init(&e, sizeof(bytes));
        enc_u8(&e, PIECES);
        ck_assert_int_eq(image_take(&w.state, 3, &i), 0);
        ck_assert_int_eq(image_read(i, &e, SIZE_MAX), 0);
        size_t n = corpus_bytes("image/small", &e, bytes, sizeof(bytes));
        ck_assert_uint_eq(n, e.len);
        ck_assert_mem_eq(bytes, e.data, e.len);
        for (size_t at = 1; at < n; at += PIECES)
                ck_assert_int_eq(image_builder_add(b, bytes + at, MIN_OF((size_t)PIECES, n - at)), 0);
        ck_assert_msg(image_builder_end(b, &back, &adopted, fault, sizeof(fault)) == 0, "%s", fault);
        ck_assert_uint_eq(adopted, 3);
        ck_assert(hash128_equal(state_digest(&back), state_digest(&w.state)));
        struct locks_usage u;
        locks_usage(back.locks, &u);
        ck_assert_uint_eq(u.ranges, 1);
        ck_assert_uint_eq(u.flocks, 1);
        ck_assert_uint_eq(u.leases, 1);
        ck_assert_uint_eq(u.waits, 2);
        state_done(&back);
        world_done(&w);
}
END_TEST

START_TEST(rest_and_back) {
        struct world w;
        uint8_t bytes[8192];
        CLEANUP(enc_done) struct enc e;
        CLEANUP(sessions_freep) struct sessions *sessions = NULL;
        CLEANUP(locks_freep) struct locks *locks = NULL;
        world_fill(&w);
        enc_init(&e, sizeof(bytes));
        ck_assert_int_eq(state_rest_encode(&w.state, &e), 0);
        size_t n = corpus_bytes("rest/small", &e, bytes, sizeof(bytes));
        ck_assert_uint_eq(n, e.len);
        ck_assert_mem_eq(bytes, e.data, e.len);
        ck_assert_int_eq(state_rest_decode(bytes, n, &sessions, &locks), 0);
        ck_assert(hash128_equal(sessions_digest(sessions), sessions_digest(w.state.sessions)));
        ck_assert(hash128_equal(locks_digest(locks), locks_digest(w.state.locks)));
        world_done(&w);
}
END_TEST

Suite *suite_image(void) {
        Suite *s = suite_create("image");
        TCase *t = tcase_create("image");
        tcase_add_test(t, bytes_and_back);
        tcase_add_test(t, rest_and_back);
        suite_add_tcase(s, t);
        return s;
}
