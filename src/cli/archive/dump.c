/* dump.c: `coterie dump` and `coterie load`: the tree as a tar stream, and back. */
#include "commands.h"
#include "image.h"
#include "common/interrupt.h"
#include "common/progress.h"
#include "tar.h"
#include "tar_stream.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void print_counts(const struct cli *cli, FILE *f, const struct tar_counts *c) {
        if (cli->json) {
                json_t *o = json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "files", (json_int_t)c->files, "directories",
                                      (json_int_t)c->directories, "symlinks", (json_int_t)c->symlinks, "others", (json_int_t)c->others,
                                      "links", (json_int_t)c->links, "bytes", (json_int_t)c->bytes, "left_out", (json_int_t)c->left_out);
                cli_dump_json(o, f, JSON_INDENT(2));
                (void)fputc('\n', f);
                json_decref(o);
                return;
        }
        (void)fprintf(f, "%s, %s, %s, %s, %s, %s\n", counted(c->files, "file", "files").text,
                      counted(c->directories, "directory", "directories").text, counted(c->symlinks, "symlink", "symlinks").text,
                      counted(c->others, "special file", "special files").text, counted(c->links, "hard link", "hard links").text,
                      counted(c->bytes, "byte", "bytes").text);
        if (c->left_out > 0)
                (void)fprintf(f, "%s skipped: tar cannot store sockets\n", counted(c->left_out, "socket", "sockets").text);
}

/* --- dump */
int image_get_state(const struct cli *cli, const char *from, struct state *ret) {
        struct image_told told;
        uint64_t adopted;
        char fault[256];

        if (!from)
                return image_fetch_state(cli, ret, &adopted, &told);
        errint_t r = backup_read(cli, "reading the backup", from, ret, &adopted, &told, fault, sizeof(fault));
        return r < 0 ? cli_fail(cli, CTL_FAILED, "%s: %s", from, r == -EBADMSG || r == -ENOTSUP ? fault : strerror(-r)) : 0;
}

static int open_output(const struct cli *cli, const char *file, int *ret) {
        if (!file || strcmp(file, "-") == 0) {
                if (isatty(STDOUT_FILENO))
                        return cli_fail(cli, CTL_USAGE, "refusing to write an archive to a terminal; name a file, or redirect the output");
                *ret = STDOUT_FILENO;
                return 0;
        }
        *ret = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (*ret >= 0)
                return 0;
        if (errno == EEXIST)
                return cli_fail(cli, CTL_FAILED, "%s already exists; choose another name", file);
        return cli_fail(cli, CTL_FAILED, "%s: %s", file, strerror(errno));
}

static int cli_dump(struct cli *cli) {
        const char *file = cli->args.words[0], *from = arg_text(&cli->args, "--from");
        struct tar_counts counts = {0};
        struct state state;
        char fault[256];
        int fd = -1;

        int exit = open_output(cli, file, &fd);
        if (exit != 0)
                return exit;
        if (fd != STDOUT_FILENO)
                interrupt_removes(file);
        exit = image_get_state(cli, from, &state);
        if (exit == 0) {
                struct tree_usage usage;
                tar_locale();
                tree_usage(state.tree, &usage);
                progress_step(cli, "writing", usage.inodes, PROGRESS_SHARE);
                errint_t r = tar_write(state.tree, fd, &counts, fault, sizeof(fault));
                state_done(&state);
                if (r == 0 && fd != STDOUT_FILENO && fsync(fd) < 0) {
                        r = -errno;
                        (void)snprintf(fault, sizeof(fault), "%s", strerror(errno));
                }
                if (r < 0)
                        exit = cli_fail(cli, CTL_FAILED, "%s: %s", fd == STDOUT_FILENO ? "standard output" : file, fault);
        }
        if (fd != STDOUT_FILENO) {
                (void)close(fd);
                if (exit != 0)
                        (void)unlink(file); /* made above, and not complete */
                interrupt_removes(NULL);
        }
        progress_end();
        if (exit == 0)
                print_counts(cli, fd == STDOUT_FILENO ? stderr : stdout, &counts);
        return exit;
}

/* --- load */
static bool is_empty(const char *path) {
        DIR *d = opendir(path);
        bool empty = true;

        for (const struct dirent *e; d && (e = readdir(d));)
                if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
                        empty = false;
        if (d)
                (void)closedir(d);
        return empty;
}

static int mount_point(const struct cli *cli, char *buf, size_t size) {
        json_t *s = NULL;
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &s);

        if (exit != 0)
                return exit;
        const char *mount = json_string_value(json_object_get(s, "mountpoint"));
        (void)snprintf(buf, size, "%s", mount ? mount : "");
        json_decref(s);
        return 0;
}

static void problem(void *ctx, const char *path, const char *why, int error) {
        char quoted[1024];
        (void)cli_fail(ctx, CTL_FAILED, "%s: %s", log_quote(path, strlen(path), quoted, sizeof(quoted)), why);
        if (error == EFBIG)
                (void)cli_fail(ctx, CTL_FAILED,
                               "that file was not loaded; raise the limit with `coterie set file_size_max=SIZE`");
}
static int load(struct cli *cli, int fd, const char *file, const char *into, bool merge) {
        struct tar_counts counts = {0};
        uint64_t problems;
        char fault[TAR_FAULT_SIZE];
        struct stat st;

        if (chdir(into) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", into, strerror(errno));
        tar_locale();
        uint64_t size = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
        if (merge) {
                progress_step(cli, "checking", size, PROGRESS_BYTES);
                if (tar_stream_verify(fd, fault) < 0) {
                        progress_end();
                        return cli_fail(cli, CTL_FAILED, "%s: %s; nothing was loaded; to salvage files, load it --into an empty directory",
                                        file, fault);
                }
        }
        progress_step(cli, "unpacking", size, PROGRESS_BYTES);
        errint_t r = tar_extract(fd, problem, cli, &counts, &problems, fault, sizeof(fault));
        progress_end();
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s; %s was loaded", file, fault,
                                counts.files + counts.directories + counts.symlinks + counts.others + counts.links > 0
                                        ? "everything before that"
                                        : "nothing");
        print_counts(cli, stdout, &counts);
        return problems == 0 ? 0 : cli_fail(cli, CTL_FAILED, "%s, see above", counted(problems, "problem", "problems").text);
}

static int cli_load(struct cli *cli) {
        const char *file = cli->args.words[0], *into = arg_text(&cli->args, "--into");
        char mount[PATH_MAX];
        bool merge = arg_given(&cli->args, "--merge");
        cleanup_fd int fd = -1;

        if (!file || strcmp(file, "-") == 0) {
                file = "standard input";
                fd = dup(STDIN_FILENO);
        } else {
                fd = open(file, O_RDONLY | O_CLOEXEC);
        }
        if (fd < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", file, strerror(errno));
        if (isatty(fd))
                return cli_fail(cli, CTL_USAGE, "refusing to read an archive from a terminal; name a file, or redirect the input");
        if (!into) {
                int exit = mount_point(cli, mount, sizeof(mount));
                if (exit != 0)
                        return exit;
                into = mount;
        }
        if (!merge && !is_empty(into))
                return cli_fail(cli, CTL_FAILED, "%s is not empty; use --merge to load the archive over its contents", into);
        return load(cli, fd, file, into, merge);
}

const struct cli_command command_dump = {
        .name = "dump",
        .operands = "[FILE]",
        .summary = "write the tree as a tar archive",
        .help = "Writes a consistent snapshot in pax format to FILE or standard output, with owners, modes, times, hard links, holes, "
                "extended attributes and ACLs. Sockets are skipped.",
        .examples = "coterie dump | zstd > tree.tar.zst\n"
                    "coterie dump /var/backups/tree.tar\n"
                    "coterie dump --from coterie.backup | tar -t",
        .options = OPTIONS(OPTION("--from BACKUP", "read a backup instead of the running daemon"),
                           OPTION_JSON),
        .syntax = SYNTAX_DASH,
        .run = cli_dump,
};

const struct cli_command command_load = {
        .name = "load",
        .operands = "[FILE]",
        .summary = "extract a tar archive into the tree",
        .help = "Extracts FILE or standard input, which may be compressed, into the mounted tree or another directory. The target "
                "must be empty unless --merge is given. Loading is not atomic: other processes see the files appear one by one.",
        .examples = "coterie load /var/backups/tree.tar\n"
                    "coterie load tree.tar.zst --into /mnt/coterie/old",
        .options = OPTIONS(OPTION("--into DIRECTORY", "extract here instead of into the root of the tree"),
                           OPTION("--merge", "overwrite files that are in the archive, and keep the rest"),
                           OPTION_JSON),
        .syntax = SYNTAX_DASH,
        .run = cli_load,
};
