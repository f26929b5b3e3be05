/* conf_needs.c: see conf_needs.h. The rules are those of corosync.conf(5). */
#include "config/conf_needs.h"

#include "base/io.h"
#include "config/ring_crypto.h"

#include <fcntl.h>
#include <glib.h>
#include <string.h>
#include <sys/stat.h>

#define KEY_BYTES_MIN 128
#define KEY_BYTES_MAX 4096 /* corosync ignores the rest */

struct conf_value_search {
        const char *section, *key;
        char *value;
};

static void take_value(void *ctx, const char *section, const char *key, const char *value) {
        struct conf_value_search *s = ctx;

        if (strcmp(section, s->section) != 0 || strcmp(key, s->key) != 0)
                return;
        free(s->value);
        s->value = g_strdup(value);
}

char *conf_value(const struct conf *c, const char *section, const char *key, const char *absent) {
        struct conf_value_search s = {.section = section, .key = key, .value = g_strdup(absent)};

        conf_each(c, take_value, &s);
        return s.value;
}

static bool has(const struct conf *c, const char *section, const char *key, const char *wanted) {
        g_autofree char *value = conf_value(c, section, key, NULL);

        return g_strcmp0(value, wanted) == 0;
}

char *conf_key_path(const struct conf *c) {
        const struct ring_crypto crypto = ring_crypto_of_conf(c);

        if (!crypto.encrypts && !crypto.authenticates)
                return NULL;
        return conf_value(c, "totem", "keyfile",
                          has(c, "totem", "key", NULL) ? CONF_DEFAULT_KEY : NULL);
}

/* EACCES proves nothing: corosync may override permissions, and the daemon may not. */
static char *unmet(const char *what, const char *path, mode_t type, off_t size_min) {
        const char *problem = NULL;
        struct stat st;

        if (stat(path, &st) < 0)
                problem = errno == EACCES ? NULL : strerror(errno);
        else if ((st.st_mode & S_IFMT) != type)
                problem = type == S_IFDIR ? "not a directory" : "not a regular file";
        else if (st.st_size < size_min)
                problem = "too short";
        if (!problem)
                return NULL;
        g_autofree char *shown = g_strescape(path, NULL);
        return g_strdup_printf("its corosync could not use the %s %s (%s), so put that in place",
                               what, shown, problem);
}

/* corosync opens every logfile, also that of a subsystem, and even without to_logfile. */
static void check_log(void *ctx, const char *section, const char *key, const char *value) {
        char **problem = ctx;

        if (*problem || !g_str_has_prefix(section, "logging") || strcmp(key, "logfile") != 0 ||
            strcmp(section, "logging.logging_daemon") == 0) /* may be another program's */
                return;
        g_autofree char *directory = g_path_get_dirname(value);
        *problem = g_file_test(value, G_FILE_TEST_IS_DIR)
                           ? unmet("logfile", value, S_IFREG, 0)
                           : unmet("log directory", directory, S_IFDIR, 0);
}

char *conf_unmet_need(const struct conf *c) {
        g_autofree char *key = conf_key_path(c);
        g_autofree char *state = conf_value(c, "system", "state_dir", NULL);
        char *problem = key ? unmet("key", key, S_IFREG, KEY_BYTES_MIN) : NULL;

        if (!problem && state)
                problem = unmet("state_dir", state, S_IFDIR, 0);
        conf_each(c, check_log, &problem);
        return problem;
}

char *conf_key_digest(const struct conf *c) {
        g_autofree char *path = conf_key_path(c);
        cleanup_fd int fd = path ? open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
        uint8_t key[KEY_BYTES_MAX];
        ssize_t n = fd < 0 ? -1 : pread(fd, key, sizeof(key), 0);

        if (n < KEY_BYTES_MIN)
                return NULL;
        char *digest = g_compute_hmac_for_string(G_CHECKSUM_SHA256, key, (size_t)n, c->text,
                                                 (gssize)c->len);
        explicit_bzero(key, sizeof(key));
        return digest;
}
