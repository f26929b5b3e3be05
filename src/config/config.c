/* config.c: the configuration file: one `name = value` per line (base/keyfile.h). */
#include "config/options.h"

#include "base/keyfile.h"
#include "base/resolve.h"
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CONFIG_PACKAGED "/etc/coterie/coterie.conf"

static_assert(OPTION_TEXT_MAX + 64u < KEYFILE_LINE, "a line has room for the longest value");

static errint_t say_where(const char *path, unsigned line, const char *what, char reason[OPTIONS_REASON]) {
        (void)snprintf(reason, OPTIONS_REASON, "%.200s:%u: %.300s", path, line, what);
        return -EINVAL;
}

errint_t config_read_stream(struct options *o, FILE *f, const char *path, char reason[OPTIONS_REASON]) {
        struct keyfile k;
        char what[OPTIONS_REASON];
        const char *name, *value;

        keyfile_begin(&k, f);
        while (keyfile_next(&k, &name, &value, what) == 0) {
                if (!name && !ferror(f))
                        return 0;
                if (!name) {
                        (void)snprintf(reason, OPTIONS_REASON, "%.300s: cannot be read; is it a regular file?", path);
                        return -EIO;
                }
                if (options_set(o, name, value, what) < 0)
                        break;
        }
        return say_where(path, k.line, what, reason);
}

const char *config_installed(void) {
        return access(CONFIG_PACKAGED, F_OK) < 0 && access(CONFIG_OF_PREFIX, F_OK) == 0 ? CONFIG_OF_PREFIX : CONFIG_PACKAGED;
}

errint_t config_read(struct options *o, const char *path, char reason[OPTIONS_REASON]) {
        char why[RESOLVE_WHY];
        int fd = -1;
        errint_t error = resolve_open(path, O_RDONLY, 0, &fd, why);

        if (error < 0) {
                (void)snprintf(reason, OPTIONS_REASON, "%.200s: %.300s", path, why);
                return error;
        }
        FILE *f = fdopen(fd, "r");
        POST(f != NULL);
        error = config_read_stream(o, f, path, reason);
        (void)fclose(f); /* was read only */
        return error;
}
