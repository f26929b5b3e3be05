/* fuzz_moment.c: positions and times. Input: the text.
 *
 * Checked: a text is refused with a reason, or means the same when it is printed and parsed. */
#include "base/utc.h"
#include "base/when.h"

#include <glib.h>

#define NOW INT64_C(1800000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        g_autofree char *text = g_strndup(size > 0 ? (const char *)data : "", size);
        char printed[UTC_TEXT];
        struct when w = {0}, again = {0};
        const char *fault = when_parse(text, NOW, 0, &w);

        POST(!fault || fault[0]);
        if (fault || w.kind != WHEN_TIME)
                return 0;
        POST(w.nsec < 1000000000);
        if (w.sec >= 0 && w.sec < 100 * NOW)
                POST(!when_parse(utc_text(w.sec, printed), NOW, 0, &again) && again.sec == w.sec);
        return 0;
}
