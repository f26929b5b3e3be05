/* status.c: `coterie service status` and `coterie service wait`. */
#include "base/env.h"
#include "common/progress.h"
#include "roster.h"
#include "service.h"
#include "view.h"

#include <string.h>

#define POLL_MS     100U
#define PATIENCE_MS 15000U /* with a silent runner, and without a daemon or a quorum */
#define START_MS    3000U  /* for the first report of a runner that is just starting */

/* A report describes the change that its runner last saw. */
static const char *phase_of(const struct view_node *n) {
        const bool busy =
                report_is(n->report, PHASE_WAITING) || report_is(n->report, PHASE_RUNNING);

        return n->behind && !busy ? "behind" : cli_text(n->report, "phase");
}

/* The failure that blocks the rollout, else one that has been reverted, else NULL. */
static json_t *failure_in(struct view *v) {
        json_t *best = NULL;

        FOR_NODES (n, v) {
                json_t *failure = json_object_get(n->report, "failure");
                const bool blocks = view_blocks(v, failure);
                if (blocks && cli_number(failure, "node") == n->id)
                        return failure;
                if (blocks || (!best && json_object_get(failure, "after")))
                        best = failure;
        }
        return best;
}

static void print_failure(FILE *f, const char *prefix, const json_t *failure) {
        g_autofree char *text = failure_text(failure);
        g_auto(GStrv) lines = g_strsplit(cli_text(failure, "output"), "\n", -1);
        cleanup_free char *shown = cli_shown(text);

        (void)fprintf(f, "%s: %s\n", prefix, shown);
        for (char **line = lines; *line; line++) {
                cleanup_free char *safe = cli_shown(*line);
                (void)fprintf(f, "    %s\n", safe);
        }
}

static json_t *text_or_null(const json_t *o, const char *key) {
        return cli_text(o, key)[0] ? json_string(cli_text(o, key)) : json_null();
}

static json_t *describe(struct view *v) {
        json_t *nodes = json_array(), *failure = json_deep_copy(failure_in(v));

        FOR_NODES (n, v)
                (void)json_array_append_new(
                        nodes,
                        json_pack("{sIsssssososo}", "node", (json_int_t)n->id, "name", n->name,
                                  "phase", phase_of(n), "loaded", text_or_null(n->report, "loaded"),
                                  "position", text_or_null(n->report, "position"), "problem",
                                  text_or_null(n->report, "problem")));
        if (failure) {
                (void)json_object_set_new(failure, "reverted",
                                          json_boolean(json_object_get(failure, "after")));
                (void)json_object_del(failure, "after");
                (void)json_object_del(failure, "change");
                (void)json_object_del(failure, "commands");
        }
        return json_pack("{sssoso?}", "service", v->service, "nodes", nodes, "failure", failure);
}

static void print_services(const json_t *services) {
        struct table *t = table_new(5);
        const json_t *s, *n;
        size_t i, k;

        table_row(t, (const char *const[]){"SERVICE", "NODE", "PHASE", "LOADED", "POSITION"});
        json_array_foreach(services, i, s) {
                json_array_foreach(json_object_get(s, "nodes"), k, n) {
                        const bool known = cli_text(n, "loaded")[0];
                        table_row(t,
                                  (const char *const[]){cli_text(s, "service"), cli_text(n, "name"),
                                                        cli_text(n, "phase"),
                                                        known ? cli_text(n, "loaded") : "unknown",
                                                        known ? cli_text(n, "position") : "-"});
                }
        }
        table_print(t, stdout);
        table_free(t);
        json_array_foreach(services, i, s) {
                json_array_foreach(json_object_get(s, "nodes"), k, n) {
                        cleanup_free char *problem = cli_shown(cli_text(n, "problem"));
                        if (cli_text(n, "problem")[0])
                                (void)printf("%s on %s: %s\n", cli_text(s, "service"),
                                             cli_text(n, "name"), problem);
                }
                if (json_is_object(json_object_get(s, "failure")))
                        print_failure(stdout, cli_text(s, "service"),
                                      json_object_get(s, "failure"));
        }
}

static int fail_unknown(const struct cli *cli, const char *name) {
        cleanup_free char *shown = cli_shown(name);

        return cli_fail(cli, CTL_FAILED,
                        "no present node runs the service %s; define it in %s, and start "
                        "coterie-service.service",
                        shown, definitions_directory());
}

int service_status(struct cli *cli) {
        const char *only = cli->args.words[0];
        json_auto_t *members = NULL, *services = json_array();
        int exit = cli_ask_json(cli, 3, (const char *const[]){"node", "get", ""}, &members);
        g_autoptr(GPtrArray) names = report_names(members);
        bool writable = true;

        for (guint i = 0; exit == 0 && i < names->len; i++) {
                CLEANUP(view_done) struct view v = {.cli = cli, .service = names->pdata[i]};
                if (only && strcmp(only, v.service) != 0)
                        continue;
                const char *obstacle = view_refresh(&v);
                if (obstacle)
                        return cli_fail(cli, CTL_FAILED, "%s", obstacle);
                writable = v.writable;
                roster_add_unreported(&v);
                (void)json_array_append_new(services, describe(&v));
        }
        if (exit != 0 || (only && json_array_size(services) == 0))
                return exit ?: fail_unknown(cli, only);
        if (cli->json)
                cli_print_json(services);
        else if (json_array_size(services) > 0)
                print_services(services);
        else
                (void)puts("No node runs a service.");
        return writable ? 0
                        : cli_fail(cli, 0, "this node has no quorum, so this may be out of date");
}

/* --- waiting */

struct wait {
        const struct cli *cli;
        struct view view;
        json_t *earlier; /* a failure that was over when this began */
        json_t *failure; /* of the rollout that this waits for */
        bool looked;
};

static void wait_done(struct wait *w) {
        view_done(&w->view);
        json_decref(w->earlier);
        json_decref(w->failure);
}

/* Returns whether there is anything left to wait for. */
static bool observe(struct wait *w) {
        struct view *v = &w->view;
        json_t *failure = failure_in(v);
        const char *change = view_change(v, json_object_get(failure, "paths"));
        const bool reverted = failure && strcmp(change, cli_text(failure, "after")) == 0;
        bool pending = false;

        roster_add_unreported(v);
        FOR_NODES (n, v)
                pending = pending || (n->behind && n->quiet_ms < PATIENCE_MS);
        if (!w->looked && reverted && !pending)
                w->earlier = json_incref(failure);
        w->looked = true;
        if (view_blocks(v, failure) || (reverted && !json_equal(failure, w->earlier))) {
                json_decref(w->failure);
                w->failure = json_incref(failure);
        }
        return pending;
}

static void note_missing_path(const struct view *v) {
        FOR_NODES (n, v) {
                cleanup_free char *path = view_missing_path(v, n->report);
                if (path) {
                        (void)cli_fail(v->cli, 0,
                                       "note that %s does not exist; check %s.conf on %s", path,
                                       v->service, n->name);
                        return;
                }
        }
}

static int conclude(struct wait *w, bool timed_out) {
        const struct view *v = &w->view;
        int exit = w->failure ? CTL_FAILED : 0;

        progress_end();
        if (w->cli->json) {
                json_auto_t *service = describe(&w->view);
                cli_print_json(service);
        }
        if (w->failure)
                print_failure(stderr, "coterie service: the rollout failed", w->failure);
        FOR_NODES (n, v) {
                cleanup_free char *problem = cli_shown(cli_text(n->report, "problem"));
                if (report_is(n->report, PHASE_INVALID))
                        exit = cli_fail(w->cli, CTL_FAILED, "%s: %s", n->name, problem);
                else if (n->behind && n->quiet_ms >= PATIENCE_MS)
                        exit = cli_fail(w->cli, CTL_FAILED,
                                        "%s does not run the current state, and its runner is "
                                        "silent; restart coterie-service.service there",
                                        n->name);
                else if (n->behind && timed_out)
                        exit = cli_fail(w->cli, CTL_FAILED, "timed out: %s is still %s", n->name,
                                        phase_of(n));
                else if (!w->failure && !report_is(n->report, PHASE_CURRENT))
                        exit = cli_fail(w->cli, CTL_FAILED, "%s is %s", n->name, phase_of(n));
        }
        if (exit != 0)
                return exit;
        if (w->earlier && json_equal(w->earlier, failure_in(&w->view)))
                print_failure(stderr, "coterie service: note that the last change failed",
                              w->earlier);
        note_missing_path(v);
        return cli_done(w->cli, "%s is current on %s", v->service,
                        counted(v->nodes->len, "node", "nodes").text);
}

int service_wait(struct cli *cli) {
        CLEANUP(wait_done)
        struct wait w = {.cli = cli, .view = {.cli = cli, .service = cli->args.words[0]}};
        const uint64_t timeout_ms = arg_number(&cli->args, "--timeout"), began = env_now_ms();
        int exit = cli_ask(cli, 1, (const char *const[]){"status"}, NULL);

        if (exit != 0 || !definition_name_is_valid(w.view.service))
                return exit ?: fail_unknown(cli, w.view.service);
        progress_step(cli, "waiting for the rollout", 0, PROGRESS_SHARE);
        for (uint64_t informed = began;; g_usleep(POLL_MS * 1000)) {
                const char *obstacle = view_refresh(&w.view);
                const uint64_t now = env_now_ms();
                const bool timed_out = timeout_ms > 0 && now - began >= timeout_ms;
                if (obstacle || !w.view.writable) {
                        if (timed_out || now - informed >= PATIENCE_MS)
                                return cli_fail(cli, CTL_FAILED, "the result is unknown: %s",
                                                obstacle ?: "this node has no quorum");
                } else if (w.view.nodes->len == 0) {
                        if (timed_out || now - informed >= START_MS)
                                return fail_unknown(cli, w.view.service);
                } else if (!observe(&w) || timed_out) {
                        return conclude(&w, timed_out);
                } else {
                        informed = now;
                }
        }
}
