/* report.c: see report.h. */
#include "report.h"

#include "base/env.h"
#include "core/feed.h"
#include "core/nodestatus.h"
#include "record.h"

#include <string.h>

#define BEAT_MS  1000U
#define RENEW_MS (3600U * 1000U)
#define TEXT_MAX 700U

void report_put(struct report *r, const char *key, json_t *value) {
        if (json_object_set_new(r->json, key, value) < 0) /* it is NULL */
                (void)json_object_del(r->json, key);
}

void report_set(struct report *r, const char *key, const char *text) {
        g_autofree char *valid =
                text ? g_utf8_make_valid(text, (gssize)MIN_OF(strlen(text), (size_t)TEXT_MAX))
                     : NULL;

        report_put(r, key, json_string(valid));
}

void report_set_position(struct report *r, const char *key) {
        char text[POSITION_TEXT];

        position_text(r->view->position, text);
        report_set(r, key, text);
}

void report_complain(struct report *r, const char *text) {
        if (text && g_strcmp0(text, r->complaint) != 0)
                (void)cli_fail(r->view->cli, 0, "%s", text);
        g_free(r->complaint);
        r->complaint = g_strdup(text);
}

static bool tell_daemon(struct report *r, size_t n, const char *const *words) {
        CLEANUP(ctl_result_done) struct ctl_result result = {0};
        cleanup_fd int fd = -1;

        if (ctl_connect(r->view->cli->run_dir, r->view->cli->timeout_ms, &fd) < 0 ||
            ctl_ask(fd, n, words, &result) < 0)
                return false;
        if (result.status != CTL_OK) {
                g_autofree char *text =
                        g_strdup_printf("%s %s: %s", words[0], words[1], result.message);
                report_complain(r, text);
        }
        return result.status == CTL_OK;
}

void report_announce(struct report *r, const char *severity, const char *text) {
        char line[LIMIT_LOG_TEXT];

        if (!text)
                return;
        (void)cli_fail(r->view->cli, 0, "%s", text);
        (void)snprintf(line, sizeof(line), "%s: %s", r->view->service, text);
        (void)tell_daemon(r, 5, (const char *const[]){"log", "append", severity, "service", line});
}

static bool send_report(struct report *r, const json_t *report) {
        g_autofree char *key = g_strconcat(SERVICE_KEY, r->view->service, NULL);
        cleanup_free char *text = json_dumps(report, JSON_COMPACT);

        return tell_daemon(r, 4, (const char *const[]){"node", "set", key, text});
}

/* A full disk must not stop a rollout, so an error is only logged. */
static void save(struct report *r) {
        const bool renew = env_now_ms() - r->saved_ms >= RENEW_MS;
        const errint_t e = record_save(r->view->status, r->view->service, r->json, renew);

        if (renew)
                r->saved_ms = env_now_ms();
        if (e < 0)
                (void)cli_fail(r->view->cli, 0,
                               "cannot record the last good state beside the database: %s",
                               strerror(-e));
}

static bool fits(const json_t *report) {
        return json_dumpb(report, NULL, 0, JSON_COMPACT) <= NODESTATUS_VALUE_MAX;
}

bool report_publish(struct report *r) {
        static const char *const dispensable[] = {"local", "problem", "missing", "revert"};
        const bool busy = report_is(r->json, PHASE_WAITING) || report_is(r->json, PHASE_RUNNING) ||
                          r->asked > cli_number(r->json, "answered");
        json_int_t beat = (json_int_t)cli_number(r->json, "beat");

        if (busy && env_now_ms() - r->beat_ms >= BEAT_MS) {
                r->beat_ms = env_now_ms();
                beat++;
        }
        report_put(r, "beat", json_integer(beat));
        report_put(r, "echo", json_integer(beat));
        report_put(r, "first", json_boolean(r->standing.first));
        report_put(r, "defers", json_boolean(r->standing.defers));
        report_put(r, "health", json_integer(r->standing.health));
        json_auto_t *sent = view_export(r->view, r->json);
        (void)json_object_del(sent, "seen"); /* only the record needs these */
        (void)json_object_del(sent, "good_links");
        if (!fits(sent))
                (void)json_object_set_new(json_object_get(sent, "failure"), "output",
                                          json_string("(too long; see the cluster log)"));
        for (size_t i = 0; i < ARRAY_LEN(dispensable) && !fits(sent); i++)
                (void)json_object_del(sent, dispensable[i]);
        r->delivered = json_equal(sent, r->published);
        if (r->delivered)
                return true;
        save(r);
        r->delivered = send_report(r, sent);
        if (!r->delivered)
                return false;
        json_decref(r->published);
        r->published = json_incref(sent);
        return true;
}

bool report_recall(struct report *r) {
        json_decref(r->published);
        r->published = json_loads(member_value(json_array_get(r->view->members, 0)), 0, NULL);
        if (r->json)
                return false;
        r->json = record_load(r->view->status, r->view->service);
        FOR_NODES (n, r->view)
                if (n->self)
                        (void)json_object_update_new(r->json, json_deep_copy(n->report));
        report_put(r, "stopped", NULL);
        report_put(r, "answered", json_integer(0));
        r->standing.first = cli_flag(r->json, "first");
        r->standing.health =
                (enum health)MIN_OF(cli_number(r->json, "health"), (uint64_t)HEALTH_FAILS_CHECK);
        return true;
}

void report_done(struct report *r) {
        if (json_object_set_new(r->published, "stopped", json_true()) == 0)
                (void)send_report(r, r->published); /* the daemon may have gone first */
        json_decref(r->json);
        json_decref(r->published);
        g_free(r->complaint);
}
