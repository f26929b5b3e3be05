/* first_start.c: see first_start.h. */
#include "first_start.h"

#include "base/io.h"
#include "core/limits.h"
#include "pmxcfs_rules.h"
#include "site.h"

#include <glib.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARK    SITE_STATE_DIR "/.coterie-started"
#define SETTING "lazy_paths = " PMXCFS_LAZY_PATHS
#define EFFECT  "A power cut of all nodes can lose the last minute of HA status, requests and locks."

static errint_t append_setting(const char *old) {
        g_autofree char *text =
                g_strconcat(old, old[0] ? "\n" : "", "# " EFFECT "\n" SETTING "\n", NULL);
        cleanup_free char *target = realpath(SITE_CONFIG, NULL);
        struct stat st;

        (void)mkdir(SITE_CONFIG_DIR, 0755); /* it mostly exists */
        return io_replace(AT_FDCWD, target ?: SITE_CONFIG, text, strlen(text),
                          stat(SITE_CONFIG, &st) == 0 ? (struct io_options){.like = &st}
                                                      : (struct io_options){.mode = 0644});
}

bool first_start_is_over(void) {
        return access(MARK, F_OK) == 0 || access(SITE_LINK, F_OK) == 0; /* 0.5.0 left only this */
}

void first_start_configure(void) {
        cleanup_free char *old = NULL;
        size_t len = 0;

        if (first_start_is_over())
                return;
        errint_t r = io_read_file(AT_FDCWD, SITE_CONFIG, MIB, &old, &len);
        if (r == 0 &&
            (strlen(old) != len || g_regex_match_simple("lazy[-_]paths", old, G_REGEX_RAW, 0)))
                return;
        if (r == 0 || r == -ENOENT)
                r = append_setting(old ?: "");
        if (r < 0)
                SAY("cannot update %s: %s; to reduce disk writes, add `" SETTING "`\n", SITE_CONFIG,
                    strerror(-r));
        else
                SAY("added `" SETTING "` to " SITE_CONFIG " to reduce disk writes. " EFFECT "\n");
}

void first_start_done(void) {
        if (mknod(MARK, S_IFREG | 0600, 0) < 0 && errno != EEXIST)
                return; /* the next start tries again */
        /* tar would store config.db as a reference to the link, without its content. */
        if (access(SITE_DATABASE, F_OK) == 0)
                (void)unlink(SITE_LINK); /* if there is one */
}
