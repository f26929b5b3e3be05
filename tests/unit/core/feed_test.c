#include "core/feed.h"
#include "helper.h"

#include <inttypes.h>

/* --- what an operation becomes */

static char told[FEED_JSON_MAX + 1];

/* Applies op; the event as text, without what every event has alike; "" if there is none. */
static const char *tell(struct fixture *f, struct op *op) {
        static char paths[FEED_PATH_BYTES];
        struct feed_event ev;
        CLEANUP(enc_done) struct enc e, again;
        told[0] = '\0';
        op->origin.node = 3;
        op->caller = (struct op_caller){.uid = 1, .gid = 2, .pid = -7,
                                        .program = {'0', '1', '2', '3', '4', '5', '6', '7', '8', '9', 'a', 'b', 'c', 'd', 'e', 'f'}};
        ck_assert_int_eq(run(f, op), 0);
        enc_init(&e, FEED_EVENT_MAX);
        enc_init(&again, FEED_EVENT_MAX);
        if (!feed_event_of(op, &f->result, &f->changes, f->t, (struct position){2, f->seq}, paths, &ev))
                return told;
        ev.prev = (struct position){2, f->seq - 1};
        /* through its bytes and back */
        feed_event_encode(&ev, &e);
        ck_assert_int_eq(e.err, 0);
        struct feed_event back;
        ck_assert_int_eq(feed_event_decode(e.data, e.len, &back), 0);
        feed_event_encode(&back, &again);
        ck_assert_uint_eq(again.len, e.len);
        ck_assert_mem_eq(again.data, e.data, e.len);
        ck_assert_int_eq(position_cmp(back.prev, ev.prev), 0);
        for (size_t n = 0; n < e.len; n++)
                ck_assert_int_eq(feed_event_decode(e.data, n, &back), -EBADMSG);
        ck_assert_int_eq(feed_event_decode(e.data, e.len, &back), 0);
        enc_done(&again);
        enc_init(&again, FEED_JSON_MAX);
        feed_event_json(&back, &again);
        ck_assert_int_eq(again.err, 0);
        static const char same[] = ",\"node\":3,\"uid\":1,\"gid\":2,\"pid\":-7,\"program\":\"0123456789abcdef\"}\n";
        ck_assert_uint_gt(again.len, sizeof(same));
        ck_assert_mem_eq(again.data + again.len - (sizeof(same) - 1), same, sizeof(same) - 1);
        const char *kind = memmem(again.data, again.len, "\"kind\"", 6);
        ck_assert_ptr_nonnull(kind);
        size_t n = (size_t)((const char *)again.data + again.len - kind) - (sizeof(same) - 1);
        memcpy(told, kind, n);
        told[n] = '\0';
        return told;
}

static struct op create_op(uint64_t parent, const char *name, uint32_t mode) {
        struct op op = op_of(OP_CREATE);
        op.create.parent = parent;
        op.create.name = name_of(name);
        op.create.mode = mode;
        return op;
}

static struct op rename_op(uint64_t parent, const char *name, uint64_t new_parent, const char *new_name, uint32_t flags) {
        struct op op = op_of(OP_RENAME);
        op.rename.parent = parent;
        op.rename.name = name_of(name);
        op.rename.new_parent = new_parent;
        op.rename.new_name = name_of(new_name);
        op.rename.flags = flags;
        return op;
}

static struct op write_op(uint64_t ino, const struct extent *x, const char *text) {
        struct op op = op_of(OP_WRITE);
        op.write.ino = ino;
        op.write.keep = op.write.size = BLOB_KEEP_ALL;
        op.write.extents = x;
        op.write.n_extents = x ? 1 : 0;
        op.payload.data = (const uint8_t *)text;
        op.payload.len = op.payload.raw_len = x ? x->length : 0;
        return op;
}

START_TEST(kinds) {
        struct fixture f;
        fixture_begin(&f);
        struct op op = create_op(INO_ROOT, "d", S_IFDIR | 0755);
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"create\",\"path\":\"/d\",\"directory\":true,\"size\":0,\"inode\":2");
        op = create_op(2, "f", S_IFREG | 0644);
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"create\",\"path\":\"/d/f\",\"directory\":false,\"size\":0,\"links\":1,\"inode\":3");
        op = create_op(2, "f", S_IFREG | 0644);
        op.create.or_open = true;
        ck_assert_str_eq(tell(&f, &op), ""); /* it was there */
        op = op_of(OP_CREATE);
        op.create.parent = INO_ROOT;
        op.create.name = name_of("l");
        op.create.mode = S_IFLNK | 0777;
        op.create.target.text = "d/f";
        op.create.target.len = 3;
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"create\",\"path\":\"/l\",\"directory\":false,\"size\":3,\"links\":1,\"inode\":4");
        struct extent x = {0, 5, EXTENT_DATA};
        op = write_op(3, &x, "hello");
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"write\",\"path\":\"/d/f\",\"directory\":false,\"size\":5,\"links\":1,\"inode\":3");
        op = write_op(3, NULL, NULL); /* new times alone */
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"attr\",\"path\":\"/d/f\",\"directory\":false,\"size\":5,\"links\":1,\"inode\":3");
        op = op_of(OP_LINK);
        op.link.ino = 3;
        op.link.parent = INO_ROOT;
        op.link.name = name_of("a");
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"link\",\"path\":\"/a\",\"directory\":false,\"size\":5,\"links\":2,\"inode\":3");
        op = write_op(3, &x, "world"); /* all names, in order of their bytes */
        ck_assert_str_eq(tell(&f, &op),
                         "\"kind\":\"write\",\"path\":\"/a\",\"paths\":[\"/a\",\"/d/f\"],\"directory\":false,\"size\":5,\"links\":2,"
                         "\"inode\":3");
        op = op_of(OP_SETATTR);
        op.setattr.ino = 2;
        op.setattr.mask = SETATTR_MODE;
        op.setattr.mode = 0700;
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"attr\",\"path\":\"/d\",\"directory\":true,\"size\":0,\"inode\":2");
        op.setattr.ino = INO_ROOT;
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"attr\",\"path\":\"/\",\"directory\":true,\"size\":0,\"inode\":1");
        op = op_of(OP_SETXATTR);
        op.setxattr.ino = 2;
        op.setxattr.name = name_of("user.x");
        op.setxattr.value = (const uint8_t *)"v";
        op.setxattr.len = 1;
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"xattr\",\"path\":\"/d\",\"name\":\"user.x\",\"directory\":true,\"size\":0,\"inode\":2");
        op = op_of(OP_REMOVEXATTR);
        op.removexattr.ino = 2;
        op.removexattr.name = name_of("user.x");
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"xattr\",\"path\":\"/d\",\"name\":\"user.x\",\"directory\":true,\"size\":0,\"inode\":2");
        op = rename_op(INO_ROOT, "a", 2, "f", 0);
        ck_assert_str_eq(tell(&f, &op), ""); /* two names of one inode */
        op = rename_op(INO_ROOT, "a", 2, "g", 0);
        ck_assert_str_eq(tell(&f, &op),
                         "\"kind\":\"rename\",\"path\":\"/d/g\",\"from\":\"/a\",\"directory\":false,\"size\":5,\"links\":2,\"inode\":3");
        op = rename_op(2, "g", INO_ROOT, "l", 0);
        ck_assert_str_eq(tell(&f, &op),
                         "\"kind\":\"rename\",\"path\":\"/l\",\"from\":\"/d/g\",\"replaced\":true,\"directory\":false,\"size\":5,"
                         "\"links\":2,\"inode\":3");
        op = rename_op(INO_ROOT, "d", INO_ROOT, "l", RENAME_EXCHANGE);
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"exchange\",\"path\":\"/l\",\"from\":\"/d\",\"directory\":true,\"size\":0,\"inode\":2");
        op = op_of(OP_UNLINK);
        op.unlink.parent = INO_ROOT;
        op.unlink.name = name_of("d");
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"delete\",\"path\":\"/d\",\"directory\":false,\"size\":5,\"links\":1,\"inode\":3");
        op.unlink.parent = 2;
        op.unlink.name = name_of("f");
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"delete\",\"path\":\"/l/f\",\"directory\":false,\"size\":0,\"links\":0,\"inode\":3");
        op.kind = OP_RMDIR;
        op.unlink.parent = INO_ROOT;
        op.unlink.name = name_of("l");
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"delete\",\"path\":\"/l\",\"directory\":true,\"size\":0,\"inode\":2");
        op = op_of(OP_SETTING);
        op.setting.name = name_of("file_size_max");
        op.setting.text = "1M";
        op.setting.len = 2;
        ck_assert_str_eq(tell(&f, &op), "\"kind\":\"setting\",\"name\":\"file_size_max\"");
        op = op_of(OP_NOTHING);
        ck_assert_str_eq(tell(&f, &op), "");
        op = op_of(OP_RESERVE_INO);
        ck_assert_str_eq(tell(&f, &op), "");
        fixture_done(&f);
}
END_TEST

START_TEST(a_refused_operation_is_no_event) {
        struct fixture f;
        struct feed_event ev;
        static char paths[FEED_PATH_BYTES];
        fixture_begin(&f);
        struct op op = op_of(OP_UNLINK);
        op.unlink.parent = INO_ROOT;
        op.unlink.name = name_of("none");
        ck_assert_int_eq(run(&f, &op), -ENOENT);
        ck_assert(!feed_event_of(&op, &f.result, &f.changes, f.t, (struct position){1, 1}, paths, &ev));
        fixture_done(&f);
}
END_TEST

/* Names of any bytes; JSON has them exactly, in one way or another. */
START_TEST(names) {
        struct fixture f;
        fixture_begin(&f);
        struct op op = create_op(INO_ROOT, "a\nb\"c\\\x7f\x01", S_IFREG | 0644);
        ck_assert_str_eq(tell(&f, &op),
                         "\"kind\":\"create\",\"path\":\"/a\\u000ab\\\"c\\\\\\u007f\\u0001\",\"directory\":false,\"size\":0,\"links\":1,"
                         "\"inode\":2");
        op = create_op(INO_ROOT, "\xc3\xbc\xf0\x9f\x98\x80", S_IFREG | 0644);
        ck_assert_str_eq(tell(&f, &op),
                         "\"kind\":\"create\",\"path\":\"/\xc3\xbc\xf0\x9f\x98\x80\",\"directory\":false,\"size\":0,\"links\":1,"
                         "\"inode\":3");
        op = create_op(INO_ROOT, "\xff\xc3", S_IFREG | 0644);
        ck_assert_str_eq(tell(&f, &op),
                         "\"kind\":\"create\",\"path\":\"/\\ufffd\\ufffd\",\"path_hex\":\"2fffc3\",\"directory\":false,\"size\":0,"
                         "\"links\":1,\"inode\":4");
        /* well-formed, but a terminal would turn the rest of the line around */
        op = create_op(INO_ROOT, "\xe2\x80\xae", S_IFREG | 0644);
        ck_assert_str_eq(tell(&f, &op),
                         "\"kind\":\"create\",\"path\":\"/\\ufffd\\ufffd\\ufffd\",\"path_hex\":\"2fe280ae\",\"directory\":false,\"size\":0,"
                         "\"links\":1,\"inode\":5");
        op = op_of(OP_LINK);
        op.link.ino = 4;
        op.link.parent = INO_ROOT;
        op.link.name = name_of("a");
        (void)tell(&f, &op);
        struct extent x = {0, 1, EXTENT_DATA};
        op = write_op(4, &x, "x");
        ck_assert_str_eq(tell(&f, &op),
                         "\"kind\":\"write\",\"path\":\"/a\",\"paths\":[\"/a\",\"/\\ufffd\\ufffd\"],\"paths_hex\":[\"2f61\",\"2fffc3\"],"
                         "\"directory\":false,\"size\":1,\"links\":2,\"inode\":4");
        fixture_done(&f);
}
END_TEST

/* More names than are told, and paths that have no room: never an error, never too long. */
START_TEST(bounds) {
        struct fixture f;
        static char name[LIMIT_NAME + 1];
        fixture_begin(&f);
        f.light = true;
        memset(name, '\xff', LIMIT_NAME);
        uint64_t dir = INO_ROOT;
        for (int i = 0; i < 20; i++)
                dir = make(&f, dir, name, S_IFDIR | 0755);
        uint64_t ino = make(&f, dir, name, S_IFREG | 0644);
        for (char c = 'a'; c < 'a' + 20; c++)
                ck_assert_int_eq(do_link(&f, ino, dir, (char[]){c, '\0'}), 0);
        struct extent x = {0, 1, EXTENT_DATA};
        struct op op = write_op(ino, &x, "x");
        const char *text = tell(&f, &op);
        size_t paths = 0;
        for (const char *p = strstr(text, "\"paths_hex\":["); p && *p != ']'; p++)
                paths += *p == '[' || *p == ',';
        ck_assert_uint_eq(paths, FEED_PATH_BYTES / (21 * 256)); /* the room, by the length of one */
        ck_assert_ptr_nonnull(strstr(text, "\"links\":21,"));
        dir = make(&f, dir, "sub", S_IFDIR | 0755);
        for (int i = 0; i < 50; i++)
                dir = make(&f, dir, name, S_IFDIR | 0755);
        op = create_op(dir, "f", S_IFREG | 0644); /* 70 * 256 bytes: too long to tell, but what it was is */
        ck_assert_ptr_nonnull(strstr(tell(&f, &op), "\"kind\":\"create\",\"directory\":false"));
        op = rename_op(dir, "f", INO_ROOT, "f", 0);
        ck_assert_ptr_nonnull(strstr(tell(&f, &op), "\"kind\":\"rename\",\"directory\":false"));
        fixture_done(&f);
}
END_TEST

/* --- filters */

static bool event_matches(enum feed_kind kind, const char *path, const char *from, const char *filter) {
        struct feed_event ev = {.kind = kind, .paths = {{path, path ? strlen(path) : 0}}, .n_paths = path ? 1 : 0};
        struct feed_text text = {filter, strlen(filter)};
        if (from)
                ev.from = (struct feed_text){from, strlen(from)};
        ck_assert(feed_event_matches(&ev, NULL, 0));
        return feed_event_matches(&ev, &text, 1);
}

START_TEST(filters) {
        ck_assert(event_matches(FEED_WRITE, "/a/b", NULL, "/a/b"));
        ck_assert(event_matches(FEED_WRITE, "/a/b", NULL, "/a"));
        ck_assert(event_matches(FEED_WRITE, "/a/b", NULL, "/"));
        ck_assert(event_matches(FEED_ATTR, "/", NULL, "/"));
        ck_assert(!event_matches(FEED_ATTR, "/", NULL, "/a"));
        ck_assert(!event_matches(FEED_WRITE, "/a/bc", NULL, "/a/b"));
        ck_assert(!event_matches(FEED_WRITE, "/a", NULL, "/a/b"));
        ck_assert(event_matches(FEED_RENAME, "/x", "/a/b", "/a"));
        ck_assert(event_matches(FEED_RENAME, "/a/b", "/x", "/a"));
        ck_assert(event_matches(FEED_RENAME, "/x", "/a", "/a/b"));   /* it goes with the directory above it */
        ck_assert(event_matches(FEED_EXCHANGE, "/a", "/x", "/a/b")); /* and comes */
        ck_assert(!event_matches(FEED_RENAME, "/x", "/y", "/a"));
        ck_assert(event_matches(FEED_GAP, NULL, NULL, "/a"));
        ck_assert(event_matches(FEED_WRITE, NULL, NULL, "/a")); /* too long to tell: may be */
        ck_assert(!event_matches(FEED_SETTING, NULL, NULL, "/a"));
        static const char *const good[] = {"/", "/a", "/a/b", "/...", "/a\nb"};
        static const char *const bad[] = {"", "a", "/a/", "//", "//a", "/a//b", "/.", "/..", "/a/../b"};
        for (size_t i = 0; i < ARRAY_LEN(good); i++)
                ck_assert_msg(feed_filter_check(good[i], strlen(good[i])) == 0, "%s", good[i]);
        for (size_t i = 0; i < ARRAY_LEN(bad); i++)
                ck_assert_msg(feed_filter_check(bad[i], strlen(bad[i])) == -EINVAL, "%s", bad[i]);
}
END_TEST

/* --- positions and times */

START_TEST(positions) {
        struct position p;
        char text[POSITION_TEXT];
        ck_assert_int_eq(position_parse("18446744073709551615.18446744073709551615", &p), 0);
        ck_assert(p.epoch == UINT64_MAX && p.seq == UINT64_MAX);
        position_text(p, text);
        ck_assert_str_eq(text, "18446744073709551615.18446744073709551615");
        ck_assert_int_eq(position_parse("0.12", &p), 0);
        ck_assert(p.epoch == 0 && p.seq == 12);
        static const char *const bad[] = {"",   ".", "1", "1.", ".1", "1.2.3", "1.2 ", " 1.2", "-1.2", "1,2", "18446744073709551616.1",
                                          "a.b"};
        for (size_t i = 0; i < ARRAY_LEN(bad); i++)
                ck_assert_msg(position_parse(bad[i], &p) == -EINVAL, "%s", bad[i]);
}
END_TEST

START_TEST(times) {
        static const struct {
                int64_t sec;
                const char *text;
        } known[] = {{0, "1970-01-01T00:00:00"},          {-1, "1969-12-31T23:59:59"},          {951782400, "2000-02-29T00:00:00"},
                     {951868800, "2000-03-01T00:00:00"},  {4107542399, "2100-02-28T23:59:59"},  {4107542400, "2100-03-01T00:00:00"},
                     {1796061753, "2026-11-30T18:02:33"}, {-62135596800, "0001-01-01T00:00:00"}};
        for (size_t i = 0; i < ARRAY_LEN(known); i++) {
                struct feed_event ev = {.kind = FEED_ATTR, .time = {known[i].sec, 5}};
                CLEANUP(enc_done) struct enc e;
                char wanted[64];
                enc_init(&e, FEED_JSON_MAX);
                feed_event_json(&ev, &e);
                (void)snprintf(wanted, sizeof(wanted), "{\"position\":\"0.0\",\"time\":\"%s.000000005Z\"", known[i].text);
                ck_assert_uint_gt(e.len, strlen(wanted));
                ck_assert_msg(memcmp(e.data, wanted, strlen(wanted)) == 0, "%s is told as %.60s", wanted, (const char *)e.data);
        }
        struct feed_event gap = {.kind = FEED_GAP, .pos = {3, 9}, .prev = {2, 4}};
        CLEANUP(enc_done) struct enc e;
        enc_init(&e, FEED_JSON_MAX);
        feed_event_json(&gap, &e);
        enc_u8(&e, 0);
        ck_assert_str_eq((const char *)e.data, "{\"position\":\"3.9\",\"kind\":\"gap\",\"after\":\"2.4\"}\n");
        for (int kind = 0; kind < FEED_KIND_COUNT; kind++)
                ck_assert_str_ne(feed_kind_text((enum feed_kind)kind), "");
}
END_TEST

static Suite *suite_feed(void) {
        const TTest *const tests[] = {kinds, a_refused_operation_is_no_event, names, bounds, filters, positions, times};
        return suite_of("feed", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_feed)
