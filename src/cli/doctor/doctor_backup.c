/* doctor_backup.c: whether the packaged backup timer works. */
#include "doctor.h"

#include "base/child.h"
#include "cluster/host.h"

#include <fcntl.h>
#include <sys/stat.h>

#define SERVICE "coterie-backup.service"

/* False if it is not known, as when an environment file may name another repository. */
static bool lacks_repository(void) {
        static const char *const argv[] = {"systemctl", "show",
                                           "--value",   "--property=Environment,EnvironmentFiles",
                                           SERVICE,     NULL};
        g_auto(GStrv) variables = NULL;
        char text[4096];
        const struct child c = {.argv = argv, .output = text, .output_size = sizeof(text)};
        struct statx st;
        int status = -1;

        if (child_run(&c, &status) < 0 || status != 0 || strchr(g_strstrip(text), '\n') ||
            !g_shell_parse_argv(text, NULL, &variables, NULL))
                return false;
        const char *path = g_environ_getenv(variables, "REPOSITORY");
        g_autofree char *chunks = path ? g_build_filename("/", path, "chunks", NULL) : NULL;
        return chunks && statx(AT_FDCWD, chunks, AT_STATX_DONT_SYNC, 0, &st) < 0 && errno == ENOENT;
}

void check_backup(struct doctor *d) {
        g_autofree char *inactive = SYSTEMCTL("is-active", "--quiet", "coterie-backup.timer");
        g_autofree char *not_failed = SYSTEMCTL("is-failed", "--quiet", SERVICE);

        if ((!inactive || !not_failed) && lacks_repository())
                found(d, LEVEL_ADVICE, "backup",
                      "mount it, or create it with `coterie repo init DIR`",
                      "no backups are made: the REPOSITORY of " SERVICE " does not exist");
        else if (!not_failed)
                found(d, LEVEL_ADVICE, "backup", "see `journalctl -u coterie-backup`",
                      "the last run of " SERVICE " failed");
}
