/* service_metrics.c: see service_metrics.h. */
#include "service_metrics.h"

#include "core/nodestatus.h"
#include "ctl/service_report.h"

#include <jansson.h>
#include <string.h>

void service_metrics_print(struct nodekeys *nodekeys, FILE *f) {
        const size_t prefix = strlen(SERVICE_KEY);
        CLEANUP(enc_done) struct enc keys;
        struct nodestatus_item item;

        (void)fputs("# HELP coterie_service_failed 1 if the service's last rollout failed, it is "
                    "unhealthy, or its definition is invalid\n"
                    "# TYPE coterie_service_failed gauge\n",
                    f);
        enc_init(&keys, NODESTATUS_MAX);
        if (nodekeys_get(nodekeys, nodekeys_self(nodekeys), &keys) < 0)
                return;
        for (struct dec d = nodestatus_begin(keys.data, keys.len); nodestatus_next(&d, &item);) {
                if (item.key_len <= prefix || memcmp(item.key, SERVICE_KEY, prefix) != 0)
                        continue;
                json_auto_t *report = json_loadb((const char *)item.value, item.len, 0, NULL);
                /* No character of a key needs escaping. */
                (void)fprintf(f, "coterie_service_failed{service=\"%.*s\"} %d\n",
                              (int)(item.key_len - prefix), item.key + prefix,
                              json_object_get(report, "failure") ||
                                      json_object_get(report, "problem"));
        }
}
