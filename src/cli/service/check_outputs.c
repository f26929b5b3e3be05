/* check_outputs.c: see check_outputs.h. docs/internals/format.md describes the file. */
#include "check_outputs.h"

#include "base/env.h"
#include "base/io.h"
#include "config/options.h"

#include <inttypes.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

constexpr int FORMAT = 1;
constexpr uint64_t RETRY_MS = 5000;

static char *file_path(const struct cli *cli, const char *service) {
        return g_strconcat(cli->run_dir, "/" RUNNER_OUTPUTS, service, nullptr);
}

/* Every report has a copy of a failure, but only the node that has failed says who may read it.
 * That does not hold for a check that it had earlier, which may have printed more. */
static const struct report *origin_of(const struct view *v, const struct failure *f) {
        FOR_NODES (n, v)
                if (n->id == f->node && strcmp(n->report.commands, f->commands) == 0)
                        return &n->report;
        return nullptr;
}

static bool admits(const struct report *report, const char *group) {
        return report && group[0] && strcmp(report->check_readers, group) == 0;
}

/* These two return an output's key in the file, or NULL if the report has none for that group. */

static char *failure_key(const struct view *v, const struct node_report *n, const char *group) {
        const struct failure *f = &n->report.failure;

        if (!failure_is_of_check(f) || !f->output[0] || !admits(origin_of(v, f), group))
                return nullptr;
        return g_strdup_printf("failure %" PRIu64 " %s", f->node, f->change);
}

static char *problem_key(const struct node_report *n, const char *group) {
        if (n->report.check_output_len == 0 || !admits(&n->report, group))
                return nullptr;
        return g_strdup_printf("problem %" PRIu64 " %s", n->id, n->report.change);
}

/* --- the runner's side */

/* The rest of the detail names local files. Without the key, there is no detail. */
static const char *output_in_detail(const struct report *report) {
        const size_t len = strlen(report->detail);

        if (report->check_output_len > len)
                return "";
        return report->detail + len - report->check_output_len;
}

static char *file_text(const struct view *v, const char *group) {
        json_t *outputs = json_object();
        json_auto_t *file =
                json_pack("{sissso}", "format", FORMAT, "group", group, "outputs", outputs);

        FOR_NODES (n, v) {
                const struct failure *f = &n->report.failure;
                g_autofree char *of_failure = failure_key(v, n, group);
                g_autofree char *of_problem = problem_key(n, group);
                /* A copy may be shorter than the original. */
                if (of_failure && (f->node == n->id || !json_object_get(outputs, of_failure)))
                        (void)json_object_set_new(outputs, of_failure, json_string(f->output));
                if (of_problem)
                        (void)json_object_set_new(outputs, of_problem,
                                                  json_string(output_in_detail(&n->report)));
        }
        return json_dumps(file, JSON_COMPACT);
}

/* The file stays private until it has the group, and has lost what a default ACL has given it. */
static errint_t write_for_group(const char *path, gid_t gid, const char *text) {
        CLEANUP(io_file_done) struct io_file f = {};
        const errint_t r = io_file_begin(&f, AT_FDCWD, path, (struct io_options){.no_flush = true});

        if (r < 0)
                return r;
        if (fremovexattr(f.fd, "system.posix_acl_access") < 0 && errno != ENODATA &&
            errno != EOPNOTSUPP)
                return -errno;
        if (fchown(f.fd, (uid_t)-1, gid) < 0 || fchmod(f.fd, 0640) < 0)
                return -errno;
        return io_write_all(f.fd, text, strlen(text)) ?: io_file_commit(&f);
}

static char *write_file(const struct view *v, const char *group, const char *text) {
        g_autofree char *path = file_path(v->cli, v->service);
        uint64_t gid = 0;

        if (parse_group(group, &gid) < 0)
                return g_strdup_printf("check_readers: this node has no group %s, so only root can "
                                       "read the check's output here; create the group",
                                       group);
        const errint_t r = write_for_group(path, (gid_t)gid, text);
        if (r < 0)
                return g_strdup_printf("check_readers: %s: %s", path, strerror(-r));
        return nullptr;
}

char *check_outputs_share(struct check_outputs *o, const struct view *v, const struct report *own) {
        if (!own->check_readers[0])
                return nullptr;
        cleanup_free char *text = file_text(v, own->check_readers);
        const bool retries = o->problem && env_now_ms() - o->tried_ms >= RETRY_MS;
        if (g_strcmp0(text, o->text) == 0 && !retries)
                return nullptr;
        g_autofree char *earlier = o->problem;
        o->problem = write_file(v, own->check_readers, text);
        o->tried_ms = env_now_ms();
        free(o->text);
        o->text = steal_pointer(&text);
        if (o->problem)
                check_outputs_withdraw(v->cli, v->service);
        return g_strcmp0(o->problem, earlier) == 0 ? nullptr : g_strdup(o->problem);
}

void check_outputs_withdraw(const struct cli *cli, const char *service) {
        g_autofree char *path = file_path(cli, service);

        (void)unlink(path); /* usually there is none */
}

void check_outputs_done(struct check_outputs *o) {
        free(o->text);
        g_free(o->problem);
}

/* --- the reader's side */

/* Returns false if the file lacks the output. */
static bool reveal(const json_t *file, const char *key, char *field, size_t size) {
        if (!key)
                return true;
        const json_t *output = json_object_get(json_object_get(file, "outputs"), key);
        if (output)
                report_copy_text(field, size, json_string_value(output));
        return output;
}

bool check_outputs_reveal(struct view *v) {
        g_autofree char *path = file_path(v->cli, v->service);
        json_auto_t *file = geteuid() == 0 ? nullptr : json_load_file(path, 0, nullptr);
        const char *group = cli_text(file, "group");
        bool has_all = true;

        if (cli_number(file, "format") != FORMAT)
                return true;
        for (guint i = 0; i < v->nodes->len; i++) {
                struct node_report *n = &g_array_index(v->nodes, struct node_report, i);
                struct report *r = &n->report;
                g_autofree char *of_failure = failure_key(v, n, group);
                g_autofree char *of_problem = problem_key(n, group);
                has_all &= reveal(file, of_failure, r->failure.output, sizeof(r->failure.output));
                if (!r->detail[0]) /* else this user runs the runner, and has all of it */
                        has_all &= reveal(file, of_problem, r->detail, sizeof(r->detail));
        }
        return has_all;
}

void check_outputs_advise(const struct view *v, const struct failure *failure) {
        const struct report *origin = origin_of(v, failure);

        if (geteuid() == 0 || !origin || !failure_is_of_check(failure) ||
            !failure_is_withheld(failure))
                return;
        cleanup_free char *group = cli_shown(origin->check_readers);
        if (group[0])
                (void)cli_fail(v->cli, 0,
                               "note that members of the group %s see that output, on the nodes "
                               "whose %s.conf names it in check_readers",
                               group, v->service);
        else
                (void)cli_fail(v->cli, 0,
                               "note that root can let a group see that output, with "
                               "`check_readers = GROUP` in %s.conf on every node",
                               v->service);
}
