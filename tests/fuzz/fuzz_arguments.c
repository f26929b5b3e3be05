/* fuzz_arguments.c: command lines. Input: one word per line. arguments_rig.c has the checks. */
#include "arguments_rig.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        g_autofree char *text = g_strndup(size ? (const char *)data : "", MIN_OF(size, 1024));
        g_auto(GStrv) words = g_strsplit(text, "\n", -1);

        (void)rig_check(words); /* a refusal is fine */
        return 0;
}
