/* launcher.c: see profile/launcher.h. */
#include "profile/launcher.h"

#include "config/corosync_conf.h"
#include "daemon/daemon.h"
#include "profile.h"
#include "site.h"
#include "start/first_start.h"
#include "start/join_backup.h"
#include "start/local_mode.h"
#include "start/placed.h"
#include "start/runtime.h"
#include "store/whole.h"
#include "stored.h"

#include <getopt.h>
#include <glib.h>
#include <sys/auxv.h>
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

static const struct option options[] = {
        {"foreground", no_argument, NULL, 'f'}, {"debug", no_argument, NULL, 'd'},
        {"local", no_argument, NULL, 'l'},      {"help", no_argument, NULL, 'h'},
        {"version", no_argument, NULL, 'V'},    {0}};

/* A daemon that resumes after a restart has the same arguments, but never gets to parse_flags.
 * Those of a helper process are unknown here, and must stay in their order. */
static bool has_local_flag(int argc, char **argv) {
        bool found = false;

        opterr = 0;
        for (int c; (c = getopt_long(argc, argv, "+fdlh", options, NULL)) != -1;)
                found |= c == 'l';
        opterr = 1;
        optind = 0;
        return found;
}

/* Returns the exit code, or -1 to go on. */
static int parse_flags(int argc, char **argv, struct flags *flags) {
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

static bool track_local_mode(const struct store_loaded *loaded, bool member, bool local) {
        errint_t r = 0;

        if (member)
                r = local ? local_mode_enter(loaded) : local_mode_return(loaded);
        else if (!local)
                r = local_mode_forget();
        if (r == LOCAL_MODE_DAMAGED)
                SAY("cannot leave local mode: " SITE_DATABASE "-local is damaged or from a newer "
                    "version; start with -l and run coterie backup, then stop and remove config.db "
                    "to join the cluster anew\n");
        else if (r < 0)
                SAY("cannot %s local mode: %s; check the disk and " SITE_DATABASE "-local\n",
                    local ? "enter" : "leave", strerror(-r));
        return r == 0;
}

static bool host_has_peers(void) {
        cleanup_free struct conf *conf = NEW(struct conf);
        g_autofree char *text = NULL;
        char reason[256];

        return g_file_get_contents(SITE_COROSYNC, &text, NULL, NULL) &&
               conf_parse(text, strlen(text), conf, reason, sizeof(reason)) == 0 && conf->n > 1;
}

/* By the tree's corosync.conf, or for a new or restored database by the host's. False: the daemon
 * must not start. */
static bool choose_mode(bool *local) {
        struct store_config config = {
                .path = SITE_DATABASE, .read_only = true, .salvage = true, .disk = disk_system()};
        CLEANUP(state_done) struct state state;
        struct store_loaded loaded = {0};
        struct store *store = NULL;
        struct stat st = {0};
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
                SAY("database %s%s\n", loaded.reason[0] ? loaded.reason : strerror(-r),
                    !absent && st.st_size == 0 ? "; " PLACED_REMEDY : "");
                return false;
        }
        if (loaded.beyond_tail) /* without a tally, the newest copy looks like the file itself */
                SAY("keeping the changes that were logged before the crash; if you have just "
                    "restored config.db, stop pve-cluster and restore it again\n");
        if (!absent && state.pos.seq <= 1) /* as `cluster init --db` or an import leaves it */
                first_start_configure();
        struct tree_usage usage_of_tree;
        tree_usage(state.tree, &usage_of_tree);
        /* It is about to join, or `coterie cluster init --db` has prepared it to found. */
        bool is_new = cluster_id_is_none(loaded.cluster_id)
                              ? usage_of_tree.inodes == 1
                              : loaded.adopted == 0 || state.pos.seq == 0;
        bool member = (is_new && access(SITE_COROSYNC, F_OK) == 0) ||
                      stored_find(state.tree, TREE_COROSYNC, &(struct attr){0});
        /* The damage may have taken the tree's corosync.conf. */
        if (!member && loaded.reason[0])
                member = host_has_peers();
        if (!member && !*local && cluster_id_is_none(loaded.cluster_id) && first_start_is_over() &&
            host_has_peers()) {
                SAY("this config.db has no cluster, so the node takes the tree of the one "
                    "in " SITE_COROSYNC "; to run alone, remove that file and restore again\n");
                member = true;
        }
        const bool tracked = track_local_mode(&loaded, member, *local);
        *local = *local || !member;
        return tracked;
}

/* pidof goes by the end of argv[0] and, if that has a space, also by the name of the process. */
static void take_both_names(char **argv) {
        /* NOLINTNEXTLINE(performance-no-int-to-ptr): that is how getauxval returns it */
        const char *path = (const char *)getauxval(AT_EXECFN);
        g_auto(GStrv) renamed = g_strdupv(argv);

        g_free(renamed[0]);
        renamed[0] = g_strconcat(SITE_PROCESS " ", path, NULL);
        if (!strchr(argv[0], ' '))
                (void)execv(path, renamed); /* else it keeps one name */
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
        if (has_local_flag(argc, argv))
                profile_force_local();
        if (daemon_program_begin(argc, argv, &pmxcfs_profile, &status))
                return status;
        status = parse_flags(argc, argv, &flags);
        if (status >= 0)
                return status;
        if (geteuid() != 0) {
                SAY("permission denied; run as root\n");
                return 1;
        }
        take_both_names(argv);
        runtime_await_predecessor();
        (void)mkdir(SITE_STATE_DIR, 0700); /* the daemon reports it if one of them is missing */
        (void)mkdir(SITE_MOUNT, 0755);
        if (!placed_accept(flags.local) || !choose_mode(&flags.local))
                return placed_refusal_status();
        return run(&flags, argv);
}
