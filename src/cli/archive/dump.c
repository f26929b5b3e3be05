/* dump.c: `coterie dump` and `coterie load`: the tree as a tar stream, and back. */
#include "commands.h"
#include "image.h"
#include "common/output.h"
#include "common/progress.h"
#include "tar.h"
#include "tar_stream.h"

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

        return from ? backup_load_file(cli, from, ret, &adopted, &told) : image_fetch_state(cli, ret, &adopted, &told);
}

/* To standard output if file is NULL. */
static int dump(const struct cli *cli, const char *file, const char *from) {
        CLEANUP(output_done) struct io_file f = {.fd = STDOUT_FILENO};
        struct tar_counts counts = {0};
        struct tree_usage usage;
        struct state state;
        char fault[256];

        if (!file && isatty(STDOUT_FILENO))
                return cli_fail(cli, CTL_USAGE, "refusing to write an archive to a terminal; name a file, or redirect the output");
        int exit = file ? output_begin(cli, &f, file, (struct io_options){.exclusive = true}, "; choose another name") : 0;
        if (exit != 0 || (exit = image_get_state(cli, from, &state)) != 0)
                return exit;
        tar_locale();
        tree_usage(state.tree, &usage);
        progress_step(cli, "writing", usage.inodes, PROGRESS_SHARE);
        errint_t r = tar_write(state.tree, f.fd, &counts, fault, sizeof(fault));
        state_done(&state);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", file ? file : "standard output", fault);
        if (file && (exit = output_commit(cli, &f, file)) != 0)
                return exit;
        progress_end();
        print_counts(cli, file ? stdout : stderr, &counts);
        return 0;
}

static int cli_dump(struct cli *cli) {
        const char *file = cli->args.words[0], *from = arg_text(&cli->args, "--from");

        return dump(cli, file && strcmp(file, "-") != 0 ? file : NULL, from);
}

/* --- load */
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
        char why[RESOLVE_WHY];
        cleanup_fd int root = -1;

        if (resolve_open(into, O_PATH | O_DIRECTORY, 0, &root, why) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", into, why);
        if (!merge && inode_has_entries(root))
                return cli_fail(cli, CTL_FAILED, "%s is not empty; use --merge to load the archive over its contents", into);
        if (fchdir(root) < 0)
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
        char mount[PATH_MAX], why[RESOLVE_WHY];
        bool merge = arg_given(&cli->args, "--merge");
        cleanup_fd int fd = -1;

        if (!file || strcmp(file, "-") == 0) {
                file = "standard input";
                fd = dup(STDIN_FILENO);
        } else if (resolve_open(file, O_RDONLY, 0, &fd, why) < 0) {
                return cli_fail(cli, CTL_FAILED, "%s: %s", file, why);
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
