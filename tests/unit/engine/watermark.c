/* watermark.c: the file's bytes, and that it outlasts the daemon. */
#include "engine/watermark.h"

#include "unit.h"
#include <glib.h>
#include <unistd.h>

START_TEST(it_has_the_documented_bytes) {
        static const uint8_t cluster[16] = {'0', '1', '2', '3', '4', '5', '6', '7',
                                            '8', '9', 'a', 'b', 'c', 'd', 'e', 'f'},
                             other[16] = {1};
        g_autofree char *dir = g_dir_make_tmp("coterie-unit.XXXXXX", NULL);
        g_autofree char *path = g_build_filename(dir, "watermark", NULL);
        g_autofree char *bytes = NULL, *golden = NULL;
        g_autoptr(GString) hex = g_string_new("");
        struct watermark_file *w = watermark_open(dir);
        struct watermark mark;
        gsize n = 0;

        ck_assert(w && !watermark_get(w, cluster, &mark));
        watermark_set_cluster(w, cluster);
        watermark_set_promised(w, 7);
        watermark_set_seq(w, 0x1234);
        watermark_close(w);
        w = watermark_open(dir);
        ck_assert(!watermark_get(w, other, &mark));
        ck_assert(watermark_get(w, cluster, &mark) && mark.promised == 7 && mark.seq == 0x1234);
        watermark_close(w);

        ck_assert(g_file_get_contents(path, &bytes, &n, NULL));
        ck_assert(g_file_get_contents(unit_data("watermark-v1.hex"), &golden, NULL, NULL));
        for (gsize i = 0; i < n; i++)
                g_string_append_printf(hex, "%02x", (unsigned char)bytes[i]);
        ck_assert_str_eq(hex->str, g_strchomp(golden));
        ck_assert(unlink(path) == 0 && rmdir(dir) == 0);
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("engine.watermark");
        TCase *t = tcase_create("watermark");

        tcase_add_test(t, it_has_the_documented_bytes);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
