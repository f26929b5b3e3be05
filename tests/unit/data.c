#include <glib.h>

#include "unit.h"

const char *unit_data(const char *name) {
        g_autofree char *path = g_build_filename(TEST_DATA_DIR, name, NULL);

        return g_intern_string(path);
}
