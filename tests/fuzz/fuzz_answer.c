/* fuzz_answer.c: the answer to the question of `coterie undo`. Input: the number of changes in the
 * list, as one byte, and then the text.
 *
 * Checked: only listed numbers come out, they mean the same when written one by one, and no text
 * with a digit is a yes. */
#include "answer.h"

#include "base/base.h"

#include <glib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        if (size == 0)
                return 0;
        const unsigned count = data[0];
        bool chosen[UINT8_MAX + 1] = {0}, again[UINT8_MAX + 1] = {0};
        g_autofree char *text = g_strndup((const char *)data + 1, size - 1);
        const enum answer answer = answer_parse(text, count, chosen);
        POST(answer != ANSWER_YES || !strpbrk(text, "0123456789"));
        POST(!chosen[0] && (memchr(chosen, true, count + 1) != NULL) == (answer == ANSWER_NUMBERS));
        if (answer != ANSWER_NUMBERS)
                return 0;
        g_autoptr(GString) plain = g_string_new(NULL);
        for (unsigned n = 1; n <= count; n++)
                if (chosen[n])
                        g_string_append_printf(plain, " %u", n);
        POST(answer_parse(plain->str, count, again) == ANSWER_NUMBERS);
        POST(memcmp(again, chosen, count + 1) == 0);
        return 0;
}
