/* holes.c: holes are punched only into free pages, and only if their list is sound. */
#include "home/home.h"
#include "home/home_holes.h"
#include "store_helper.h"
#include "unit.h"

#define PAGES 12u
#define TRUNK 5u
#define FILL  0xa5

struct free_list {
        uint32_t total; /* by the database's header, with the trunk */
        uint32_t count; /* by the trunk */
        uint32_t leaves[5];
};

static void put_word(uint8_t *page, size_t index, uint32_t value) {
        const uint32_t big_endian = GUINT32_TO_BE(value);

        memcpy(page + 4 * index, &big_endian, 4);
}

/* Returns a character for each page: '.' if it has changed, otherwise '#'. */
static const char *pages_after_punching(struct free_list list) {
        static char map[PAGES + 1];
        CLEANUP(simdisk_freep) struct simdisk *disk = simdisk_new(NULL);
        CLEANUP(disk_closep) struct disk_file *file = NULL;
        uint8_t before[PAGES][HOME_PAGE_SIZE], after[PAGES][HOME_PAGE_SIZE];
        uint64_t changed = 0;

        memset(before, FILL, sizeof(before));
        put_word(before[0], 8, TRUNK);
        put_word(before[0], 9, list.total);
        put_word(before[TRUNK - 1], 0, 0); /* no further trunk */
        put_word(before[TRUNK - 1], 1, list.count);
        for (size_t i = 0; i < ARRAY_LEN(list.leaves); i++)
                put_word(before[TRUNK - 1], 2 + i, list.leaves[i]);
        OK(disk_open(simdisk_disk(disk), DB, DISK_CREATE, &file));
        OK(disk_pwrite(file, before, sizeof(before), 0));

        const uint64_t punched = home_punch_free_pages(file);
        OK(simdisk_peek(disk, DB, 0, after, sizeof(after)));
        for (size_t i = 0; i < PAGES; i++) {
                map[i] = '#';
                if (memcmp(before[i], after[i], HOME_PAGE_SIZE) != 0) {
                        map[i] = '.';
                        changed += HOME_PAGE_SIZE;
                }
        }
        ck_assert_uint_eq(punched, changed);
        return map;
}

START_TEST(only_blocks_of_two_free_pages_are_punched) {
        ck_assert_str_eq(pages_after_punching((struct free_list){6, 5, {3, 4, 6, 11, 12}}),
                         "##..######..");
        ck_assert_str_eq(pages_after_punching((struct free_list){6, 5, {2, 8, 9, 10, 11}}),
                         "########..##");
}
END_TEST

START_TEST(a_damaged_list_punches_nothing) {
        static const struct free_list damaged[] = {
                {3, 4, {3, 4, 7, 8}},      /* the trunk has more pages than the header says */
                {5, 2, {3, 4}},            /* fewer */
                {4, 3, {3, 4, 4}},         /* a page twice */
                {4, 3, {3, 4, TRUNK}},     /* the trunk as its own leaf */
                {4, 3, {3, 4, 1}},         /* the header's page */
                {4, 3, {3, 4, PAGES + 1}}, /* beyond the file */
        };

        for (size_t i = 0; i < ARRAY_LEN(damaged); i++)
                ck_assert_str_eq(pages_after_punching(damaged[i]), "############");
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {only_blocks_of_two_free_pages_are_punched,
                                a_damaged_list_punches_nothing};

        return suite_of("store.holes", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
