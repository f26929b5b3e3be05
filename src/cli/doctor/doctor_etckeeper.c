/* doctor_etckeeper.c: whether etckeeper commits the tree to a git repository above the mount. */
#include "doctor.h"

#include "base/child.h"

/* Returns git's exit status: 0 for yes, 1 for no, and another if it cannot tell. */
static int ask_git(const char *top, const char *verb, const char *option, const char *path) {
        char output[256];
        const struct child c = {.argv = CHILD_ARGV("git", "-C", top, verb, option, "--", path),
                                .isolated = true,
                                .output = output,
                                .output_size = sizeof(output)};
        int status = -1;

        return child_run(&c, &status) == 0 && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

void check_etckeeper(struct doctor *d) {
        g_autofree char *top = g_strdup(d->mountpoint);
        g_autofree char *new_file = g_build_filename(d->mountpoint, "any-file", NULL);

        for (char *slash; d->status && (slash = strrchr(top, '/'));) {
                *slash = '\0';
                g_autofree char *marker = g_strconcat(top, "/.etckeeper", NULL);
                if (!g_file_test(marker, G_FILE_TEST_EXISTS) ||
                    (ask_git(top, "check-ignore", "--quiet", new_file) != 1 &&
                     ask_git(top, "ls-files", "--error-unmatch", d->mountpoint) != 0))
                        continue;
                g_autofree char *remedy = g_strdup_printf(
                        "add %s to %s/.gitignore; if it was committed, remove it with `git rm -r "
                        "--cached`; earlier commits keep the files",
                        d->mountpoint + strlen(top), top);
                found(d, LEVEL_ADVICE, "etckeeper", remedy,
                      "etckeeper commits the tree, keys included; a checkout changes all nodes");
        }
}
