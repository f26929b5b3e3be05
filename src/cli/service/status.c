/* status.c: `coterie service status` and `coterie service wait`. */
#include "altered.h"
#include "base/env.h"
#include "check_outputs.h"
#include "common/command_line.h"
#include "common/progress.h"
#include "core/feed.h"
#include "edits.h"
#include "findings.h"
#include "roster.h"
#include "service.h"
#include "view.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define POLL_MS  100U
#define START_MS 3000U /* for the first report of a runner that is just starting */

/* A report describes the change that its runner last saw. */
static const char *phase_of(const struct node_report *n) {
        if (n->behind && !report_is_busy(&n->report))
                return "behind";
        return n->report.phase == PHASE_CURRENT && n->report.standby ? "standby"
                                                                     : phase_name(n->report.phase);
}

/* The failure that blocks the rollout, else one that has been reverted, else an absent one. */
static const struct failure *failure_in(struct view *v) {
        static const struct failure none;
        const struct failure *best = &none;

        FOR_NODES (n, v) {
                const struct failure *failure = &n->report.failure;
                const bool blocks = failure_stands(failure, view_tree(v));
                if (blocks && failure->node == n->id)
                        return failure;
                if (blocks || (!best->present && failure->after[0]))
                        best = failure;
        }
        return best;
}

static void print_taken_back(FILE *f, const struct taken_back *t) {
        g_auto(GStrv) paths = g_strsplit(t->paths, "\n", -1);
        cleanup_free char *node = cli_shown(t->name);
        uint64_t n = 0;

        for (; paths[n] && paths[n][0]; n++)
                (void)fprintf(f, "  taken back: %s\n", paths[n]);
        if (n < t->count)
                (void)fprintf(f, "  taken back: %s, which the journal of %s names\n",
                              n > 0 ? counted(t->count - n, "more file", "more files").text
                                    : counted(t->count, "file", "files").text,
                              node);
}

/* Whether they have the service, and what they run, is not known here. */
static void note_offline(const struct view *v, FILE *f, const char *prefix) {
        const json_t *offline = json_object_get(v->status, "offline");

        for (size_t i = 0; i < json_array_size(offline); i++) {
                const json_t *node = json_array_get(offline, i);
                cleanup_free char *name = cli_shown(cli_text(node, "name"));
                (void)fprintf(f,
                              "%snode %" PRIu64
                              " (%s) is offline, and gets no changes until it returns\n",
                              prefix, cli_number(node, "node"), name);
        }
}

static json_t *describe_offline(const struct view *v) {
        const json_t *offline = json_object_get(v->status, "offline");
        json_t *nodes = json_array();

        for (size_t i = 0; i < json_array_size(offline); i++) {
                const json_t *node = json_array_get(offline, i);
                (void)json_array_append_new(nodes, json_pack("{sIss}", "node",
                                                             (json_int_t)cli_number(node, "node"),
                                                             "name", cli_text(node, "name")));
        }
        return nodes;
}

static void print_failure(FILE *f, const char *prefix, const struct failure *failure) {
        g_autofree char *text = failure_text(failure);
        g_auto(GStrv) lines = g_strsplit(failure->output, "\n", -1);
        cleanup_free char *shown = cli_shown(text);

        (void)fprintf(f, "%s: %s\n", prefix, shown);
        for (char **line = lines; *line; line++) {
                cleanup_free char *safe = cli_shown(*line);
                (void)fprintf(f, "    %s\n", safe);
        }
        print_taken_back(f, &failure->taken_back);
}

static const char *or_null(const char *text) {
        return text[0] ? text : NULL;
}

static json_t *describe_files(const struct file_count *files) {
        if (files->count == 0)
                return json_null();
        return json_pack("{sIss}", "count", (json_int_t)files->count, "path", files->path);
}

static json_t *describe_node(const struct view *v, const struct node_report *n) {
        const struct findings findings = n->report.findings;
        const struct loaded *loaded = &n->report.loaded;
        g_autofree char *complaint = roster_complaint(v, n);
        g_autofree char *problem = report_problem_text(&n->report);
        json_t *conflicts = describe_files(&findings.conflicts);
        char position[POSITION_TEXT] = "";

        if ((loaded->state[0] || n->report.has_secrets) && position_is_known(loaded->position))
                position_text(loaded->position, position);
        (void)json_object_set_new(conflicts, "saved", json_pack("s?", or_null(findings.saved)));
        return json_pack("{sIssssss?ss?ss?sosososs?}", "node", (json_int_t)n->id, "name", n->name,
                         "phase", phase_of(n), "loaded", or_null(loaded->state), "position",
                         or_null(position), "problem", problem, "local_changes",
                         describe_files(&findings.changed), "new_files",
                         describe_files(&findings.added), "conflicts", conflicts, "runner_problem",
                         complaint);
}

static json_t *describe(struct view *v) {
        const struct failure *failure = failure_in(v);
        json_t *nodes = json_array();

        FOR_NODES (n, v)
                (void)json_array_append_new(nodes, describe_node(v, n));
        return json_pack("{sssosososo?}", "service", v->service, "nodes", nodes, "offline",
                         describe_offline(v), "differences", findings_list(v), "failure",
                         failure->present ? failure_describe(failure) : NULL);
}

static void print_remark(FILE *f, const struct view *v, const char *node, const char *text) {
        const bool is_self = strcmp(node, cli_text(json_array_get(v->members, 0), "name")) == 0;
        cleanup_free char *shown = cli_shown(text ?: "");
        g_autofree char *here = cli_complete_commands(v->cli, shown);

        if (text)
                (void)fprintf(f, "%s on %s: %s\n", v->service, node, is_self ? here : shown);
}

/* Returns how many there are. Phases and offline nodes are printed in their own ways. */
static size_t print_differences(FILE *f, const struct view *v) {
        json_auto_t *list = findings_list(v);
        size_t n = 0;

        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_t *x = json_array_get(list, i);
                g_autofree char *line = finding_line(x);
                if (finding_is(x, DIFFERENCE_EXCLUDED))
                        continue;
                n++;
                if (!finding_is(x, DIFFERENCE_NOT_LOADED) && !finding_is(x, DIFFERENCE_OFFLINE))
                        print_remark(f, v, cli_text(x, "name"), line);
        }
        return n;
}

static void add_node(const struct view *v, const struct node_report *n, struct table *t,
                     FILE *remarks) {
        const struct loaded *loaded = &n->report.loaded;
        g_autoptr(GPtrArray) lines = findings_of_last_turn(&n->report.findings);
        g_autofree char *problem = report_problem_text(&n->report);
        g_autofree char *complaint = roster_complaint(v, n);
        char position[POSITION_TEXT] = "-";
        const bool is_private = !loaded->state[0] && n->report.has_secrets && geteuid() != 0;

        if (loaded->state[0] || (is_private && position_is_known(loaded->position)))
                position_text(loaded->position, position);
        table_row(t, (const char *const[]){v->service, n->name, phase_of(n),
                                           is_private ? "private" : or_null(loaded->state) ?: "unknown", position});
        print_remark(remarks, v, n->name, problem);
        print_remark(remarks, v, n->name, complaint);
        for (guint i = 0; i < lines->len; i++)
                print_remark(remarks, v, n->name, lines->pdata[i]);
}

static void print_services(const GArray *views) {
        struct table *t = table_new(5);
        cleanup_free char *text = NULL;
        size_t n_text = 0;
        FILE *remarks = open_memstream(&text, &n_text);

        POST(remarks);
        table_row(t, (const char *const[]){"SERVICE", "NODE", "PHASE", "LOADED", "POSITION"});
        for (guint i = 0; i < views->len; i++) {
                struct view *v = &g_array_index(views, struct view, i);
                FOR_NODES (n, v)
                        add_node(v, n, t, remarks);
                edits_print(v, remarks, "");
                (void)print_differences(remarks, v);
                if (failure_in(v)->present)
                        print_failure(remarks, v->service, failure_in(v));
        }
        note_offline(&g_array_index(views, struct view, 0), remarks, "");
        table_print(t, stdout);
        table_free(t);
        if (fclose(remarks) == 0)
                (void)fputs(text, stdout);
}

static void print_json(const GArray *views) {
        json_auto_t *services = json_array();

        for (guint i = 0; i < views->len; i++)
                (void)json_array_append_new(services,
                                            describe(&g_array_index(views, struct view, i)));
        cli_print_json(services);
}

static void clear_view(void *view) {
        view_done(view);
}

static int fail_unknown(const struct cli *cli, const char *name) {
        g_autofree char *advice = edits_advice_for_unknown(name);
        cleanup_free char *shown = cli_shown(name);

        return cli_fail(cli, CTL_FAILED, "no present node runs the service %s; %s", shown, advice);
}

int service_status(struct cli *cli) {
        const char *only = cli->args.words[0];
        json_auto_t *members = NULL;
        int exit = cli_ask_json(cli, 3, (const char *const[]){"node", "get", ""}, &members);
        g_autoptr(GPtrArray) names = report_names(members);
        g_autoptr(GArray) views = g_array_new(false, false, sizeof(struct view));
        bool writable = true;

        g_array_set_clear_func(views, clear_view);
        for (guint i = 0; exit == 0 && i < names->len; i++) {
                struct view v = {.cli = cli, .service = names->pdata[i], .believes_reports = true};
                if (only && strcmp(only, v.service) != 0)
                        continue;
                const char *obstacle = view_refresh(&v);
                g_array_append_val(views, v);
                if (obstacle)
                        return cli_fail(cli, CTL_FAILED, "%s", obstacle);
                writable = v.writable;
                (void)check_outputs_reveal(&v); /* it shows what is known now */
                roster_add_unreported(&g_array_index(views, struct view, views->len - 1));
                findings_refresh(&g_array_index(views, struct view, views->len - 1));
        }
        if (exit != 0 || (only && views->len == 0))
                return exit ?: fail_unknown(cli, only);
        if (cli->json)
                print_json(views);
        else if (views->len > 0)
                print_services(views);
        else
                (void)puts("No node runs a service.");
        return writable ? 0
                        : cli_fail(cli, 0, "this node has no quorum, so this may be out of date");
}

/* --- waiting */

struct wait {
        const struct cli *cli;
        struct view view;
        struct failure earlier;  /* one that was over when this began */
        struct failure failure;  /* of the rollout that this waits for */
        struct path_set paths;   /* of the first report that was seen */
        char change[STATE_TEXT]; /* of those paths, at that time */
        struct position at;      /* likewise */
        bool moved;              /* they have changed since */
        GArray *reverts;         /* that stood when this began */
        uint64_t overcome_ms;    /* since when only outdated copies of a failure are left, or 0 */
        uint64_t lacking_ms;     /* since when an output that this user may read is due, or 0 */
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
        if (geteuid() == 0)
                (void)cli_fail(w->cli, 0, "note that the health is not tested again: %s",
                               r.message);
        w->view.request = 0;
}

static void wait_done(struct wait *w) {
        if (w->view.request > 0)
                set_request(w, NULL);
        view_done(&w->view);
        g_clear_pointer(&w->reverts, g_array_unref);
}

static void begin(struct wait *w) {
        struct view *v = &w->view;
        const struct failure *failure = failure_in(v);
        uint64_t highest = view_asked(v);
        bool busy = false;

        FOR_NODES (n, v) {
                highest = MAX_OF(highest, n->report.answered);
                busy = busy || (n->behind && !n->report.stopped);
                if (!w->paths.list[0])
                        w->paths = n->report.paths;
        }
        if (failure->after[0] && (!busy || failure->finished))
                w->earlier = *failure;
        if (w->paths.list[0])
                REPORT_SET(w->change, tree_change(view_tree(v), &w->paths));
        w->at = v->position;
        w->reverts = view_reverts(v);
        v->request = highest + 1;
        w->began = true;
}

/* `after` follows rewrites of the same content, so it tells nothing. */
static bool is_same_failure(const struct failure *a, const struct failure *b) {
        return a->present && b->present && a->node == b->node && strcmp(a->change, b->change) == 0;
}

/* A runner drops a reverted failure at the next change. While the paths are rewritten all the time,
 * its digest may never be seen to match. */
static bool is_reverted(struct view *v, const struct failure *failure) {
        FOR_NODES (n, v)
                if (!n->behind && n->report.failure.after[0] &&
                    is_same_failure(&n->report.failure, failure))
                        return true;
        return failure->after[0] &&
               strcmp(tree_change(view_tree(v), &failure->paths), failure->after) == 0;
}

/* The nodes that a failure has held back look as if they were done, until they see that it is over.
 * Their runners may be dead, so this wait has a limit. */
static bool awaits_held_nodes(struct wait *w, const struct failure *failure) {
        struct view *v = &w->view;

        if (!failure_stands(failure, view_tree(v)) ||
            !failure_is_overcome(failure, (const void *)v->nodes->data, v->nodes->len)) {
                w->overcome_ms = 0;
                return false;
        }
        w->overcome_ms = w->overcome_ms ?: env_now_ms();
        return env_now_ms() - w->overcome_ms < view_patience_ms(v);
}

/* This node's runner passes another node's output on when it next looks. */
static bool awaits_outputs(struct wait *w) {
        if (check_outputs_reveal(&w->view)) {
                w->lacking_ms = 0;
                return false;
        }
        w->lacking_ms = w->lacking_ms ?: env_now_ms();
        return env_now_ms() - w->lacking_ms < view_patience_ms(&w->view);
}

/* Returns whether there is anything left to wait for. */
static bool observe(struct wait *w) {
        struct view *v = &w->view;
        const struct tree_reader tree = view_tree(v);
        bool pending = awaits_outputs(w) || !w->began;
        const struct failure failure = *failure_in(v);
        const bool reverted = is_reverted(v, &failure);

        if (!w->began)
                begin(w);
        if (view_asked(v) < v->request) { /* also after another `wait` or the daemon has ended */
                g_autofree char *number = g_strdup_printf("%" PRIu64, v->request);
                set_request(w, number);
        }
        roster_add_unreported(v);
        FOR_NODES (n, v)
                pending = pending || (n->behind && n->quiet_ms < view_patience_ms(v));
        const char *change = tree_change(tree, &w->paths);
        w->moved |= change[0] && strcmp(change, w->change) != 0;
        if (failure_stands(&failure, tree) ||
            (reverted && !is_same_failure(&failure, &w->earlier) &&
             (w->moved || !failure.finished)))
                w->failure = failure;
        else if (failure_stands(&w->failure, tree)) /* its node has succeeded after all */
                w->failure.present = false;
        return awaits_held_nodes(w, &failure) || pending;
}

/* A revert has no `change` if it comes from a report that had no room for it. */
static bool is_new(struct wait *w, const struct service_revert *now) {
        const struct report_revert *revert = &now->revert;

        for (guint i = 0; w->reverts && i < w->reverts->len; i++) {
                const struct service_revert *old =
                        &g_array_index(w->reverts, struct service_revert, i);
                if (strcmp(old->service, now->service) == 0 &&
                    (revert->change[0] ? strcmp(old->revert.change, revert->change) == 0 &&
                                                 old->revert.after[0]
                                       : old->stands))
                        return false;
        }
        return now->stands ||
               (revert->change[0] && revert->after[0] && altered_since(&w->view, &w->paths, w->at));
}

/* A revert without a failure here: of a service that shares a path, or of a node that has died. */
static int judge_reverts(struct wait *w) {
        g_autoptr(GArray) reverts = w->moved ? view_reverts(&w->view) : NULL;
        json_auto_t *paths = path_set_list(&w->paths);

        for (guint i = 0; reverts && i < reverts->len; i++) {
                const struct service_revert *revert =
                        &g_array_index(reverts, struct service_revert, i);
                bool overlaps = false;
                for (size_t k = 0; k < json_array_size(paths); k++)
                        overlaps |= path_set_overlaps(&revert->revert.paths,
                                                      json_string_value(json_array_get(paths, k))
                                                              ?: "");
                if (overlaps && is_new(w, revert))
                        return cli_fail(
                                w->cli, CTL_FAILED,
                                "the change was reverted, because the service %s failed with it",
                                revert->service);
        }
        return 0;
}

static int judge_node(struct wait *w, const struct node_report *n, bool timed_out) {
        g_autofree char *text = report_problem_text(&n->report);
        cleanup_free char *problem = cli_shown(text ?: "");
        cleanup_free char *missing = cli_shown(n->report.findings.missing);
        g_autofree char *complaint = roster_complaint(&w->view, n);

        if (!complaint && view_cannot_tell(&w->view, n))
                return cli_fail(w->cli, CTL_FAILED,
                                "cannot tell whether %s runs the current state: you may not list "
                                "all of its directories, and no runner has checked them since; "
                                "run this as root",
                                n->name);
        if (n->behind && n->quiet_ms >= view_patience_ms(&w->view))
                return cli_fail(w->cli, CTL_FAILED,
                                "%s %s the current state, and its runner is silent; %s", n->name,
                                strcmp(n->report.change, w->change) == 0 ? "may not run"
                                                                         : "does not run",
                                complaint ?: "restart coterie-service.service there");
        if (n->behind && timed_out)
                return cli_fail(w->cli, CTL_FAILED, "timed out: %s is still %s%s%s", n->name,
                                phase_of(n), complaint ? "; " : "", complaint ?: "");
        if (complaint)
                return cli_fail(w->cli, CTL_FAILED, "%s", complaint);
        if (text)
                return cli_fail(w->cli, CTL_FAILED, "%s: %s", n->name, problem);
        if (missing[0])
                return cli_fail(w->cli, CTL_FAILED,
                                "%s does not exist; create it, or correct %s.conf on %s", missing,
                                w->view.service, n->name);
        if (!w->failure.present && n->report.phase != PHASE_CURRENT)
                return cli_fail(w->cli, CTL_FAILED, "%s is %s", n->name, phase_of(n));
        return 0;
}

static void note_missing_paths(const struct view *v) {
        FOR_NODES (n, v) {
                g_autoptr(GPtrArray) missing = view_missing_paths(v, &n->report);
                for (guint i = 0; i < missing->len; i++)
                        (void)cli_fail(v->cli, 0,
                                       "note that %s does not exist; check %s.conf on %s",
                                       (const char *)missing->pdata[i], v->service, n->name);
                if (missing->len > 0)
                        return;
        }
}

/* A conflict is worth knowing of even if another node has failed. */
static void note_last_turns(const struct view *v) {
        FOR_NODES (n, v) {
                g_autoptr(GPtrArray) lines = findings_of_last_turn(&n->report.findings);
                for (guint i = 0; i < lines->len; i++)
                        (void)cli_fail(v->cli, 0, "note that on %s, %s", n->name,
                                       (const char *)lines->pdata[i]);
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

static int judge_exactly(struct wait *w, size_t differences) {
        if (differences > 0)
                return cli_fail(w->cli, CTL_FAILED,
                                "not all nodes are known to run %s exactly as the tree has it",
                                w->view.service);
        if (w->view.request == 0)
                return cli_fail(
                        w->cli, CTL_FAILED,
                        "cannot tell whether a node differs, because the runners could not be asked to look; that takes root");
        return 0;
}

/* Returns whether a `wait` on this node has failed for that change already. */
static bool note_reported(const struct wait *w, const struct failure *failure) {
        g_autofree char *path = g_strconcat(w->cli->run_dir, "/reported.", w->view.service, NULL);
        g_autofree char *last = NULL;

        if (g_file_get_contents(path, &last, NULL, NULL) && strcmp(last, failure->change) == 0)
                return true;
        /* If this user may not write there, the next `wait` fails again. */
        (void)g_file_set_contents_full(path, failure->change, -1, G_FILE_SET_CONTENTS_CONSISTENT,
                                       0644, NULL);
        return false;
}

/* It must make no difference whether `wait` has begun before the revert or after it. */
static int judge_earlier(const struct wait *w) {
        print_failure(stderr, "coterie service: the last change failed", &w->earlier);
        if (note_reported(w, &w->earlier) && !arg_given(&w->cli->args, "--exact"))
                return 0;
        return cli_fail(w->cli, CTL_FAILED,
                        "the last change was reverted; correct it, or accept that with `touch` on "
                        "one of the files in the tree");
}

static int conclude(struct wait *w, bool timed_out, uint64_t records) {
        const struct view *v = &w->view;
        size_t standby = 0;

        progress_end();
        if (w->cli->json) {
                json_auto_t *service = describe(&w->view);
                cli_print_json(service);
        }
        if (w->failure.present) {
                print_failure(stderr, "coterie service: the rollout failed", &w->failure);
                check_outputs_advise(v, &w->failure);
                (void)note_reported(w, &w->failure); /* it fails in any case */
        }
        int exit = w->failure.present ? CTL_FAILED : judge_reverts(w);
        exit = exit ?: judge_conflicts(w->cli, records);
        FOR_NODES (n, v) {
                const int verdict = judge_node(w, n, timed_out);
                if (verdict != 0)
                        exit = verdict;
                standby += n->report.standby;
        }
        note_last_turns(v);
        edits_print(v, stderr, "coterie service: note that ");
        const size_t differences = print_differences(stderr, v);
        note_offline(v, stderr, "coterie service: note that ");
        if (exit != 0)
                return exit;
        if (is_same_failure(&w->earlier, failure_in(&w->view)) && judge_earlier(w) != 0)
                return CTL_FAILED;
        note_missing_paths(v);
        if (arg_given(&w->cli->args, "--exact") && judge_exactly(w, differences) != 0)
                return CTL_FAILED;
        g_autofree char *note = standby ? g_strdup_printf(" (%zu on standby)", standby) : NULL;
        return cli_done(w->cli, "%s is current on %s%s", v->service,
                        counted(v->nodes->len, "node", "nodes").text, note ?: "");
}

int service_wait(struct cli *cli) {
        CLEANUP(wait_done)
        struct wait w = {
                .cli = cli,
                .view = {.cli = cli, .service = cli->args.words[0], .believes_reports = true}};
        const uint64_t timeout_ms = arg_number(&cli->args, "--timeout"), began = env_now_ms();
        json_auto_t *status = NULL;
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &status);

        if (exit != 0 || !definition_name_is_valid(w.view.service))
                return exit ?: fail_unknown(cli, w.view.service);
        const uint64_t records = conflict_records(cli);
        w.view.since = view_position_of(status);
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
