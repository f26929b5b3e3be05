/* launcher.c: see profile/launcher.h. */
#include "profile/launcher.h"

#include "daemon/daemon.h"
#include "first_start.h"
#include "join_backup.h"
#include "local_mode.h"
#include "placed.h"
#include "profile.h"
#include "runtime.h"
#include "site.h"
#include "store/whole.h"
#include "stored.h"

#include <getopt.h>
#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROGRAM "coteried-pmxcfs"

static const char usage[] =
        "usage: " PROGRAM " [-f] [-d] [-l]\n"
        "Mounts " SITE_MOUNT " and serves the clients of Proxmox VE in place of pmxcfs.\n"
        "\n"
        "  -f, --foreground  do not fork into the background\n"
        "  -d, --debug       log debug messages\n"
        "  -l, --local       run without corosync, always quorate\n"
        "  -h, --help        show this text\n"
        "      --version     show the version\n"
        "\n"
        "Further options of coteried(8) are read from " SITE_CONFIG ".\n";

struct flags {
        bool foreground, debug, local;
};

/* Returns the exit code, or -1 to go on. */
static int parse_flags(int argc, char **argv, struct flags *flags) {
        static const struct option options[] = {
                {"foreground", no_argument, NULL, 'f'}, {"debug", no_argument, NULL, 'd'},
                {"local", no_argument, NULL, 'l'},      {"help", no_argument, NULL, 'h'},
                {"version", no_argument, NULL, 'V'},    {0}};
        int c;

        while ((c = getopt_long(argc, argv, "fdlh", options, NULL)) != -1 && c != '?') {
                if (c == 'h' || c == 'V') {
                        (void)fputs(c == 'h' ? usage : PROGRAM " " COTERIE_VERSION "\n", stdout);
                        return 0;
                }
                flags->foreground |= c == 'f';
                flags->debug |= c == 'd';
                flags->local |= c == 'l';
        }
        if (c != '?' && optind == argc)
                return -1;
        (void)fputs(usage, stderr);
        return 2;
}

/* Returns the exit code, or -1 to go on. */
static int track_local_mode(const struct store_loaded *loaded, bool member, bool local) {
        errint_t r = 0;

        if (member)
                r = local ? local_mode_enter(loaded) : local_mode_return(loaded);
        else if (!local)
                r = local_mode_forget();
        if (r == 0)
                return -1;
        if (r == LOCAL_MODE_DAMAGED) {
                (void)fputs(PROGRAM
                            ": cannot leave local mode: " SITE_DATABASE "-local is damaged "
                            "or from a newer version; start with -l and run coterie backup, "
                            "then stop and remove config.db to join the cluster anew\n",
                            stderr);
                return 1;
        }
        (void)fprintf(stderr,
                      PROGRAM ": cannot %s local mode: %s; check the disk and " SITE_DATABASE
                              "-local\n",
                      local ? "enter" : "leave", strerror(-r));
        return 1;
}

/* As pmxcfs decides: by the tree's corosync.conf, or for a new database by the host's. Returns the
 * exit code, or -1 to go on. */
static int choose_mode(bool *local) {
        struct store_config config = {
                .path = SITE_DATABASE, .read_only = true, .salvage = true, .disk = disk_system()};
        CLEANUP(state_done) struct state state;
        struct store_loaded loaded = {0};
        struct store *store = NULL;
        struct stat st;
        struct attr a;
        bool absent = stat(SITE_DATABASE, &st) < 0 && errno == ENOENT;

        state_init(&state);
        if (absent)
                first_start_configure();
        errint_t r = absent ? join_backup_collect()
                            : store_open_sqlite(&config, &state, &loaded, &store);
        if (store)
                store->ops->close(store);
        free(loaded.damaged);
        if (r < 0) {
                (void)fprintf(stderr, PROGRAM ": database %s\n",
                              loaded.reason[0] ? loaded.reason : strerror(-r));
                return 1;
        }
        if (!absent && state.pos.seq == 1) /* as an import leaves it */
                first_start_configure();
        struct tree_usage usage_of_tree;
        tree_usage(state.tree, &usage_of_tree);
        /* It is about to join, or `coterie cluster init --db` has prepared it to found. */
        bool is_new = cluster_id_is_none(loaded.cluster_id)
                              ? usage_of_tree.inodes == 1
                              : loaded.adopted == 0 || state.pos.seq == 0;
        bool member = (is_new && access(SITE_COROSYNC, F_OK) == 0) ||
                      stored_find(state.tree, TREE_COROSYNC, &a);
        int status = track_local_mode(&loaded, member, *local);
        *local = *local || !member;
        return status;
}

static int run(const struct flags *flags, char **shown) {
        g_autoptr(GStrvBuilder) words = g_strv_builder_new();

        g_strv_builder_add_many(words, PROGRAM, "--db=" SITE_DATABASE, "--posix-locks=local",
                                flags->local ? "--standalone=yes" : "--standalone=no", SITE_MOUNT,
                                NULL);
        if (flags->foreground)
                g_strv_builder_add(words, "--foreground");
        if (flags->debug)
                g_strv_builder_add(words, "--log-level=debug");
        if (access(SITE_CONFIG, F_OK) == 0)
                g_strv_builder_add(words, "--config=" SITE_CONFIG);
        g_auto(GStrv) argv = g_strv_builder_end(words);
        return daemon_program_run((int)g_strv_length(argv), argv, shown, &pmxcfs_profile);
}

int launcher_main(int argc, char **argv) {
        struct flags flags = {0};
        int status = 0;

        disk_admit_readers();
        if (daemon_program_begin(argc, argv, &pmxcfs_profile, &status))
                return status;
        status = parse_flags(argc, argv, &flags);
        if (status >= 0)
                return status;
        if (geteuid() != 0) {
                (void)fputs(PROGRAM ": permission denied; run as root\n", stderr);
                return 1;
        }
        runtime_await_predecessor();
        (void)mkdir(SITE_STATE_DIR, 0700); /* the daemon reports it if one of them is missing */
        (void)mkdir(SITE_MOUNT, 0755);
        status = placed_accept(flags.local) ? choose_mode(&flags.local) : 1;
        return status >= 0 ? status : run(&flags, argv);
}
