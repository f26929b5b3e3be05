/* The automatic order of verification, on simulated disks. */
#include "unit.h"

#include "repo/verify.h"

#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>

#define CHUNKS 300

/* A read takes long unless it follows the one before it in the order that this disk likes. */
struct disk {
        struct repo *repo;
        const struct chunk_set *set;
        enum verify_order likes;
        uint64_t place, now;
        unsigned reads;
};

static uint64_t now_ns(void *ctx) {
        return ((struct disk *)ctx)->now;
}

static void reading(void *ctx, const struct repo_id *id) {
        struct disk *d = ctx;
        char path[CHUNK_PATH];
        struct stat st;
        ck_assert_int_eq(fstatat(repo_fd(d->repo), chunk_path(id, path), &st, 0), 0);
        uint64_t place = d->likes == VERIFY_INODE ? st.st_ino : chunk_set_find(d->set, id);
        d->now += place > d->place ? 1 : 10;
        d->place = place;
        d->reads++;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *where) {
        (void)st;
        (void)type;
        (void)where;
        return remove(path);
}

START_TEST(auto_takes_the_order_that_the_disk_likes) {
        g_autofree char *path = g_dir_make_tmp("coterie-repo-XXXXXX", NULL);
        CLEANUP(repo_freep) struct repo *r = repo_new(path, NULL);
        CLEANUP(chunks_freep) struct chunks *c = chunks_new(r, REPO_SYNC_NONE);
        CLEANUP(chunk_set_freep) struct chunk_set *set = chunk_set_new();
        ck_assert_int_eq(repo_init(r), 0);
        for (uint32_t i = 0; i < CHUNKS; i++) {
                struct repo_id id;
                uint32_t shuffled = i * 137 % CHUNKS;
                ck_assert_int_eq(chunks_put(c, &shuffled, sizeof(shuffled), &id), 0);
                id = repo_id_of(&i, sizeof(i));
                chunk_set_add(set, &id);
        }
        for (enum verify_order likes = VERIFY_INDEX; likes <= VERIFY_INODE; likes++) {
                struct disk d = {.repo = r, .set = set, .likes = likes};
                struct verify_result result;
                ck_assert_int_eq(
                        verify_chunks(c, set,
                                      &(struct verify_options){VERIFY_AUTO, now_ns, reading, &d},
                                      &result),
                        0);
                ck_assert_int_eq(result.order, likes);
                ck_assert_uint_eq(d.reads, CHUNKS);
                ck_assert_uint_eq(chunks_faults(c), 0);
        }
        ck_assert_int_eq(nftw(path, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}
END_TEST

static Suite *suite_verify(void) {
        const TTest *const tests[] = {auto_takes_the_order_that_the_disk_likes};
        return suite_of("verify", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_verify)
