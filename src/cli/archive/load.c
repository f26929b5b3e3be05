/* load.c: `coterie load`: extracts a tar stream into the tree or another directory. */
#include "commands.h"
#include "common/progress.h"
#include "exposure/exposure.h"
#include "load_check.h"
#include "owner_options.h"
#include "tar.h"
#include "tar_stream.h"
#include "txn/submit.h"

#include "base/io.h"
#include "repo/inode_writer.h"
#include "txn/tree_path.h"
#include <sys/stat.h>
#include <unistd.h>

static void problem(struct cli *cli, const char *path, const char *why, int error) {
        char quoted[1024];
        (void)cli_fail(cli, CTL_FAILED, "%s: %s",
                       log_quote(path, strlen(path), quoted, sizeof(quoted)), why);
        if (error == EFBIG)
                (void)cli_fail(
                        cli, CTL_FAILED,
                        "that file was not loaded; raise the limit with `coterie set file_size_max=SIZE`");
}

/* In the tree, fsync of a directory is a barrier for all files. */
static errint_t flush(void) {
        cleanup_fd int fd = open(".", O_RDONLY | O_CLOEXEC);

        if (fd < 0) /* a user may load into a directory that only others can read */
                return errno == EACCES ? 0 : -errno;
        return fsync(fd) < 0 && errno != EINVAL ? -errno : 0;
}

static uint64_t size_of(int fd) {
        struct stat st;

        if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
                return 0;
        return (uint64_t)st.st_size;
}

/* Before the first change. It may replace *fd, as load_check_archive does. */
static int check_merge(struct cli *cli, int *fd, const char *file, const char *into) {
        char fault[TAR_FAULT_SIZE];

        progress_step(cli, "checking", size_of(*fd), PROGRESS_BYTES);
        int exit = inode_has_entries(AT_FDCWD) ? load_check_archive(cli, into, fd) : 0;
        if (exit != 0)
                return exit;
        progress_step(cli, "checking", size_of(*fd), PROGRESS_BYTES);
        if (tar_stream_verify(*fd, fault) == 0)
                return 0;
        progress_end();
        return cli_fail(cli, CTL_FAILED,
                        "%s: %s; nothing was loaded; to salvage files, load it --into an empty "
                        "directory",
                        file, fault);
}

static int load(struct cli *cli, int *fd, const char *file, const char *into, bool merge) {
        struct tar_counts counts = {0};
        uint64_t problems;
        char fault[TAR_FAULT_SIZE];
        char why[RESOLVE_WHY];
        cleanup_fd int root = -1;

        if (tree_mount_holds(into))                       /* the checks need its present state */
                (void)cli_drop(submit_try_catch_up(cli)); /* best effort */
        if (resolve_open_guarded(into, O_PATH | O_DIRECTORY, 0, cli->write_guard, &root, why) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", into, why);
        /* Without a tree, the lookup of any name gives EIO. */
        if (faccessat(root, ".load", F_OK, 0) < 0 && errno == EIO)
                return cli_fail(
                        cli, CTL_FAILED,
                        "%s: %s; nothing was loaded; see `coterie status`, as this node may have no tree yet",
                        into, strerror(EIO));
        if (!merge && inode_has_entries(root))
                return cli_fail(
                        cli, CTL_FAILED,
                        "%s is not empty; use --merge to load the archive over its contents", into);
        if (fchdir(root) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", into, strerror(errno));
        tar_locale();
        const int exit = merge ? check_merge(cli, fd, file, into) : 0;
        if (exit != 0)
                return exit;
        progress_step(cli, "unpacking", size_of(*fd), PROGRESS_BYTES);
        errint_t r = tar_extract(cli, *fd, arg_given(&cli->args, "--numeric-owner"), problem,
                                 &counts, &problems, fault, sizeof(fault));
        progress_end();
        bool any =
                counts.files + counts.directories + counts.symlinks + counts.others + counts.links >
                0;
        if (r == -ECANCELED)
                return CTL_FAILED;
        if (r == -EBADMSG)
                return cli_fail(cli, CTL_FAILED, "%s: %s; %s", file, fault,
                                any ? "everything before that was loaded, but not verified"
                                    : "nothing was loaded");
        if (r == 0 && any)
                r = flush();
        if (r < 0)
                return cli_fail(
                        cli, CTL_FAILED,
                        "%s: %s; the load is incomplete: once the directory is writable, repeat it with --merge",
                        into, strerror(-r));
        tar_print_counts(cli, stdout, &counts);
        return problems == 0 ? 0
                             : cli_fail(cli, CTL_FAILED, "%s, see above",
                                        counted(problems, "problem", "problems").text);
}

static int cli_load(struct cli *cli) {
        const char *file = cli->args.words[0], *into = arg_text(&cli->args, "--into");
        cleanup_free char *mount = NULL;
        char why[RESOLVE_WHY];
        bool merge = arg_given(&cli->args, "--merge");
        cleanup_fd int fd = -1;

        if (owner_options_check(cli) != 0)
                return CTL_USAGE;
        if (!file || strcmp(file, "-") == 0) {
                file = "standard input";
                fd = dup(STDIN_FILENO);
        } else if (resolve_open(file, O_RDONLY, 0, &fd, why) < 0) {
                return cli_fail(cli, CTL_FAILED, "%s: %s", file, why);
        }
        if (fd < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", file, strerror(errno));
        if (isatty(fd))
                return cli_fail(
                        cli, CTL_USAGE,
                        "refusing to read an archive from a terminal; name a file, or redirect the input");
        int exit = into ? 0 : cli_mountpoint(cli, &mount);
        return exit != 0 ? exit : load(cli, &fd, file, into ?: mount, merge);
}

const struct cli_command command_load = COMMAND(
        "load", "[FILE]", cli_load, "extract a tar archive into the tree",
        .help = "Extracts FILE or standard input, which may be compressed with gzip, xz, zstd or bzip2, into the mounted tree "
                "or another directory. The target must be empty unless --merge is given. Loading "
                "is not atomic: other processes see the files appear in batches.",
        .examples = "coterie load /var/backups/tree.tar\n"
                    "coterie load tree.tar.zst --into /etc/cluster.d/old",
        .options = OPTIONS(
                OPTION("--into DIRECTORY",
                       "extract into this existing directory, not the tree's root"),
                OPTION("--merge", "overwrite files that are in the archive, and keep the rest"),
                OPTION("--expose", EXPOSE_HELP),
                OPTION("--numeric-owner", "set owners by id, even if the archive has names"),
                OPTION("--owner-names", "set owners by name, where it exists here (the default)"),
                OPTION_JSON),
        .syntax = SYNTAX_DASH);
