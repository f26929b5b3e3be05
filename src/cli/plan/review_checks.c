/* review_checks.c: runs the checks, in the order that review.h gives. */
#include "review_private.h"

#include "common/consent.h"
#include "exposure/gain_text.h"
#include "service_check.h"
#include "txn/read_only.h"
#include "txn/submit.h"

#include <unistd.h>

constexpr size_t PATHS_SHOWN = 10;

struct review_entries {
        const struct txn_entry *all;
        size_t n;
};

typedef struct cli_problem review_check_fn(struct review *r, struct review_entries entries);

static void print_lines(const struct review *r, const GPtrArray *lines) {
        for (guint i = 0; i < lines->len; i++)
                (void)cli_fail(r->cli, 0, "%s", (const char *)lines->pdata[i]); /* returns 0 */
}

/* Outside the tree, the kernel refuses each path by itself. */
static struct cli_problem check_mounts(struct review *r, struct review_entries entries) {
        struct cli_problem p = CLI_NO_PROBLEM;

        if (!review_runs(r, CHECK_READ_ONLY) || !r->top_in_tree ||
            (r->options.dry_run && !r->options.will_run))
                return p;
        CLEANUP(read_only_freep) struct read_only *mounts = read_only_new(r->top, r->options.given);
        for (guint i = 0; i < r->announced->len && p.exit == 0; i++)
                p = read_only_try(mounts, r->announced->pdata[i]);
        for (size_t i = 0; i < entries.n && p.exit == 0; i++)
                p = read_only_try(mounts, entries.all[i].path);
        return p;
}

static struct cli_problem check_deletions(struct review *r, struct review_entries entries) {
        const char *first = nullptr;
        size_t count = 0;

        for (size_t i = 0; i < entries.n; i++)
                if (entries.all[i].action == TXN_DELETE && count++ == 0)
                        first = entries.all[i].path;
        if (!first || !r->options.doubt_of_deletions)
                return CLI_NO_PROBLEM;
        cleanup_free char *shown = cli_shown(first);
        g_autofree char *harm = g_strdup_printf("%s, and would delete %s, such as %s",
                                                r->options.doubt_of_deletions,
                                                counted(count, "path", "paths").text, shown);
        return consent_try(
                r->cli, (struct consent){.option = "--yes", .dry_run = r->options.dry_run}, harm);
}

/* Neither way is the obvious one, so there is no question with a yes. */
static struct cli_problem check_losses(struct review *r, struct review_entries) {
        const struct deployment *d = &r->deployment;

        if (d->n_losses == 0 || r->has_passed)
                return CLI_NO_PROBLEM;
        print_lines(r, d->losses);
        g_autofree char *keep = consent_command(r->cli, "--keep-rights", nullptr);
        g_autofree char *take = consent_command(r->cli, "--restrict", nullptr);
        g_autofree char *harm = g_strdup_printf(
                "users would lose access to %s, as it is more private %s; if only a umask is the "
                "cause, correct the modes with --chmod, which also covers new paths",
                counted(d->n_losses, "path", "paths").text, r->policy->origin);
        if (r->options.dry_run)
                return cli_problem(0, "%s; this needs that, --keep-rights or --restrict", harm);
        return cli_problem(CTL_FAILED,
                           "%s; nothing was changed\nto deploy with the tree's rights: %s\n"
                           "to take the narrower rights over: %s",
                           harm, keep, take);
}

static struct cli_problem check_links(struct review *r, struct review_entries) {
        if (!r->deployment.loss_by_link)
                return CLI_NO_PROBLEM;
        return cli_problem(CTL_FAILED,
                           "%s, as it is a hard link %s; nothing was changed; give --restrict, or "
                           "make the archive with `tar --hard-dereference`",
                           r->deployment.loss_by_link, r->policy->origin);
}

static char *shown_first_kept(const struct review *r) {
        g_autofree char *whole = gain_text_path(r->options.shown_top, r->deployment.first_kept);

        return cli_shown(whole);
}

static struct cli_problem check_reading(struct review *r, struct review_entries) {
        const char *path = nullptr;
        const errint_t error = present_error(r->present, &path);

        if (error == 0)
                return CLI_NO_PROBLEM;
        g_autofree char *whole = g_build_filename(r->options.shown_top, path, nullptr);
        g_autofree char *why = g_strdup_printf(
                "cannot read its permissions: %s; nothing was changed", strerror(-error));
        return submit_path_problem(CTL_FAILED, whole, why);
}

static struct cli_problem check_exposure(struct review *r, struct review_entries entries) {
        const struct deployment *d = &r->deployment;
        struct consent consent = {.option = "--expose", .dry_run = r->options.dry_run};
        g_autoptr(GPtrArray) lines = g_ptr_array_new_with_free_func(g_free);
        const bool is_unattended = r->policy->is_unattended;

        if (!review_runs(r, CHECK_EXPOSURE) || !r->has_news ||
            (!is_unattended && arg_given(&r->cli->args, consent.option)))
                return CLI_NO_PROBLEM;
        g_autofree char *doubt =
                unfinished_excuse(r->unfinished, r->exposure, r->top, r->options.shown_top);
        const size_t count = exposure_list(r->exposure, PATHS_SHOWN, lines);
        const struct cli_problem p = check_reading(r, entries);
        if (p.exit != 0 || count == 0)
                return p;
        if (doubt)
                g_ptr_array_add(lines, g_steal_pointer(&doubt));
        print_lines(r, lines);
        g_autoptr(GString) harm = g_string_new(nullptr);
        g_string_printf(harm, "this would expose %s; %s", counted(count, "path", "paths").text,
                        r->policy->remedy);
        if (is_unattended)
                return cli_problem(CTL_FAILED, "%s", harm->str);
        /* By itself, the option would also open paths that the lines do not name. */
        if (d->n_kept > 0 && d->n_copied == 0 && !d->restricts) {
                consent.companion = "--keep-rights";
        } else if (d->n_kept > 0 && (consent.dry_run || !consent_can_ask(r->cli))) {
                cleanup_free char *shown = shown_first_kept(r);
                return cli_problem(consent.dry_run ? 0 : CTL_FAILED,
                                   "%s; nothing was changed; --expose would also copy the source's "
                                   "rights to %s, such as %s, so deploy those separately",
                                   harm->str, counted(d->n_kept, "other path", "other paths").text,
                                   shown);
        }
        return consent_try(r->cli, consent, harm->str);
}

/* Only a person is told, since a job that runs daily would say it each time. */
static struct cli_problem note_kept_rights(struct review *r, struct review_entries) {
        const size_t n = r->deployment.n_kept;

        if (n == 0 || r->has_passed || !isatty(STDERR_FILENO))
                return CLI_NO_PROBLEM;
        cleanup_free char *shown = shown_first_kept(r);
        return cli_problem(0, "the rights %s are not copied to %s, such as %s", r->policy->origin,
                           counted(n, "existing path", "existing paths").text, shown);
}

/* An entry that only checks stands for a content that is not known yet. */
static struct cli_problem check_with_services(struct review *r, struct review_entries entries) {
        if (r->options.warn && !r->has_warned)
                r->options.warn(r->cli, r->top, entries.all, entries.n);
        r->has_warned = true;
        if (!review_runs(r, CHECK_SERVICES) || entries.n == 0 || entries.all[0].action == TXN_CHECK)
                return CLI_NO_PROBLEM;
        return (struct cli_problem){.exit = check_services(r->cli, entries.all, entries.n)};
}

struct cli_problem review_check(struct review *r, const struct txn_entry *entries, size_t n) {
        static review_check_fn *const checks[] = {
                check_reading, check_mounts,   check_deletions,     check_losses,
                check_links,   check_exposure, check_with_services, note_kept_rights};

        for (size_t i = 0; i < _Countof(checks); i++) {
                const struct cli_problem p = checks[i](r, (struct review_entries){entries, n});
                if (p.exit != 0)
                        return p;
                (void)cli_tell(r->cli, p); /* a note of a dry run */
        }
        r->has_news = false;
        r->has_passed = true;
        return CLI_NO_PROBLEM;
}

bool review_has_passed(const struct review *r) {
        return r->has_passed && !r->has_news;
}
