/* report_json.h: a report as JSON. docs/internals/format.md lists the keys, which runners
 * exchange. Anything that cannot be understood reads as absent. Pure, any thread. */
#pragma once

#include "rollout/report.h"

struct report_codec {
        void *ctx;
        /* Every user can read a published report, so its private fields go through these. They
         * get `ctx`, and return a text to g_free, or NULL if they lack the key. */
        char *(*seal)(void *ctx, const char *text);
        char *(*unseal)(void *ctx, const char *sealed);
        /* Other runners need a report's paths and states. This says whether all of them can unseal
         * those, and is asked only for private ones. It may be NULL. */
        bool (*may_seal_paths)(void *ctx);
};

/* Leaves out the least important parts until it fits a node status value. Free it. */
char *report_encode(const struct report *r, const struct report_codec *codec);
/* The same text with another `beat` and `stopped`, for which the tree need not be read. NULL if it
 * is no report. */
char *report_amend(const char *text, uint64_t beat, bool stopped);
bool report_decode(const char *text, const struct report_codec *codec, struct report *ret);

/* The part that outlasts a boot. */
json_t *report_to_record(const struct report *r);
struct report report_from_record(const json_t *record);

json_t *failure_describe(const struct failure *f); /* for `status --json`, with private fields */
