/* fields.h: shorthands for the JSON of reports. Private to this folder. */
#pragma once

#include "common/report_text.h"

static inline json_t *number(uint64_t v) {
        return json_integer((json_int_t)v);
}

static inline void set(json_t *object, const char *key, json_t *value) {
        int failed = json_object_set_new(object, key, value);
        POST(failed == 0); /* our own keys and values, valid UTF-8; else out of memory */
}
