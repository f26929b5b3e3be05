/* secret.c: see secret.h. It is read for each use, because `cluster conf apply` can replace it. */
#include "secret.h"

#include "base/env.h"
#include "base/io.h"
#include "base/seal.h"
#include "config/conf_needs.h"
#include "config/options.h"

#include <glib.h>

#define PURPOSE    "coterie: private parts of a runner's report"
#define LOCAL_NAME "service.key"
#define LOCAL_SIZE 32U
#define SECRET_MIN 16U
#define SECRET_MAX 65536U

static char *corosync_key_path(void) {
        cleanup_free struct conf *conf = NEW(struct conf);
        cleanup_free char *text = NULL;
        char reason[256];
        size_t n = 0;

        if (io_read_file(AT_FDCWD, COROSYNC_CONF, CONF_TEXT_MAX, &text, &n) < 0 ||
            conf_parse(text, n, conf, reason, sizeof(reason)) < 0)
                return NULL;
        return conf_key_path(conf);
}

/* What other users can read is no secret. */
static char *use(const char *path, bool seals, const char *text) {
        cleanup_free char *secret = NULL;
        struct stat st;
        size_t n = 0;

        if (!path || stat(path, &st) < 0 || st.st_mode & (S_IRGRP | S_IROTH) ||
            io_read_file(AT_FDCWD, path, SECRET_MAX, &secret, &n) < 0 || n < SECRET_MIN)
                return NULL;
        return (seals ? seal_text : seal_open)(secret, n, PURPOSE, text);
}

bool secret_is_shared(void) {
        g_autofree char *path = corosync_key_path(), *sealed = use(path, true, "");

        return sealed;
}

static char *use_any(const struct cli *cli, bool clustered, bool seals, const char *text) {
        g_autofree char *shared = clustered ? corosync_key_path() : NULL;
        g_autofree char *local = g_build_filename(cli->run_dir, LOCAL_NAME, NULL);

        return use(shared, seals, text) ?: use(local, seals, text);
}

char *secret_seal(const struct cli *cli, bool clustered, const char *text) {
        g_autofree char *local = g_build_filename(cli->run_dir, LOCAL_NAME, NULL);
        char *sealed = use_any(cli, clustered, true, text);
        uint8_t secret[LOCAL_SIZE];

        if (sealed)
                return sealed;
        env_random_bytes(secret, sizeof(secret));
        /* The runner of another service may come first. */
        (void)io_replace(AT_FDCWD, local, secret, sizeof(secret),
                         (struct io_options){.exclusive = true, .no_flush = true});
        return use(local, true, text);
}

char *secret_open(const struct cli *cli, bool clustered, const char *sealed) {
        return use_any(cli, clustered, false, sealed);
}
