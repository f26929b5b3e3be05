/* roster.c: see roster.h. */
#include "roster.h"

#include "check_outputs.h"
#include "core/nodestatus.h"
#include "record.h"
#include "service.h"

#include <fcntl.h>
#include <string.h>
#include <sys/file.h>

static int withdraw_undefined(const struct cli *cli, const GPtrArray *definitions, GString *list) {
        json_auto_t *self = NULL, *status = NULL;
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &status)
                           ?: cli_ask_json(cli, 3, (const char *const[]){"node", "get", "self"},
                                           &self);
        g_autoptr(GPtrArray) names = report_names(self);
        const guint reported = names->len;

        record_add_names(status, names);
        for (guint i = 0; exit == 0 && i < names->len; i++) {
                const char *name = names->pdata[i];
                g_autofree char *key = g_strconcat(SERVICE_KEY, name, NULL);
                if (definitions_find(definitions, name))
                        continue;
                if (list->len + strlen(name) < NODESTATUS_VALUE_MAX)
                        g_string_append_printf(list, " %s", name);
                check_outputs_withdraw(cli, name);
                (void)record_save(status, name, NULL); /* else at the next start */
                if (i < reported)
                        exit = cli_ask(cli, 3, (const char *const[]){"node", "unset", key}, NULL);
        }
        return exit;
}

static int set_key(const struct cli *cli, const char *key, const char *value) {
        return cli_ask(cli, 4, (const char *const[]){"node", "set", key, value}, NULL);
}

int roster_publish(const struct cli *cli, const GPtrArray *definitions) {
        g_autoptr(GString) names = g_string_new(NULL), removed = g_string_new(NULL);

        for (guint i = 0; i < definitions->len; i++) {
                const struct definition *d = definitions->pdata[i];
                if (definition_name_is_valid(d->name))
                        g_string_append_printf(names, "%s%s", names->len ? " " : "", d->name);
        }
        const int exit = withdraw_undefined(cli, definitions, removed)
                                 ?: set_key(cli, SERVICE_REMOVED_KEY, removed->str);
        return exit ?: set_key(cli, SERVICE_NAMES_KEY, names->str);
}

/* The empty record makes this machine one that has had the service. */
int service_leave(struct cli *cli) {
        const char *name = cli->args.words[0];
        g_autoptr(GPtrArray) definitions = definitions_load();
        json_auto_t *status = NULL;

        if (!definitions)
                return cli_fail(cli, CTL_FAILED, "%s: %s", definitions_directory(),
                                strerror(errno));
        if (!definition_name_is_valid(name))
                return cli_bad_value(cli, "NAME", name, "the name of a service");
        if (definitions_find(definitions, name))
                return cli_fail(
                        cli, CTL_FAILED,
                        "this node has the service; remove %s/%s.conf instead, and restart coterie-service.service",
                        definitions_directory(), name);
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &status);
        const errint_t r = exit == 0 ? record_save(status, name, NULL) : 0;
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "cannot record that beside the database: %s",
                                strerror(-r));
        exit = exit ?: roster_publish(cli, definitions);
        return exit ?: cli_done(cli, "this node takes no part in the rollouts of %s", name);
}

static bool reports(const struct view *v, uint64_t id) {
        FOR_NODES (n, v)
                if (n->id == id)
                        return true;
        return false;
}

/* Whether the node has published that list, and the service is not in it. */
static bool omits(const struct view *v, const char *node, const char *key) {
        json_auto_t *members = cli_ask_quietly(v->cli, v->cli->timeout_ms, 4,
                                               (const char *const[]){"node", "get", node, key});
        const char *list = member_value(json_array_get(members, 0));
        g_auto(GStrv) names = g_strsplit(list ?: "", " ", -1);

        return list && !g_strv_contains((const char *const *)names, v->service);
}

static bool has_withdrawn(const struct view *v, uint64_t id) {
        const char *name = view_node_name(v, id);

        return name && !reports(v, id) && omits(v, name, SERVICE_NAMES_KEY) &&
               !omits(v, name, SERVICE_REMOVED_KEY);
}

struct roster {
        uint32_t ids[REPORT_NODES_MAX];
        unsigned n;
};

static bool contains(const struct roster *r, uint64_t id) {
        for (size_t i = 0; i < r->n; i++)
                if (r->ids[i] == id)
                        return true;
        return false;
}

static void add(const struct view *v, struct roster *r, uint64_t id) {
        if (r->n < REPORT_NODES_MAX && !contains(r, id) && !has_withdrawn(v, id))
                r->ids[r->n++] = (uint32_t)id;
}

static void add_listed(const struct view *v, struct roster *r, const struct report *report) {
        for (size_t i = 0; i < report->n_nodes; i++)
                add(v, r, report->nodes[i]);
}

static void collect(const struct view *v, struct roster *r) {
        FOR_NODES (n, v) {
                add(v, r, n->id);
                add_listed(v, r, &n->report);
        }
}

static bool has_left(const struct report *report, uint64_t id) {
        for (size_t i = 0; i < report->n_left; i++)
                if (report->left[i] == id)
                        return true;
        return false;
}

bool roster_misses(const struct view *v, uint64_t id) {
        FOR_NODES (n, v)
                if (n->id == id || has_left(&n->report, id))
                        return false;
        return !has_withdrawn(v, id);
}

/* A node's own word ends with its daemon. */
static void update_left(const struct view *v, const struct roster *having, struct report *report) {
        for (size_t i = 0; i < json_array_size(v->members); i++) {
                const uint64_t id = cli_number(json_array_get(v->members, i), "node");
                if (report->n_left < REPORT_NODES_MAX && !has_left(report, id) &&
                    !roster_misses(v, id))
                        report->left[report->n_left++] = (uint32_t)id;
        }
        for (unsigned i = report->n_left; i-- > 0;)
                if (contains(having, report->left[i]))
                        report->left[i] = report->left[--report->n_left];
}

void roster_update(const struct view *v, struct report *report) {
        struct roster r = {0};

        add_listed(v, &r, report);
        collect(v, &r);
        memcpy(report->nodes, r.ids, sizeof(r.ids));
        report->n_nodes = r.n;
        update_left(v, &r, report);
}

bool roster_is_defined_here(const char *service) {
        g_autoptr(GPtrArray) definitions = definitions_load();

        return definitions_find(definitions, service);
}

bool roster_runs_other_definition(const struct view *v, const struct node_report *n,
                                  const struct definition *d) {
        return n->self && n->reported && !n->report.stopped &&
               definition_edit_of(n->report.definition, d, v->mountpoint) == DEFINITION_CHANGED;
}

static bool is_stopped_here(const struct cli *cli) {
        g_autofree char *path = g_build_filename(cli->run_dir, RUNNER_LOCK, NULL);
        cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

        return fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) == 0;
}

/* Only a node that has the definition can tell another where the files belong. */
static char *adoption_advice(const struct view *v) {
        FOR_NODES (n, v)
                if (n->reported && n->report.targets[0])
                        return g_strdup_printf("run `coterie service adopt %s --all` on %s",
                                               v->service, n->name);
        return g_strdup_printf(
                "copy %s.conf from another node, and restart coterie-service.service", v->service);
}

char *roster_adoption_advice(const struct view *v) {
        g_autofree char *adoption = adoption_advice(v);

        return g_strdup_printf("%s, or `coterie service leave %s` on a node that is not to run it",
                               adoption, v->service);
}

char *roster_complaint(const struct view *v, const struct node_report *n) {
        const bool unreported = !n->reported;
        g_autofree char *adoption = unreported ? roster_adoption_advice(v) : NULL;

        if (unreported &&
            (n->self ? !roster_is_defined_here(v->service) : omits(v, n->name, SERVICE_NAMES_KEY)))
                return g_strdup_printf("%s had the service %s, but lacks it now; %s", n->name,
                                       v->service, adoption);
        if (unreported && !n->self)
                return g_strdup_printf(
                        "%s had the service %s, but its runner is stopped; start coterie-service.service there, or if the machine was replaced, %s",
                        n->name, v->service, adoption);
        if (unreported && omits(v, n->name, SERVICE_NAMES_KEY))
                return g_strdup_printf("%s is defined on %s, but " RUNNER_READS_ONCE " there",
                                       v->service, n->name);
        if (unreported || n->report.stopped || (n->self && is_stopped_here(v->cli)))
                return g_strdup_printf(
                        "the runner of %s on %s is stopped; restart coterie-service.service there",
                        v->service, n->name);
        return NULL;
}

void roster_add_unreported(struct view *v) {
        struct roster listed = {0};

        collect(v, &listed);
        for (size_t i = 0; i < json_array_size(v->members); i++) {
                const json_t *member = json_array_get(v->members, i);
                const uint64_t id = cli_number(member, "node");
                if (reports(v, id))
                        continue;
                if (contains(&listed, id) ||
                    (cli_flag(member, "self") && roster_is_defined_here(v->service)))
                        view_add_unreported(v, member);
        }
}
