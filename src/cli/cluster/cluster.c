/* cluster.c: `coterie cluster`: its arguments and subcommands; init and join. */
#include "cluster_conf.h"
#include "cluster_control.h"
#include "conf_files.h"
#include "database.h"
#include "setup.h"

#include "base/nearest.h"
#include <glib.h>
#include <string.h>

enum { DB = 1, FORCE = 2, DRY_RUN = 4, ADDRESS = 8, NAME = 16, SSH = 32 };
static const char *const option_names[] = {"--db", "--force", "--dry-run", "--address", "--name", "--ssh"}; /* by bit */

static int init_offline(const struct cli *cli, const char *path) {
        bool used = false;
        uint64_t files = 0;
        g_autofree char *problem = database_inspect(path, &used, &files);

        if (used)
                return cli_fail(cli, CTL_FAILED, "%s already belongs to a cluster and needs no init; start coteried with it", path);
        if (problem || (problem = database_found(path)))
                return cli_fail(cli, CTL_FAILED, "%s", problem);
        return cli_done(cli, "%s is ready to found a cluster; start coteried with it", path);
}

static int run_init(struct cli *cli, const struct cluster_arguments *a) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};

        if (a->db)
                return a->n == 0 ? init_offline(cli, a->db) : cli_usage(cli);
        int exit = cli_ask(cli, 2 + a->n, (const char *const[]){"cluster", "init", a->words[0]}, &r);
        if (exit == 0 && conf_is_example_installed())
                (void)cli_fail(cli, 0, "warning: corosync has Debian's example configuration, so no other node can join; "
                                       "`coterie cluster create NAME` replaces it and keeps the tree");
        return exit ? exit : cli_done(cli, "this node has founded the cluster");
}

static int run_join(struct cli *cli, const struct cluster_arguments *a) {
        bool used = false;
        uint64_t files = 0;

        if (!a->db)
                return cli_missing(cli, "--db FILE");
        g_autofree char *problem = database_inspect(a->db, &used, &files);
        if (used)
                return cli_fail(cli, CTL_FAILED,
                                "%s holds a tree of its own. If it is this cluster's, just start coteried. Otherwise move %s* away: "
                                "a node that joins must be empty",
                                a->db, a->db);
        if (problem || (problem = database_create(a->db)))
                return cli_fail(cli, CTL_FAILED, "%s", problem);
        return cli_done(cli, "%s is empty and ready to receive the cluster's tree", a->db);
}

static int run_upgrade(struct cli *cli, const struct cluster_arguments *a) {
        (void)a;
        return cli_cluster_upgrade(cli);
}

static int run_force_quorum(struct cli *cli, const struct cluster_arguments *a) {
        (void)a;
        return cli_cluster_force_quorum(cli);
}

static const struct subcommand {
        const char *name, *second; /* its one or two words */
        const char *needs[2];      /* the arguments that must follow */
        size_t max;
        unsigned options;
        int (*run)(struct cli *cli, const struct cluster_arguments *a);
} subcommands[] = {
        {"create", NULL, {"the cluster's NAME"}, 1, ADDRESS | NAME | DRY_RUN, cluster_create},
        {"add", NULL, {"the HOST to add"}, 1, ADDRESS | NAME | SSH | DRY_RUN, cluster_add},
        {"enroll", NULL, {NULL}, 0, 0, cluster_enroll},
        {"init", NULL, {NULL}, 1, DB, run_init},
        {"join", NULL, {NULL}, 0, DB, run_join},
        {"leave", NULL, {NULL}, 0, FORCE, cluster_leave},
        {"remove", NULL, {"the NODE to remove"}, 1, 0, cluster_remove},
        {"rename", NULL, {"the NODE to rename", "the new NAME"}, 2, 0, cluster_rename},
        {"conf", "apply", {NULL}, 1, FORCE | DRY_RUN, cluster_conf_apply},
        {"conf", "put", {"the FILE"}, 1, 0, cluster_conf_put},
        {"conf", "install", {NULL}, 0, 0, cluster_conf_install},
        {"conf", "reload", {NULL}, 0, 0, cluster_conf_reload},
        {"upgrade", NULL, {NULL}, 0, 0, run_upgrade},
        {"force-quorum", NULL, {NULL}, 0, 0, run_force_quorum},
};

/* Returns the bit of the option at argv[*i], or 0. */
static unsigned take_option(struct cluster_arguments *a, int argc, char **argv, int *i) {
        const char *value;

        if ((value = cli_value("--db", argc, argv, i)))
                return a->db = value, DB;
        if ((value = cli_value("--name", argc, argv, i)))
                return a->name = value, NAME;
        if ((value = cli_value("--ssh", argc, argv, i)))
                return a->ssh = value, SSH;
        if (a->n_addresses < CONF_LINKS_MAX && (value = cli_value("--address", argc, argv, i)))
                return a->addresses[a->n_addresses++] = value, ADDRESS;
        if (strcmp(argv[*i], "--force") == 0)
                return a->force = true, FORCE;
        if (strcmp(argv[*i], "--dry-run") == 0)
                return a->dry_run = true, DRY_RUN;
        return 0;
}

/* first: NULL for the first word of a subcommand; else the word before this one. */
static int unknown_subcommand(const struct cli *cli, const char *first, const char *word) {
        struct nearest near;
        char quoted[96];

        nearest_begin(&near, word);
        for (const struct subcommand *s = subcommands; s < subcommands + ARRAY_LEN(subcommands); s++)
                if (!first || strcmp(first, s->name) == 0)
                        nearest_offer(&near, word, first ? s->second : s->name);
        (void)log_quote(word, strlen(word), quoted, sizeof(quoted));
        if (near.name)
                return cli_fail(cli, CTL_USAGE, "unknown subcommand %s; did you mean \"%s\"? See coterie cluster --help", quoted, near.name);
        return cli_fail(cli, CTL_USAGE, "unknown subcommand %s; coterie cluster --help shows the usage", quoted);
}

static int run(struct cli *cli, const struct subcommand *s, const struct cluster_arguments *a, unsigned given) {
        for (size_t i = 0; i < ARRAY_LEN(s->needs) && s->needs[i]; i++)
                if (i >= a->n || !a->words[0][0])
                        return cli_missing(cli, s->needs[i]);
        if (a->n > s->max)
                return cli_unexpected(cli, a->words[s->max]);
        for (size_t i = 0; i < ARRAY_LEN(option_names); i++)
                if (given & ~s->options & 1u << i)
                        return cli_fail(cli, CTL_USAGE, "%s does not take %s; coterie cluster --help shows the usage",
                                        s->second ?: s->name, option_names[i]);
        for (size_t i = 0; i < a->n_addresses; i++)
                for (size_t j = 0; j < i; j++)
                        if (strcmp(a->addresses[i], a->addresses[j]) == 0)
                                return cli_fail(cli, CTL_USAGE, "an --address is given twice; each link needs its own");
        return s->run(cli, a);
}

int cli_cluster(struct cli *cli, int argc, char **argv) {
        struct cluster_arguments a = {0};
        const char *words[5] = {NULL};
        unsigned given = 0;
        size_t n = 0;

        for (int i = 0; i < argc; i++) {
                unsigned option = take_option(&a, argc, argv, &i);
                if (!option && (argv[i][0] == '-' || n + 1 == ARRAY_LEN(words)))
                        return cli_unexpected(cli, argv[i]);
                if (!option)
                        words[n++] = argv[i];
                given |= option;
        }
        if (n == 0)
                return cli_missing(cli, "a subcommand, such as create or add,");
        bool conf = strcmp(words[0], "conf") == 0;
        if (n == 1 && conf)
                return cli_missing(cli, "apply, put, install or reload");
        for (const struct subcommand *s = subcommands; s < subcommands + ARRAY_LEN(subcommands); s++) {
                if (strcmp(words[0], s->name) != 0 || (s->second && strcmp(words[1], s->second) != 0))
                        continue;
                a.words = words + (s->second ? 2 : 1);
                a.n = n - (s->second ? 2 : 1);
                return run(cli, s, &a, given);
        }
        return unknown_subcommand(cli, conf ? words[0] : NULL, words[conf]);
}
