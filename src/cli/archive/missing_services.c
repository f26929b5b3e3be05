/* missing_services.c: see missing_services.h. */
#include "missing_services.h"

#include "base/io.h"
#include "repo/node_config.h"
#include "rollout/definition.h"

#include <unistd.h>

char *missing_services_path(const char *database) {
        return g_strconcat(database, "-services", nullptr);
}

static bool is_missing(const char *name) {
        g_autofree char *path =
                g_strconcat(definitions_directory(), "/", name, NODE_FILE_SUFFIX, nullptr);

        return definition_name_is_valid(name) && access(path, F_OK) < 0 && errno == ENOENT;
}

errint_t missing_services_note(const char *database, const GPtrArray *files) {
        g_autofree char *path = missing_services_path(database);
        g_autoptr(GString) text = g_string_new(nullptr);

        for (guint i = 0; i < files->len; i++) {
                const struct node_file *f = files->pdata[i];
                g_autofree char *name =
                        g_strndup(f->name, strlen(f->name) - strlen(NODE_FILE_SUFFIX));
                if (f->kind == NODE_FILE_SERVICE && is_missing(name))
                        g_string_append_printf(text, "%s\n", name);
        }
        if (text->len > 0)
                return io_replace(AT_FDCWD, path, text->str, text->len, (struct io_options){});
        return unlink(path) < 0 && errno != ENOENT ? -errno : 0;
}

GPtrArray *missing_services_load(const char *database) {
        GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
        g_autofree char *path = missing_services_path(database);
        cleanup_free char *text = nullptr;

        if (io_read_file(AT_FDCWD, path, NODE_FILE_MAX, &text, nullptr) < 0)
                return names;
        g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
        for (char **name = lines; *name; name++)
                if (is_missing(*name))
                        g_ptr_array_add(names, g_strdup(*name));
        return names;
}

void missing_services_settle(const char *database) {
        g_autoptr(GPtrArray) names = missing_services_load(database);
        g_autofree char *path = missing_services_path(database);

        if (names->len == 0)
                (void)unlink(path); /* a note that stays says nothing while they are defined */
}
