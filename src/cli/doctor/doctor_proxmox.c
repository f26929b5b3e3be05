/* doctor_proxmox.c: whether Proxmox VE is newer than the version that the pmxcfs profile follows.
 */
#include "doctor.h"

#include "base/child.h"
#include "common/profile_host.h"

#define TESTED_MAJOR 9u
#define TESTED_MINOR 1u
#define TESTED_PATCH 17u

/* False: the package is not installed, or its version does not begin with MAJOR.MINOR. */
static bool installed_version(uint64_t *ret_major, uint64_t *ret_minor, uint64_t *ret_patch) {
        static const char format[] = "--showformat=${db:Status-Status} ${Version}";
        char output[256] = "";
        const struct child c = {.argv = CHILD_ARGV("dpkg-query", "--show", format, "pve-cluster"),
                                .isolated = true,
                                .output = output,
                                .output_size = sizeof(output)};
        int status = -1;

        if (child_run(&c, &status) < 0 || status != 0 || g_str_has_prefix(output, "config-files"))
                return false;
        const char *before = strrchr(output, ':') ?: strrchr(output, ' '); /* skips an epoch */
        if (!before)
                return false;
        char *end = NULL;
        *ret_major = g_ascii_strtoull(before + 1, &end, 10);
        if (*end != '.')
                return false;
        *ret_minor = g_ascii_strtoull(end + 1, &end, 10);
        *ret_patch = *end == '.' ? g_ascii_strtoull(end + 1, NULL, 10) : 0;
        return true;
}

void check_proxmox(struct doctor *d) {
        uint64_t major = 0, minor = 0, patch = 0;

        if (!profile_host_is_addressed(d->cli) || !installed_version(&major, &minor, &patch))
                return;
        if (major < TESTED_MAJOR || (major == TESTED_MAJOR && minor < TESTED_MINOR) ||
            (major == TESTED_MAJOR && minor == TESTED_MINOR && patch <= TESTED_PATCH))
                return;
        found(d, LEVEL_ADVICE, "proxmox",
              "upgrade Coterie; until then, watch Proxmox VE's cluster log for unknown requests",
              "pve-cluster %ju.%ju.%ju is newer than %u.%u.%u, with which the pmxcfs profile was tested",
              (uintmax_t)major, (uintmax_t)minor, (uintmax_t)patch, TESTED_MAJOR, TESTED_MINOR,
              TESTED_PATCH);
}
