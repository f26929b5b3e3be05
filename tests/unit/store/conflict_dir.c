/* conflict_dir.c: saving discarded paths: the format, the cost, retries and failures. */
#include "store/conflict_dir.h"

#include "base/failpoint.h"
#include "unit.h"
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static char top[64], db[96];
static struct conflict_dir *dir;
static struct discarded *list;

static void begin(void) {
        (void)g_strlcpy(top, "/tmp/coterie-unit.XXXXXX", sizeof(top));
        ck_assert_ptr_nonnull(mkdtemp(top));
        (void)g_snprintf(db, sizeof(db), "%s/db", top);
        ck_assert_int_eq(conflict_dir_open(db, true, &dir), 0);
        list = NEW(struct discarded);
}

/* Also asserts that the directory holds nothing but files of records. */
static void end(void) {
        ck_assert_int_eq(conflict_dir_load(dir), 0);
        for (size_t i = 0; i < dir->files->len; i++)
                ck_assert_int_eq(
                        unlinkat(dir->fd, ((struct conflict_file *)dir->files->pdata[i])->name, 0),
                        0);
        ck_assert_int_eq(rmdir(dir->path), 0);
        ck_assert_int_eq(rmdir(top), 0);
        conflict_dir_free(dir);
        discarded_free(list);
        ck_assert_int_eq(failpoint_set(NULL), 0);
}

static struct discarded_item *add_file(const char *text, uint64_t offset, uint64_t size) {
        struct discarded_item *x = discarded_add(list);
        struct extent run = {.offset = offset, .length = strlen(text)};

        x->kind = DISCARDED_ENTRY;
        x->path = g_strdup_printf("/%zu", list->n);
        x->attr.mode = S_IFREG | 0644;
        ck_assert_int_eq(blob_edit(NULL, 0, &run, 1, text, run.length, size, &x->content), 0);
        return x;
}

static void save(size_t records, size_t open) {
        ck_assert_int_eq(conflict_dir_save(db, list), 0);
        ck_assert_int_eq(conflict_dir_load(dir), 0);
        ck_assert_uint_eq(dir->records->len, records);
        ck_assert_uint_eq(g_hash_table_size(dir->open), open);
}

static char *only_file(void) {
        ck_assert_int_eq(conflict_dir_load(dir), 0);
        ck_assert_uint_eq(dir->files->len, 1);
        return g_build_filename(dir->path, ((struct conflict_file *)dir->files->pdata[0])->name,
                                NULL);
}

static bool holds_all(void) {
        ck_assert_int_eq(conflict_dir_load(dir), 0);
        for (size_t i = 0; i < list->n; i++)
                if (!conflict_dir_holds(dir, &list->items[i], CONFLICT_OPEN))
                        return false;
        return true;
}

START_TEST(golden_file) {
        g_autofree char *got = NULL, *wanted = NULL;
        struct conflict_record records[3];
        size_t n, wanted_n;

        begin();
        struct discarded_item *x = add_file("text", BLOB_CHUNK, 50000);
        x->attr = (struct attr){.ino = 9,
                                .mode = S_IFREG | 0640,
                                .uid = 12,
                                .gid = 34,
                                .nlink = 2,
                                .atime = {-1, 2},
                                .mtime = {3, 4}};
        x->hard_link = xstrdup("/other\xff");
        x->xattrs = (uint8_t *)xstrdup("\6user.k\1v");
        x->xattrs_len = 9;
        x->contested = x->has_caller = true;
        x->caller = (struct op_caller){.uid = 5, .gid = 6, .pid = 7};
        x->operation = OP_WRITE;
        x->pos = (struct position){.epoch = 7, .seq = 1043};
        x->node = 2;
        *discarded_add(list) =
                (struct discarded_item){.kind = DISCARDED_REMOVAL, .path = xstrdup("/gone")};
        *discarded_add(list) = (struct discarded_item){
                .kind = DISCARDED_SETTING, .path = xstrdup("locks_max"), .value = 300};
        for (uint32_t i = 0; i < 3; i++)
                records[i] = (struct conflict_record){.item = list->items[i],
                                                      .status = CONFLICT_OPEN,
                                                      .saved = {1700000000, 1},
                                                      .tag = i};
        ck_assert_int_eq(conflict_dir_add(dir, records, 3), 0);
        g_autofree char *path = only_file();
        ck_assert(g_file_get_contents(path, &got, &n, NULL));
        ck_assert_msg(
                g_file_get_contents(unit_data("conflicts/v2.paths"), &wanted, &wanted_n, NULL),
                "no golden file for %s", path);
        ck_assert_uint_eq(n, wanted_n);
        ck_assert_mem_eq(got, wanted, n);
        ck_assert(holds_all());

        /* A flipped bit is noticed, except in a status, which stays open. */
        cleanup_fd int fd = open(path, O_WRONLY | O_CLOEXEC);
        for (size_t bit = 0; bit < 8 * n; bit++) {
                size_t at = bit / 8;
                uint8_t flipped = (uint8_t)(got[at] ^ 1 << bit % 8);
                ck_assert_int_eq(pwrite(fd, &flipped, 1, (off_t)at), 1);
                ck_assert(holds_all() ==
                          (at >= CONFLICT_HEADER_SIZE && at < CONFLICT_HEADER_SIZE + 3));
                ck_assert_int_eq(pwrite(fd, got + at, 1, (off_t)at), 1);
        }
        end();
}
END_TEST

START_TEST(random_items_round_trip) {
        uint64_t seed = 1;

        begin();
        for (size_t i = 0; i < 300; i++) {
                g_autofree char *text =
                        g_strnfill(1 + next_random(&seed) % 40000, (char)(1 + i % 255));
                uint64_t offset = next_random(&seed) % 70000;
                struct discarded_item *x = add_file(
                        text, offset, offset + strlen(text) + next_random(&seed) % 3 * 9000);
                x->attr.uid = (uint32_t)next_random(&seed);
                x->attr.rdev = (uint32_t)next_random(&seed);
                x->attr.mtime.sec = (int64_t)next_random(&seed);
                x->xattrs_len = next_random(&seed) % strlen(text);
                x->xattrs = g_memdup2(text, x->xattrs_len);
                char *path = g_strconcat(x->path, "/", text, text, NULL);
                free(x->path);
                x->path = path;
        }
        save(300, 300);
        ck_assert(holds_all());
        end();
}
END_TEST

START_TEST(many_paths_take_two_flushes) {
        begin();
        for (size_t i = 0; i < 100000; i++)
                (void)add_file("x", 0, 1);
        ck_assert_int_eq(failpoint_set("conflicts.flush=EIO@3"), 0);
        save(100000, 100000);
        ck_assert_uint_eq(failpoint_passed("conflicts.flush"), 2);
        end();
}
END_TEST

START_TEST(holes_and_hard_links_take_no_space) {
        g_autofree char *text = g_strnfill(10000, 'x');
        struct stat st;

        begin();
        add_file(text, MIB, LIMIT_FILE_SIZE_MAX)->attr.nlink = 2;
        struct discarded_item *link = discarded_add(list);
        *link = list->items[0];
        link->path = xstrdup("/link");
        link->content = blob_ref(link->content);
        save(2, 2);
        g_autofree char *path = only_file();
        ck_assert_int_eq(stat(path, &st), 0);
        ck_assert_int_lt(st.st_size, 10300);
        ck_assert_uint_eq(st.st_mode & 07777, 0600);

        ck_assert_int_eq(conflict_dir_lock(dir), 0);
        conflict_dir_latest(dir, "/1", CONFLICT_OPEN)->record.status = CONFLICT_DROPPED;
        ck_assert_int_eq(conflict_dir_commit(dir), 0);
        ck_assert(!holds_all());
        ck_assert(conflict_dir_holds(dir, link, CONFLICT_OPEN));
        end();
}
END_TEST

START_TEST(only_new_states_are_added) {
        begin();
        (void)add_file("a", 0, 1);
        add_file("b", 0, 1)->precaution = true;
        save(2, 1);
        list->items[0].pos.seq++; /* after a restart, less is known about who made the change */
        save(2, 1);
        list->items[0].attr.uid = 1;
        save(3, 1);
        list->items[0].attr.uid = 0; /* the first state is the newest again */
        save(4, 1);
        list->items[1].precaution = false;
        save(5, 2);
        ck_assert(holds_all());
        end();
}
END_TEST

START_TEST(a_failed_save_leaves_nothing) {
        static const char *const calls[] = {"write=ENOSPC@1", "write=ENOSPC@2", "write=ENOSPC@3",
                                            "flush=ENOSPC@1", "flush=ENOSPC@2"};

        for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
                g_autofree char *spec = g_strconcat("conflicts.", calls[i], NULL);
                begin();
                (void)add_file("a", 0, 1);
                ck_assert_int_eq(failpoint_set(spec), 0);
                ck_assert_int_eq(conflict_dir_save(db, list), -ENOSPC);
                g_autoptr(GDir) listing = g_dir_open(dir->path, 0, NULL);
                ck_assert_ptr_null(g_dir_read_name(listing));
                ck_assert_int_eq(mknodat(dir->fd, "adding", S_IFREG, 0), 0); /* as after a crash */
                save(1, 1);
                end();
        }
}
END_TEST

static Suite *conflict_dir_suite(void) {
        const TTest *const tests[] = {golden_file,
                                      random_items_round_trip,
                                      many_paths_take_two_flushes,
                                      holes_and_hard_links_take_no_space,
                                      only_new_states_are_added,
                                      a_failed_save_leaves_nothing};
        return suite_of("conflict_dir", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(conflict_dir_suite)
