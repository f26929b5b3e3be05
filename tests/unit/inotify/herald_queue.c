/* herald_queue.c: what becomes of change sets: what is told, in which order, under which name, once; and the queue's bound. */
#include "herald_queue.h"

#include "core/tree.h"
#include "unit.h"
#include <stdio.h>
#include <string.h>

static struct herald_queue queue;
static struct change_set changes;
static uint64_t seq;

static void setup(void) {
        seq = 0;
        memset(&queue, 0, sizeof(queue));
        herald_queue_init(&queue);
        change_set_init(&changes);
}
static void teardown(void) {
        change_set_done(&changes);
        herald_queue_done(&queue);
}

static void item(enum change_kind kind, uint64_t ino, uint64_t parent, const char *name) {
        struct change *c = change_set_add(&changes, kind, ino);
        c->parent = parent;
        if (name)
                change_set_name(&changes, c, name, strlen(name));
}
static void queue_it(void) {
        herald_queue_changes(&queue, &changes, ++seq, 0, false);
        change_set_reset(&changes);
}
static void create(uint64_t ino, const char *name) {
        item(CHANGE_INODE_NEW, ino, 0, NULL);
        item(CHANGE_ENTRY_ADD, ino, 1, name);
        item(CHANGE_ATTR, 1, 0, NULL);
        queue_it();
}
static void content(uint64_t ino) {
        item(CHANGE_CONTENT, ino, 0, NULL);
        queue_it();
}
static void rename_over(uint64_t ino, const char *from, uint64_t old, const char *to) {
        if (old)
                item(CHANGE_ENTRY_DEL, old, 1, to);
        item(CHANGE_ENTRY_DEL, ino, 1, from);
        if (old)
                item(CHANGE_INODE_GONE, old, 0, NULL);
        item(CHANGE_ENTRY_ADD, ino, 1, to);
        queue_it();
}

/* "create a, touch b, move a b" */
static const char *told(void) {
        static const char *const kinds[] = {"create", "delete", "move", "touch"};
        static char text[512];
        size_t n = 0;
        struct herald_entry *e;
        text[0] = '\0';
        while ((e = herald_queue_head(&queue, UINT64_MAX))) {
                herald_queue_take(&queue, e);
                n += (size_t)snprintf(text + n, sizeof(text) - n, "%s%s", n ? ", " : "", kinds[e->kind]);
                if (e->from.dir)
                        n += (size_t)snprintf(text + n, sizeof(text) - n, " %s", e->from.text);
                if (e->to.dir)
                        n += (size_t)snprintf(text + n, sizeof(text) - n, " %s", e->to.text);
                if (e->replaced)
                        n += (size_t)snprintf(text + n, sizeof(text) - n, " over %u", (unsigned)e->replaced);
                free(e);
        }
        return text;
}

START_TEST(a_replacement_keeps_its_names) {
        create(5, "tmp");
        content(5);
        rename_over(5, "tmp", 4, "conf");
        content(5);
        ck_assert_str_eq(told(), "create tmp, touch tmp, move tmp conf over 4, touch");
}
END_TEST

START_TEST(the_same_again_is_told_once_and_last) {
        for (uint64_t i = 0; i < 10; i++) {
                create(5 + i, "tmp");
                content(5 + i);
                rename_over(5 + i, "tmp", 4 + i, "conf");
        }
        const char *all = told();
        ck_assert_ptr_nonnull(strstr(all, "create tmp, touch tmp, move tmp conf over 13"));
        ck_assert_ptr_null(strstr(all, "over 12"));
        ck_assert_uint_eq(queue.coalesced, 18);
        content(7);
        content(7);
        ck_assert_str_eq(told(), "touch");
}
END_TEST

START_TEST(directories_that_contain_changes_are_not_touched) {
        create(5, "a");
        item(CHANGE_ENTRY_DEL, 5, 1, "a");
        item(CHANGE_INODE_GONE, 5, 0, NULL);
        item(CHANGE_ATTR, 1, 0, NULL);
        queue_it();
        ck_assert_str_eq(told(), "create a, delete a");
        item(CHANGE_ATTR, 1, 0, NULL);
        queue_it();
        ck_assert_str_eq(told(), "touch");
}
END_TEST

START_TEST(an_exchange_is_two_moves) {
        item(CHANGE_ENTRY_DEL, 5, 1, "a");
        item(CHANGE_ENTRY_DEL, 6, 1, "b");
        item(CHANGE_ENTRY_ADD, 6, 1, "a");
        item(CHANGE_ENTRY_ADD, 5, 1, "b");
        queue_it();
        ck_assert_str_eq(told(), "move a b, move b a");
}
END_TEST

START_TEST(it_has_a_bound) {
        char name[16];
        for (unsigned i = 0; i < HERALD_QUEUE_MAX + 100; i++) {
                (void)snprintf(name, sizeof(name), "n%u", i);
                create(10 + i, name);
        }
        ck_assert_uint_eq(queue.n, HERALD_QUEUE_MAX);
        ck_assert_uint_eq(queue.dropped, 100);
        cleanup_free gpointer *missed = herald_queue_missed(&queue);
        ck_assert_uint_eq((uintptr_t)missed[0], 1);
        ck_assert_ptr_null(missed[1]);
}
END_TEST

/* Takes the next entry, which must create this inode. */
static void expect_created(uint64_t ino) {
        cleanup_free struct herald_entry *e = herald_queue_head(&queue, seq);
        if (!e || e->kind != HERALD_CREATE || e->ino != ino)
                ck_abort_msg("inode %d is not next", (int)ino);
        herald_queue_take(&queue, e);
}

START_TEST(nothing_that_was_missed_is_dropped) {
        const unsigned n = 2 * HERALD_DECODED_MAX + 100;
        char name[16];
        for (unsigned i = 0; i < n; i++) {
                (void)snprintf(name, sizeof(name), "n%u", i);
                item(CHANGE_INODE_NEW, 10 + i, 0, NULL);
                item(CHANGE_ENTRY_ADD, 10 + i, 1, name);
                herald_queue_changes(&queue, &changes, ++seq, 0, true);
                change_set_reset(&changes);
        }
        ck_assert_uint_eq(queue.n, n);
        ck_assert_uint_eq(queue.entries.length, HERALD_DECODED_MAX);
        expect_created(10);
        create(10 + n, "later");
        for (unsigned i = 1; i <= n; i++)
                expect_created(10 + i);
        ck_assert_uint_eq(queue.n + queue.dropped + queue.backlog.bytes.cap, 0);
}
END_TEST

static void move_directory(uint64_t ino, const char *from, const char *to) {
        item(CHANGE_ENTRY_DEL, ino, 1, from);
        item(CHANGE_ENTRY_ADD, ino, 1, to);
        changes.items[0].is_dir = changes.items[1].is_dir = true;
        queue_it();
}

START_TEST(a_takeover_keeps_all_but_moves_of_directories) {
        create(5, "a");
        move_directory(6, "old", "dropped");
        create(7, "b");
        herald_queue_rebase(&queue);
        seq = 0;
        expect_created(5);
        create(8, "c");
        move_directory(9, "new", "first");
        ck_assert_str_eq(told(), "move new first, create b, create c");
}
END_TEST

START_TEST(nothing_is_due_before_the_kernel_was_told) {
        create(5, "a");
        ck_assert_ptr_null(herald_queue_head(&queue, 0));
        ck_assert_ptr_nonnull(herald_queue_head(&queue, 1));
}
END_TEST

static Suite *herald_queue_suite(void) {
        Suite *s = suite_create("herald_queue");
        TCase *t = tcase_create("herald_queue");
        tcase_add_checked_fixture(t, setup, teardown);
        tcase_add_test(t, a_replacement_keeps_its_names);
        tcase_add_test(t, the_same_again_is_told_once_and_last);
        tcase_add_test(t, directories_that_contain_changes_are_not_touched);
        tcase_add_test(t, an_exchange_is_two_moves);
        tcase_add_test(t, it_has_a_bound);
        tcase_add_test(t, nothing_that_was_missed_is_dropped);
        tcase_add_test(t, a_takeover_keeps_all_but_moves_of_directories);
        tcase_add_test(t, nothing_is_due_before_the_kernel_was_told);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(herald_queue_suite)
