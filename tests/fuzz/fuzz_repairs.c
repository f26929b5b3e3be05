/* fuzz_repairs.c: any text as the list of repairs. What is read can be shown and read again. */
#include "scrub/repair_list.h"

#include <glib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        static struct repair_list list;
        static struct repair_list again;
        g_autofree char *text = g_strndup(size > 0 ? (const char *)data : "", size);

        repair_list_parse(text, &list);
        json_auto_t *root =
                json_pack("{sisiso}", "version", 1, "total", 0, "repairs", repair_list_json(&list));
        cleanup_free char *written = json_dumps(root, 0);
        POST(written != NULL);
        repair_list_parse(written, &again);
        POST(list.n <= REPAIRS_KEPT && again.n == list.n);
        return 0;
}
