/* temp_match.c: see base/temp_match.h. */
#include "base/temp_match.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <glib.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

constexpr size_t PROGRAM_LENGTH = 15; /* the kernel keeps no more of a name */

#define SIX(x)  x x x x x x
#define RANDOM  SIX("[0-9A-Za-z]") /* what mkstemp(3) puts in place of XXXXXX */
#define SED     "sed" RANDOM
#define RSYNC   ".?*." RANDOM
#define ANSIBLE ".ansible_tmp?*"
#define DPKG    "?*.dpkg-new"
#define PROXMOX "?*.tmp.+([0-9])"

static bool matches(const char *pattern, const char *name) {
        return fnmatch(pattern, name, FNM_EXTMATCH) == 0;
}

static bool is_by(const struct temp_creation *c, const char *program, const char *pattern) {
        return strncmp(c->program, program, PROGRAM_LENGTH) == 0 && matches(pattern, c->name);
}

static bool ends_in_own_pid(const struct temp_creation *c) {
        char suffix[32];

        (void)snprintf(suffix, sizeof(suffix), ".tmp.%d", c->pid); /* it fits */
        return c->pid > 0 && g_str_has_suffix(c->name, suffix);
}

/* The access mode matters. With --temp-dir, rsync creates the final name, which may be .env.sample,
 * but only for writing. And a file that is open only for writing cannot be mapped, so it needs no
 * claim (fs/lock/mapping.h); sed and rsync map nothing. */
bool temp_is_private(const struct temp_creation *c) {
        if (!(c->flags & O_EXCL))
                return false;
        if ((c->flags & O_ACCMODE) == O_RDWR)
                return is_by(c, "sed", SED) || is_by(c, "rsync", RSYNC);
        return ends_in_own_pid(c);
}

static bool has_common_form(const char *name) {
        return matches(PROXMOX, name) || matches(DPKG, name) || matches(ANSIBLE, name);
}

/* Takes the first entry off the list. False: it is empty. */
static bool next_entry(const char **list, char ret[NAME_MAX + 1]) {
        const size_t n = strcspn(*list, ",");

        if (**list == '\0')
                return false;
        (void)snprintf(ret, NAME_MAX + 1, "%.*s", (int)n, *list); /* it fits */
        *list += n + ((*list)[n] == ',');
        return true;
}

bool temp_is_common(const char *list, const struct temp_creation *c) {
        char entry[NAME_MAX + 1];

        while (next_entry(&list, entry))
                if (strcmp(entry, TEMP_NAMES_COMMON) == 0)
                        return (c->flags & O_EXCL) && has_common_form(c->name);
        return false;
}

bool temp_is_listed(const char *list, const char *name) {
        char entry[NAME_MAX + 1];

        while (next_entry(&list, entry))
                if (strcmp(entry, TEMP_NAMES_COMMON) != 0 && fnmatch(entry, name, 0) == 0)
                        return true;
        return false;
}

/* As in ".env.sample" and ".hosts.202401". One random suffix in 180 looks so. */
static bool ends_in_word_or_number(const char *name) {
        return matches("*" SIX("[a-z]"), name) || matches("*" SIX("[0-9]"), name);
}

bool temp_looks_derived(const char *name) {
        return has_common_form(name) || (matches(RSYNC, name) && !ends_in_word_or_number(name));
}
