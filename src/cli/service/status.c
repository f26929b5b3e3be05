/* status.c: `coterie service status` and `coterie service wait`. */
#include "base/env.h"
#include "common/progress.h"
#include "rollout/target.h"
#include "roster.h"
#include "service.h"
#include "view.h"

#include <inttypes.h>
#include <string.h>

#define POLL_MS  100U
#define START_MS 3000U /* for the first report of a runner that is just starting */

/* A report describes the change that its runner last saw. */
static const char *phase_of(const struct view_node *n) {
        const bool busy =
                report_is(n->report, PHASE_WAITING) || report_is(n->report, PHASE_RUNNING);

        if (!n->behind && report_is(n->report, PHASE_CURRENT) && cli_flag(n->report, "standby"))
                return "standby";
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

/* Another node's are as its runner last saw them. */
static json_t *local_changes(const struct view *v, const struct view_node *n) {
        g_autoptr(GPtrArray) definitions = n->self ? definitions_load() : NULL;

        for (guint i = 0; definitions && i < definitions->len; i++) {
                const struct definition *d = definitions->pdata[i];
                if (!d->problem && strcmp(d->name, v->service) == 0)
                        return report_local_changes(d);
        }
        return json_incref(json_object_get(n->report, "local"));
}

static json_t *describe(struct view *v) {
        static const char *const internal[] = {"after", "change", "commands", "finished", "spared"};
        json_t *nodes = json_array(), *failure = json_deep_copy(failure_in(v));

        FOR_NODES (n, v) {
                g_autofree char *complaint = roster_complaint(v, n);
                (void)json_array_append_new(
                        nodes, json_pack("{sIsssssosososo?ss?}", "node", (json_int_t)n->id, "name",
                                         n->name, "phase", phase_of(n), "loaded",
                                         text_or_null(n->report, "loaded"), "position",
                                         text_or_null(n->report, "position"), "problem",
                                         text_or_null(n->report, "problem"), "local_changes",
                                         local_changes(v, n), "runner_problem", complaint));
        }
        if (failure) {
                (void)json_object_set_new(failure, "reverted",
                                          json_boolean(json_object_get(failure, "after")));
                for (size_t i = 0; i < ARRAY_LEN(internal); i++)
                        (void)json_object_del(failure, internal[i]);
        }
        return json_pack("{sssoso?}", "service", v->service, "nodes", nodes, "failure", failure);
}

static void print_remarks(const char *service, const json_t *node) {
        const json_t *local = json_object_get(node, "local_changes");
        const size_t n = cli_number(local, "count");
        g_autofree char *changes =
                n ? target_changes_text(service, n, cli_text(local, "path")) : NULL;
        const char *remarks[] = {cli_text(node, "problem"), cli_text(node, "runner_problem"),
                                 changes ?: ""};

        for (size_t i = 0; i < ARRAY_LEN(remarks); i++) {
                cleanup_free char *shown = cli_shown(remarks[i]);
                if (remarks[i][0])
                        (void)printf("%s on %s: %s\n", service, cli_text(node, "name"), shown);
        }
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
                        print_remarks(cli_text(s, "service"), n);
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
        json_t *earlier;         /* a failure that was over when this began */
        json_t *failure;         /* of the rollout that this waits for */
        json_t *paths;           /* of the first report that was seen */
        char change[STATE_TEXT]; /* of those paths, at that time */
        bool moved;              /* they have changed since */
        json_t *reverts;         /* that stood when this began */
        bool began;
};

/* NULL withdraws the request. A user who may only read has to rely on the periodic tests. */
static void set_request(struct wait *w, const char *number) {
        g_autofree char *key = g_strconcat(SERVICE_WAIT_KEY, w->view.service, NULL);
        const char *const words[] = {"node", number ? "set" : "unset", key, number};
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        cleanup_fd int fd = -1;

        if (ctl_connect(w->cli->run_dir, w->cli->timeout_ms, &fd) < 0 ||
            ctl_ask(fd, number ? 4 : 3, words, &r) < 0 || r.status == CTL_OK || !number)
                return;
        (void)cli_fail(w->cli, 0, "note that the health is not tested again: %s", r.message);
        w->view.request = 0;
}

static void wait_done(struct wait *w) {
        if (w->view.request > 0)
                set_request(w, NULL);
        view_done(&w->view);
        json_decref(w->earlier);
        json_decref(w->failure);
        json_decref(w->paths);
        json_decref(w->reverts);
}

static void begin(struct wait *w) {
        struct view *v = &w->view;
        json_t *failure = failure_in(v);
        uint64_t highest = view_asked(v);
        bool busy = false;

        FOR_NODES (n, v) {
                highest = MAX_OF(highest, cli_number(n->report, "answered"));
                busy = busy || (n->behind && !cli_flag(n->report, "stopped"));
                w->paths = w->paths ?: json_incref(json_object_get(n->report, "paths"));
        }
        if (json_object_get(failure, "after") && (!busy || cli_flag(failure, "finished")))
                w->earlier = json_incref(failure);
        (void)g_strlcpy(w->change, view_change(v, w->paths), sizeof(w->change));
        w->reverts = view_reverts(v);
        v->request = highest + 1;
        w->began = true;
}

/* Returns whether there is anything left to wait for. */
static bool observe(struct wait *w) {
        struct view *v = &w->view;
        json_t *failure = failure_in(v);
        const bool reverted = json_object_get(failure, "after") && view_revert_stands(v, failure);
        bool pending = !w->began;

        if (pending)
                begin(w);
        if (view_asked(v) < v->request) { /* also after another `wait` or the daemon has ended */
                g_autofree char *number = g_strdup_printf("%" PRIu64, v->request);
                set_request(w, number);
        }
        roster_add_unreported(v);
        FOR_NODES (n, v)
                pending = pending || (n->behind && n->quiet_ms < view_patience_ms(v));
        const char *change = view_change(v, w->paths);
        w->moved |= change[0] && strcmp(change, w->change) != 0;
        if (w->moved || !reverted)
                g_clear_pointer(&w->earlier, json_decref);
        if (view_blocks(v, failure) ||
            (reverted && !w->earlier && (w->moved || !cli_flag(failure, "finished")))) {
                json_decref(w->failure);
                w->failure = json_incref(failure);
        } else if (view_blocks(v, w->failure)) { /* its node has other commands now */
                g_clear_pointer(&w->failure, json_decref);
        }
        return pending;
}

/* A revert without a failure here: of a service that shares a path, or of a node that has died. */
static int judge_reverts(struct wait *w) {
        json_auto_t *reverts = w->moved ? view_reverts(&w->view) : NULL;
        const json_t *revert, *item;
        size_t i, k;

        json_array_foreach(reverts, i, revert) {
                bool counts = false;
                json_array_foreach(w->paths, k, item) {
                        counts |= paths_overlap(json_object_get(revert, "paths"),
                                                json_string_value(item) ?: "");
                }
                json_array_foreach(w->reverts, k, item) {
                        counts &= !json_equal(item, revert);
                }
                if (counts)
                        return cli_fail(
                                w->cli, CTL_FAILED,
                                "the change was reverted, because the service %s failed with it",
                                cli_text(revert, "service"));
        }
        return 0;
}

static int judge_node(const struct wait *w, const struct view_node *n, bool timed_out) {
        cleanup_free char *problem = cli_shown(cli_text(n->report, "problem"));
        cleanup_free char *missing = cli_shown(cli_text(n->report, "missing"));
        g_autofree char *complaint = roster_complaint(&w->view, n);

        if (n->behind && n->quiet_ms >= view_patience_ms(&w->view))
                return cli_fail(w->cli, CTL_FAILED,
                                "%s %s the current state, and its runner is silent; %s", n->name,
                                strcmp(cli_text(n->report, "change"), w->change) == 0
                                        ? "may not run"
                                        : "does not run",
                                complaint ?: "restart coterie-service.service there");
        if (n->behind && timed_out)
                return cli_fail(w->cli, CTL_FAILED, "timed out: %s is still %s%s%s", n->name,
                                phase_of(n), complaint ? "; " : "", complaint ?: "");
        if (complaint)
                return cli_fail(w->cli, CTL_FAILED, "%s", complaint);
        if (cli_text(n->report, "problem")[0])
                return cli_fail(w->cli, CTL_FAILED, "%s: %s", n->name, problem);
        if (cli_text(n->report, "missing")[0])
                return cli_fail(w->cli, CTL_FAILED,
                                "%s does not exist; create it, or correct %s.conf on %s", missing,
                                w->view.service, n->name);
        if (!w->failure && !report_is(n->report, PHASE_CURRENT))
                return cli_fail(w->cli, CTL_FAILED, "%s is %s", n->name, phase_of(n));
        return 0;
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

static void note_local_changes(const struct view *v) {
        FOR_NODES (n, v) {
                const json_t *local = json_object_get(n->report, "local");
                if (!local)
                        continue;
                g_autofree char *text = target_changes_text(v->service, cli_number(local, "count"),
                                                            cli_text(local, "path"));
                (void)cli_fail(v->cli, 0, "note that on %s, %s", n->name, text);
        }
}

static uint64_t conflict_records(const struct cli *cli) {
        json_auto_t *s = cli_ask_quietly(cli, cli->timeout_ms, 1, (const char *const[]){"status"});

        return cli_number(json_object_get(s, "conflicts"), "records");
}

/* The change that the caller means may be one of them. */
static int judge_conflicts(const struct cli *cli, uint64_t before) {
        uint64_t now = conflict_records(cli);

        return now == 0 ? 0
                        : cli_fail(cli, now > before ? CTL_FAILED : 0,
                                   "%schanges of this node were discarded; see `coterie conflicts`",
                                   now > before ? "" : "note that ");
}

static int conclude(struct wait *w, bool timed_out, uint64_t records) {
        const struct view *v = &w->view;
        size_t standby = 0;

        progress_end();
        if (w->cli->json) {
                json_auto_t *service = describe(&w->view);
                cli_print_json(service);
        }
        if (w->failure)
                print_failure(stderr, "coterie service: the rollout failed", w->failure);
        int exit = w->failure ? CTL_FAILED : judge_reverts(w) ?: judge_conflicts(w->cli, records);
        FOR_NODES (n, v) {
                const int verdict = judge_node(w, n, timed_out);
                if (verdict != 0)
                        exit = verdict;
                standby += cli_flag(n->report, "standby");
        }
        if (exit != 0)
                return exit;
        if (w->earlier)
                print_failure(stderr, "coterie service: note that the last change failed",
                              w->earlier);
        note_missing_path(v);
        note_local_changes(v);
        g_autofree char *note = standby ? g_strdup_printf(" (%zu on standby)", standby) : NULL;
        return cli_done(w->cli, "%s is current on %s%s", v->service,
                        counted(v->nodes->len, "node", "nodes").text, note ?: "");
}

int service_wait(struct cli *cli) {
        CLEANUP(wait_done)
        struct wait w = {.cli = cli, .view = {.cli = cli, .service = cli->args.words[0]}};
        const uint64_t timeout_ms = arg_number(&cli->args, "--timeout"), began = env_now_ms();
        int exit = cli_ask(cli, 1, (const char *const[]){"status"}, NULL);

        if (exit != 0 || !definition_name_is_valid(w.view.service))
                return exit ?: fail_unknown(cli, w.view.service);
        const uint64_t records = conflict_records(cli);
        progress_step(cli, "waiting for the rollout", 0, PROGRESS_SHARE);
        for (uint64_t informed = began;; g_usleep(POLL_MS * 1000)) {
                const char *obstacle = view_refresh(&w.view);
                const uint64_t now = env_now_ms();
                const bool timed_out = timeout_ms > 0 && now - began >= timeout_ms;
                if (obstacle || !w.view.writable) {
                        if (timed_out || now - informed >= view_patience_ms(&w.view))
                                return cli_fail(cli, CTL_FAILED, "the result is unknown: %s",
                                                obstacle ?: "this node has no quorum");
                } else if (w.view.nodes->len == 0) {
                        if (timed_out || now - informed >= START_MS)
                                return fail_unknown(cli, w.view.service);
                } else if (!observe(&w) || timed_out) {
                        return conclude(&w, timed_out, records);
                } else {
                        informed = now;
                }
        }
}
