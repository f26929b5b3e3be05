/* fuzz_chmod.c: the value of --chmod. Whether it is valid does not depend on the mode, and it never
 * changes the type. */
#include "plan/chmod.h"

#include <glib.h>
#include <sys/stat.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        static const uint32_t modes[] = {S_IFREG, S_IFREG | 04755, S_IFDIR | 0700, S_IFIFO | 0644};
        g_autofree char *text = g_strndup((const char *)data, size);

        if (!text)
                return 0;
        const errint_t verdict = chmod_apply(text, S_IFREG, &(uint32_t){});
        for (size_t i = 0; i < _Countof(modes); i++) {
                uint32_t mode = modes[i];
                POST(chmod_apply(text, modes[i], &mode) == verdict);
                POST((mode & ~(uint32_t)ALLPERMS) == (modes[i] & S_IFMT));
                POST(verdict == 0 || mode == modes[i]);
        }
        return 0;
}
