/* repair_list.c: see repair_list.h. */
#include "repair_list.h"

#include "base/utc.h"
#include "common/report_text.h"
#include "store/files.h"

#include <glib.h>
#include <string.h>

#define FILE_VERSION 1
#define FILE_MAX     (256 * KIB)

static void append(struct repair_list *l, int64_t time, uint64_t lost, const char *damage,
                   bool from_peers) {
        if (l->n == REPAIRS_KEPT)
                memmove(l->items, l->items + 1, --l->n * sizeof(l->items[0]));
        struct repair_entry *entry = &l->items[l->n++];
        *entry = (struct repair_entry){
                .time = time, .lost_versions = lost, .from_peers = from_peers};
        (void)g_strlcpy(entry->damage, damage, sizeof(entry->damage));
}

void repair_list_add(struct repair_list *l, int64_t time, const struct repair_report *report) {
        append(l, time, report->lost_versions, report->damage, report->from_peers);
        l->total++;
}

void repair_list_parse(const char *text, struct repair_list *ret) {
        json_t *items = NULL;
        json_int_t version = 0, total = 0;

        memset(ret, 0, sizeof(*ret));
        json_auto_t *root = json_loads(text, 0, NULL);
        if (json_unpack(root, "{sIsIso}", "version", &version, "total", &total, "repairs",
                        &items) ||
            version != FILE_VERSION || total < 0 || total > UINT32_MAX)
                return;
        ret->total = (uint64_t)total;
        for (size_t i = 0; i < json_array_size(items); i++) {
                json_int_t time = 0, lost = 0;
                const char *damage = NULL, *source = "";
                if (json_unpack(json_array_get(items, i), "{sIsIsss?s}", "unix_time", &time,
                                "lost_versions", &lost, "damage", &damage, "source",
                                &source) == 0 &&
                    time >= 0 && lost >= 0)
                        append(ret, time, (uint64_t)lost, damage, strcmp(source, "peers") == 0);
        }
}

void repair_list_read(const char *db, struct repair_list *ret) {
        g_autofree char *path = g_strconcat(db, REPAIRS_SUFFIX, NULL);
        cleanup_fd int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        cleanup_free char *text = NULL;
        bool is_read = fd >= 0 && io_read_fd(fd, FILE_MAX, &text, NULL) >= 0;

        repair_list_parse(is_read ? text : "", ret);
}

json_t *repair_list_json(const struct repair_list *l) {
        json_t *list = json_array();

        for (const struct repair_entry *x = l->items; x < l->items + l->n; x++) {
                char when[UTC_TEXT];
                (void)json_array_append_new(list, json_pack("{sssIsosIss}", "time",
                                                            utc_text(x->time, when), "unix_time",
                                                            (json_int_t)x->time, "damage",
                                                            report_text(x->damage), "lost_versions",
                                                            (json_int_t)x->lost_versions, "source",
                                                            x->from_peers ? "peers" : "memory"));
        }
        return list;
}

errint_t repair_list_write(const char *db, const struct repair_list *l) {
        g_autofree char *path = g_strconcat(db, REPAIRS_SUFFIX, NULL);
        json_auto_t *root = json_pack("{sisIso}", "version", FILE_VERSION, "total",
                                      (json_int_t)l->total, "repairs", repair_list_json(l));
        cleanup_free char *text = json_dumps(root, JSON_INDENT(2));

        return text ? io_replace(AT_FDCWD, path, text, strlen(text), (struct io_options){0})
                    : -ENOMEM;
}
