/* Seeded properties of the index, the items and the stream. */
#include "unit.h"

#include "items.h"
#include "stream_format.h"

#include <sys/mman.h>
#include <unistd.h>

#define RECORDS 24

START_TEST(an_index_is_read_back_and_no_part_of_it_is) {
        for (uint64_t seed = 1; seed <= 20; seed++) {
                uint64_t rng = seed;
                CLEANUP(index_freep) struct index *x = index_new();
                CLEANUP(index_freep) struct index *y = NULL;
                CLEANUP(enc_done) struct enc e;
                CLEANUP(enc_done) struct enc again;
                x->info = (struct index_info){.host = "node", .pos = {next_random(&rng), seed}};
                x->info.tree = seed % 2 ? next_random(&rng) : 0;
                x->info.adopted = seed % 3;
                x->info.stale = seed % 5 == 0;
                for (uint64_t i = 0; i < seed; i++) {
                        struct index_chunk c = {
                                .id = repo_id_of(&rng, sizeof(rng)), .first = i << 20, .offset = i};
                        c.len = 1 + next_random(&rng) % CHUNK_MAX;
                        c.is_slice = seed % 2 && next_random(&rng) % 3;
                        if (c.is_slice) { /* several of one chunk */
                                c.id = (struct repo_id){{(uint8_t)(next_random(&rng) % 4)}};
                                c.start = next_random(&rng) % (CHUNK_MAX - c.len + 1);
                        }
                        (void)g_array_append_vals(x->sections[next_random(&rng) % SECTION_COUNT],
                                                  &c, 1);
                }
                x->info.tree = x->info.tree ?: seed % 2;
                for (uint64_t n = seed % 5; n > 0; n--) /* low ids have names */
                        (void)owners_learn(x->owners, n % 2, (uint32_t)(next_random(&rng) % 12));
                enc_init(&e, INDEX_MAX);
                enc_init(&again, INDEX_MAX);
                ck_assert_int_eq(index_encode(x, &e), 0);
                for (size_t n = 0; n < e.len; n++)
                        ck_assert_int_eq(index_decode(e.data, n, &y), -EBADMSG);
                ck_assert_int_eq(index_decode(e.data, e.len, &y), 0);
                ck_assert_int_eq(index_encode(y, &again), 0);
                ck_assert_uint_eq(again.len, e.len);
                ck_assert_mem_eq(again.data, e.data, e.len);
                for (size_t i = 0; index_nth(x, i); i++) {
                        ck_assert(repo_id_equal(&index_nth(x, i)->id, &index_nth(y, i)->id));
                        ck_assert_uint_eq(index_nth(x, i)->start, index_nth(y, i)->start);
                }
                e.data[8] = 3;
                ck_assert_int_eq(index_decode(e.data, e.len, &y), -ENOTSUP);
        }
}
END_TEST

START_TEST(a_name_cannot_leave_its_directory) {
        static const struct {
                const char *name;
                size_t len;
                errint_t result;
        } cases[] = {{"...", 3, 0},        {".a", 2, 0},        {"", 0, -EBADMSG},
                     {".", 1, -EBADMSG},   {"..", 2, -EBADMSG}, {"a/b", 3, -EBADMSG},
                     {"..\0", 3, -EBADMSG}};
        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                g_autoptr(GArray) entries = g_array_new(FALSE, FALSE, sizeof(struct image_entry));
                CLEANUP(enc_done) struct enc e;
                enc_init(&e, 64);
                enc_varint(&e, INO_ROOT);
                enc_varint(&e, 3);
                enc_bytes(&e, cases[i].name, cases[i].len);
                enc_varint(&e, 2);
                ck_assert_int_eq(items_decode_names(e.data, e.len, entries), cases[i].result);
        }
}
END_TEST

/* Record i is lens[i] bytes of the value i. Returns a descriptor at the start. */
static int write_stream(const size_t *lens) {
        int fd = memfd_create("stream", MFD_CLOEXEC);
        CLEANUP(stream_writer_freep)
        struct stream_writer *w = stream_writer_new(fd, 4 * STREAM_BLOCK, NULL);
        cleanup_free uint8_t *data = xmalloc(2 * STREAM_BLOCK);
        for (uint8_t i = 0; i < RECORDS; i++) {
                memset(data, i, lens[i]);
                ck_assert_int_eq(
                        stream_write(w,
                                     &(struct stream_record){STREAM_CHUNK, {{i}}, data, lens[i]}),
                        0);
        }
        ck_assert_int_eq(stream_finish(w), 0);
        ck_assert_int_eq(lseek(fd, 0, SEEK_SET), 0);
        return fd;
}

static void note_block(void *ctx, enum stream_kind kind, const struct repo_id *id, uint64_t block) {
        ck_assert_int_eq(kind, STREAM_CHUNK);
        ((uint64_t *)ctx)[id->bytes[0]] = block;
}

/* A bit for each record that was read. */
static uint32_t read_stream(int fd, const size_t *lens, uint64_t *blocks) {
        CLEANUP(stream_reader_freep) struct stream_reader *r = stream_reader_new(fd, NULL);
        struct stream_record record;
        uint32_t seen = 0;
        while (stream_read(r, &record) == 0 && record.kind != STREAM_END) {
                if (record.kind == STREAM_CATALOG) {
                        ck_assert_int_eq(stream_catalog_each(&record, note_block, blocks), 0);
                        continue;
                }
                uint8_t i = record.id.bytes[0];
                ck_assert_uint_eq(record.len, lens[i]);
                ck_assert(record.data[0] == i &&
                          memcmp(record.data, record.data + 1, record.len - 1) == 0);
                seen |= 1u << i;
        }
        return seen;
}

START_TEST(a_lost_block_costs_only_the_records_that_touch_it) {
        for (uint64_t seed = 1; seed <= 20; seed++) {
                uint64_t rng = seed;
                size_t lens[RECORDS];
                uint64_t blocks[RECORDS] = {0};
                for (size_t i = 0; i < RECORDS; i++) /* small, large, or near the end of a block */
                        lens[i] = (size_t[]){1, STREAM_BLOCK + 5000,
                                             BLOCK_PAYLOAD - 100}[next_random(&rng) % 3] +
                                  next_random(&rng) % 100;
                cleanup_fd int fd = write_stream(lens);
                ck_assert_uint_eq(read_stream(fd, lens, blocks), (1u << RECORDS) - 1);

                uint64_t lost = blocks[next_random(&rng) % RECORDS];
                ck_assert_int_eq(pwrite(fd, "x", 1, (off_t)(lost * STREAM_BLOCK)), 1);
                ck_assert_int_eq(lseek(fd, 0, SEEK_SET), 0);
                uint32_t seen = read_stream(fd, lens, blocks);
                for (size_t i = 0; i < RECORDS; i++) {
                        bool before = i + 1 < RECORDS && blocks[i + 1] < lost;
                        if (blocks[i] >= lost || before)
                                ck_assert_int_eq((seen >> i) & 1, blocks[i] != lost);
                }
        }
}
END_TEST

static Suite *suite_formats(void) {
        const TTest *const tests[] = {an_index_is_read_back_and_no_part_of_it_is,
                                      a_name_cannot_leave_its_directory,
                                      a_lost_block_costs_only_the_records_that_touch_it};
        return suite_of("formats", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_formats)
