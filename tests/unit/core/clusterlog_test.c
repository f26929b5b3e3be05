/* clusterlog_test.c: the cluster log: order, counting of repetitions, bounds, what may be said; who set a setting. */
#include "helper.h"

#include "base/text.h"

static int say(struct fixture *f, uint32_t node, uint8_t severity, const char *tag, const char *text) {
        struct op op = op_of(OP_LOG);
        op.origin.node = node;
        op.log.severity = severity;
        op.log.tag = tag;
        op.log.tag_len = strlen(tag);
        op.log.text = text;
        op.log.text_len = strlen(text);
        return run(f, &op);
}

static const struct clusterlog *log_of(const struct fixture *f) {
        return tree_log(f->t);
}

static void assert_entry(const struct fixture *f, size_t i, uint64_t count, const char *text) {
        const struct clusterlog_entry *e = clusterlog_at(log_of(f), i);
        ck_assert_uint_eq(e->count, count);
        ck_assert_uint_eq(e->text_len, strlen(text));
        ck_assert_int_eq(memcmp(e->text, text, e->text_len), 0);
}

START_TEST(entries_are_in_order_of_their_operations) {
        struct fixture f;
        fixture_begin(&f);
        ck_assert(hash128_equal(clusterlog_digest(log_of(&f)), (struct hash128){0}));
        ck_assert_int_eq(say(&f, 1, 6, "a", "first"), 0);
        ck_assert_ptr_nonnull(change_find(&f, CHANGE_LOG, 0));
        uint64_t seq = f.seq;
        ck_assert_int_eq(say(&f, 2, 3, "b", "second"), 0);
        ck_assert_uint_eq(clusterlog_count(log_of(&f)), 2);
        assert_entry(&f, 0, 1, "first");
        assert_entry(&f, 1, 1, "second");
        ck_assert_uint_eq(clusterlog_at(log_of(&f), 0)->seq, seq);
        ck_assert_uint_eq(clusterlog_after(log_of(&f), 0), 0);
        ck_assert_uint_eq(clusterlog_after(log_of(&f), seq), 1);
        ck_assert_uint_eq(clusterlog_after(log_of(&f), seq + 1), 2);
        fixture_done(&f);
}
END_TEST

START_TEST(the_same_again_is_counted_at_the_end) {
        struct fixture f;
        fixture_begin(&f);
        ck_assert_int_eq(say(&f, 1, 6, "a", "same"), 0);
        struct timestamp first = clusterlog_at(log_of(&f), 0)->first;
        ck_assert_int_eq(say(&f, 1, 6, "a", "other"), 0);
        ck_assert_int_eq(say(&f, 1, 6, "a", "same"), 0);
        ck_assert_int_eq(say(&f, 1, 6, "a", "same"), 0);
        ck_assert_uint_eq(clusterlog_count(log_of(&f)), 2);
        assert_entry(&f, 0, 1, "other");
        assert_entry(&f, 1, 3, "same");
        const struct clusterlog_entry *e = clusterlog_at(log_of(&f), 1);
        ck_assert_int_eq(timestamp_cmp(e->first, first), 0);
        ck_assert_int_gt(timestamp_cmp(e->last, first), 0);
        ck_assert_uint_eq(e->seq, f.seq);
        ck_assert_int_eq(say(&f, 2, 6, "a", "same"), 0); /* another node, tag, severity: another message */
        ck_assert_int_eq(say(&f, 1, 6, "b", "same"), 0);
        ck_assert_int_eq(say(&f, 1, 5, "a", "same"), 0);
        ck_assert_uint_eq(clusterlog_count(log_of(&f)), 5);
        fixture_done(&f);
}
END_TEST

START_TEST(a_flood_leaves_the_other_half) {
        struct fixture f;
        char text[64];
        fixture_begin(&f);
        f.light = true;
        ck_assert_int_eq(do_setting(&f, "log_entries_max", "100"), 0);
        for (int i = 0; i < 40; i++) {
                (void)snprintf(text, sizeof(text), "error %03d", i);
                ck_assert_int_eq(say(&f, 1, 3, "e", text), 0);
        }
        for (int i = 0; i < 500; i++) {
                (void)snprintf(text, sizeof(text), "debug %03d", i);
                ck_assert_int_eq(say(&f, 2, 7, "d", text), 0);
        }
        ck_assert_uint_eq(clusterlog_count(log_of(&f)), 100);
        assert_entry(&f, 0, 1, "error 000");
        assert_entry(&f, 40, 1, "debug 440");
        for (int i = 40; i < 500; i++) {
                (void)snprintf(text, sizeof(text), "error %03d", i);
                ck_assert_int_eq(say(&f, 1, 3, "e", text), 0);
        }
        ck_assert_uint_eq(clusterlog_count(log_of(&f)), 100);
        size_t debug = 0;
        for (size_t i = 0; i < 100; i++)
                debug += clusterlog_at(log_of(&f), i)->severity == 7;
        ck_assert_uint_ge(debug, 49);
        ck_assert_uint_le(debug, 51);
        ck_assert_int_eq(do_setting(&f, "log_entries_max", "16"), 0); /* at once */
        ck_assert_uint_eq(clusterlog_count(log_of(&f)), 16);
        f.light = false;
        ck_assert_int_eq(say(&f, 1, 3, "e", "and all is sound"), 0);
        fixture_done(&f);
}
END_TEST

START_TEST(bytes_are_bounded) {
        struct fixture f;
        char text[LIMIT_LOG_TEXT + 1];
        fixture_begin(&f);
        ck_assert_int_eq(do_setting(&f, "log_bytes_max", "4K"), 0);
        for (int i = 0; i < 20; i++) {
                memset(text, 'a' + i, LIMIT_LOG_TEXT);
                text[LIMIT_LOG_TEXT] = '\0';
                ck_assert_int_eq(say(&f, 1, 6, "t", text), 0);
                ck_assert_uint_le(clusterlog_bytes(log_of(&f)), 4 * KIB);
        }
        ck_assert_uint_eq(clusterlog_count(log_of(&f)), 3);
        fixture_done(&f);
}
END_TEST

START_TEST(what_may_not_be_said) {
        struct fixture f;
        char text[LIMIT_LOG_TEXT + 2];
        fixture_begin(&f);
        memset(text, 'x', sizeof(text));
        text[LIMIT_LOG_TEXT + 1] = '\0';
        ck_assert_int_eq(say(&f, 1, 8, "t", "severity"), -EINVAL);
        ck_assert_int_eq(say(&f, 1, 6, "", "no tag"), -EINVAL);
        ck_assert_int_eq(say(&f, 1, 6, "t", ""), -EINVAL);
        ck_assert_int_eq(say(&f, 1, 6, "a tag", "space"), -EINVAL);
        ck_assert_int_eq(say(&f, 1, 6, "t", "two\nlines"), -EINVAL);
        ck_assert_int_eq(say(&f, 1, 6, "t", "\x1b[31mred"), -EINVAL);
        ck_assert_int_eq(say(&f, 1, 6, "t", "\xff"), -EINVAL);
        ck_assert_int_eq(say(&f, 1, 6, "t", "\xe2\x80\xae right to left"), -EINVAL);
        ck_assert_int_eq(say(&f, 1, 6, "t", text), -E2BIG);
        ck_assert_int_eq(say(&f, 1, 6, "123456789012345678901234567890123", "x"), -E2BIG);
        ck_assert_uint_eq(clusterlog_count(log_of(&f)), 0);
        ck_assert_int_eq(say(&f, 1, 6, "t", "gr\xc3\xbc\xc3\x9f"), 0);
        fixture_done(&f);
}
END_TEST

START_TEST(anything_can_be_made_fit) {
        char out[LIMIT_LOG_TEXT], tag[LIMIT_LOG_TAG];
        uint8_t all[256];
        size_t n = 0;
        for (size_t i = 0; i < sizeof(all); i++)
                all[i] = (uint8_t)i;
        ck_assert_int_eq(clusterlog_make_text(all, sizeof(all), out, &n), 0);
        ck_assert_int_eq(clusterlog_check_text(0, "t", 1, out, n), 0);
        ck_assert_int_eq(clusterlog_make_text("a\nb\x1b\n", 5, out, &n), 0);
        ck_assert_uint_eq(n, strlen("a\\x0ab\\x1b"));
        ck_assert_int_eq(memcmp(out, "a\\x0ab\\x1b", n), 0);
        ck_assert_int_eq(clusterlog_make_text(" \n\t", 3, out, &n), -EINVAL);
        uint8_t *bells = xmalloc(257);
        memset(bells, 7, 257);
        ck_assert_int_eq(clusterlog_make_text(bells, 256, out, &n), 0);
        ck_assert_uint_eq(n, 1024);
        ck_assert_int_eq(clusterlog_make_text(bells, 257, out, &n), -E2BIG);
        ck_assert_uint_eq(n, 1024);
        free(bells);
        clusterlog_make_tag("a b\n", tag, &n);
        ck_assert_int_eq(memcmp(tag, "a_b_", n), 0);
        clusterlog_make_tag("", tag, &n);
        ck_assert_uint_eq(n, 1);
}
END_TEST

START_TEST(severities_by_name) {
        uint8_t severity = 9;
        for (uint8_t i = 0; i < 8; i++) {
                ck_assert_int_eq(clusterlog_severity(clusterlog_severity_text(i), &severity), 0);
                ck_assert_uint_eq(severity, i);
        }
        ck_assert_int_eq(clusterlog_severity("warn", &severity), 0);
        ck_assert_uint_eq(severity, 4);
        ck_assert_int_eq(clusterlog_severity("0", &severity), 0);
        ck_assert_uint_eq(severity, 0);
        ck_assert_int_eq(clusterlog_severity("8", &severity), -EINVAL);
        ck_assert_int_eq(clusterlog_severity("INFO", &severity), -EINVAL);
        ck_assert_int_eq(clusterlog_severity("", &severity), -EINVAL);
        ck_assert_str_eq(clusterlog_severity_text(8), "unknown");
}
END_TEST

START_TEST(bytes_and_back) {
        struct fixture f;
        fixture_begin(&f);
        for (int i = 0; i < 30; i++) {
                char text[32];
                (void)snprintf(text, sizeof(text), "message %d", i % 11);
                ck_assert_int_eq(say(&f, 1 + (uint32_t)i % 3, (uint8_t)(i % 8), "tag", text), 0);
        }
        CLEANUP(enc_done) struct enc e;
        CLEANUP(enc_done) struct enc again;
        enc_init(&e, CLUSTERLOG_ENCODED_MAX);
        enc_init(&again, CLUSTERLOG_ENCODED_MAX);
        ck_assert_int_eq(clusterlog_encode(log_of(&f), &e), 0);
        CLEANUP(clusterlog_freep) struct clusterlog *back = NULL;
        ck_assert_int_eq(clusterlog_decode(e.data, e.len, &back), 0);
        ck_assert_int_eq(clusterlog_encode(back, &again), 0);
        ck_assert_uint_eq(e.len, again.len);
        ck_assert_int_eq(memcmp(e.data, again.data, e.len), 0);
        ck_assert(hash128_equal(clusterlog_digest(log_of(&f)), clusterlog_digest(back)));
        ck_assert(clusterlog_is_sound(back));
        for (size_t n = 0; n < e.len; n++) {
                struct clusterlog *none = NULL;
                must(clusterlog_decode(e.data, n, &none) == -EBADMSG);
        }
        for (size_t i = 0; i < 8 * e.len; i++) { /* whatever is taken is sound */
                struct clusterlog *odd = NULL;
                e.data[i / 8] ^= (uint8_t)(1u << i % 8);
                if (clusterlog_decode(e.data, e.len, &odd) == 0) {
                        must(clusterlog_is_sound(odd));
                        clusterlog_free(odd);
                }
                e.data[i / 8] ^= (uint8_t)(1u << i % 8);
        }
        fixture_done(&f);
}
END_TEST

START_TEST(who_set_a_setting) {
        struct fixture f;
        const struct setting_info *info = settings_find("inodes_max", 10);
        struct op op = op_of(OP_SETTING);
        fixture_begin(&f);
        ck_assert_ptr_null(tree_setting_change(f.t, info));
        op.origin.node = 3;
        op.caller = (struct op_caller){.uid = 7, .gid = 8, .pid = 99,
                                       .program = {'s', 'i', 'x', 't', 'e', 'e', 'n', '-', 'b', 'y', 't', 'e', 's', '-', 'x', 'x'}};
        op.setting.name = name_of("inodes_max");
        op.setting.text = "5000";
        op.setting.len = 4;
        ck_assert_int_eq(run(&f, &op), 0);
        const struct setting_change *c = tree_setting_change(f.t, info);
        ck_assert_ptr_nonnull(c);
        ck_assert_uint_eq(c->seq, f.seq);
        ck_assert_uint_eq(c->node, 3);
        ck_assert_uint_eq(c->uid, 7);
        ck_assert_uint_eq(c->gid, 8);
        ck_assert_int_eq(c->pid, 99);
        ck_assert_str_eq(c->program, "sixteen-bytes-xx");
        op.origin.node = 4;
        ck_assert_int_eq(run(&f, &op), 0); /* the same value: nobody changed anything */
        ck_assert_uint_eq(tree_setting_change(f.t, info)->node, 3);
        op.setting.text = "1";
        op.setting.len = 1;
        ck_assert_int_eq(run(&f, &op), -EINVAL);
        ck_assert_uint_eq(tree_setting_change(f.t, info)->node, 3);
        op.setting.len = 0; /* back to the default is a change, too */
        ck_assert_int_eq(run(&f, &op), 0);
        ck_assert_uint_eq(tree_setting_change(f.t, info)->node, 4);
        CLEANUP(enc_done) struct enc e;
        struct setting_change back;
        enc_init(&e, SETTING_CHANGE_MAX);
        ck_assert_int_eq(setting_change_encode(tree_setting_change(f.t, info), &e), 0);
        ck_assert_int_eq(setting_change_decode(e.data, e.len, &back), 0);
        ck_assert_str_eq(back.program, "sixteen-bytes-xx");
        ck_assert_uint_eq(back.node, 4);
        for (size_t n = 0; n < e.len; n++)
                ck_assert_int_eq(setting_change_decode(e.data, n, &back), -EBADMSG);
        fixture_done(&f);
}
END_TEST

START_TEST(text_units) {
        char out[8];
        size_t n;
        ck_assert(text_is_printable("plain \\ \"", 9));
        ck_assert(text_is_printable("", 0));
        ck_assert(!text_is_printable("\x7f", 1));
        ck_assert(!text_is_printable("\xc2\x85", 2)); /* C1 */
        ck_assert(!text_is_printable("\xc0\x80", 2)); /* overlong */
        ck_assert_int_eq(text_escape("a\x01\xc3\xa4", 4, out, 8, &n), 0);
        ck_assert_int_eq(memcmp(out, "a\\x01\xc3\xa4", 7), 0);
        ck_assert_int_eq(text_escape("a\x01\xc3\xa4", 4, out, 6, &n), -E2BIG); /* no half character */
        ck_assert_uint_eq(n, 5);
}
END_TEST

static Suite *suite_clusterlog(void) {
        const TTest *const tests[] = {entries_are_in_order_of_their_operations,
                                      the_same_again_is_counted_at_the_end,
                                      a_flood_leaves_the_other_half,
                                      bytes_are_bounded,
                                      what_may_not_be_said,
                                      anything_can_be_made_fit,
                                      severities_by_name,
                                      bytes_and_back,
                                      who_set_a_setting,
                                      text_units};
        return suite_of("clusterlog", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_clusterlog)
