/* service_metrics.c: see service_metrics.h. */
#include "admin/service_metrics.h"

#include "common/lock_probe.h"
#include "core/nodestatus.h"
#include "ctl/service_report.h"

#include <fcntl.h>
#include <glib.h>
#include <jansson.h>
#include <string.h>
#include <sys/file.h>

struct service_metrics {
        struct nodekeys *nodekeys;
        char *lock;
        GPtrArray *recorded; /* names; as they were when the daemon started */
};

/* The record of a service that the node has given up is empty. */
static void add_recorded(GPtrArray *names, const char *directory, const char *file) {
        if (!g_str_has_suffix(file, SERVICE_RECORD_SUFFIX))
                return;
        g_autofree char *path = g_build_filename(directory, file, NULL);
        json_auto_t *record = json_load_file(path, 0, NULL);
        const size_t len = strlen(file) - strlen(SERVICE_RECORD_SUFFIX);

        if (json_object_size(json_object_get(record, "report")) > 0 &&
            nodestatus_key_is_valid(file, len))
                g_ptr_array_add(names, g_strndup(file, len));
}

struct service_metrics *service_metrics_new(struct nodekeys *nodekeys, const char *db,
                                            const char *run_dir) {
        struct service_metrics *m = NEW(struct service_metrics);
        g_autofree char *records = g_strconcat(db, SERVICE_RECORDS, NULL);
        g_autoptr(GDir) directory = g_dir_open(records, 0, NULL);

        *m = (struct service_metrics){.nodekeys = nodekeys,
                                      .lock = g_build_filename(run_dir, RUNNER_LOCK, NULL),
                                      .recorded = g_ptr_array_new_with_free_func(g_free)};
        for (const char *file; directory && (file = g_dir_read_name(directory));)
                add_recorded(m->recorded, records, file);
        return m;
}

void service_metrics_free(struct service_metrics *m) {
        if (!m)
                return;
        g_free(m->lock);
        g_ptr_array_unref(m->recorded);
        free(m);
}

/* --- the services */

/* Maps each name to its report, which is null if the runner has sent none. */
static json_t *read_reports(const struct service_metrics *m) {
        const size_t prefix = strlen(SERVICE_KEY);
        json_t *reports = json_object();
        CLEANUP(enc_done) struct enc keys;
        struct nodestatus_item item;

        enc_init(&keys, NODESTATUS_MAX);
        (void)nodekeys_get(m->nodekeys, nodekeys_self(m->nodekeys), &keys); /* then it has none */
        /* A runner that has started knows better than the records. */
        if (!nodestatus_find(keys.data, keys.len, SERVICE_NAMES_KEY, &item))
                for (guint i = 0; i < m->recorded->len; i++)
                        (void)json_object_set_new(reports, m->recorded->pdata[i], json_null());
        for (struct dec d = nodestatus_begin(keys.data, keys.len); nodestatus_next(&d, &item);) {
                if (item.key_len <= prefix || memcmp(item.key, SERVICE_KEY, prefix) != 0)
                        continue;
                g_autofree char *name = g_strndup(item.key + prefix, item.key_len - prefix);
                (void)json_object_set_new(reports, name,
                                          json_loadb((const char *)item.value, item.len, 0, NULL)
                                                  ?: json_null());
        }
        return reports;
}

/* A runner that was killed cannot say so, but its lock is free. */
static bool is_stopped(const json_t *report, enum lock_state lock) {
        if (lock != LOCK_IS_MISSING)
                return lock == LOCK_IS_FREE;
        return json_is_null(report) || json_is_true(json_object_get(report, "stopped"));
}

/* Without a runner, nothing compares the last report with the tree. */
static const char *phase_of(const json_t *report, enum lock_state lock) {
        const char *phase = json_string_value(json_object_get(report, "phase"));

        if (!phase || is_stopped(report, lock))
                return "unknown";
        return strcmp(phase, "current") == 0 && json_is_true(json_object_get(report, "standby"))
                       ? "standby"
                       : phase;
}

/* --- printing. No character of a name needs escaping. */

static void head(FILE *f, const char *name, const char *help) {
        (void)fprintf(f, "# HELP coterie_service_%s %s\n# TYPE coterie_service_%s gauge\n", name,
                      help, name);
}

static void sample(FILE *f, const char *name, const char *service, long long value) {
        (void)fprintf(f, "coterie_service_%s{service=\"%s\"} %lld\n", name, service, value);
}

static void print_phase(FILE *f, const char *service, const char *phase) {
        static const char *const phases[] = {"current", "standby", "waiting", "running",
                                             "failed",  "held",    "invalid", "unknown"};

        for (size_t i = 0; i < ARRAY_LEN(phases); i++)
                (void)fprintf(f, "coterie_service_phase{service=\"%s\",phase=\"%s\"} %d\n", service,
                              phases[i], strcmp(phase, phases[i]) == 0);
}

static void print_files(FILE *f, json_t *reports, const char *metric, const char *object,
                        const char *key, const char *help) {
        const char *name = NULL;
        const json_t *r = NULL;

        head(f, metric, help);
        json_object_foreach(reports, name, r) {
                sample(f, metric, name,
                       json_integer_value(json_object_get(json_object_get(r, object), key)));
        }
}

void service_metrics_print(const struct service_metrics *m, FILE *f) {
        json_auto_t *reports = read_reports(m);
        const enum lock_state lock =
                json_object_size(reports) > 0 ? lock_probe(m->lock, LOCK_SH) : LOCK_IS_MISSING;
        const char *name = NULL;
        const json_t *r = NULL;

        head(f, "failed",
             "1 if the service's last rollout failed, it is unhealthy, or its definition is "
             "invalid");
        json_object_foreach(reports, name, r) {
                sample(f, "failed", name,
                       json_object_get(r, "failure") || json_object_get(r, "problem"));
        }
        head(f, "phase", "1 for the phase that the service is in on this node, 0 for the others");
        json_object_foreach(reports, name, r) {
                print_phase(f, name, phase_of(r, lock));
        }
        head(f, "runner_stopped", "1 if the node has the service, but no runner follows the tree");
        json_object_foreach(reports, name, r) {
                sample(f, "runner_stopped", name, is_stopped(r, lock));
        }
        print_files(f, reports, "local_changes", "local", "count",
                    "installed files that were changed or removed on this node");
        print_files(f, reports, "new_files", "new", "count",
                    "files that only this node has, and that are not excluded");
        print_files(f, reports, "access_differences", "differences", "access",
                    "installed files and directories with other access than in the tree");
        print_files(f, reports, "replaced_changes", "differences", "replaced",
                    "saved copies of local changes that a rollout has replaced");
}
