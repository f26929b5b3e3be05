/* record.c: see record.h. */
#include "record.h"

#include "base/io.h"
#include "ctl/service_report.h"
#include "rollout/sector_file.h"

#include <string.h>

#define FORMAT 1

static char *record_path(const json_t *status, const char *service) {
        return g_strconcat(cli_text(status, "database"), SERVICE_RECORDS "/", service,
                           SERVICE_RECORD_SUFFIX, NULL);
}

static char *checksum_of(const json_t *report) {
        cleanup_free char *text = json_dumps(report, JSON_COMPACT);

        return g_compute_checksum_for_string(G_CHECKSUM_SHA256, text ?: "", -1);
}

json_t *record_load(const json_t *status, const char *service) {
        g_autofree char *path = record_path(status, service);
        json_auto_t *file = json_load_file(path, 0, NULL);
        json_t *report = json_object_get(file, "report");
        g_autofree char *checksum = checksum_of(report);

        if (cli_number(file, "format") != FORMAT || !json_is_object(report) ||
            strcmp(cli_text(file, "sha256"), checksum) != 0)
                return json_object();
        return json_incref(report);
}

errint_t record_save(const json_t *status, const char *service, json_t *record) {
        g_autofree char *path = record_path(status, service), *directory = g_path_get_dirname(path);
        json_auto_t *kept = record ? json_incref(record) : json_object();
        g_autofree char *checksum = checksum_of(kept);
        json_auto_t *file =
                json_pack("{sisOss}", "format", FORMAT, "report", kept, "sha256", checksum);
        cleanup_free char *text = json_dumps(file, JSON_COMPACT);
        const errint_t r = mkdir(directory, 0700) == 0 ? io_flush_parent(AT_FDCWD, directory) : 0;
        return r ?: sector_file_replace(path, text);
}

void record_add_names(const json_t *status, GPtrArray *names) {
        g_autofree char *path = g_strconcat(cli_text(status, "database"), SERVICE_RECORDS, NULL);
        g_autoptr(GDir) directory = g_dir_open(path, 0, NULL);

        for (const char *file; directory && (file = g_dir_read_name(directory));) {
                if (!g_str_has_suffix(file, SERVICE_RECORD_SUFFIX))
                        continue;
                g_autofree char *name =
                        g_strndup(file, strlen(file) - strlen(SERVICE_RECORD_SUFFIX));
                if (!g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL))
                        g_ptr_array_add(names, g_steal_pointer(&name));
        }
}
