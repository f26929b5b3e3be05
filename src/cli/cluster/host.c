/* host.c: see host.h. */
#include "host.h"

#include "base/io.h"
#include "base/program.h"
#include "common/profile_host.h"
#include "config/conf_needs.h"
#include "config/conf_rollout.h"
#include "config/corosync_check.h"
#include "config/direct_port.h"
#include "ring_users.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

char *host_systemctl(const char *const *argv) {
        g_autofree char *output = program_run(argv, NULL);

        if (!output)
                return NULL;
        g_autofree char *command = g_strjoinv(" ", (char **)(uintptr_t)argv);
        return g_strdup_printf("`%s` failed: %s", command, program_one_line(output));
}

/* On a host of the profile, coterie.service is not meant to run. */
static char *unit_problem(const struct cli *cli, const char *problem) {
        if (profile_host_is_addressed(cli))
                return g_strdup(
                        "this host runs coterie-pmxcfs.service; manage its cluster with pvecm");
        return g_strdup(problem);
}

static char *check_programs(const struct cli *cli) {
        g_autofree char *corosync = program_find("corosync");

        if (geteuid() != 0)
                return g_strdup("permission denied; run this as root");
        if (!corosync)
                return g_strdup("corosync is not installed; run `apt install corosync`");
        g_autofree char *manager = SYSTEMCTL("show", "--property=Version");
        if (manager)
                return g_strdup(
                        "systemd is not running; see \"Without systemd\" in guide/cluster.md");
        g_autofree char *unit = SYSTEMCTL("cat", "coterie.service");
        if (!unit)
                return NULL;
        return unit_problem(cli, "coterie.service is missing; install the package coteried");
}

static char *read_corosync_conf(struct host *h) {
        char reason[RESOLVE_WHY];

        if (access(COROSYNC_CONF, F_OK) < 0)
                return NULL;
        h->corosync = conf_installed_read(reason);
        if (!h->corosync)
                return g_strdup_printf("%s may belong to a cluster, and cannot be read (%s); move "
                                       "it away if it is not in use",
                                       COROSYNC_CONF, reason);
        if (conf_is_debian_example(&h->corosync->conf))
                conf_file_free(steal_pointer(&h->corosync));
        return NULL;
}

json_t *host_status(const struct host *h) {
        struct cli service = *h->cli;

        service.run_dir = h->options.run_dir.text;
        return cli_ask_quietly(&service, service.timeout_ms, 1, (const char *const[]){"status"});
}

void host_warn_of_port(const struct cli *cli, const json_t *status, const char *node) {
        cleanup_free char *problem =
                cli_shown(cli_text(json_object_get(status, "cluster"), "direct_problem"));

        if (problem[0])
                (void)cli_fail(cli, 0, "warning: direct_port is refused on %s: %s", node, problem);
}

uint16_t host_choose_port(const char *corosync_conf, uint16_t first) {
        cleanup_free struct conf *conf = NEW(struct conf);
        char reason[256];

        if (conf_parse(corosync_conf, strlen(corosync_conf), conf, reason, sizeof(reason)) < 0)
                return 0;
        return direct_port_choose(conf, first);
}

static char *inspect_daemon(struct host *h) {
        h->status = host_status(h);
        if (!h->status)
                return NULL;
        g_autofree char *inactive = SYSTEMCTL("is-active", "coterie.service");
        /* The daemon also answers while its unit is activating or deactivating. */
        if (inactive && !g_str_has_suffix(inactive, "activating"))
                return unit_problem(h->cli, "a coteried is running outside coterie.service; "
                                            "stop it with `coterie stop`");
        if (strcmp(cli_text(h->status, "database"), h->options.db.text) != 0)
                return g_strdup_printf("the running coteried uses another database than %s names; "
                                       "run `systemctl restart %s` first",
                                       config_installed(), remedies_for(h->cli->run_dir)->unit);
        return NULL;
}

static char *inspect_tree(struct host *h) {
        if (!h->status)
                return database_inspect(h->options.db.text, &h->tree);
        const json_t *cluster = json_object_get(h->status, "cluster");
        h->tree.used = !cluster || cli_flag(cluster, "member");
        h->tree.files = MAX_OF(cli_number(json_object_get(h->status, "usage"), "inodes"), 1) - 1;
        if (h->tree.files == 0)
                return NULL;
        g_autofree char *path =
                g_build_filename(cli_text(h->status, "mountpoint"), "corosync.conf", NULL);
        char reason[RESOLVE_WHY];
        const char *doubt = NULL;
        CLEANUP(conf_file_freep) struct conf_file *copy = conf_shared_read(path, &doubt, reason);
        h->tree.conf_version = copy ? copy->conf.version : 0;
        return NULL;
}

char *host_inspect_services(const struct cli *cli, struct host *ret) {
        char reason[OPTIONS_REASON];

        *ret = (struct host){.cli = cli};
        options_init(&ret->options);
        char *problem = check_programs(cli);
        if (problem)
                return problem;
        if (config_read(&ret->options, config_installed(), reason) < 0)
                return g_strdup(reason);
        if (ret->options.db.text[0] != '/' || ret->options.mount_at.text[0] != '/')
                return g_strdup_printf("%s needs absolute paths for db and mountpoint",
                                       config_installed());
        problem = read_corosync_conf(ret);
        return problem ? problem : inspect_daemon(ret);
}

char *host_inspect(const struct cli *cli, struct host *ret) {
        char *problem = host_inspect_services(cli, ret) ?: inspect_tree(ret);

        /* A user may have planted the file, and must not use up the versions. */
        if (ret->tree.conf_version > UINT32_MAX)
                ret->tree.conf_version = UINT32_MAX;
        return problem;
}

void host_done(struct host *h) {
        options_done(&h->options);
        conf_file_free(h->corosync);
        json_decref(h->status);
}

char *host_node_name(void) {
        const char *name = g_get_host_name();

        return g_strndup(name, strcspn(name, "."));
}

char *host_key_path(const struct conf *c) {
        return (c ? conf_key_path(c) : NULL) ?: g_strdup(CONF_DEFAULT_KEY);
}

char *host_key_digest(const struct conf *c) {
        g_autofree char *path = host_key_path(c);
        g_autofree char *key = NULL;
        size_t len = 0;

        if (!g_file_get_contents(path, &key, &len, NULL))
                return NULL;
        return g_compute_checksum_for_data(G_CHECKSUM_SHA256, (const uint8_t *)key, len);
}

char *host_check(const struct host *h, const struct host_plan *plan) {
        if (plan->keeps_corosync)
                return NULL;
        g_autofree char *users = h->corosync ? ring_users(h->status, h->options.group.text) : NULL;
        if (users)
                return g_strdup_printf(
                        "corosync would restart, and other programs use it (process groups: %s); %s",
                        users,
                        plan->role == HOST_FOUNDS ? "give --existing-ring"
                                                  : "bring it into the ring, or stop it");
        cleanup_fd int key = memfd_create("authkey", MFD_CLOEXEC);
        errint_t error = key < 0 ? -errno
                                 : io_write_all(key, g_bytes_get_data(plan->key, NULL),
                                                g_bytes_get_size(plan->key));

        if (error < 0)
                return g_strdup_printf("cannot hold the key in memory: %s", strerror(-error));
        g_autofree char *path = g_strdup_printf("/proc/%d/fd/%d", (int)getpid(), key);
        g_autofree char *complaint = corosync_check(plan->corosync_conf, path, false);
        return complaint ? g_strconcat("`corosync -t` refuses the configuration: ", complaint, NULL)
                         : NULL;
}

static char *make_directories(const struct options *o) {
        g_autofree char *of_database = g_path_get_dirname(o->db.text);
        g_autofree char *of_corosync = g_path_get_dirname(COROSYNC_CONF);
        const char *const paths[] = {of_database, of_corosync, o->mount_at.text};

        for (size_t i = 0; i < ARRAY_LEN(paths); i++)
                if (access(paths[i], F_OK) < 0 && errno == ENOENT &&
                    g_mkdir_with_parents(paths[i], i == 0 ? 0700 : 0755) < 0)
                        return g_strdup_printf("cannot create %s: %s", paths[i], strerror(errno));
        return NULL;
}

static char *prepare_database(const struct host *h, const struct host_plan *plan) {
        if (plan->role == HOST_FOUNDS && h->tree.used &&
            (h->options.standalone.number || !h->corosync))
                return database_vouch(h->options.db.text);
        if (plan->role == HOST_FOUNDS)
                return h->tree.used ? NULL : database_found(h->options.db.text);
        if (plan->role == HOST_JOINS && h->tree.used)
                return database_set_aside(h->options.db.text, "before-join", NULL);
        return NULL;
}

static char *install_key(const struct host_plan *plan) {
        g_autofree struct conf *conf = NEW(struct conf);
        char reason[160];

        if (conf_parse(plan->corosync_conf, strlen(plan->corosync_conf), conf, reason,
                       sizeof(reason)) < 0)
                return g_strdup_printf("the cluster's corosync.conf cannot be used: %s", reason);
        g_autofree char *path = host_key_path(conf);
        g_autofree char *directory = g_path_get_dirname(path);
        if (g_mkdir_with_parents(directory, 0755) < 0)
                return g_strdup_printf("cannot create %s: %s", directory, strerror(errno));
        return replace_keeping_old(path, g_bytes_get_data(plan->key, NULL),
                                   g_bytes_get_size(plan->key), 0400);
}

/* corosync.conf comes last: whoever finds it knows that the database is this cluster's.
 * `systemctl enable` also reloads the units, so coterie-generator sees a new direct_port. */
char *host_carry_out(const struct host *h, const struct host_plan *plan) {
        char *problem = SYSTEMCTL("stop", "coterie.service");

        problem = problem ?: make_directories(&h->options);
        problem = problem ?: prepare_database(h, plan);
        problem = problem ?: host_options_write(&plan->settings);
        if (!problem && plan->keeps_corosync && plan->foreign_ring &&
            (g_mkdir_with_parents("/etc/coterie", 0755) < 0 ||
             !g_file_set_contents(RING_IS_FOREIGN, "", 0, NULL)))
                return g_strdup("cannot create " RING_IS_FOREIGN);
        if (!problem && !plan->keeps_corosync)
                (void)unlink(RING_IS_FOREIGN); /* an earlier cluster may have left it */
        if (plan->keeps_corosync) {
                free(SYSTEMCTL("reset-failed", "coterie.service"));
                problem = problem ?: SYSTEMCTL("enable", "coterie.service");
                return problem ?: SYSTEMCTL("start", "coterie.service");
        }
        problem = problem ?: install_key(plan);
        problem = problem
                          ?: replace_keeping_old(COROSYNC_CONF, plan->corosync_conf,
                                                 strlen(plan->corosync_conf), 0644);
        if (!problem) /* the limit on starts must not refuse a second try */
                free(SYSTEMCTL("reset-failed", "corosync.service", "coterie.service"));
        problem = problem ?: SYSTEMCTL("enable", "corosync.service", "coterie.service");
        problem = problem ?: SYSTEMCTL("restart", "corosync.service");
        return problem ?: SYSTEMCTL("start", "coterie.service");
}
