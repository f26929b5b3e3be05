/* report_text.h: JSON strings from arbitrary bytes, and JSON as text. Any thread. */
#pragma once

#include "base/base.h"

#include <jansson.h>

json_t *report_text(const char *s); /* a new reference; what is not UTF-8 is escaped */
char *report_dump(json_t *j);       /* takes the reference; the caller frees the text */
