/* answer.h: what a person has typed below the list of changes (menu.h). Pure, any thread.
 *
 * Numbers and ranges are separated by commas or blanks, as in "1-3, 5". A range may be written in
 * either direction. As for every question, a word that begins with y means yes, and any other no.
 * But "y 2" and "yes all" are unclear: a yes would undo a change that the person did not mean. */
#pragma once

enum answer {
        ANSWER_NO,
        ANSWER_YES,
        ANSWER_NUMBERS,
        ANSWER_UNCLEAR, /* a yes, and more */
        ANSWER_INVALID, /* it has a digit, but is no list of valid numbers */
};

/* The valid numbers are 1 to `count`. `ret_chosen` has `count` + 1 elements, one for each number
 * and the unused 0. Only ANSWER_NUMBERS sets them, and at least one is then true. */
enum answer answer_parse(const char *text, unsigned count, bool *ret_chosen);
