/* temp_match.c: see base/temp_match.h. */
#include "base/temp_match.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

constexpr size_t PROGRAM_LENGTH = 15; /* the kernel keeps no more of a name */

#define SIX(x) x x x x x x
#define RANDOM SIX("[0-9A-Za-z]") /* what mkstemp(3) puts in place of XXXXXX */

static const struct {
        const char *pattern;
        const char *program; /* for a name that ends in RANDOM: who creates it */
} common[] = {
        {"sed" RANDOM, "sed"}, {".?*." RANDOM, "rsync"},  {".ansible_tmp?*", NULL},
        {"?*.dpkg-new", NULL}, {"?*.tmp.+([0-9])", NULL}, /* Proxmox VE */
};

/* As in "sediments", ".env.sample" and ".hosts.202401". One random suffix in 180 looks so. */
static bool ends_in_word_or_number(const char *name) {
        return fnmatch("*" SIX("[a-z]"), name, 0) == 0 || fnmatch("*" SIX("[0-9]"), name, 0) == 0;
}

static bool is_common(const char *name, const char *program) {
        for (size_t i = 0; i < ARRAY_LEN(common); i++) {
                if (fnmatch(common[i].pattern, name, FNM_EXTMATCH) != 0)
                        continue;
                if (!common[i].program || !ends_in_word_or_number(name) ||
                    strncmp(program, common[i].program, PROGRAM_LENGTH) == 0)
                        return true;
        }
        return false;
}

bool temp_match(const char *list, const char *name, const char *program) {
        char pattern[NAME_MAX + 1];

        while (*list) {
                const size_t n = strcspn(list, ",");
                (void)snprintf(pattern, sizeof(pattern), "%.*s", (int)n, list); /* it fits */
                if (strcmp(pattern, TEMP_NAMES_COMMON) == 0 ? is_common(name, program)
                                                            : fnmatch(pattern, name, 0) == 0)
                        return true;
                list += n + (list[n] == ',');
        }
        return false;
}
