/* doctor_services.c: the services of this node, and nodes that no longer follow theirs. */
#include "doctor.h"

#include "common/command_line.h"
#include "mounted/mounted.h"
#include "rollout/definition_digest.h"
#include "rollout/target.h"
#include "service/findings.h"
#include "service/links.h"
#include "service/roster.h"
#include "txn/tree_path.h"

#include <string.h>
#include <unistd.h>

#define RESTART "run `systemctl restart coterie-service`"

static void check_report(struct doctor *d, struct view *v, const struct node_report *self) {
        const struct report *report = &self->report;
        g_autofree char *failure = failure_text(&report->failure);
        g_autofree char *wait = g_strdup_printf("run `coterie service wait %s`", v->service);
        g_autofree char *problem = report_problem_text(report);
        g_autoptr(GPtrArray) missing = view_missing_paths(v, report);

        if (report->phase == PHASE_INVALID)
                found(d, LEVEL_FAULT, "service", "correct it, then " RESTART, "%s: %s", v->service,
                      problem ?: "");
        else if (report->failure.present)
                found(d,
                      failure_stands(&report->failure, view_tree(v)) ? LEVEL_FAULT : LEVEL_ADVICE,
                      "service",
                      "see `coterie service status`; the next change starts a new rollout",
                      "%s: %s", v->service, failure);
        else if (report->phase == PHASE_FAILED)
                found(d, LEVEL_FAULT, "service",
                      "repair that on this node; the runner tries again by itself, or " RESTART,
                      "%s: %s", v->service, problem ?: "");
        else if (view_cannot_tell(v, self))
                found(d, LEVEL_UNSEEN, "service", AS_ROOT,
                      "%s: you may not list all of its directories", v->service);
        else if (self->behind)
                found(d, LEVEL_ADVICE, "service", wait, "%s does not run the current state yet",
                      v->service);
        else if (missing->len > 0)
                found(d, LEVEL_ADVICE, "service", "create it, or correct `path` and " RESTART,
                      "%s: %s does not exist", v->service, (const char *)missing->pdata[0]);
        else
                found(d, LEVEL_OK, "service", "", "%s %s", v->service,
                      report->standby ? "is on standby, with the current state"
                                      : "runs the current state");
}

/* `text` is "FINDING; REMEDY". */
static void advise(struct doctor *d, const char *text) {
        const char *end = g_strrstr(text, "; ");

        found(d, LEVEL_ADVICE, "service", end ? end + 2 : "", "%.*s",
              end ? (int)(end - text) : INT_MAX, text);
}

/* A runner whose definition is invalid reports no digest of it. */
static void check_definitions(struct doctor *d, const struct view *v, const struct definition *x) {
        g_autoptr(GString) others = g_string_new(NULL);
        const struct node_report *first = NULL;

        FOR_NODES (n, v)
                if (n->report.definition.keys[0] && (!first || n->self))
                        first = n;
        if (!first)
                return;
        FOR_NODES (n, v)
                if (n->report.definition.keys[0] &&
                    definition_ids_differ(n->report.definition, first->report.definition))
                        g_string_append_printf(others, "%s%s", others->len ? ", " : "", n->name);
        g_autofree char *remedy = g_strdup_printf(
                "unless that is intended, run `coterie service adopt %s --all` on the node with "
                "the right one; it shows the differences, and asks",
                v->service);
        if (others->len > 0)
                found(d, LEVEL_ADVICE, "service",
                      first->report.targets[0]
                              ? remedy
                              : "unless that is intended, copy the right one, then " RESTART,
                      "%s: the definition on %s differs from that on %s", v->service, others->str,
                      first->name);
        if (roster_runs_other_definition(v, first, x))
                found(d, LEVEL_ADVICE, "service", RESTART,
                      "%s: the definition has changed since the runner started", v->service);
}

static void check_standby(struct doctor *d, const struct view *v) {
        FOR_NODES (n, v)
                if (!n->report.standby)
                        return;
        if (v->nodes->len > 0)
                found(d, LEVEL_ADVICE, "service",
                      "unless that is intended, start it; until then, only its check tests a change",
                      "no present node runs %s: it is on standby everywhere", v->service);
}

static void check_link(struct doctor *d, const char *service, const char *target, const char *top,
                       const char *below) {
        g_autofree char *link = g_strconcat(top, below, NULL);
        g_autofree char *local = g_strconcat(target, below, NULL);
        g_autofree char *text = g_file_read_link(link, NULL);
        g_autofree char *relative =
                text && text[0] == '/' ? link_made_relative(target, local, text) : NULL;

        if (!relative)
                return;
        g_autofree char *from = shell_word(relative), *to = shell_word(link);
        g_autofree char *remedy = g_strdup_printf("run `ln -sfn -- %s %s`", from, to);
        cleanup_free char *shown = cli_shown(link);
        cleanup_free char *end = cli_shown(text);
        found(d, LEVEL_ADVICE, "service", remedy,
              "%s: %s leads to the local %s, so an edit through it misses the tree", service, shown,
              end);
}

static void check_links(struct doctor *d, const struct view *v, const struct definition_target *t) {
        cleanup_free char *top = realpath(t->path, NULL);
        const char *in_tree = top ? resolve_below(v->mountpoint, top) : NULL;
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = v->root, .sorted = true};

        /* A file has no entries, and what this user cannot read is passed over. */
        if (!in_tree || mounted_walk_enter(&walk, in_tree) < 0)
                return;
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));)
                if (e->is_directory && !paths_ignore(e->name))
                        (void)mounted_walk_enter(&walk, e->path);
                else if (!paths_ignore(e->name))
                        check_link(d, v->service, t->local, top, resolve_below(in_tree, e->path));
}

static void advise_merge(struct doctor *d, const struct definition *x, const json_t *paths) {
        bool is_chosen = false;

        for (size_t i = 0; i < x->n_targets; i++)
                is_chosen = is_chosen || x->targets[i].names_install;
        for (size_t i = 0; i < json_array_size(paths); i++) {
                const char *path = json_string_value(json_array_get(paths, i)), *below = "";
                const struct definition_target *t = tree_path_target(x, path, &below);
                if (!t || t->merges)
                        continue;
                g_autofree char *remedy =
                        is_chosen
                                ? g_strdup(
                                          "to keep them, write `install = merge` after the target in its definition, then " RESTART)
                                : g_strdup_printf(
                                          "to keep them, run `coterie service adopt %s --all`, which offers `install = merge`",
                                          x->name);
                found(d, LEVEL_ADVICE, "service", remedy,
                      "%s: %s is a mirror, so the next rollout or boot replaces its local changes",
                      x->name, t->local);
                return;
        }
}

/* Takes `list`. Other checks name the nodes that are offline, or have not loaded the service. */
static void check_differences(struct doctor *d, const char *service, const struct definition *x,
                              uint64_t self, json_t *list) {
        json_auto_t *changed = json_array();

        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_t *f = json_array_get(list, i);
                const bool is_here = cli_number(f, "node") == self;
                if (finding_is(f, DIFFERENCE_EXCLUDED) || finding_is(f, DIFFERENCE_OFFLINE) ||
                    finding_is(f, DIFFERENCE_NOT_LOADED))
                        continue;
                const bool is_unseen =
                        finding_is(f, DIFFERENCE_UNKNOWN) && (!is_here || geteuid() != 0);
                found(d, is_unseen ? LEVEL_UNSEEN : LEVEL_ADVICE, "service", cli_text(f, "remedy"),
                      "%s on %s: %s", service, cli_text(f, "name"), cli_text(f, "text"));
                if (is_here &&
                    (finding_is(f, DIFFERENCE_CHANGED) || finding_is(f, DIFFERENCE_REMOVED)))
                        (void)json_array_extend(changed, json_object_get(f, "paths"));
        }
        if (x)
                advise_merge(d, x, changed);
        json_decref(list);
}

/* `x` is this node's definition, or NULL. */
static void check_service(struct doctor *d, const char *name, const struct definition *x) {
        CLEANUP(view_done)
        struct view v = {.cli = d->cli, .service = name, .believes_reports = true};
        const char *obstacle = d->status ? view_refresh(&v) : "coteried does not answer";

        if (obstacle) {
                found(d, LEVEL_UNSEEN, "service", "", "%s: %s", name, obstacle);
                struct node_report here = {.name = "this node"};
                if (x)
                        g_array_unref(differences_survey(x, false, &here.report.findings));
                check_differences(d, name, x, 0, findings_of_files(name, &here));
                return;
        }
        roster_add_unreported(&v);
        FOR_NODES (n, &v) {
                g_autofree char *complaint = roster_complaint(&v, n);
                if (complaint)
                        advise(d, complaint);
                else if (n->self)
                        check_report(d, &v, n);
        }
        findings_refresh(&v);
        check_differences(d, name, x, cli_number(json_array_get(v.members, 0), "node"),
                          findings_list(&v));
        check_standby(d, &v);
        check_definitions(d, &v, x);
        for (size_t i = 0; x && i < x->n_targets; i++)
                check_links(d, &v, &x->targets[i]);
}

static bool is_unreadable(const struct definition *x) {
        g_autofree char *path = g_strconcat(definitions_directory(), "/", x->name, ".conf", NULL);

        return x->problem && access(path, R_OK) < 0 && level_of_error(errno) == LEVEL_UNSEEN;
}

/* All nodes' reports count too: this node may have lost a service that the others remember. */
void check_services_state(struct doctor *d) {
        g_autoptr(GPtrArray) definitions = definitions_load();
        const int error = definitions ? 0 : errno;
        json_auto_t *members = d->status ? doctor_ask(d, "node", "get", "") : NULL;
        g_autoptr(GPtrArray) names = report_names(members);

        if (level_of_error(error) == LEVEL_UNSEEN)
                found(d, LEVEL_UNSEEN, "service", AS_ROOT, "%s: %s", definitions_directory(),
                      strerror(error));
        for (guint i = 0; definitions && i < definitions->len; i++) {
                const struct definition *x = definitions->pdata[i];
                guint at = 0;
                if (is_unreadable(x)) {
                        found(d, LEVEL_UNSEEN, "service", AS_ROOT, "%s", x->problem);
                        continue;
                }
                if (g_ptr_array_find_with_equal_func(names, x->name, g_str_equal, &at))
                        g_ptr_array_remove_index(names, at);
                if (x->mistake)
                        advise(d, x->mistake);
                if (x->problem)
                        found(d, LEVEL_FAULT, "service", "correct it, then " RESTART, "%s",
                              x->problem);
                else
                        check_service(d, x->name, x);
        }
        for (guint i = 0; i < names->len; i++)
                check_service(d, names->pdata[i], NULL);
}
