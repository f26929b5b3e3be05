/* doctor_backup.c: whether the tree has a recent backup, whether the packaged backup timer works,
 * and what a restore has left out. */
#include "doctor.h"

#include "archive/missing_services.h"
#include "base/child.h"
#include "cluster/host.h"
#include "common/times.h"
#include "repo/session.h"

#include <inttypes.h>
#include <unistd.h>

#define SERVICE "coterie-backup.service"
#define MAKE_ONE                                                                                   \
        "run `coterie repo backup DIR` regularly, as coterie-backup.timer does; if the backups "   \
        "are elsewhere, name them with --repository"

constexpr char USUAL_REPOSITORY[] = "/var/backups/coterie";
constexpr int64_t ADVISED_AGE_S = 26 * 3600; /* as in the alert CoterieBackupOld */
/* Mere advice must not make a monitor's call of `doctor` time out. */
constexpr uint64_t ADVICE_WAIT_MS = 2000;

/* NULL if it is not known, as when an environment file may name another repository. */
static char *timers_repository(void) {
        static const char *const argv[] = {"systemctl", "show",
                                           "--value",   "--property=Environment,EnvironmentFiles",
                                           SERVICE,     NULL};
        g_auto(GStrv) variables = NULL;
        char text[4096];
        const struct child c = {.argv = argv, .output = text, .output_size = sizeof(text)};
        int status = -1;

        if (child_run(&c, &status) < 0 || status != 0 || !g_strstrip(text)[0])
                return g_strdup(USUAL_REPOSITORY); /* there is no such unit */
        if (strchr(text, '\n') || !g_shell_parse_argv(text, NULL, &variables, NULL))
                return NULL;
        const char *path = g_environ_getenv(variables, "REPOSITORY");
        return path ? g_build_filename("/", path, NULL) : NULL;
}

/* --- looking into the repository */

struct backup_search {
        const char *repository;
        uint64_t tree; /* 0: any */

        errint_t error;
        int64_t time;    /* of the last good backup; 0: there is none */
        char text[2048]; /* that as digits, or the line for the error */
};

/* The chunks of a confirmed backup only have to exist. Reading them is left to `repo verify`. */
static int print_last_good(void *search) {
        const struct backup_search *s = search;
        CLEANUP(repo_freep) struct repo *repo = repo_new(s->repository, nullptr);
        CLEANUP(chunks_freep) struct chunks *chunks = chunks_new(repo, REPO_SYNC_NONE);
        g_autoptr(GArray) backups = nullptr;
        const errint_t r = repo_open_unlocked(repo) ?: backups_list(repo, &backups);
        int64_t time = 0;

        if (r != 0) {
                (void)dprintf(STDOUT_FILENO, "%s", repo_error(repo));
                return -r;
        }
        for (guint i = backups->len; time == 0 && i-- > 0;) {
                const struct backup *b = backup_at(backups, i);
                const bool is_ours = s->tree == 0 || b->info.tree == s->tree;
                /* An empty backup of this very tree is what there was to save. */
                const unsigned doubts = s->tree == 0 ? b->marks : b->marks & ~(1u << MARK_EMPTY);
                if (is_ours && doubts == 0 && backup_has_its_chunks(chunks, b))
                        time = b->info.time.sec;
        }
        (void)dprintf(STDOUT_FILENO, "%" PRId64, time);
        return 0;
}

static uint64_t search_timeout_ms(const struct doctor *d) {
        if (arg_given(&d->cli->args, "--backup-age"))
                return d->cli->timeout_ms;
        return MIN_OF(d->cli->timeout_ms, ADVICE_WAIT_MS);
}

/* In a child, because a network mount can hang. */
static void search(const struct doctor *d, struct backup_search *s) {
        json_auto_t *told = d->status ? doctor_ask(d, "image", "id") : nullptr;
        const struct child c = {.run = print_last_good,
                                .ctx = s,
                                .timeout_ms = search_timeout_ms(d),
                                .output = s->text,
                                .output_size = sizeof(s->text)};
        int status = -1;

        s->tree = backup_tree_id(cli_text(told, "cluster_id"), d->status);
        s->error = child_run(&c, &status);
        if (s->error == 0 && !WIFEXITED(status))
                s->error = -EINTR;
        if (s->error < 0) {
                cleanup_free char *shown = cli_shown(s->repository);
                (void)snprintf(s->text, sizeof(s->text), "cannot read the repository %s: %s", shown,
                               strerror(-s->error));
                return;
        }
        s->error = -WEXITSTATUS(status);
        if (s->error == 0)
                s->time = g_ascii_strtoll(s->text, nullptr, 10);
}

/* --- findings */

/* With a limit, whatever keeps it from being met or checked is a fault. */
static enum level unless_limited(const struct doctor *d, enum level level) {
        return arg_given(&d->cli->args, "--backup-age") ? LEVEL_FAULT : level;
}

static void report_age(struct doctor *d, int64_t time, const char *shown) {
        const struct arguments *args = &d->cli->args;
        const int64_t limit_s = arg_given(args, "--backup-age")
                                        ? (int64_t)(arg_number(args, "--backup-age") / 1000)
                                        : ADVISED_AGE_S;
        char text[TIME_TEXT];

        if (time >= g_get_real_time() / G_USEC_PER_SEC - limit_s)
                found(d, LEVEL_OK, "backup", "", "the last good backup in %s is of %s", shown,
                      listed_time(time, text));
        else
                found(d, unless_limited(d, LEVEL_ADVICE), "backup", MAKE_ONE,
                      "the last good backup in %s is of %s, more than %s ago", shown,
                      listed_time(time, text), arg_text(args, "--backup-age") ?: "26h");
}

static void report_search(struct doctor *d, const struct backup_search *s, bool is_timers) {
        cleanup_free char *shown = cli_shown(s->repository);
        g_autofree char *line = g_utf8_make_valid(s->text, -1); /* it may have been cut */
        const enum level lack = unless_limited(d, LEVEL_ADVICE);

        if (s->error == -ENOENT && is_timers)
                found(d, lack, "backup", "mount it, or create it with `coterie repo init DIR`",
                      "no backups are made: the REPOSITORY of " SERVICE " does not exist");
        else if (s->error == -ENOENT)
                found(d, lack, "backup", "create it with `coterie repo init DIR`, and " MAKE_ONE,
                      "no backup was found: there is no repository in %s", shown);
        else if (level_of_error(-s->error) == LEVEL_UNSEEN)
                found(d, unless_limited(d, LEVEL_UNSEEN), "backup", AS_ROOT, "%s", line);
        else if (s->error == -ETIMEDOUT)
                found(d, unless_limited(d, LEVEL_UNSEEN), "backup",
                      "check its mount; to wait longer, give --backup-age and --timeout", "%s",
                      line);
        else if (s->error < 0)
                found(d, lack, "backup", "check the repository and its mount", "%s", line);
        else if (s->time == 0)
                found(d, lack, "backup", MAKE_ONE, "%s has no good backup of this tree", shown);
        else
                report_age(d, s->time, shown);
}

void check_backup(struct doctor *d) {
        g_autofree char *inactive = SYSTEMCTL("is-active", "--quiet", "coterie-backup.timer");
        g_autofree char *not_failed = SYSTEMCTL("is-failed", "--quiet", SERVICE);
        const char *given = arg_text(&d->cli->args, "--repository");
        g_autofree char *repository = given ? g_strdup(given) : timers_repository();
        const bool is_timers = !given && (!inactive || !not_failed);
        struct backup_search s = {.repository = repository};

        if (repository) {
                search(d, &s);
                report_search(d, &s, is_timers);
        } else {
                found(d, unless_limited(d, LEVEL_UNSEEN), "backup", "name it with --repository",
                      "the REPOSITORY of " SERVICE " is not known");
        }
        if (!not_failed && !(is_timers && s.error == -ENOENT))
                found(d, LEVEL_ADVICE, "backup", "see `journalctl -u coterie-backup`",
                      "the last run of " SERVICE " failed");
}

void check_restored_services(struct doctor *d) {
        if (!d->db[0])
                return;
        g_autoptr(GPtrArray) names = missing_services_load(d->db);
        g_autofree char *note = missing_services_path(d->db);
        cleanup_free char *shown = cli_shown(note);
        g_autofree char *remedy = g_strdup_printf(
                "restore that backup with --node-config and without --db; if it is not wanted, remove %s",
                shown);

        for (guint i = 0; i < names->len; i++)
                found(d, LEVEL_ADVICE, "service", remedy,
                      "%s: the restored backup has this service, but this node has no definition",
                      (const char *)names->pdata[i]);
}
