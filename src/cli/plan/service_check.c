/* service_check.c: see service_check.h. */
#include "service_check.h"

#include "common/progress.h"
#include "rollout/command.h"
#include "rollout/paths.h"
#include "rollout/preview.h"
#include "rollout/target.h"
#include "txn/delegated.h"
#include "txn/tree_path.h"

#include <string.h>
#include <unistd.h>

struct check_proposal {
        char *mountpoint;
        const struct txn_entry *entries;
        size_t n;
        const struct definition *definition; /* that is being checked */
};

static bool enter_preview(void *proposal) {
        const struct check_proposal *p = proposal;
        g_autofree char *problem = preview_enter(p->mountpoint, p->entries, p->n);
        g_autoptr(GTree) files = NULL;

        if (!problem && p->definition->n_targets > 0)
                problem = target_take(p->definition, p->mountpoint, nullptr, true, &files)
                                  ?: target_preview(p->definition->name, files);
        if (problem)
                (void)dprintf(STDERR_FILENO, "%s\n", problem);
        return !problem;
}

/* A path outside this tree may belong to another instance, so that is no problem here. */
static bool touches(const struct check_proposal *p, const struct definition *d) {
        json_auto_t *paths = NULL;

        g_free(paths_resolve(d, p->mountpoint, nullptr, &paths));
        for (size_t i = 0; i < p->n; i++)
                if (paths_overlap(paths, p->entries[i].path))
                        return true;
        return false;
}

static int check(const struct cli *cli, struct check_proposal *p, const struct definition *d) {
        struct command_result result;
        g_autofree char *output = NULL;

        if (d->problem && d->paths->len == 0)
                return cli_fail(cli, 0, "a service is not checked: %s", d->problem);
        if (!touches(p, d) || (!d->problem && !d->check))
                return 0;
        if (delegated_user(cli)) /* it needs a mount namespace, and may need root's keys */
                return cli_fail(cli, 0,
                                "only root can check the service %s beforehand; its runners check "
                                "the change, and `coterie service wait %s` gives the result",
                                d->name, d->name);
        if (d->problem)
                return cli_fail(cli, CTL_FAILED,
                                "%s; nothing was changed; correct that, or give --no-check",
                                d->problem);
        p->definition = d;
        progress_end(); /* its thread must not hold a lock during the fork */
        command_run(&(struct command){d->check, d->timeout_ms, enter_preview, .ctx = p,
                                      .ret_whole = &output},
                    &result);
        if (result.end == COMMAND_SUCCEEDED)
                return 0;
        g_auto(GStrv) lines = g_strsplit(output, "\n", -1);
        (void)cli_fail(cli, 0,
                       "the check of the service %s %s; nothing was changed (--no-check skips it)",
                       d->name, result.reason);
        for (char **line = lines; *line; line++)
                (void)fprintf(stderr, "    %s\n", *line);
        return CTL_FAILED;
}

int check_services(const struct cli *cli, const struct txn_entry *entries, size_t n) {
        if (arg_given(&cli->args, "--no-check"))
                return 0;
        g_autoptr(GPtrArray) definitions = definitions_load();
        if (!definitions && errno == EACCES && geteuid() != 0)
                return 0; /* they are root's, and this is a user's own tree */
        if (!definitions)
                return cli_fail(cli, CTL_FAILED, "%s: %s; correct that, or give --no-check",
                                definitions_directory(), strerror(errno));
        cleanup_free char *mountpoint = NULL, *resolved = NULL;
        cleanup_fd int root = -1;
        int exit = definitions->len > 0 ? cli_mountpoint(cli, &mountpoint) : 0;
        if (exit != 0 || !mountpoint)
                return exit;
        if (!tree_mount_open(mountpoint, &resolved, &root))
                return cli_fail(cli, CTL_FAILED, "the daemon's tree is not mounted here");
        struct check_proposal p = {.mountpoint = resolved, .entries = entries, .n = n};
        for (guint i = 0; exit == 0 && i < definitions->len; i++)
                exit = check(cli, &p, definitions->pdata[i]);
        return exit;
}
