/* export.c: `coterie export pmxcfs`: the tree as a config.db. rows.h describes the table. */
#include "archive/image.h"
#include "commands.h"
#include "common/output.h"
#include "common/progress.h"
#include "export_source.h"
#include "pmxcfs_rules.h"
#include "rows.h"
#include "summary.h"

#include "core/rule.h"

#include <string.h>
#include <sys/stat.h>

#define PMXCFS_FILE_MAX   MIB
#define PMXCFS_BYTES_MAX  (128 * MIB)
#define PMXCFS_INODES_MAX 262144u
#define COOKIE_DOT_DOT    2u

static const char schema[] =
        "CREATE TABLE tree (inode INTEGER PRIMARY KEY NOT NULL,"
        " parent INTEGER NOT NULL CHECK(typeof(parent)=='integer'),"
        " version INTEGER NOT NULL CHECK(typeof(version)=='integer'),"
        " writer INTEGER NOT NULL CHECK(typeof(writer)=='integer'),"
        " mtime INTEGER NOT NULL CHECK(typeof(mtime)=='integer'),"
        " type INTEGER NOT NULL CHECK(typeof(type)=='integer'), name TEXT NOT NULL, data BLOB)";

/* pmxcfs shows its own entries under these names in the root. */
static const char *const virtual_names[] = {".clusterlog", ".debug",      ".members", ".rrd",
                                            ".version",    ".vmlist",     "local",    "lxc",
                                            "openvz",      "qemu-server", NULL};

struct pmxcfs_exporter {
        const struct tree *tree;
        bool reset_modes;
        struct problems problems;
        size_t wrong_modes; /* among the problems */
        struct summary summary;
        uint64_t dir; /* that is being read */
        tree_entry_fn visit;
        sqlite3_stmt *insert;
        int error; /* SQLite's */
};

static bool read_directory(void *ctx, const struct tree_inode_state *in) {
        struct pmxcfs_exporter *x = ctx;

        x->dir = in->attr.ino;
        if (S_ISDIR(in->attr.mode))
                (void)tree_readdir(x->tree, x->dir, COOKIE_DOT_DOT, x->visit, x);
        return x->error == SQLITE_OK;
}

/* Calls fn for every entry of every directory, with x->dir set. */
static void each_entry(struct pmxcfs_exporter *x, tree_entry_fn fn) {
        x->visit = fn;
        tree_each_inode(x->tree, INO_ROOT, read_directory, x);
}

/* --- what pmxcfs cannot hold */

static void add_problem(struct pmxcfs_exporter *x, const char *name, size_t len,
                        const char *problem) {
        char dir[LIMIT_PATH] = "...";

        (void)tree_path(x->tree, x->dir, dir, sizeof(dir)); /* too long: the dots stay */
        g_autofree char *path =
                g_strdup_printf("%s/%.*s", x->dir == INO_ROOT ? "" : dir, (int)len, name);
        problem_add(&x->problems, path, strlen(path), "%s", problem);
}

static bool check_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                        uint32_t mode) {
        struct pmxcfs_exporter *x = ctx;
        g_autofree char *text = g_strndup(name, len);
        struct attr a = {0};

        (void)cookie;
        (void)tree_getattr(x->tree, ino, &a); /* it was just listed */
        if (x->dir == INO_ROOT && g_strv_contains(virtual_names, text))
                add_problem(x, name, len, "has a name that pmxcfs reserves");
        if (a.size > PMXCFS_FILE_MAX)
                add_problem(x, name, len, "is larger than 1 MiB");
        if (a.mtime.sec < 0 || a.mtime.sec > UINT32_MAX)
                add_problem(x, name, len, "has an mtime before 1970 or after 2106");
        summary_add(&x->summary, S_ISDIR(mode), a.size);
        return true;
}

static void add_violation(void *ctx, const char *path, const char *problem, bool fixable) {
        struct pmxcfs_exporter *x = ctx;

        /* Up to version 0.10.0, the rule gave the id a wider mode than pmxcfs does. */
        if (fixable && (x->reset_modes || strcmp(path, PMXCFS_ID_PATH) == 0))
                return;
        x->wrong_modes += fixable;
        problem_add(&x->problems, path, strlen(path), "%s", problem);
}

static int check(const struct cli *cli, struct pmxcfs_exporter *x) {
        each_entry(x, check_entry);
        if (x->summary.bytes > PMXCFS_BYTES_MAX)
                problem_add(&x->problems, "/", 1, "holds more than 128 MiB");
        if (x->summary.files + x->summary.directories >= PMXCFS_INODES_MAX)
                problem_add(&x->problems, "/", 1, "holds more than 262,143 files and directories");
        errint_t r = rule_text_violations(x->tree, PMXCFS_RULE_TEXT, add_violation, x);
        if (r < 0 && r != -EUCLEAN)
                return cli_fail(cli, CTL_FAILED, "%s", strerror(-r));
        if (x->problems.count == 0)
                return 0;
        return cli_fail(cli, CTL_FAILED,
                        "pmxcfs cannot hold this tree: %zu problem%s, see above; nothing was "
                        "exported%s",
                        x->problems.count, x->problems.count == 1 ? "" : "s",
                        x->wrong_modes > 0 ? "; --reset-modes accepts pmxcfs's owners and modes"
                                           : "");
}

/* --- the database. A row's inode and version are Coterie's inode number, and the change counter
 * is above them all. */

struct fields {
        uint64_t inode, parent, version;
        uint32_t writer;
        int64_t mtime;
        bool is_dir;
        struct op_name name;
        struct blob *content;
};

static bool insert(struct pmxcfs_exporter *x, const struct fields *f) {
        const int64_t numbers[] = {
                (int64_t)f->inode, (int64_t)f->parent, (int64_t)f->version,
                f->writer,         f->mtime,           f->is_dir ? ROW_DIRECTORY : ROW_FILE};
        size_t size = (size_t)blob_size(f->content);
        cleanup_free void *data = size > 0 ? xmalloc(size) : NULL;
        int column = 0;

        (void)blob_read(f->content, 0, data, size);
        /* With valid columns and static values, binding cannot fail. */
        for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
                (void)sqlite3_bind_int64(x->insert, ++column, numbers[i]);
        (void)sqlite3_bind_text(x->insert, ++column, f->name.text, (int)f->name.len, SQLITE_STATIC);
        (void)sqlite3_bind_blob(x->insert, ++column, data, (int)size, SQLITE_STATIC);
        (void)sqlite3_step(x->insert); /* the reset returns its error */
        x->error = x->error == SQLITE_OK ? sqlite3_reset(x->insert) : x->error;
        return x->error == SQLITE_OK;
}

static bool insert_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                         uint32_t mode) {
        struct pmxcfs_exporter *x = ctx;
        struct tree_inode_state in = {0};
        struct rule_lock lock = {0};

        (void)cookie;
        (void)tree_inode_state(x->tree, ino, &in); /* it was just listed */
        (void)rule_lock_find(x->tree, ino, &lock);
        return insert(x, &(struct fields){.inode = ino,
                                          .parent = x->dir == INO_ROOT ? 0 : x->dir,
                                          .version = ino,
                                          .writer = lock.node,
                                          .mtime = in.attr.mtime.sec,
                                          .is_dir = S_ISDIR(mode),
                                          .name = {name, len},
                                          .content = in.content});
}

/* The bytes of the database, for sqlite3_free; NULL: out of memory. */
static uint8_t *make_database(struct pmxcfs_exporter *x, sqlite3_int64 *ret_size) {
        CLEANUP(sql_closep) sqlite3 *db = NULL;
        CLEANUP(sql_finalizep) sqlite3_stmt *statement = NULL;
        struct tree_usage usage;

        if (sqlite3_open(":memory:", &db) != SQLITE_OK ||
            sqlite3_exec(db, schema, NULL, NULL, NULL) != SQLITE_OK ||
            sqlite3_prepare_v2(db, "INSERT INTO tree VALUES (?, ?, ?, ?, ?, ?, ?, ?)", -1,
                               &statement, NULL) != SQLITE_OK)
                return NULL;
        x->insert = statement;
        tree_usage(x->tree, &usage);
        if (insert(x, &(struct fields){.version = usage.next_ino,
                                       .mtime = (uint32_t)(g_get_real_time() / G_USEC_PER_SEC),
                                       .name = {"__version__", strlen("__version__")}}))
                each_entry(x, insert_entry);
        return x->error == SQLITE_OK ? sqlite3_serialize(db, "main", ret_size, 0) : NULL;
}

static int export_tree(const struct cli *cli, struct pmxcfs_exporter *x, const char *file) {
        sqlite3_int64 size = 0;
        CLEANUP(output_done) struct io_file f = {0};
        int exit = check(cli, x);

        if (exit != 0 ||
            (exit = output_begin(cli, &f, file, (struct io_options){.exclusive = true}, "")) != 0)
                return exit;
        uint8_t *bytes = make_database(x, &size);
        errint_t r = bytes ? io_write_all(f.fd, bytes, (size_t)size) : -ENOMEM;
        sqlite3_free(bytes);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", file, strerror(-r));
        if ((exit = output_commit(cli, &f, file)) == 0)
                summary_print(cli, file, &x->summary);
        return exit;
}

/* --- the command */

/* SQLite would apply a log that an older database left under that name. */
static int check_absent(const struct cli *cli, const char *file) {
        static const char *const suffixes[] = {"", "-wal", "-journal"};
        struct stat st;

        for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
                g_autofree char *path = g_strconcat(file, suffixes[i], NULL);
                if (lstat(path, &st) == 0)
                        return cli_fail(
                                cli, CTL_FAILED,
                                "%s already exists and was not overwritten; move it away, or choose "
                                "another name",
                                path);
        }
        return 0;
}

static int cli_export(struct cli *cli) {
        struct pmxcfs_exporter x = {.problems.out = stderr,
                                    .reset_modes = arg_given(&cli->args, "--reset-modes")};
        const char *file = cli->args.words[0], *from = arg_text(&cli->args, "--from");
        struct state state;

        int exit = check_absent(cli, file);
        if (exit == 0 && from)
                exit = export_source_load(cli, from, &state);
        else if (exit == 0)
                exit = image_fetch_state(cli, false, &state);
        progress_end();
        if (exit != 0)
                return exit;
        x.tree = state.tree;
        exit = export_tree(cli, &x, file);
        state_done(&state);
        return exit;
}

const struct cli_command command_export = COMMAND(
        "export", NULL, NULL, "write the tree as a pmxcfs database",
        .help = "FILE becomes a config.db with mode 0600, and must not exist. If the tree has "
                "anything that pmxcfs cannot hold, the paths are listed and nothing is "
                "written. With --from, no daemon is needed. SOURCE is a stopped daemon's "
                "database, a copy of the pmxcfs profile's config.db, a dump of it "
                "(config-TIME.sql.gz), or a file made by coterie backup. It is never changed.",
        .examples = "coterie export pmxcfs exported.db", .options = OPTIONS(OPTION_JSON),
        .subcommands = SUBCOMMANDS(COMMAND(
                "pmxcfs", "FILE", cli_export, "write FILE",
                .options = OPTIONS(
                        OPTION("--from SOURCE",
                               "export a database, dump or backup instead of the running daemon's tree"),
                        OPTION("--reset-modes",
                               "accept that pmxcfs shows its own owners and modes, and drops ACLs")))));
