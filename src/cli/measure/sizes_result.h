/* sizes_result.h: the result of `bench sizes`, its saved form, and comparing two of them. No I/O.
 *
 * The saved form is the JSON that coterie(1) describes. A reader ignores keys that it does not
 * know, and refuses another "version". */
#pragma once

#include "base/base.h"

#include <glib.h>
#include <jansson.h>

enum sizes_pattern { SIZES_ISOLATED, SIZES_BURST, SIZES_PATTERNS };
enum sizes_content { SIZES_RANDOM, SIZES_TEXT, SIZES_CONTENTS };
extern const char *const sizes_pattern_names[SIZES_PATTERNS];
extern const char *const sizes_content_names[SIZES_CONTENTS];

constexpr uint64_t SIZES_SIZE_MAX = 1024 * 1024; /* pmxcfs takes no larger file */
constexpr unsigned SIZES_SIZES_MAX = 32;

struct sizes_cell {
        enum sizes_pattern pattern;
        enum sizes_content content;
        uint64_t size;
        uint64_t replaces;
        double bytes, flushes, write_calls; /* per replace; the last two are negative if unknown */
};

/* The texts of a saved result are anybody's. */
struct sizes_result {
        char server[32];     /* meter_server_name */
        char filesystem[32]; /* that gets the bytes */
        char source[32];     /* who has counted them: "device" or "process" */
        char timers[32];     /* timers_method_name */
        uint64_t edits;      /* the most isolated edits in a cell */
        bool versions;       /* the files had a history */
        bool disturbed;      /* by other programs */
        size_t n;
        struct sizes_cell cells[SIZES_SIZES_MAX * SIZES_PATTERNS * SIZES_CONTENTS];
};

json_t *sizes_result_to_json(const struct sizes_result *r);
/* Returns NULL, or what is wrong with the text; g_free that. */
char *sizes_result_parse(const char *text, size_t len, struct sizes_result *ret);

/* The cell with the pattern, content and size of `like`, or NULL. */
const struct sizes_cell *sizes_result_find(const struct sizes_result *r,
                                           const struct sizes_cell *like);
/* Returns NULL, or why `baseline` says nothing about `r`; g_free that. It needs no figures of r. */
char *sizes_result_mismatch(const struct sizes_result *r, const struct sizes_result *baseline);
/* The most bytes per replace that do not count as dearer than the baseline's cell. */
double sizes_cell_limit(const struct sizes_cell *baseline);

/* "128 B", "4 KiB", and "isolated, random, 4 KiB"; g_free them. */
char *sizes_size_text(uint64_t size);
char *sizes_cell_text(const struct sizes_cell *c);
