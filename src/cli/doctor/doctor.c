/* doctor.c: `coterie doctor`: what is wrong or about to be, and what to do about it. With a daemon or without: what only it could tell is
 * then said not to be seen. */
#include "doctor.h"
#include "progress.h"

#include "base/keyfile.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define CONFIG_DEFAULT   "/etc/coterie/coterie.conf"
#define COROSYNC_DEFAULT "/etc/corosync/corosync.conf"

static const char *const level_texts[] = {"ok", "advice", "fault", "unseen"};

void found(struct doctor *d, enum level level, const char *check, const char *remedy, const char *fmt, ...) {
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
        table_row(d->table, (const char *const[]){level_texts[level], check, what, remedy[0] ? remedy : "-"});
        free(what);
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

/* What is wrong with the file is `coteried --check-config`'s to say. */
static void read_config(struct doctor *d) {
        FILE *f = fopen(d->config, "re");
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
        char reason[160];
        size_t len = 0;
        errint_t e = 0;
        char *text = cli_read_all(d->corosync, CONF_TEXT_MAX, &len, &e);

        d->keys = json_object();
        if (!text && e == -ENOENT)
                return;
        if (text)
                e = conf_parse(text, len, &d->conf, reason, sizeof(reason));
        if (e < 0) {
                found(d, LEVEL_FAULT, "corosync", "corosync -t checks it", "%s cannot be used: %s", d->corosync,
                      text ? reason : strerror(-e));
                free(text);
                return;
        }
        d->text = text;
        conf_each(&d->conf, keep_key, d->keys);
}

static void learn(struct doctor *d) {
        read_config(d);
        if (d->status) {
                take(d->db, cli_text(d->status, "database"));
                take(d->mountpoint, cli_text(d->status, "mountpoint"));
                d->standalone = strcmp(cli_text(d->status, "mode"), "standalone") == 0;
        }
        read_corosync(d);
}

static bool parse(struct doctor *d, int argc, char **argv) {
        d->config = CONFIG_DEFAULT;
        d->corosync = COROSYNC_DEFAULT;
        for (int i = 0; i < argc; i++) {
                const char *value;
                if ((value = cli_value("--config", argc, argv, &i)))
                        d->config = value;
                else if ((value = cli_value("--corosync-conf", argc, argv, &i)))
                        d->corosync = value;
                else
                        return false;
        }
        return true;
}

int cli_doctor(struct cli *cli, int argc, char **argv) {
        static void (*const checks[])(struct doctor * d) = {
                check_daemon, check_crash,    check_version,   check_writable, check_mount, check_corosync,   check_ring,
                check_quorum, check_timeouts, check_network,   check_members,  check_space, check_filesystem, check_files,
                check_usage,  check_level,    check_conflicts, check_clock,    check_kernel};
        struct doctor d = {.cli = cli, .findings = json_array(), .table = table_new(4)};

        if (!parse(&d, argc, argv)) {
                table_free(d.table);
                json_decref(d.findings);
                return cli_usage(cli);
        }
        progress_step(cli, "waiting for the daemon", 0, PROGRESS_SHARE);
        json_t *status = cli_ask_quietly(cli, cli->timeout_ms, 1, (const char *const[]){"status"}); /* if not, check_daemon says why */
        d.status = status;
        table_row(d.table, (const char *const[]){"LEVEL", "CHECK", "FINDING", "REMEDY"});
        learn(&d);
        progress_step(cli, "looking", ARRAY_LEN(checks), PROGRESS_SHARE);
        for (size_t i = 0; i < ARRAY_LEN(checks); i++) {
                progress_done(i);
                checks[i](&d);
        }
        progress_end();
        if (cli->json)
                cli_print_json(d.findings);
        else
                table_print(d.table, stdout);
        table_free(d.table);
        json_decref(d.findings);
        json_decref(d.keys);
        json_decref(status);
        free(d.text);
        return d.faults > 0 ? CTL_FAILED : 0;
}
