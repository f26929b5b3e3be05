/* wear_watch.c: see wear_watch.h. */
#include "wear_watch.h"

#include "base/env.h"
#include "base/proc.h"
#include "common/interrupt.h"
#include "common/progress.h"
#include "core/feed.h"
#include "store/lazy_names.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

constexpr uint64_t LOOK_MS = 500;
constexpr uint64_t HUNG_MS = 5000; /* after Ctrl-C, nothing waits for a daemon so slow */

struct wear_look {
        uint64_t asked_ms, at_ms; /* the counts are from between these */
        bool running;             /* also if there is no daemon to look for */
        json_t *status;
        struct meter_reading reading;
};

struct wear_watcher {
        const struct cli *cli;
        struct wear_result result;
        bool has_socket;
        struct wear_shares *shares; /* NULL: the names are not the caller's to see */
        struct wear_look last;
        struct wear_look shared; /* the look up to which `shares` has everything */
};

static void settings_done(struct wear_settings *s) {
        g_free(s->lazy_paths);
        g_free(s->lazy_rooted);
        g_free(s->temp_names);
}

void wear_result_done(struct wear_result *r) {
        json_decref(r->status);
        settings_done(&r->settings);
        g_clear_pointer(&r->paths, g_ptr_array_unref);
        g_clear_pointer(&r->programs, g_ptr_array_unref);
}

static void keep_look(struct wear_look *to, const struct wear_look *from) {
        json_decref(to->status);
        *to = *from;
        (void)json_incref(to->status);
}

/* --- asking the daemon */

static json_t *ask(const struct wear_watcher *w, const char *request) {
        return cli_ask_quietly(w->cli, w->cli->timeout_ms, 1, &request);
}

static const char *value_of(const json_t *settings, const char *name) {
        for (size_t i = 0; i < json_array_size(settings); i++)
                if (strcmp(cli_text(json_array_get(settings, i), "name"), name) == 0)
                        return cli_text(json_array_get(settings, i), "value");
        return "";
}

/* Keeps the old ones if the daemon does not answer. */
static void read_settings(struct wear_watcher *w) {
        const char *mountpoint = w->result.meter.mountpoint;
        struct wear_settings *s = &w->result.settings;
        json_auto_t *all = ask(w, "get");

        if (!all && s->lazy_paths)
                return;
        const char *lazy = value_of(all, "lazy_paths");
        if (g_strcmp0(lazy, s->lazy_paths) != 0) {
                /* A directory of the tree with the mount's path takes precedence. */
                g_autofree char *namesake = g_strconcat(mountpoint, mountpoint, nullptr);
                const bool as_given =
                        strstr(lazy, mountpoint) && g_file_test(namesake, G_FILE_TEST_IS_DIR);
                g_free(s->lazy_rooted);
                s->lazy_rooted = as_given ? g_strdup(lazy) : lazy_names_rooted(lazy, mountpoint);
                g_free(s->lazy_paths);
                s->lazy_paths = g_strdup(lazy);
        }
        g_free(s->temp_names);
        s->temp_names = g_strdup(value_of(all, "temp_names"));
        (void)parse_duration(value_of(all, "commit_interval"), &s->commit_interval_ms);
        (void)parse_duration(value_of(all, "lazy_interval"), &s->lazy_interval_ms);
}

static uint64_t sequence_of(const json_t *line) {
        struct position at = {};

        (void)position_parse(cli_text(line, "position"), &at); /* else it is 0 */
        return at.seq;
}

/* Appends the events between two status reports. False: the feed does not have all of them yet. */
static bool read_events(struct wear_watcher *w, const json_t *before, const json_t *after,
                        json_t *events) {
        const struct position from = {cli_number(before, "epoch"), cli_number(before, "sequence")};
        const uint64_t until = cli_number(after, "sequence");
        CLEANUP(ctl_result_done) struct ctl_result reply = {};
        char since[POSITION_TEXT];
        bool reached = false;

        if (from.seq == until)
                return true;
        position_text(from, since);
        if (cli_drop(cli_try(w->cli, 2, (const char *const[]){"events", since}, &reply)) != 0)
                return false;
        g_auto(GStrv) lines = g_strsplit(reply.body ? reply.body : "", "\n", -1);
        for (char **text = lines; *text && **text; text++) {
                json_auto_t *line = json_loads(*text, 0, nullptr);
                const char *kind = cli_text(line, "kind");
                if (strcmp(kind, "gap") == 0 || json_is_false(json_object_get(line, "complete")))
                        w->result.missed_events = true;
                else if (kind[0] && sequence_of(line) <= until)
                        (void)json_array_append(events, line);
                reached = sequence_of(line) >= until;
        }
        return reached;
}

/* The feed has an event only when all members have it, so the looks may have to be joined. */
static void share_out(struct wear_watcher *w, bool is_last) {
        json_auto_t *events = json_array();

        if (!w->shares || !w->shared.status || w->shared.status == w->last.status)
                return;
        const bool complete = read_events(w, w->shared.status, w->last.status, events);
        if (!complete && !is_last)
                return;
        w->result.missed_events |= !complete;
        if (json_array_size(events) > 0)
                read_settings(w);
        wear_shares_add(w->shares, &(struct wear_interval){.before = w->shared.status,
                                                           .after = w->last.status,
                                                           .events = events,
                                                           .began_ms = w->shared.asked_ms,
                                                           .ended_ms = w->last.at_ms,
                                                           .settings = &w->result.settings});
        keep_look(&w->shared, &w->last);
}

/* --- looking */

/* After a restart, the meter gets the new process. */
static bool pmxcfs_is_running(struct meter *m) {
        char name[PROC_NAME_SIZE];
        struct meter again;

        if (m->pid == 0 || proc_name(m->pid, name) == 0)
                return true;
        if (cli_drop(meter_find(m->mountpoint, &again)) == 0 && again.server == METER_PMXCFS &&
            again.pid > 0)
                m->pid = again.pid;
        return false;
}

static struct wear_look take_look(struct wear_watcher *w) {
        struct meter *m = &w->result.meter;
        struct wear_look look = {.asked_ms = env_now_ms()};

        if (meter_is_coterie(m)) {
                /* A read of the mount could not be interrupted while the daemon hangs. */
                look.status = w->has_socket ? ask(w, "status") : meter_status(m);
                look.running = look.status != nullptr;
        }
        look.reading = meter_read_with(m, look.status);
        if (!meter_is_coterie(m))
                look.running = pmxcfs_is_running(m);
        look.at_ms = env_now_ms();
        return look;
}

static bool is_same_run(const struct wear_look *a, const struct wear_look *b) {
        return a->running && b->running && a->reading.daemon_pid == b->reading.daemon_pid &&
               a->reading.daemon_bytes.known == b->reading.daemon_bytes.known &&
               a->reading.daemon_bytes.value <= b->reading.daemon_bytes.value &&
               cli_number(a->status, "uptime_seconds") <= cli_number(b->status, "uptime_seconds");
}

static void add_count(struct meter_count *sum, struct meter_count more) {
        sum->known = sum->known && more.known;
        sum->value += more.value;
}

static void add_reading(struct wear_result *r, const struct meter_reading *more, uint64_t ms) {
        if (r->watched_ms == 0) {
                r->sum = *more;
        } else {
                add_count(&r->sum.device_bytes, more->device_bytes);
                add_count(&r->sum.device_flushes, more->device_flushes);
                add_count(&r->sum.daemon_bytes, more->daemon_bytes);
                add_count(&r->sum.daemon_flushes, more->daemon_flushes);
                add_count(&r->sum.checkpoints, more->checkpoints);
        }
        r->watched_ms += MAX_OF(ms, UINT64_C(1));
}

static void look_again(struct wear_watcher *w) {
        const struct wear_look look = take_look(w);
        json_auto_t *status = look.status;

        if (!look.running && interrupted())
                return; /* the request was given up */
        if (is_same_run(&w->last, &look)) {
                const struct meter_reading more = meter_since(&w->last.reading, &look.reading);
                add_reading(&w->result, &more, look.at_ms - w->last.at_ms);
        } else {
                w->result.lost_ms += look.at_ms - w->last.at_ms;
                share_out(w, true);
                keep_look(&w->shared, &look);
        }
        keep_look(&w->last, &look);
        share_out(w, false);
        if (status) {
                json_decref(w->result.status);
                w->result.status = json_incref(status);
        }
}

/* Members of the control group get only a part of the feed, which would give wrong shares. */
static bool may_read_feed(const struct meter *m) {
        g_autofree char *socket = g_build_filename(m->run_dir, CTL_SOCKET, nullptr);
        struct stat st;

        return geteuid() == 0 || (stat(socket, &st) == 0 && st.st_uid == geteuid());
}

/* A path in the status report means nothing in another mount namespace. */
static bool has_socket(const struct wear_watcher *w) {
        json_auto_t *status = meter_is_coterie(&w->result.meter) ? ask(w, "status") : nullptr;

        return status && cli_number(status, "pid") == (uint64_t)w->result.meter.pid;
}

struct wear_result wear_watch(const struct cli *cli, const struct meter *meter, uint64_t ms) {
        struct wear_watcher w = {.cli = cli, .result.meter = *meter};

        w.has_socket = has_socket(&w);
        if (w.has_socket && may_read_feed(meter)) {
                w.shares = wear_shares_new();
                read_settings(&w);
        }
        w.last = take_look(&w);
        keep_look(&w.shared, &w.last);
        const uint64_t began_ms = w.last.at_ms;
        progress_step(cli, "watching; Ctrl-C shows the result", ms, PROGRESS_SHARE);
        for (uint64_t done = 0; done < ms && !interrupted(); done = env_now_ms() - began_ms) {
                progress_done(done);
                (void)poll(nullptr, 0, (int)MIN_OF(LOOK_MS, ms - done)); /* or until a signal */
                look_again(&w);
        }
        const bool answers = w.last.running && env_now_ms() - w.last.at_ms < HUNG_MS;
        if (interrupted() && answers)
                look_again(&w); /* the signal may have come during the last look */
        progress_end();
        if (w.shares) {
                share_out(&w, true);
                if (answers)
                        read_settings(&w);
                wear_shares_finish(w.shares, &w.result.paths, &w.result.programs);
        }
        wear_shares_free(w.shares);
        json_decref(w.last.status);
        json_decref(w.shared.status);
        return w.result;
}
