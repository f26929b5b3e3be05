/* export_source.c: see export_source.h. */
#include "export_source.h"

#include "archive/image.h"
#include "base/resolve.h"
#include "common/progress.h"
#include "repl/backup.h"
#include "source.h"
#include "store/whole.h"

#include <fcntl.h>
#include <glib.h>
#include <string.h>
#include <unistd.h>

/* A pipe or a tape can be read only once, so it must be a backup. That reader also explains why a
 * file cannot be opened. */
static bool is_backup(const char *path) {
        cleanup_fd int fd = -1;
        char start[sizeof(BACKUP_MAGIC)] = "";

        return !g_file_test(path, G_FILE_TEST_IS_REGULAR) ||
               resolve_open(path, O_RDONLY, 0, &fd, (char[RESOLVE_WHY]){0}) < 0 ||
               pread(fd, start, sizeof(start) - 1, 0) < 0 || strcmp(start, BACKUP_MAGIC) == 0;
}

static int refuse(const struct cli *cli, const char *path, const char *why) {
        return cli_fail(cli, CTL_FAILED, "%s: %s; nothing was exported", path, why);
}

/* The package's prerm looks for "needs no export". */
static int load_alone(const struct cli *cli, const char *path, int fd, struct state *state) {
        struct store_loaded loaded = {0};
        errint_t r = whole_load(fd, state, &loaded);

        if (r == -ENOMSG)
                return refuse(cli, path,
                              "it does not have Coterie's tables; a database of pmxcfs needs no "
                              "export, and sqlite3 can load a dump of one");
        if (r < 0)
                return refuse(cli, path, loaded.reason[0] ? loaded.reason : strerror(-r));
        return 0;
}

static int load_with_log(const struct cli *cli, const char *path, struct state *state) {
        g_autofree char *lazy = g_build_filename(cli->run_dir, STORE_LAZY_NAME, NULL);
        struct store_loaded loaded = {0};
        /* After a crash, the last changes to lazy paths are there. Those of another database are
         * ignored, and another user's must not make this fail. */
        const char *run_dir = access(lazy, R_OK) == 0 ? cli->run_dir : NULL;
        errint_t r = whole_load_with_log(path, run_dir, state, &loaded);

        if (r == -EBUSY)
                return cli_fail(cli, CTL_FAILED,
                                "%s is in use by a running daemon; leave out --from, or stop the "
                                "daemon first",
                                path);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s; nothing was exported", loaded.reason);
        return 0;
}

static int load_database(const struct cli *cli, const char *path, struct state *state) {
        cleanup_free char *real = NULL; /* the log is beside the file, not beside a link */
        char why[RESOLVE_WHY];

        if (resolve_path(path, (struct resolve_options){0}, &real, why) < 0)
                return refuse(cli, path, why);
        cleanup_fd int copy = whole_open_copy(real, cli->run_dir);
        if (copy >= 0)
                return load_alone(cli, path, copy, state);
        return load_with_log(cli, real, state);
}

static int load_unpacked(const struct cli *cli, const char *path, struct state *state) {
        char fault[SQL_FAULT_MAX];
        cleanup_fd int fd = -1;

        if (source_unpack(path, &fd, fault) < 0)
                return refuse(cli, path, fault);
        return load_alone(cli, path, fd, state);
}

static void keep_first(void *ctx, const char *line) {
        char **first = ctx;

        if (!*first)
                *first = g_strconcat("it is damaged: ", line, NULL);
}

static int check_tree(const struct cli *cli, const char *path, const struct state *state) {
        g_autofree char *fault = NULL;
        struct store_check_result found = {0};

        store_check_state(state, keep_first, &fault, &found);
        if (fault)
                return refuse(cli, path, fault);
        /* Of a node that has never reached its cluster. Its running daemon refuses too. */
        if (found.pos.seq == 0 && found.entries == 0)
                return refuse(cli, path, "it has no tree yet; use another node's database");
        return 0;
}

int export_source_load(const struct cli *cli, const char *path, struct state *ret) {
        struct state state;

        if (is_backup(path))
                return image_get_state(cli, path, ret);
        progress_step(cli, "reading the database", 0, PROGRESS_SHARE);
        state_init(&state);
        int exit = source_needs_unpacking(path) ? load_unpacked(cli, path, &state)
                                                : load_database(cli, path, &state);
        if (exit == 0)
                exit = check_tree(cli, path, &state);
        if (exit == 0)
                *ret = state;
        else
                state_done(&state);
        return exit;
}
