/* answer.h: what a person has typed below the list of changes (menu.h). Pure, any thread.
 *
 * Numbers and ranges are separated by commas or blanks, as in "1-3, 5". A range may be written in
 * either direction. As for every question, a word that begins with y means yes, and any other no.
 * But "y 2" is unclear: taking it for a yes would undo a change that the person did not mean. */
#pragma once

#include <stdint.h>

#define ANSWER_NUMBER_MAX 10u

enum answer { ANSWER_NO, ANSWER_YES, ANSWER_NUMBERS, ANSWER_UNCLEAR };

static inline uint32_t answer_bit(unsigned number) {
        return UINT32_C(1) << (number - 1);
}

/* The valid numbers are 1 to `count`, which is at most ANSWER_NUMBER_MAX. Only ANSWER_NUMBERS sets
 * *ret_numbers: it gets the answer_bit of each, and at least one. */
enum answer answer_parse(const char *text, unsigned count, uint32_t *ret_numbers);
