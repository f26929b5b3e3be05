/* edits.c: see edits.h. */
#include "edits.h"

#include "roster.h"

#include <unistd.h>

/* NULL if the file is missing, or is one that this user cannot judge. */
static struct definition *load_if_readable(const char *service) {
        g_autofree char *path =
                g_strconcat(definitions_directory(), "/", service, ".conf", nullptr);

        if (!definition_name_is_valid(service) || eaccess(path, R_OK) < 0)
                return nullptr;
        return definition_load(service);
}

/* The report may be half a minute old for a user who cannot ask the runners to look. */
static enum definition_edit edit_on(const struct view *v, const struct node_report *n) {
        if (!n->reported || n->report.stopped)
                return DEFINITION_UNEDITED;
        CLEANUP(definition_freep)
        struct definition *now = n->self ? load_if_readable(v->service) : nullptr;
        if (now)
                return definition_edit_of(n->report.definition, now, v->mountpoint);
        return n->report.findings.edit;
}

void edits_print(const struct view *v, FILE *f, const char *prefix) {
        FOR_NODES (n, v) {
                cleanup_free char *node = cli_shown(n->name);
                const enum definition_edit edit = edit_on(v, n);
                if (edit == DEFINITION_BROKEN)
                        (void)fprintf(
                                f,
                                "%s%s.conf on %s cannot be used any more, and the runner "
                                "works with the former one; correct what `coterie doctor` "
                                "names there, and only then restart coterie-service.service\n",
                                prefix, v->service, node);
                else if (edit != DEFINITION_UNEDITED)
                        (void)fprintf(f, "%s%s.conf on %s %s, but " RUNNER_READS_ONCE " there\n",
                                      prefix, v->service, node,
                                      edit == DEFINITION_REMOVED ? "was removed" : "has changed");
        }
}

char *edits_advice_for_unknown(const char *service) {
        CLEANUP(definition_freep) struct definition *d = load_if_readable(service);

        if (d && d->problem)
                return g_strdup_printf("%s; correct that, and then restart coterie-service.service",
                                       d->problem);
        if (roster_is_defined_here(service))
                return g_strdup("it is defined here, but " RUNNER_READS_ONCE
                                ", and enable it if this is the node's first service");
        return g_strdup_printf("define it in %s, and restart coterie-service.service on each node "
                               "that has the definition",
                               definitions_directory());
}
