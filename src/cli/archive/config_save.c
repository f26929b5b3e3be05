/* config_save.c: see config_save.h. */
#include "config_save.h"

#include "base/io.h"
#include "config/options.h"
#include "mounted/mounted.h"
#include "repo/node_config.h"
#include "rollout/definition.h"

#include <sys/xattr.h>

static void warn(const struct cli *cli, const char *path, const char *why) {
        cleanup_free char *shown = cli_shown(path);

        (void)cli_fail(cli, 0, "warning: the backup will lack %s: %s", shown, why); /* returns 0 */
}

/* An ACL may deny what the mode allows. */
static bool all_may(const char *path, mode_t access) {
        struct stat st;

        return stat(path, &st) == 0 && (st.st_mode & access) == access &&
               getxattr(path, "system.posix_acl_access", nullptr, 0) < 0;
}

static bool is_public(const char *path) {
        cleanup_free char *at = realpath(path, nullptr);
        bool open = at && all_may(at, S_IRGRP | S_IROTH);

        while (open && path_go_up(at))
                open = all_may(at, S_IXGRP | S_IXOTH);
        return open;
}

static char *read_file(const char *path, GBytes **ret) {
        char why[RESOLVE_WHY];
        cleanup_fd int fd = -1;
        char *text = nullptr;
        size_t len = 0;
        struct stat st;

        if (resolve_open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY, 0, &fd, why) < 0)
                return g_strdup(why);
        if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
                return g_strdup("it is not a regular file");
        const errint_t r = io_read_fd(fd, NODE_FILE_MAX, &text, &len);
        if (r < 0)
                return g_strdup(r == -EFBIG ? "it is larger than 1 MiB" : strerror(-r));
        *ret = g_bytes_new_with_free_func(text, len, free, text);
        return nullptr;
}

/* The daemon names the file, and may run as another user. So nothing but options is taken. */
static char *check_options(const char *path, GBytes *content) {
        CLEANUP(options_done) struct options options;
        char reason[OPTIONS_REASON];
        size_t len = 0;
        const void *text = g_bytes_get_data(content, &len);

        options_init(&options);
        options.defers_group = true;
        if (len == 0)
                return nullptr;
        FILE *f = fmemopen((void *)(uintptr_t)text, len, "r");
        POST(f != nullptr); /* memory is all that can lack */
        const errint_t r = config_read_stream(&options, f, path, reason);
        (void)fclose(f); /* only read */
        return r < 0 ? g_strdup(reason) : nullptr;
}

/* Returns why it was left out, or NULL. */
static char *add(GPtrArray *files, enum node_file_kind kind, const char *path, char *name) {
        g_autoptr(GBytes) content = nullptr;
        char *problem = read_file(path, &content);

        if (!problem && kind == NODE_FILE_OPTIONS)
                problem = check_options(path, content);
        if (problem)
                return problem;
        const struct node_file file = {kind, name, is_public(path), content};
        const errint_t r = node_config_add(files, &file);
        if (r == -EFBIG)
                return g_strdup("the node's configuration is limited to 4 MiB");
        return r < 0 ? g_strdup("its name cannot be stored") : nullptr;
}

static void add_options(const struct cli *cli, const char *path, GPtrArray *files) {
        g_autofree char *base = g_path_get_basename(path);
        const char *suffix = g_str_has_suffix(base, NODE_FILE_SUFFIX) ? "" : NODE_FILE_SUFFIX;
        g_autofree char *name = g_strconcat(base + strspn(base, "."), suffix, nullptr);
        g_autofree char *problem = add(files, NODE_FILE_OPTIONS, path, name);

        if (problem)
                warn(cli, path, problem);
}

/* A restored file belongs to root, so one that the runner does not trust must not be saved. */
static void add_definitions(const struct cli *cli, GPtrArray *files) {
        g_autoptr(GPtrArray) definitions = definitions_load();

        if (!definitions)
                warn(cli, definitions_directory(), strerror(errno));
        for (guint i = 0; definitions && i < definitions->len; i++) {
                const struct definition *d = definitions->pdata[i];
                g_autofree char *name = g_strconcat(d->name, NODE_FILE_SUFFIX, nullptr);
                g_autofree char *path = g_build_filename(definitions_directory(), name, nullptr);
                g_autofree char *problem =
                        definition_distrust(path) ?: add(files, NODE_FILE_SERVICE, path, name);
                if (problem)
                        warn(cli, path, problem);
        }
}

GPtrArray *config_save_collect(const struct cli *cli, const json_t *status) {
        GPtrArray *files = node_config_new();
        const char *options = cli_text(status, "config_file");

        if (options[0])
                add_options(cli, options, files);
        add_definitions(cli, files);
        return files;
}
