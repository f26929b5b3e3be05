/* test_keyfile.c: `name = value` lines as editors and people leave them: the same assignments, or a line that names the cause. */
#include "base/keyfile.h"
#include "unit.h"

#include <string.h>

/* "a=b;c=d" for what is read of n bytes; "3: why" for the first fault. */
static const char *read_bytes(const char *text, size_t n) {
        static char out[8192];
        char reason[KEYFILE_REASON];
        const char *name, *value;
        struct keyfile k;
        size_t len = 0;
        FILE *f = fmemopen((void *)(uintptr_t)text, n, "r");

        ck_assert_ptr_nonnull(f);
        keyfile_begin(&k, f);
        out[0] = '\0';
        while (len < sizeof(out)) {
                errint_t error = keyfile_next(&k, &name, &value, reason);
                if (error < 0)
                        snprintf(out, sizeof(out), "%u: %s", k.line, reason);
                if (error < 0 || !name)
                        break;
                len += (size_t)snprintf(out + len, sizeof(out) - len, "%s%s=%s", len ? ";" : "", name, value);
        }
        fclose(f);
        return out;
}
#define READ(text) read_bytes(text, sizeof(text) - 1)

START_TEST(as_editors_save_it) {
        ck_assert_str_eq(READ("a = 1\nb = 2\n"), "a=1;b=2");
        ck_assert_str_eq(READ("a = 1\r\nb = 2\r\n"), "a=1;b=2");
        ck_assert_str_eq(READ("# old\ra = 1\rb = 2\r"), "a=1;b=2");
        ck_assert_str_eq(READ("a = 1\r\n\r\n\nb = 2"), "a=1;b=2");
        ck_assert_str_eq(READ("\xef\xbb\xbf"
                              "a = 1\n"),
                         "a=1");
        ck_assert_str_eq(READ("\xef\xbb\xbf# a comment\r\na = 1\r\n"), "a=1");
        ck_assert_str_eq(READ("\ta\t=\t1\t \n \t \n"), "a=1");
}
END_TEST

START_TEST(as_people_copy_it) {
        ck_assert_str_eq(READ("a\xc2\xa0= \xc2\xa0"
                              "1\xc2\xa0\n"),
                         "a=1"); /* no-break spaces of a web page */
        ck_assert_str_eq(READ("\xe3\x80\x80"
                              "a\xe3\x80\x80=\xe3\x80\x80"
                              "1\xe3\x80\x80\n"),
                         "a=1");
        ck_assert_str_eq(READ("a = /x\xc2\xa0y\n"), "a=/x\xc2\xa0y"); /* within it is a part of the name */
        ck_assert_str_eq(READ("a = 1\xc2\xa0# why\n"), "a=1");
        ck_assert_str_eq(READ("a = \"1\"\nb = '/x #y '  # why\n"), "a=1;b=/x #y ");
        ck_assert_str_eq(READ("a = \"\"\n"), "a=");
        ck_assert_str_eq(READ("a = 5\"\nb = x#y\nc =\n"), "a=5\";b=x#y;c=");
}
END_TEST

START_TEST(refused_with_its_cause) {
        ck_assert_str_eq(READ("a = 1\nb\n"), "2: no '=' in \"b\"; write name = value");
        ck_assert_str_eq(READ("a # b = 1\n"), "1: no '=' in \"a\"; write name = value");
        ck_assert_ptr_nonnull(strstr(READ("a = \"1\n"), "1: unmatched quote"));
        ck_assert_ptr_nonnull(strstr(READ("a = \"1\" 2\n"), "1: unexpected \"2\" after the closing quote"));
        ck_assert_ptr_nonnull(strstr(READ("a = \xe2\x80\x9c/x\xe2\x80\x9d\n"), "1: typographic quotes"));
        ck_assert_ptr_nonnull(strstr(READ("\xff\xfe"
                                          "a\0=\0"),
                                     "1: the file is in UTF-16; save it as UTF-8"));
        ck_assert_ptr_nonnull(strstr(READ("a\0=\0"), "1: the file contains a NUL byte"));
}
END_TEST

/* Whoever only looks for some names passes over what is none; what is no text ends at once, however much of it there is. */
START_TEST(going_on) {
        char reason[KEYFILE_REASON];
        const char *name = NULL, *value;
        struct keyfile k;
        FILE *f = fmemopen((char[]){"what\na = 1\n"}, 11, "r");
        keyfile_begin(&k, f);
        ck_assert_int_eq(keyfile_next(&k, &name, &value, reason), -EINVAL);
        ck_assert_int_eq(keyfile_next(&k, &name, &value, reason), 0);
        ck_assert_str_eq(name, "a");
        fclose(f);
        f = fopen("/dev/zero", "r");
        keyfile_begin(&k, f);
        ck_assert_int_eq(keyfile_next(&k, &name, &value, reason), -EINVAL);
        ck_assert_int_eq(keyfile_next(&k, &name, &value, reason), 0);
        ck_assert_ptr_null(name);
        fclose(f);
}
END_TEST

static Suite *suite_keyfile(void) {
        const TTest *const tests[] = {as_editors_save_it, as_people_copy_it, refused_with_its_cause, going_on};
        return suite_of("keyfile", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_keyfile)
