/* reporter.c: see reporter.h. */
#include "reporter.h"

#include "base/env.h"
#include "core/feed.h"
#include "service/record.h"

#include <string.h>

#define RENEW_MS (3600U * 1000U)

void reporter_complain(struct reporter *r, const char *text) {
        if (text && g_strcmp0(text, r->complaint) != 0)
                (void)cli_fail(r->view->cli, 0, "%s", text);
        g_free(r->complaint);
        r->complaint = g_strdup(text);
}

static bool tell_daemon(struct reporter *r, size_t n, const char *const *words) {
        CLEANUP(ctl_result_done) struct ctl_result result = {0};
        cleanup_fd int fd = -1;

        if (ctl_connect(r->view->cli->run_dir, r->view->cli->timeout_ms, &fd) < 0 ||
            ctl_ask(fd, n, words, &result) < 0)
                return false;
        if (result.status != CTL_OK) {
                g_autofree char *text =
                        g_strdup_printf("%s %s: %s", words[0], words[1], result.message);
                reporter_complain(r, text);
        }
        return result.status == CTL_OK;
}

void reporter_say(struct reporter *r, const char *severity, const char *text, const char *detail) {
        char line[LIMIT_LOG_TEXT];

        if (!text)
                return;
        (void)cli_fail(r->view->cli, 0, "%s%s%s", text, detail ? ": " : "", detail ?: "");
        (void)snprintf(line, sizeof(line), "%s: %s%s", r->view->service, text,
                       detail ? "; the journal of that node has details" : "");
        if (severity)
                (void)tell_daemon(
                        r, 5, (const char *const[]){"log", "append", severity, "service", line});
}

static bool send_report(struct reporter *r, const char *text) {
        g_autofree char *key = g_strconcat(SERVICE_KEY, r->view->service, NULL);

        return tell_daemon(r, 4, (const char *const[]){"node", "set", key, text});
}

/* Each write costs two flushes. A stale `still_good` does no harm, and a trial that has ended at
 * worst causes a reload, so these wait for the next occasion. */
static bool is_urgent(json_t *record, json_t *saved) {
        json_auto_t *old = json_copy(saved);

        (void)json_object_set(old, "still_good", json_object_get(record, "still_good"));
        if (!json_object_get(record, "trial"))
                (void)json_object_del(old, "trial");
        return !json_equal(old, record);
}

/* A full disk must not stop a rollout, so an error is only logged. */
static void save(struct reporter *r, bool in_any_case) {
        json_auto_t *record = report_to_record(r->report);

        (void)json_object_set_new(record, "seen", json_copy(r->seen)); /* if there is one */
        (void)json_object_set_new(record, "good_links", json_copy(r->good_links));
        if (in_any_case ? json_equal(record, r->saved) : !is_urgent(record, r->saved))
                return;
        const errint_t e = record_save(r->status, r->view->service, record);
        r->saved_ms = env_now_ms();
        if (e < 0) {
                (void)cli_fail(r->view->cli, 0,
                               "cannot record the last good state beside the database: %s",
                               strerror(-e));
                return;
        }
        json_decref(r->saved);
        r->saved = json_incref(record);
}

bool reporter_publish(struct reporter *r) {
        const struct report_codec codec = view_codec(r->view);
        cleanup_free char *text = report_encode(r->report, &codec);

        r->delivered = g_strcmp0(text, r->published) == 0;
        if (r->delivered)
                return true;
        save(r, env_now_ms() - r->saved_ms >= RENEW_MS);
        r->delivered = send_report(r, text);
        if (!r->delivered)
                return false;
        g_free(r->published);
        r->published = g_strdup(text);
        return true;
}

void reporter_beat(struct reporter *r) {
        cleanup_free char *text = report_amend(r->published, ++r->report->beat, false);

        if (!text || !send_report(r, text))
                return;
        g_free(r->published);
        r->published = g_strdup(text);
}

void reporter_refresh(struct reporter *r) {
        g_free(r->published);
        r->published = g_strdup(member_value(json_array_get(r->view->members, 0)));
        json_decref(r->status);
        r->status = json_incref(r->view->status);
}

void reporter_recall(struct reporter *r) {
        r->saved = record_load(r->status, r->view->service);
        r->saved_ms = env_now_ms();
        r->seen = json_incref(json_object_get(r->saved, "seen"));
        r->good_links = json_incref(json_object_get(r->saved, "good_links"));
        *r->report = report_from_record(r->saved);
        FOR_NODES (n, r->view)
                if (n->self)
                        *r->report = n->report;
}

void reporter_done(struct reporter *r) {
        cleanup_free char *last = report_amend(r->published, r->report->beat, true);

        if (r->saved)
                save(r, true);
        if (r->saved && last)
                (void)send_report(r, last); /* the daemon may have gone first */
        json_decref(r->seen);
        json_decref(r->good_links);
        json_decref(r->saved);
        json_decref(r->status);
        g_free(r->published);
        g_free(r->complaint);
}
