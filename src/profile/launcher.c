/* launcher.c: see profile/launcher.h. */
#include "profile/launcher.h"

#include "daemon/daemon.h"
#include "profile.h"
#include "site.h"
#include "store/files.h"
#include "stored.h"

#include <getopt.h>
#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROGRAM     "coteried-pmxcfs"
#define CONFIG_FILE "/etc/coterie/pmxcfs.conf"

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
        "Further options of coteried(8) are read from " CONFIG_FILE ".\n";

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

/* To join a cluster, Proxmox VE removes config.db. The files that went with it would keep a new
 * database from being created. */
static errint_t retire_companions(void) {
        g_autofree char *to =
                g_strdup_printf(SITE_BACKUP_DIR "/config-%lld.db", (long long)time(NULL));
        errint_t r = store_files_move(SITE_DATABASE, to);

        if (r != -ENOENT) /* the directory is made only if there is something to keep */
                return r;
        return mkdir(SITE_BACKUP_DIR, 0700) < 0 ? -errno : store_files_move(SITE_DATABASE, to);
}

/* As pmxcfs decides: by the tree's corosync.conf, or for a new database by the host's. Returns the
 * exit code, or -1 to go on. */
static int choose_mode(bool *local) {
        struct store_config config = {
                .path = SITE_DATABASE, .read_only = true, .disk = disk_system()};
        CLEANUP(state_done) struct state state;
        struct store_loaded loaded = {0};
        struct store *store = NULL;
        struct stat st;
        struct attr a;
        bool absent = stat(SITE_DATABASE, &st) < 0 && errno == ENOENT;

        state_init(&state);
        errint_t r =
                absent ? retire_companions() : store_open_sqlite(&config, &state, &loaded, &store);
        if (store)
                store->ops->close(store);
        free(loaded.damaged);
        if (r < 0) {
                (void)fprintf(stderr, PROGRAM ": database %s%s\n",
                              loaded.reason[0] ? loaded.reason : strerror(-r),
                              r == -EBADMSG
                                      ? "; if it is pmxcfs's, convert it with coterie import pmxcfs"
                                      : "");
                return 1;
        }
        struct tree_usage usage_of_tree;
        tree_usage(state.tree, &usage_of_tree);
        bool joins = cluster_id_is_none(loaded.cluster_id) && usage_of_tree.inodes == 1 &&
                     access(SITE_COROSYNC, F_OK) == 0;
        *local = *local || !(joins || stored_find(state.tree, TREE_COROSYNC, &a));
        return -1;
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
        if (access(CONFIG_FILE, F_OK) == 0)
                g_strv_builder_add(words, "--config=" CONFIG_FILE);
        g_auto(GStrv) argv = g_strv_builder_end(words);
        return daemon_program_run((int)g_strv_length(argv), argv, shown, &pmxcfs_profile);
}

int launcher_main(int argc, char **argv) {
        struct flags flags = {0};
        int status = 0;

        if (daemon_program_begin(argc, argv, &pmxcfs_profile, &status))
                return status;
        status = parse_flags(argc, argv, &flags);
        if (status >= 0)
                return status;
        if (geteuid() != 0) {
                (void)fputs(PROGRAM ": permission denied; run as root\n", stderr);
                return 1;
        }
        (void)mkdir(SITE_STATE_DIR, 0700); /* the daemon reports it if one of them is missing */
        (void)mkdir(SITE_MOUNT, 0755);
        status = choose_mode(&flags.local);
        return status >= 0 ? status : run(&flags, argv);
}
