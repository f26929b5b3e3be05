/* erasure.c: see erasure.h. */
#include "erasure.h"

#include "core/history_settings.h"
#include "rollout/target_erase.h"
#include "service/view.h"

#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <unistd.h>

#define BUSY_MS 200 /* between looks while a rollout is awaited */

int erasure_listen(struct erasure *x) {
        g_autofree char *path = g_build_filename(x->cli->run_dir, RUNNER_BELL, NULL);

        x->due = true;
        x->bell = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (x->bell < 0 || TEMP_FAILURE_RETRY(flock(x->bell, LOCK_SH)) < 0)
                return cli_fail(x->cli, CTL_FAILED, "%s: %s", path, strerror(errno));
        x->watch = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
        if (x->watch >= 0 && inotify_add_watch(x->watch, path, IN_ATTRIB) < 0)
                cleanup_fdp_(&x->watch);
        return 0;
}

void erasure_done(struct erasure *x) {
        cleanup_fdp_(&x->watch);
        cleanup_fdp_(&x->bell);
}

static int64_t forgotten_until_us(void *requests, const char *source) {
        int64_t until_us = 0;

        for (size_t i = 0; i < json_array_size(requests); i++) {
                const json_t *q = json_array_get(requests, i);
                const char *text = cli_text(q, "request");
                if (strlen(text) != HISTORY_FORGET_TEXT - 1 || !history_forget_covers(text, source))
                        continue;
                if (cli_flag(q, "fresh"))
                        return INT64_MAX;
                until_us = MAX_OF(until_us, (int64_t)cli_number(q, "time_us"));
        }
        return until_us;
}

/* Whether its runner has yet to finish with what the tree holds now. */
static bool is_behind(const struct erasure *x, const char *service) {
        CLEANUP(view_done) struct view v = {.cli = x->cli, .service = service};

        if (!definitions_find(x->definitions, service))
                return false;
        if (view_refresh(&v))
                return true;
        FOR_NODES (n, &v)
                if (n->self)
                        return n->behind;
        return true;
}

struct erasure_pass {
        GString *installed; /* the names of services */
        char *problem;
        bool awaits_rollout;
};

/* A turn may have ended before the look at the runner, so the records are read again after it. */
static void erase_service(const struct erasure *x, const char *service,
                          const struct target_forgetting *f, struct erasure_pass *pass) {
        bool outdated = false;
        g_autofree char *problem = target_erase(service, f, &outdated);

        if (!problem && outdated && is_behind(x, service)) {
                pass->awaits_rollout = true;
                return;
        }
        if (!problem && outdated)
                problem = target_erase(service, f, &outdated);
        if (problem && !pass->problem)
                pass->problem = g_strdup_printf("the copies of the service %s cannot be removed; "
                                                "see the journal there",
                                                service);
        if (problem)
                (void)cli_fail(x->cli, 0, "%s: cannot erase forgotten files: %s", service, problem);
        else if (outdated)
                g_string_append_printf(pass->installed, "%s%s", pass->installed->len > 0 ? " " : "",
                                       service);
}

/* Returns false if it must be repeated. */
static bool erase_all(const struct erasure *x, json_t *requests) {
        const json_t *last = json_array_get(requests, json_array_size(requests) - 1);
        CLEANUP(view_done) struct view v = {.cli = x->cli, .service = "-"};
        g_autoptr(GPtrArray) services = target_services_with_records();
        g_autoptr(GString) installed = g_string_new("");
        struct erasure_pass pass = {.installed = installed};

        if (view_open(&v))
                return false;
        const struct target_forgetting f = {forgotten_until_us, requests, v.mountpoint};
        for (guint i = 0; i < services->len; i++)
                erase_service(x, services->pdata[i], &f, &pass);
        g_autofree char *problem = pass.problem;
        if (pass.awaits_rollout)
                return false;
        const char *const words[] = {"history", "erased", cli_text(last, "request"), problem ?: "",
                                     installed->str};
        return cli_drop(cli_try(x->cli, ARRAY_LEN(words), words, NULL)) == 0;
}

void erasure_serve(struct erasure *x, int ms) {
        char events[sizeof(struct inotify_event) + NAME_MAX + 1];

        if (x->due) {
                const char *const words[] = {"history", "forgotten"};
                json_auto_t *requests =
                        cli_ask_quietly(x->cli, x->cli->timeout_ms, ARRAY_LEN(words), words);
                x->due = !requests || (json_array_size(requests) > 0 && !erase_all(x, requests));
                if (x->due && requests)
                        ms = MIN_OF(ms, BUSY_MS);
        }
        (void)poll(&(struct pollfd){.fd = x->watch, .events = POLLIN}, 1, ms);
        x->due |= x->watch < 0; /* the user's limit of inotify is reached */
        while (x->watch >= 0 && read(x->watch, events, sizeof(events)) > 0)
                x->due = true;
}
