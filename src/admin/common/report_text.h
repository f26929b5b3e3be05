/* report_text.h: arbitrary bytes as a JSON string. Any thread. */
#pragma once

#include <jansson.h>

json_t *report_text(const char *s); /* a new reference; what is not UTF-8 is escaped */
