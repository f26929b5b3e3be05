/* old_copies.c: see old_copies.h. */
#include "old_copies.h"

#include "common/report_text.h"
#include "ctl/service_report.h"
#include "store/files.h"

#include <glib.h>
#include <glob.h>
#include <string.h>

#define COPIES_SHOWN 8u

static void add_matches(GPtrArray *paths, const char *pattern) {
        glob_t found = {};

        (void)glob(pattern, 0, nullptr, &found); /* else it is empty */
        for (size_t i = 0; i < found.gl_pathc; i++)
                g_ptr_array_add(paths, g_strdup(found.gl_pathv[i]));
        globfree(&found);
}

/* It is erased, has no contents, or is reported in another way. */
static bool is_own(const char *suffix) {
        static const char *const others[] = {NODE_SUFFIX, ASIDE_SUFFIX, SERVICE_RECORDS,
                                             LOCAL_SUFFIX, nullptr};

        for (size_t i = 0; i < STORE_FILES; i++)
                if (strcmp(suffix, store_files[i].suffix) == 0)
                        return true;
        return g_strv_contains(others, suffix);
}

/* Those are what healing, a join and `cluster remove` have set aside, trees that have lost a split,
 * what a repair has displaced, and copies that somebody has made, such as PATH-content.bak. */
static void add_namesakes(GPtrArray *paths, const char *db) {
        g_autoptr(GString) literal = g_string_new(nullptr);

        for (const char *c = db; *c; c++)
                g_string_append_printf(literal, strchr("*?[\\", *c) ? "\\%c" : "%c", *c);
        g_autofree char *aside = g_strconcat(literal->str, ASIDE_SUFFIX "/*/", nullptr);
        g_autofree char *beside = g_strconcat(literal->str, "[!A-Za-z0-9]*", nullptr);
        add_matches(paths, aside);
        for (guint i = 0; i < paths->len; i++)
                *strrchr(paths->pdata[i], '/') = '\0';
        add_matches(paths, beside);
        for (guint i = paths->len; i-- > 0;)
                if (g_str_has_prefix(paths->pdata[i], db) &&
                    is_own((char *)paths->pdata[i] + strlen(db)))
                        g_ptr_array_remove_index(paths, i);
}

void old_copies_report(const char *db, const char *const *patterns, json_t *status) {
        g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
        json_t *shown = json_array();

        add_namesakes(paths, db);
        for (; patterns && *patterns; patterns++)
                add_matches(paths, *patterns);
        for (guint i = 0; i < MIN_OF(paths->len, COPIES_SHOWN); i++)
                (void)json_array_append_new(shown, report_text(paths->pdata[i]));
        (void)json_object_set_new(status, "copies", shown);
        if (paths->len > COPIES_SHOWN)
                (void)json_object_set_new(status, "more_copies",
                                          json_integer(paths->len - COPIES_SHOWN));
}
