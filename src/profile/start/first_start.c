/* first_start.c: see first_start.h. */
#include "first_start.h"

#include "base/io.h"
#include "base/log.h"
#include "config/direct_port.h"
#include "core/limits.h"
#include "pmxcfs_rules.h"
#include "site.h"

#include <glib.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARK SITE_STATE_DIR "/.coterie-started"

struct first_start_addition {
        const char *mention; /* a regular expression for the option's name */
        const char *line, *purpose, *effect;
};

static const struct first_start_addition lazy_paths = {
        "lazy[-_]paths", "lazy_paths = " PMXCFS_LAZY_PATHS, "reduce disk writes",
        "A power cut of all nodes can lose the last minute of HA status, requests and locks."};

static char *for_the_log; /* until the daemon has one */

static errint_t append(const char *old, const struct first_start_addition *a) {
        g_autofree char *text =
                g_strconcat(old, old[0] ? "\n" : "", "# ", a->effect, "\n", a->line, "\n", NULL);
        cleanup_free char *target = realpath(SITE_CONFIG, NULL);
        struct stat st;

        (void)mkdir(SITE_CONFIG_DIR, 0755); /* it mostly exists */
        return io_replace(AT_FDCWD, target ?: SITE_CONFIG, text, strlen(text),
                          stat(SITE_CONFIG, &st) == 0 ? (struct io_options){.like = &st}
                                                      : (struct io_options){.mode = 0644});
}

/* Returns what to tell the administrator, or NULL if the file stays as it is. */
static char *add(const struct first_start_addition *a) {
        cleanup_free char *old = NULL;
        size_t len = 0;
        errint_t r = io_read_file(AT_FDCWD, SITE_CONFIG, MIB, &old, &len);

        if (r == 0 && (strlen(old) != len || g_regex_match_simple(a->mention, old, G_REGEX_RAW, 0)))
                return NULL;
        if (r == 0 || r == -ENOENT)
                r = append(old ?: "", a);
        if (r < 0)
                return g_strdup_printf("cannot update " SITE_CONFIG ": %s; to %s, add `%s`",
                                       strerror(-r), a->purpose, a->line);
        return g_strdup_printf("added `%s` to " SITE_CONFIG " to %s. %s", a->line, a->purpose,
                               a->effect);
}

static char *add_direct_port(void) {
        cleanup_free struct conf *conf = NEW(struct conf);
        g_autofree char *text = NULL;
        char reason[256];
        const bool configured = g_file_get_contents(SITE_COROSYNC, &text, NULL, NULL) &&
                                conf_parse(text, strlen(text), conf, reason, sizeof(reason)) == 0;
        const uint16_t port = direct_port_choose(configured ? conf : NULL, DIRECT_PORT_USUAL);

        if (port == 0)
                return NULL;
        g_autofree char *line = g_strdup_printf("direct_port = %u", port);
        return add(&(struct first_start_addition){
                "direct[-_]port", line, "speed up writes in a cluster",
                "A member of a cluster opens this UDP port on corosync's addresses."});
}

bool first_start_is_over(void) {
        return access(MARK, F_OK) == 0 || access(SITE_LINK, F_OK) == 0; /* 0.5.0 left only this */
}

void first_start_configure(void) {
        if (first_start_is_over())
                return;
        g_autofree char *about_paths = add(&lazy_paths);
        g_autofree char *about_port = add_direct_port();

        if (about_paths)
                SAY("%s\n", about_paths);
        /* Scripts rely on a silent start if their file has lazy_paths. */
        if (about_port && about_paths)
                SAY("%s\n", about_port);
        else if (about_port && !for_the_log)
                for_the_log = steal_pointer(&about_port);
}

void first_start_done(void) {
        g_autofree char *message = steal_pointer(&for_the_log);

        if (message)
                log_notice("%s", message);
        if (mknod(MARK, S_IFREG | 0600, 0) < 0 && errno != EEXIST)
                return; /* the next start tries again */
        /* tar would store config.db as a reference to the link, without its content. */
        if (access(SITE_DATABASE, F_OK) == 0)
                (void)unlink(SITE_LINK); /* if there is one */
}
