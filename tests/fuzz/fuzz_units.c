/* fuzz_units.c: sizes, durations and times. Input: the text.
 *
 * Checked: a refusal leaves the result alone, and an accepted value means the same in its
 * smallest unit. */
#include "base/units.h"
#include "base/when.h"

#include <glib.h>
#include <inttypes.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(errint_t (*parse)(const char *, uint64_t *), const char *text, const char *unit) {
        uint64_t value = 7;
        uint64_t again = 0;

        if (parse(text, &value) < 0) {
                POST(value == 7);
                return;
        }
        g_autofree char *plain = g_strdup_printf("%" PRIu64 "%s", value, unit);
        POST(parse(plain, &again) == 0 && again == value);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        g_autofree char *text = g_strndup(size ? (const char *)data : "", size);
        int64_t ms = 7;

        check(parse_bytes, text, "B");
        check(parse_duration, text, "ms");
        check(parse_age, text, "ms");
        if (parse_time(text, 1000, &ms) == -EINVAL)
                POST(ms == 7);
        return 0;
}
