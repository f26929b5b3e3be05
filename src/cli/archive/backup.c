/* backup.c: `coterie backup` and `coterie restore`: the whole state in one file, and a database from it. */
#include "commands.h"
#include "check.h"
#include "image.h"
#include "common/progress.h"

#include "store/files.h"
#include "store/store.h"
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PARTIAL   ".partial"
#define RESTORING ".restoring"

static void print_result(const struct cli *cli, const char *key, const char *path, const struct image_told *told, uint64_t bytes) {
        char digest[HASH128_TEXT], size[32];

        hash128_text(told->digest, digest);
        if (cli->json) {
                json_t *o = json_pack("{s:s, s:I, s:I, s:I, s:s, s:I}", key, path, "epoch", (json_int_t)told->pos.epoch, "sequence",
                                      (json_int_t)told->pos.seq, "inodes", (json_int_t)told->inodes, "digest", digest, "file_bytes",
                                      (json_int_t)bytes);
                cli_print_json(o);
                json_decref(o);
                return;
        }
        cli_bytes(bytes, size, sizeof(size));
        (void)printf("%s: %s, position (%" PRIu64 ", %" PRIu64 "), digest %s, %s\n", path,
                     counted(told->inodes, "inode", "inodes").text, told->pos.epoch, told->pos.seq, digest, size);
}

static uint64_t size_of(const char *path) {
        struct stat st;
        return stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
}

/* --- backup */
static int write_partial(const struct cli *cli, struct backup_writer *w, const char *partial, struct image_told *told) {
        int exit = image_fetch(cli, backup_head, backup_add, w, told);
        errint_t r = exit == 0 ? backup_finish(w) : 0;

        return r < 0 ? cli_fail(cli, CTL_FAILED, "%s: %s", partial, strerror(-r)) : exit;
}

/* What was written is read back and put together before it counts. */
static int verify(const struct cli *cli, const char *partial, const struct image_told *told) {
        struct image_told found;
        struct state state;
        uint64_t adopted;
        char fault[256];
        errint_t r = backup_read(cli, "verifying the backup", partial, &state, &adopted, &found, fault, sizeof(fault));

        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s failed verification after writing: %s%s%s", partial, fault, r == -EBADMSG ? "" : ": ",
                                r == -EBADMSG ? "" : strerror(-r));
        state_done(&state);
        return hash128_equal(found.digest, told->digest) ? 0 : cli_fail(cli, CTL_FAILED, "%s contains a different state", partial);
}

/* The writer holds the name `partial` for us until it is freed: nobody writes what is verified here, nor takes the name away. */
static int make_backup(const struct cli *cli, const char *partial, const char *path, bool replace, struct image_told *told) {
        CLEANUP(backup_freep) struct backup_writer *w = NULL;
        errint_t r = backup_create(partial, &w);

        if (r == -EBUSY)
                return cli_fail(cli, CTL_FAILED, "another backup is writing %s", partial);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", partial, strerror(-r));
        int exit = write_partial(cli, w, partial, told);
        if (exit == 0)
                exit = verify(cli, partial, told);
        if (exit == 0 && renameat2(AT_FDCWD, partial, AT_FDCWD, path, replace ? 0 : RENAME_NOREPLACE) < 0)
                exit = cli_fail(cli, CTL_FAILED, "%s: %s", path, strerror(errno));
        if (exit != 0)
                (void)unlink(partial); /* ours, and worth nothing */
        return exit;
}

static int cli_backup(struct cli *cli) {
        const char *path = cli->args.words[0];
        bool replace = arg_given(&cli->args, "--replace");
        struct image_told told;

        if (!replace && access(path, F_OK) == 0)
                return cli_fail(cli, CTL_FAILED, "%s already exists; choose another name, or use --replace", path);
        cleanup_free char *partial = xmalloc(strlen(path) + sizeof(PARTIAL));
        (void)sprintf(partial, "%s" PARTIAL, path);
        int exit = make_backup(cli, partial, path, replace, &told);
        if (exit != 0)
                return exit;
        errint_t r = cli_flush_directory_of(path);
        progress_end();
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s was written, but its directory cannot be flushed: %s", path, strerror(-r));
        print_result(cli, "file", path, &told, size_of(path));
        return 0;
}

/* --- restore */
static void file_of(char *buf, size_t size, const char *db, const char *middle, const char *suffix) {
        (void)snprintf(buf, size, "%s%s%s", db, middle, suffix);
}

static void remove_files(const char *db) {
        char path[PATH_MAX + 32];
        for (size_t i = 0; i < STORE_FILES; i++) {
                file_of(path, sizeof(path), db, RESTORING, store_files[i].suffix);
                (void)unlink(path); /* those that are there */
        }
}

int restore_check_absent(const struct cli *cli, const char *db) {
        char path[PATH_MAX + 32];

        if (strlen(db) >= PATH_MAX)
                return cli_fail(cli, CTL_FAILED, "%s", strerror(ENAMETOOLONG));
        for (size_t i = 0; i < STORE_FILES; i++) {
                file_of(path, sizeof(path), db, "", store_files[i].suffix);
                if (store_files[i].essential && access(path, F_OK) == 0)
                        return cli_fail(cli, CTL_FAILED,
                                        "%s already exists and was not overwritten; move it and its companion files away", path);
        }
        return 0;
}

static errint_t fill(const char *path, struct state *state, uint64_t adopted, char *reason, size_t size) {
        struct store_config config = {.path = path, .level = LEVEL_FILESYSTEM, .boot_id = "", .disk = disk_system()};
        struct store_loaded loaded = {0};
        struct store *store = NULL;
        struct state empty;

        state_init(&empty);
        errint_t r = store_open_sqlite(&config, &empty, &loaded, &store);
        (void)snprintf(reason, size, "%s", loaded.reason);
        free(loaded.damaged);
        if (r == 0)
                r = store->ops->replace(store, state, adopted, NULL, NULL);
        if (r == 0)
                r = store->ops->checkpoint_prepare(store, state, CHECKPOINT_CLEAN_STOP);
        if (r == 0)
                r = store->ops->checkpoint_run(store);
        if (store)
                store->ops->close(store);
        state_done(&empty);
        return r;
}

static void fault_line(void *ctx, const char *line) {
        const struct cli *cli = ctx;
        (void)cli_fail(cli, CTL_FAILED, "%s", line);
}

/* A complete database under another name, checked; then its files get their own names, the database itself last. */
static int make_database(struct cli *cli, const char *db, struct state *state, uint64_t adopted) {
        char path[PATH_MAX + 32], reason[STORE_REASON];
        struct store_check_result check = {0};

        file_of(path, sizeof(path), db, RESTORING, "");
        progress_step(cli, "writing the database", 0, PROGRESS_SHARE);
        errint_t r = fill(path, state, adopted, reason, sizeof(reason));
        if (r < 0 && reason[0]) /* it names the file */
                return cli_fail(cli, CTL_FAILED, "%s", reason);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s cannot be written: %s", path, strerror(-r));
        r = check_database(cli, path, fault_line, cli, &check);
        if (r < 0 || check.faults > 0 || !hash128_equal(check.digest, state_digest(state)))
                return cli_fail(cli, CTL_FAILED, "%s failed verification after writing%s%s", path, check.reason[0] ? ": " : "", check.reason);
        r = store_files_move(path, db);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "cannot rename %s to %s: %s", path, db, strerror(-r));
        r = cli_flush_directory_of(db);
        return r < 0 ? cli_fail(cli, CTL_FAILED, "the directory of %s cannot be flushed: %s", db, strerror(-r)) : 0;
}

int restore_database(struct cli *cli, const char *db, struct state *state, uint64_t adopted) {
        remove_files(db); /* of a restore that was interrupted */
        int exit = make_database(cli, db, state, adopted);
        progress_end();
        if (exit != 0)
                remove_files(db);
        return exit;
}

static int cli_restore(struct cli *cli) {
        const char *file = cli->args.words[0], *db = arg_text(&cli->args, "--db");
        struct image_told told;
        struct state state;
        uint64_t adopted;
        char fault[256];

        int exit = restore_check_absent(cli, db);
        if (exit != 0)
                return exit;
        errint_t r = backup_read(cli, "reading the backup", file, &state, &adopted, &told, fault, sizeof(fault));
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s%s%s", file, fault, r == -EBADMSG || r == -ENOTSUP ? "" : ": ",
                                r == -EBADMSG || r == -ENOTSUP ? "" : strerror(-r));
        exit = restore_database(cli, db, &state, adopted);
        state_done(&state);
        if (exit == 0)
                print_result(cli, "database", db, &told, size_of(db));
        return exit;
}

const struct cli_command command_backup = {
        .name = "backup",
        .operands = "FILE",
        .summary = "save a snapshot of the running tree to one file",
        .help = "Saves a consistent snapshot of the tree, the settings and the results of requests. The file has mode 0600 and "
                "appears under its name only after it has been verified.",
        .examples = "coterie backup /var/backups/coterie.backup\n"
                    "coterie backup /var/backups/coterie.backup --replace",
        .options = OPTIONS(OPTION("--replace", "overwrite FILE if it exists"),
                           OPTION_JSON),
        .run = cli_backup,
};

const struct cli_command command_restore = {
        .name = "restore",
        .operands = "FILE",
        .summary = "create a database from a backup",
        .help = "The database and its companion files must not exist. The new database belongs to no cluster. Use it with coteried "
                "--standalone, or start a new cluster from it with `coterie cluster init --db`. If it joins an existing cluster, it "
                "receives that cluster's tree.",
        .examples = "coterie restore /var/backups/coterie.backup --db /var/lib/coterie/tree.db",
        .options = OPTIONS(OPTION("--db DATABASE", "the database to create", .required = true),
                           OPTION_JSON),
        .run = cli_restore,
};
