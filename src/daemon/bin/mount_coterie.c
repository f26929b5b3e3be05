/* mount_coterie.c: mount.coterie, what mount(8) runs for `mount -t coterie SOURCE DIRECTORY` and for lines of fstab: turns them into a
 * coteried in the background. SOURCE is the database, or a configuration file when its name ends with ".conf". */
#include "base/child.h"
#include "base/mounts.h"
#include "config/options.h"

#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define COTERIED_FALLBACK "/usr/sbin/coteried"

/* Beside this program, if it is there: a build tree and an installation elsewhere work as well. */
static const char *daemon_path(char *buf, size_t size) {
        ssize_t n = readlink("/proc/self/exe", buf, size - sizeof("coteried"));
        char *slash;

        if (n <= 0)
                return COTERIED_FALLBACK;
        buf[n] = '\0';
        slash = strrchr(buf, '/');
        (void)sprintf(slash + 1, "coteried"); /* room was left */
        return access(buf, X_OK) == 0 ? buf : COTERIED_FALLBACK;
}

/* mount -a cannot tell, because the mount's source is not the database. A dead mount is replaced by the daemon. */
static bool is_mounted(int argc, char **argv) {
        CLEANUP(options_done) struct options o;
        char reason[OPTIONS_REASON], target[PATH_MAX], path[PATH_MAX + 32];
        struct mount_entry mount;
        struct stat wanted, served;

        options_init(&o);
        o.defers_group = true;
        if (options_parse(&o, argc, argv, reason) < 0 || !realpath(o.mountpoint, target) || mounts_find_path(target, &mount) < 0 ||
            strcmp(mount.type, "fuse.coterie") != 0)
                return false;
        (void)snprintf(path, sizeof(path), "%s/.coterie/status", target);
        json_auto_t *status = json_load_file(path, 0, NULL);
        const char *database = json_string_value(json_object_get(status, "database"));
        return database && stat(database, &served) == 0 && stat(o.db.text, &wanted) == 0 && served.st_dev == wanted.st_dev &&
               served.st_ino == wanted.st_ino;
}

static int usage(void) {
        (void)fprintf(stderr, "usage: mount.coterie DATABASE|FILE.conf DIRECTORY [-sfnv] [-o OPTIONS]\n");
        return 2;
}

int main(int argc, char **argv) {
        cleanup_free const char **args = xcalloc((size_t)argc + 8, sizeof(*args));
        const char *words[2] = {NULL, NULL};
        char path[PATH_MAX], source[PATH_MAX + 16];
        bool fake = false;
        int n = 0, taken = 0;

        child_init();
        args[taken++] = "coteried";
        args[taken++] = source;
        for (int i = 1; i < argc; i++) {
                if (strcmp(argv[i], "-o") == 0 && i + 1 < argc) {
                        args[taken++] = "-o";
                        args[taken++] = argv[++i];
                } else if (strcmp(argv[i], "-t") == 0 && i + 1 < argc) {
                        i++; /* fuse.coterie */
                } else if (argv[i][0] == '-' && argv[i][1] && strspn(argv[i] + 1, "sfnv") == strlen(argv[i] + 1))
                        fake = fake || strchr(argv[i], 'f');
                else if (argv[i][0] != '-' && n < 2)
                        words[n++] = argv[i];
                else
                        return usage();
        }
        if (n != 2)
                return usage();
        size_t len = strlen(words[0]);
        bool is_config = len > 5 && strcasecmp(words[0] + len - 5, ".conf") == 0;
        int made = snprintf(source, sizeof(source), "--%s=%s", is_config ? "config" : "db", words[0]);
        if (made < 0 || (size_t)made >= sizeof(source))
                return usage();
        if (fake)
                return 0;
        args[taken++] = "--";
        args[taken++] = words[1];
        if (is_mounted(taken, (char **)(uintptr_t)args))
                return 0;
        execv(daemon_path(path, sizeof(path)), (char *const *)(uintptr_t)args);
        (void)fprintf(stderr, "mount.coterie: cannot run %s: %s; install it beside mount.coterie\n", path, strerror(errno));
        return 1;
}
