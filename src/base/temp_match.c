/* temp_match.c: see base/temp_match.h. */
#include "base/temp_match.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <glib.h>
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

bool temp_is_common(const char *list, const struct temp_creation *c) {
        if (list[0] == '\0' || !(c->flags & O_EXCL) || !has_common_form(c->name))
                return false;
        g_auto(GStrv) words = g_strsplit(list, ",", -1);
        return g_strv_contains((const char *const *)words, TEMP_NAMES_COMMON);
}

bool temp_is_listed(const char *list, const char *name) {
        g_auto(GStrv) patterns = g_strsplit(list, ",", -1);

        for (char **p = patterns; *p; p++)
                if (strcmp(*p, TEMP_NAMES_COMMON) != 0 && fnmatch(*p, name, 0) == 0)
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
