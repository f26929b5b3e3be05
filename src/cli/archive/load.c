/* load.c: `coterie load`: extracts a tar stream into the tree or another directory.
 *
 * The archive is read twice, so that the review sees all of it before the first change. Only an
 * empty directory without rules takes it as it comes. */
#include "commands.h"
#include "common/progress.h"
#include "owner_options.h"
#include "tar.h"
#include "tar_source.h"
#include "tar_stream.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include "repo/inode_writer.h"
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

struct load {
        const struct cli *cli;
        const char *file, *into;
        int fd; /* the archive */
        int root;
        bool was_empty;
        bool is_streamed;        /* the review has not seen the members */
        struct tar_quota *quota; /* only for a pipe into the tree, until it has been read */
        struct review *review;
        struct extractor *extractor;
};

static void load_done(struct load *l) {
        extractor_free(l->extractor);
        review_free(l->review);
        g_free(l->quota);
        cleanup_fdp_(&l->fd);
        cleanup_fdp_(&l->root);
}

static void begin_step(const struct load *l, const char *name) {
        struct stat st;
        uint64_t size = 0;

        if (fstat(l->fd, &st) == 0 && S_ISREG(st.st_mode))
                size = (uint64_t)st.st_size;
        progress_step(l->cli, name, size, PROGRESS_BYTES);
}

/* `copy` is as for tar_reader_new. */
static struct tar_source source_of(const struct load *l, int copy) {
        const bool numeric_owner = arg_given(&l->cli->args, "--numeric-owner");

        return (struct tar_source){.reader = tar_reader_new(l->fd, copy, l->quota, numeric_owner),
                                   .extractor = l->extractor};
}

static void note_pause(const struct load *l, const struct tar_source *source) {
        if (tar_reader_paused(source->reader))
                (void)cli_fail(l->cli, 0,
                               "the pipe is still open, but paused after an end marker; taking "
                               "that for the end of the archive");
}

/* The directory after --into keeps its attributes. Unless that opens it, an empty one takes those
 * of the archive's root if it is not shared, or if the files may have no other protection. */
static bool is_skipped_top(const struct load *l, const struct extract_member *m) {
        const struct txn_node *top = &m->node, *now = review_present(l->review, "/");
        const uint32_t search = S_IXGRP | S_IXOTH;
        uint32_t admitted = top->mode;

        if (m->path[1] || m->link_to || !S_ISDIR(top->mode) || !arg_given(&l->cli->args, "--into"))
                return false;
        if (!(top->mode & S_IXOTH) && now->gid != top->gid)
                admitted = 0;
        if (txn_node_access_acl(top, &(size_t){})) /* it may deny anybody */
                admitted = 0;
        const bool exposes = now->mode & ~admitted & search,
                   opens = top->mode & ~now->mode & search;
        const bool own = now->uid == geteuid() && now->gid == getegid();
        return !(l->was_empty && !opens && (exposes || (own && !(now->mode & S_IWOTH))));
}

static bool is_too_large(const struct load *l) {
        return l->quota && l->quota->is_exceeded;
}

static struct cli_problem size_problem(const struct load *l, const char *outcome) {
        const char *limit = "tree_size_max";

        if (l->quota->inodes > l->quota->inodes_max)
                limit = "inodes_max";
        return cli_problem(CTL_FAILED,
                           "%s: the archive exceeds the tree's %s; %s; check that it is the right "
                           "one, or raise the limit with `coterie set`",
                           l->file, limit, outcome);
}

/* --- the first pass */

static bool can_be_read_twice(int fd) {
        struct stat st;

        return lseek(fd, 0, SEEK_CUR) >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
}

static struct cli_problem copying_problem(errint_t error) {
        return cli_problem(CTL_FAILED,
                           "cannot keep the archive in memory to check it: %s; nothing was loaded; "
                           "save it to a file, and load that",
                           strerror(-error));
}

/* What cannot be read twice, such as a pipe, is copied into memory. The second pass ends at the
 * same fault as this one, if there is any, and reports it. */
static struct cli_problem review_members(struct load *l) {
        off_t start = lseek(l->fd, 0, SEEK_CUR);
        cleanup_fd int copy = -1;

        if (!can_be_read_twice(l->fd)) {
                start = 0;
                copy = memfd_create("archive", MFD_CLOEXEC); /* keeps secrets off the disks */
                if (copy < 0)
                        return copying_problem(-errno);
        }
        begin_step(l, "checking");
        CLEANUP(tar_source_done) struct tar_source source = source_of(l, copy);
        while (tar_source_next(&source) > 0) {
                const struct extract_member *m = &source.member;
                if (is_skipped_top(l, m))
                        review_skip_top(l->review, &m->node);
                else
                        (void)extractor_review(l->extractor, m); /* the second pass asks again */
        }
        progress_end();
        if (is_too_large(l))
                return size_problem(l, "nothing was loaded");
        if (tar_reader_copy_error(source.reader) < 0)
                return copying_problem(tar_reader_copy_error(source.reader));
        note_pause(l, &source);
        if (copy >= 0) {
                cleanup_fdp_(&l->fd);
                l->fd = steal_fd(&copy);
        }
        if (lseek(l->fd, start, SEEK_SET) < 0)
                return cli_problem(CTL_FAILED, "cannot read the archive again: %s",
                                   strerror(errno));
        return CLI_NO_PROBLEM;
}

static struct cli_problem verify(const struct load *l) {
        char fault[TAR_FAULT_SIZE];

        begin_step(l, "checking");
        if (tar_stream_verify(l->fd, fault) == 0)
                return CLI_NO_PROBLEM;
        progress_end();
        return cli_problem(CTL_FAILED,
                           "%s: %s; nothing was loaded; to salvage files, load it --into an empty "
                           "directory",
                           l->file, fault);
}

/* Somebody has given the directory its owner or group on purpose. */
static bool is_set_up(const struct load *l) {
        struct stat st;

        return fstat(l->root, &st) == 0 && (st.st_uid != geteuid() || st.st_gid != getegid());
}

static struct cli_problem check(struct load *l) {
        const struct review_options options = {.command = PLAN_LOAD,
                                               .keeps_top = arg_given(&l->cli->args, "--merge") &&
                                                            is_set_up(l),
                                               .shown_top = l->into};
        struct cli_problem p = review_open(l->cli, l->root, options, &l->review);

        if (p.exit != 0)
                return p;
        l->extractor = extractor_new(l->review, "", EXTRACT_ARCHIVE);
        l->is_streamed = review_is_trivial(l->review);
        if (!l->is_streamed) {
                p = review_members(l);
                g_clear_pointer(&l->quota, g_free);
        }
        if (p.exit == 0)
                p = review_check(l->review, nullptr, 0);
        if (p.exit == 0 && arg_given(&l->cli->args, "--merge"))
                p = verify(l);
        return p;
}

/* --- the second pass */

/* In an empty directory that keeps its attributes, nothing else can do harm. */
static struct cli_problem check_skipped_top(const struct load *l, const struct txn_node *top,
                                            bool has_begun) {
        review_skip_top(l->review, top);
        if (!l->is_streamed)
                return CLI_NO_PROBLEM;
        review_add_any_file(l->review);
        if (!has_begun)
                return review_check(l->review, nullptr, 0);
        if (arg_given(&l->cli->args, "--expose") || !review_opens(l->review, REVIEW_ANY_FILE))
                return CLI_NO_PROBLEM;
        cleanup_free char *shown = cli_shown(l->into);
        return cli_problem(
                CTL_FAILED,
                "%s is less private than the archive's top directory, which comes after "
                "some of its files; run chmod go= on it, and repeat the load with --merge",
                shown);
}

/* In the tree, fsync of a directory is a barrier for all files. */
static errint_t flush(int root) {
        cleanup_fd int fd = openat(root, ".", O_RDONLY | O_CLOEXEC);

        if (fd < 0) /* a user may load into a directory that only others can read */
                return errno == EACCES ? 0 : -errno;
        return fsync(fd) < 0 && errno != EINVAL ? -errno : 0;
}

/* `more` is the reader's last result. */
static struct cli_problem conclude(const struct load *l, const struct tar_source *source, int more,
                                   uint64_t skipped_tops) {
        const struct extract_counts *c = extractor_counts(l->extractor);
        const struct tar_counts counts = {.files = c->files,
                                          .directories = c->directories + skipped_tops,
                                          .symlinks = c->symlinks,
                                          .others = c->others,
                                          .links = c->links,
                                          .bytes = c->data_bytes};
        const bool any = c->files + counts.directories + c->symlinks + c->others + c->links > 0;
        errint_t r = extractor_failure(l->extractor, &(const char *){});

        if (r == 0 && is_too_large(l))
                return size_problem(l, any ? "a part of it was loaded" : "nothing was loaded");
        if (r == 0 && more < 0)
                return cli_problem(CTL_FAILED, "%s: %s; %s", l->file,
                                   tar_reader_fault(source->reader),
                                   any ? "everything before that was loaded, but not verified"
                                       : "nothing was loaded");
        if (r == 0 && any)
                r = flush(l->root);
        if (r < 0)
                return cli_problem(CTL_FAILED,
                                   "%s: %s; the load is incomplete: once the directory is "
                                   "writable, repeat it with --merge",
                                   l->into, strerror(-r));
        tar_print_counts(l->cli, stdout, &counts);
        if (c->problems == 0)
                return CLI_NO_PROBLEM;
        return cli_problem(CTL_FAILED, "%s, see above",
                           counted(c->problems, "problem", "problems").text);
}

static struct cli_problem unpack(const struct load *l) {
        struct cli_problem p = CLI_NO_PROBLEM;
        uint64_t skipped_tops = 0;
        bool has_begun = false;
        int more = 0;

        begin_step(l, "unpacking");
        CLEANUP(tar_source_done) struct tar_source source = source_of(l, -1);
        source.reports = true;
        extractor_begin(l->extractor, l->root, false);
        while (p.exit == 0 && extractor_failure(l->extractor, &(const char *){}) == 0 &&
               (more = tar_source_next(&source)) > 0) {
                if (is_skipped_top(l, &source.member)) {
                        p = check_skipped_top(l, &source.member.node, has_begun);
                        skipped_tops++;
                } else {
                        (void)extractor_add(l->extractor, &source.member); /* it is counted */
                        has_begun = true;
                }
        }
        if (p.exit != 0)
                return p;
        extractor_finish(l->extractor);
        progress_end();
        note_pause(l, &source);
        if (more == 0 && !source.has_members)
                (void)cli_fail(l->cli, 0, "the archive has no members");
        return conclude(l, &source, more, skipped_tops);
}

static struct cli_problem load(struct load *l) {
        char why[RESOLVE_WHY];
        const bool is_in_tree = tree_mount_holds(l->into);
        struct tar_quota quota;

        if (is_in_tree)                                      /* the checks need its present state */
                (void)cli_drop(submit_try_catch_up(l->cli)); /* best effort */
        if (resolve_open_guarded(l->into, O_PATH | O_DIRECTORY, 0, l->cli->write_guard, &l->root,
                                 why) < 0)
                return cli_problem(CTL_FAILED, "%s: %s", l->into, why);
        /* Without a tree, the lookup of any name gives EIO. */
        if (faccessat(l->root, ".load", F_OK, 0) < 0 && errno == EIO)
                return cli_problem(CTL_FAILED,
                                   "%s: %s; nothing was loaded; see `coterie status`, as this node "
                                   "may have no tree yet",
                                   l->into, strerror(EIO));
        if (faccessat(l->root, ".", X_OK, AT_EACCESS) < 0)
                return cli_problem(CTL_FAILED, "%s: %s", l->into, strerror(errno));
        l->was_empty = !inode_has_entries(l->root);
        if (!l->was_empty && !arg_given(&l->cli->args, "--merge"))
                return cli_problem(
                        CTL_FAILED,
                        "%s is not empty; use --merge to load the archive over its contents",
                        l->into);
        if (is_in_tree && !can_be_read_twice(l->fd) && tar_quota_of(l->root, &quota) == 0)
                l->quota = g_memdup2(&quota, sizeof(quota));
        tar_locale();
        const struct cli_problem p = check(l);
        if (p.exit != 0)
                return p;
        return unpack(l);
}

static int cli_load(struct cli *cli) {
        const char *file = cli->args.words[0], *into = arg_text(&cli->args, "--into");
        cleanup_free char *mount = NULL;
        char why[RESOLVE_WHY];
        cleanup_fd int fd = -1;

        if (owner_options_check(cli) != 0 || cli_tell(cli, review_check_options(cli)) != 0)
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
        if (exit != 0)
                return exit;
        CLEANUP(load_done)
        struct load l = {
                .cli = cli, .file = file, .into = into ?: mount, .fd = steal_fd(&fd), .root = -1};
        const struct cli_problem p = load(&l);
        progress_end();
        return cli_tell(cli, p);
}

const struct cli_command command_load = COMMAND(
        "load", "[FILE]", cli_load, "extract a tar archive into the tree",
        .help = "Extracts FILE or standard input, which may be compressed with gzip, xz, zstd or bzip2, into the mounted tree "
                "or another directory. The target must be empty unless --merge is given. A path that "
                "exists keeps its owner, group, ACL and mode, as with apply. Loading "
                "is not atomic: other processes see the files appear in batches.",
        .examples = "coterie load /var/backups/tree.tar\n"
                    "coterie load tree.tar.zst --into /etc/cluster.d/old",
        .options = OPTIONS(
                OPTION("--into DIRECTORY",
                       "extract into this existing directory, not the tree's root"),
                OPTION("--merge", "overwrite files that are in the archive, and keep the rest"),
                DEPLOYMENT_OPTIONS,
                OPTION("--numeric-owner", "set owners by id, even if the archive has names"),
                OPTION("--owner-names", "set owners by name, where it exists here (the default)"),
                OPTION_JSON),
        .syntax = SYNTAX_DASH);
