/* doctor_services.c: the services that are defined on this node. */
#include "doctor.h"

#include "service/view.h"

#define RESTART "run `systemctl restart coterie-service`"

static void check_report(struct doctor *d, struct view *v, const struct view_node *self) {
        const json_t *failure = json_object_get(self->report, "failure");
        g_autofree char *text = failure ? failure_text(failure) : NULL;
        cleanup_free char *missing = view_missing_path(v, self->report);

        if (report_is(self->report, PHASE_INVALID))
                found(d, LEVEL_FAULT, "service", "correct it, then " RESTART, "%s: %s", v->service,
                      cli_text(self->report, "problem"));
        else if (failure)
                found(d, view_blocks(v, failure) ? LEVEL_FAULT : LEVEL_ADVICE, "service",
                      "see `coterie service status`; the next change starts a new rollout",
                      "%s: %s", v->service, text);
        else if (self->behind)
                found(d, LEVEL_ADVICE, "service", "run `coterie service wait` for it",
                      "%s does not run the current state yet", v->service);
        else if (missing)
                found(d, LEVEL_ADVICE, "service", "create it, or correct `path` and " RESTART,
                      "%s: %s does not exist", v->service, missing);
        else
                found(d, LEVEL_OK, "service", "", "%s runs the current state", v->service);
}

static void check_service(struct doctor *d, const char *name) {
        CLEANUP(view_done) struct view v = {.cli = d->cli, .service = name};
        const char *obstacle = d->status ? view_refresh(&v) : "coteried does not answer";

        if (obstacle) {
                found(d, LEVEL_UNSEEN, "service", "", "%s: %s", name, obstacle);
                return;
        }
        FOR_NODES (n, &v)
                if (n->self) {
                        check_report(d, &v, n);
                        return;
                }
        found(d, LEVEL_ADVICE, "service", RESTART, "%s is defined, but nothing reloads it", name);
}

/* The runner may have another directory than this command, so its reports count too. */
void check_services_state(struct doctor *d) {
        g_autoptr(GPtrArray) definitions = definitions_load();
        json_auto_t *self = d->status
                                    ? cli_ask_quietly(d->cli, d->cli->timeout_ms, 3,
                                                      (const char *const[]){"node", "get", "self"})
                                    : NULL;
        g_autoptr(GPtrArray) names = report_names(self);

        for (guint i = 0; definitions && i < definitions->len; i++) {
                const struct definition *x = definitions->pdata[i];
                guint at = 0;
                if (g_ptr_array_find_with_equal_func(names, x->name, g_str_equal, &at))
                        g_ptr_array_remove_index(names, at);
                if (x->problem)
                        found(d, LEVEL_FAULT, "service", "correct it, then " RESTART, "%s",
                              x->problem);
                else
                        check_service(d, x->name);
        }
        for (guint i = 0; i < names->len; i++)
                check_service(d, names->pdata[i]);
}
