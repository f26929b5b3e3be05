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
        uint32_t numbers = UINT32_MAX, again = 0;

        if (size == 0)
                return 0;
        const unsigned count = data[0] % (ANSWER_NUMBER_MAX + 1);
        g_autofree char *text = g_strndup((const char *)data + 1, size - 1);
        const enum answer answer = answer_parse(text, count, &numbers);
        POST(answer != ANSWER_YES || !strpbrk(text, "0123456789"));
        if (answer != ANSWER_NUMBERS) {
                POST(numbers == UINT32_MAX);
                return 0;
        }
        POST(numbers != 0 && numbers >> count == 0);
        g_autoptr(GString) plain = g_string_new(NULL);
        for (unsigned n = 1; n <= count; n++)
                if (numbers & answer_bit(n))
                        g_string_append_printf(plain, " %u", n);
        POST(answer_parse(plain->str, count, &again) == ANSWER_NUMBERS && again == numbers);
        return 0;
}
