/* host_options.h: what becoming a node changes in the options of coterie.service. Private to the
 * command. */
#pragma once

#include <stdint.h>

struct host_settings {
        uint16_t direct_port;      /* 0: the option stays as it is, unless `closes_port` */
        bool closes_port;          /* comment out every port */
        const char *control_group; /* is appended; NULL: the option stays as it is */
};

/* Comments out `standalone`, and makes these settings. All other bytes stay. Returns NULL or the
 * problem; g_free it. */
char *host_options_write(const struct host_settings *settings);
