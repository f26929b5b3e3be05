/* values.c: texts of sizes, durations, groups and yes or no. */
#include "config/options.h"

#include "base/keyfile.h"
#include <ctype.h>
#include <grp.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Digits, then a suffix that starts at *ret_rest. */
static errint_t number(const char *text, uint64_t *ret, const char **ret_rest) {
        uint64_t v = 0;

        if (!isdigit((unsigned char)*text))
                return -EINVAL;
        for (; isdigit((unsigned char)*text); text++)
                if (__builtin_mul_overflow(v, 10u, &v) || __builtin_add_overflow(v, (uint64_t)(*text - '0'), &v))
                        return -ERANGE;
        *ret = v;
        *ret_rest = text;
        return 0;
}

struct suffix {
        const char *text;
        uint64_t factor;
};

static errint_t scaled(const char *text, const struct suffix *suffixes, size_t n, uint64_t *ret) {
        const char *rest;
        uint64_t v;
        errint_t error = number(text, &v, &rest);

        if (error < 0)
                return error;
        rest += strspn(rest, " "); /* "5 s" */
        for (size_t i = 0; i < n; i++)
                if (strcasecmp(rest, suffixes[i].text) == 0) {
                        if (__builtin_mul_overflow(v, suffixes[i].factor, &v))
                                return -ERANGE;
                        *ret = v;
                        return 0;
                }
        return -EINVAL;
}

errint_t parse_bytes(const char *text, uint64_t *ret) {
        static const struct suffix suffixes[] = {{"", 1}, {"K", KIB}, {"M", MIB}, {"G", GIB}, {"KiB", KIB}, {"MiB", MIB}, {"GiB", GIB}};
        return scaled(text, suffixes, ARRAY_LEN(suffixes), ret);
}

errint_t parse_duration(const char *text, uint64_t *ret) {
        static const struct suffix suffixes[] = {{"", 1000}, {"s", 1000}, {"ms", 1}, {"min", 60000}, {"h", 3600000}};

        if (strcasecmp(text, "never") == 0) {
                *ret = DURATION_NEVER;
                return 0;
        }
        return scaled(text, suffixes, ARRAY_LEN(suffixes), ret);
}

errint_t parse_bool(const char *text, uint64_t *ret) {
        bool yes = false;
        errint_t error = keyfile_bool(text, &yes);

        if (error == 0)
                *ret = yes;
        return error;
}

errint_t parse_group(const char *text, uint64_t *ret) {
        const char *rest;
        uint64_t gid;

        if (!*text) {
                *ret = GROUP_NONE;
                return 0;
        }
        if (number(text, &gid, &rest) == 0 && !*rest) {
                if (gid >= GROUP_NONE)
                        return -ERANGE;
                *ret = gid;
                return 0;
        }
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
