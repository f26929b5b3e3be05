/* host_options.h: what becoming a node changes in the options of coterie.service. Private to the
 * command. */
#pragma once

#include <stdint.h>

/* Comments out `standalone`, and sets `direct_port` unless that is 0. All other bytes stay, and a
 * second call changes nothing. Returns NULL or the problem; g_free it. */
char *host_options_write(uint16_t direct_port);
