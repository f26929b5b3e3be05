/* doctor.c: `coterie doctor`: what is wrong or about to be, and what to do about it. With a daemon or without: what only it could tell is
 * then said not to be seen. */
#include "commands.h"
#include "doctor.h"
#include "common/progress.h"

#include "base/keyfile.h"
#include "base/resolve.h"
#include "common/command_line.h"
#include "common/profile_host.h"
#include "config/corosync_check.h"
#include "config/options.h"
#include <glib.h>
#include <string.h>
#include <unistd.h>

static const char *const level_texts[] = {"ok", "advice", "fault", "unseen"};
static const enum color level_colors[] = {COLOR_GREEN, COLOR_YELLOW, COLOR_RED, COLOR_CYAN};

void found(struct doctor *d, enum level level, const char *check, const char *advice, const char *fmt, ...) {
        g_autofree char *marked = cli_complete_commands(d->cli, advice);
        /* A remedy that is one command has its backticks only on a terminal, where they keep it on one line. */
        const bool is_command = marked[0] == '`' && g_str_has_suffix(marked + 1, "`");
        g_autofree char *remedy = is_command ? g_strndup(marked + 1, strlen(marked) - 2) : g_strdup(marked);
        char *what = NULL; /* whole: a text that is cut within a character is none for JSON */
        va_list ap;

        va_start(ap, fmt);
        int len = vasprintf(&what, fmt, ap);
        va_end(ap);
        POST(len >= 0); /* memory is all that can lack */
        d->faults += level == LEVEL_FAULT;
        json_t *finding = json_pack("{s:s, s:s, s:s, s:s}", "level", level_texts[level], "check", check, "finding", what, "remedy", remedy);
        if (finding)
                (void)json_array_append_new(d->findings, finding); /* a new array and a new object */
        table_row(d->table, (const char *const[]){level == LEVEL_UNSEEN ? "unknown" : level_texts[level], check, what, remedy[0] ? remedy : "-"});
        table_color(d->table, 0, level_colors[level]);
        if (remedy[0] && cli_terminal_width() > 0) { /* the table has no column for it there */
                g_autofree char *line = g_strconcat("remedy: ", marked, NULL);
                table_row(d->table, (const char *const[]){"", "", line, ""});
        }
        free(what);
}

enum level level_of_error(int error) {
        return error == EACCES && geteuid() != 0 ? LEVEL_UNSEEN : LEVEL_FAULT;
}

/* --- what is known */

static void take(char to[PATH_MAX], const char *value) {
        (void)snprintf(to, PATH_MAX, "%s", value);
}

static void take_option(struct doctor *d, const char *name, const char *value) {
        if (strcmp(name, "db") == 0)
                take(d->db, value);
        else if (strcmp(name, "mountpoint") == 0)
                take(d->mountpoint, value);
        else if (strcmp(name, "standalone") == 0 && keyfile_bool(value, &d->standalone) < 0)
                d->standalone = false;
}

static void check_config(struct doctor *d) {
        CLEANUP(options_done) struct options o;
        char reason[OPTIONS_REASON];

        options_init(&o);
        errint_t error = config_read(&o, d->config, reason);
        if (error == -EACCES)
                found(d, LEVEL_UNSEEN, "configuration", "", "%s", reason);
        else if (error == 0)
                found(d, LEVEL_OK, "configuration", "", "%s is valid", d->config);
        else if (error != -ENOENT || cli_text(d->status, "config_file")[0])
                found(d, LEVEL_FAULT, "configuration", "correct the file; coteried cannot start with it", "%s", reason);
}

/* Takes what it can also from a faulty file. */
static void read_config(struct doctor *d) {
        FILE *f = resolve_refuses(d->config, (char[RESOLVE_WHY]){0}) ? NULL : fopen(d->config, "re");
        char reason[KEYFILE_REASON];
        const char *name = "", *value;
        struct keyfile k;

        if (!f)
                return;
        keyfile_begin(&k, f);
        while (name)
                if (keyfile_next(&k, &name, &value, reason) == 0 && name)
                        take_option(d, name, value);
        (void)fclose(f); /* was read only */
}

static void keep_key(void *ctx, const char *section, const char *key, const char *value) {
        char name[512];

        if (strcmp(section, "nodelist.node") == 0)
                return; /* many of the same name; doctor_cluster.c looks for this node's */
        (void)snprintf(name, sizeof(name), "%s.%s", section, key);
        (void)json_object_set_new(ctx, name, json_string(value)); /* no UTF-8: left out */
}

static void read_corosync(struct doctor *d) {
        char reason[RESOLVE_WHY], *text = NULL;
        size_t len = 0;
        errint_t e = resolve_read(d->corosync, CONF_TEXT_MAX, &text, &len, reason);

        d->keys = json_object();
        if (!text && e == -ENOENT)
                return;
        if (text)
                e = conf_parse(text, len, &d->conf, reason, sizeof(reason));
        d->corosync_is_faulty = e < 0;
        if (e < 0) {
                const enum level level = level_of_error(-e);
                found(d, level, "corosync", level == LEVEL_UNSEEN ? AS_ROOT : "correct it; `corosync -t` checks it", "%s cannot be used: %s", d->corosync, reason);
                free(text);
                return;
        }
        d->text = text;
        conf_each(&d->conf, keep_key, d->keys);
        if (d->standalone)
                return;
        /* corosync also looks for this machine in the file, and reads the key. */
        bool installed = strcmp(d->corosync, COROSYNC_CONF) == 0 && geteuid() == 0;
        cleanup_free char *complaint = corosync_check(text, NULL, !installed);
        if (complaint)
                found(d, LEVEL_FAULT, "corosync", "correct it before corosync restarts; `corosync -t` checks it",
                      "corosync cannot start with %s: %s", d->corosync, complaint);
}

static void learn(struct doctor *d) {
        if (!d->config && !cli_text(d->status, "config_file")[0] && profile_host_is_addressed(d->cli)) {
                d->config = PROFILE_CONFIG;
                take(d->db, PROFILE_DATABASE);
                take(d->mountpoint, PROFILE_MOUNT);
                d->standalone = access(d->corosync, F_OK) < 0;
        }
        if (!d->config)
                d->config = cli_text(d->status, "config_file")[0] ? cli_text(d->status, "config_file") : config_installed();
        check_config(d);
        read_config(d);
        if (d->status) {
                take(d->db, cli_text(d->status, "database"));
                take(d->mountpoint, cli_text(d->status, "mountpoint"));
                d->standalone = strcmp(cli_text(d->status, "mode"), "standalone") == 0;
        }
        read_corosync(d);
}

static int cli_doctor(struct cli *cli) {
        static void (*const checks[])(struct doctor * d) = {
                check_daemon, check_crash,    check_version, check_writable,  check_mount, check_corosync, check_ring,
                check_quorum, check_timeouts, check_network, check_members,   check_peers, check_space,    check_filesystem,
                check_files,  check_scrub,    check_usage,    check_level,   check_conflicts, check_clock, check_kernel,
                check_slow,   check_memory,   check_fencing, check_services_state, check_backup, check_owners, check_hidden,
                check_etckeeper, check_restored_services, check_all_nodes,
                check_exclusions, check_hand_overs, check_wear, check_proxmox};
        struct doctor d = {.cli = cli, .findings = json_array(), .table = table_new(cli_terminal_width() > 0 ? 3 : 4)};

        d.config = arg_text(&cli->args, "--config");
        d.corosync = arg_text(&cli->args, "--corosync-conf");
        progress_step(cli, "waiting for the daemon", 0, PROGRESS_SHARE);
        json_auto_t *status = cli_ask_quietly(cli, cli->timeout_ms, 1, (const char *const[]){"status"}); /* if not, check_daemon says why */
        d.status = status;
        table_row(d.table, (const char *const[]){"LEVEL", "CHECK", "FINDING", "REMEDY"});
        learn(&d);
        progress_step(cli, "checking", ARRAY_LEN(checks), PROGRESS_SHARE);
        for (size_t i = 0; i < ARRAY_LEN(checks); i++) {
                progress_done(i);
                checks[i](&d);
        }
        progress_end();
        if (cli->json)
                cli_print_json(d.findings);
        else
                table_print_wrapped(d.table);
        table_free(d.table);
        json_decref(d.findings);
        json_decref(d.keys);
        free(d.text);
        return d.faults > 0 || d.is_refused ? CTL_FAILED : 0;
}

const struct cli_command command_doctor = COMMAND(
        "doctor", NULL, cli_doctor, "diagnose problems and suggest remedies",
        .help = "Checks the daemon, its mount, the database and its disk, crash reports, corosync's quorum settings, timeouts, MTU, "
                "ring and links, the members, the owners of files, the last backup, the clocks and the kernel. Without a daemon it checks what it can and lists what it "
                "skipped. The exit status is 1 if there is a fault, or you may not ask the daemon; advice does not count.",
        .examples = "coterie doctor\n"
                    "coterie doctor --all-nodes\n"
                    "coterie doctor --json | jq -r '.[].finding'",
        .options = OPTIONS(OPTION("--config FILE", "coteried's configuration, used if no daemon is running (/etc/coterie/coterie.conf)"),
                           OPTION("--corosync-conf FILE", "corosync's configuration", .fallback = COROSYNC_CONF),
                           OPTION("--all-nodes", "a node that is offline or not synced is a fault"),
                           OPTION("--backup-age DURATION", "it is a fault unless the repository has a good backup of at most this age",
                                  DURATION(1000, UINT64_C(3650) * 86400000, "1s to 3650d")),
                           OPTION("--repository DIR", "where the backups are; by default that of coterie-backup.service, or /var/backups/coterie"),
                           OPTION_JSON));
