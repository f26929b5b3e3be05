/* forget_links.c: the stored form of a link, and when a chain of them counts. */
#include "history/forget_links.h"
#include "unit.h"

#include "core/history_settings.h"

static const uint8_t CLUSTER_ID[16] = "0123456789abcde";

static void append(struct clusterlog *log, const char *text) {
        struct settings settings;

        settings_default(&settings);
        clusterlog_append(log,
                          &(struct clusterlog_entry){.seq = clusterlog_count(log) + 1,
                                                     .count = 1,
                                                     .tag = FORGET_LINK_TAG,
                                                     .tag_len = strlen(FORGET_LINK_TAG),
                                                     .text = text,
                                                     .text_len = strlen(text)},
                          &settings);
}

static guint count_missed(const struct clusterlog *log, const uint8_t *id, const char *own,
                          const char *last) {
        g_autoptr(GArray) missed = forget_links_between(log, id, own, last);

        if (missed->len > 0)
                ck_assert_str_eq(g_array_index(missed, struct forget_request, missed->len - 1).text,
                                 last);
        return missed->len;
}

START_TEST(a_chain_with_the_golden_link_counts_only_if_it_is_whole) {
        CLEANUP(clusterlog_freep) struct clusterlog *log = clusterlog_new();
        char first[HISTORY_FORGET_TEXT], earlier[HISTORY_FORGET_TEXT], last[HISTORY_FORGET_TEXT];
        g_autofree char *golden = nullptr;

        history_forget_text(1, "/first", first);
        history_forget_text_until(300, "/earlier", earlier);
        history_forget_text(2, "/last", last);
        ck_assert_uint_eq(history_forget_until(earlier), 300);
        ck_assert_uint_eq(history_forget_until(last), 0);
        ck_assert(g_file_get_contents(unit_data("history/forget-link-1.txt"), &golden, nullptr,
                                      nullptr));
        g_autofree char *link = forget_link_text(CLUSTER_ID, earlier, first);
        g_autofree char *next = forget_link_text(CLUSTER_ID, last, earlier);
        ck_assert_str_eq(link, g_strstrip(golden));

        append(log, next);
        ck_assert_uint_eq(count_missed(log, CLUSTER_ID, first, last), 0);
        append(log, golden);
        ck_assert_uint_eq(count_missed(log, CLUSTER_ID, first, last), 2);
        ck_assert_uint_eq(count_missed(log, CLUSTER_ID, "", last), 0);
        ck_assert_uint_eq(count_missed(log, (const uint8_t[16]){}, first, last), 0);
}
END_TEST

static Suite *forget_links_suite(void) {
        const TTest *tests[] = {a_chain_with_the_golden_link_counts_only_if_it_is_whole};

        return suite_of("admin.forget_links", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(forget_links_suite)
