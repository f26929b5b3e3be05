/* values.c: texts of sizes, durations, groups and yes or no. */
#include "config/options.h"

#include "base/keyfile.h"
#include <glib.h>
#include <grp.h>
#include <stdio.h>
#include <string.h>

errint_t parse_bool(const char *text, uint64_t *ret) {
        bool yes = false;
        errint_t error = keyfile_bool(text, &yes);

        if (error == 0)
                *ret = yes;
        return error;
}

errint_t parse_group(const char *text, uint64_t *ret) {
        if (!*text) {
                *ret = GROUP_NONE;
                return 0;
        }
        if (text[strspn(text, "0123456789")] == '\0')
                return g_ascii_string_to_unsigned(text, 10, 0, GROUP_NONE - 1, ret, NULL) ? 0 : -ERANGE;
        struct group entry, *found = NULL;
        for (size_t size = 1024; size <= MIB; size *= 4) { /* its members are in there */
                cleanup_free char *memory = xmalloc(size);
                int error = getgrnam_r(text, &entry, memory, size, &found);
                if (found)
                        *ret = entry.gr_gid;
                if (error != ERANGE)
                        break;
        }
        return found ? 0 : -ENOENT;
}

void format_bytes(uint64_t v, char *buf, size_t size) {
        static const char suffix[] = "KMG";
        int i = -1;

        while (v != 0 && v % KIB == 0 && i < 2) {
                v /= KIB;
                i++;
        }
        (void)snprintf(buf, size, i < 0 ? "%llu" : "%llu%c", (unsigned long long)v, i < 0 ? ' ' : suffix[i]);
}

void format_duration(uint64_t ms, char *buf, size_t size) {
        if (ms == DURATION_NEVER)
                (void)snprintf(buf, size, "never");
        else if (ms % 1000u != 0 || ms == 0)
                (void)snprintf(buf, size, "%llums", (unsigned long long)ms);
        else
                (void)snprintf(buf, size, "%llus", (unsigned long long)(ms / 1000u));
}
