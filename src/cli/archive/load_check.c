/* load_check.c: see load_check.h. */
#include "load_check.h"

#include "base/acl.h"
#include "common/progress.h"
#include "exposure/exposure.h"
#include "lock_filter.h"
#include "tar.h"
#include "tar_reader.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static struct exposure *begin(const struct cli *cli, int top, const char *into) {
        const struct exposure_options options = {
                .shown_top = into,
                .origin = "in the archive",
                .remedy = "load the archive --into an empty, private directory instead"};

        return exposure_new_extraction(cli, top, options);
}

/* As the inode writer will make it. Its xattrs are in `xattrs`, which this initializes. */
static struct txn_node node_of(struct archive_entry *e, struct enc *xattrs) {
        struct txn_node node = {.mode = archive_entry_mode(e),
                                .uid = (uint32_t)archive_entry_uid(e),
                                .gid = (uint32_t)archive_entry_gid(e)};
        const char *key = NULL;
        const void *value = NULL;
        size_t len = 0;

        enc_init(xattrs, SSIZE_MAX);
        (void)archive_entry_xattr_reset(e);
        while (archive_entry_xattr_next(e, &key, &value, &len) == 0) {
                uint32_t permissions = 0;
                if (strcmp(key, ACL_ACCESS) != 0 ||
                    !acl_permissions(value, len, &permissions, &(bool){false}))
                        continue;
                node.mode = (node.mode & ~(uint32_t)ACCESSPERMS) | permissions;
                enc_text(xattrs, key);
                enc_bytes(xattrs, value, len);
        }
        node.xattrs = xattrs->data;
        node.xattrs_len = xattrs->len;
        return node;
}

static void add_top_as_origin(struct exposure *x, struct archive_entry *top) {
        CLEANUP(enc_done) struct enc xattrs = {0};
        const struct txn_node node = node_of(top, &xattrs);

        exposure_add_origin(x, NULL, "/", &node);
}

static void add_member(struct exposure *x, const char *path, struct archive_entry *e,
                       bool inherits_acl) {
        CLEANUP(enc_done) struct enc xattrs = {0};
        const char *link = archive_entry_hardlink(e);
        g_autofree char *target = link ? tar_normalise(link) : NULL;

        if (link && (!target || !target[1])) /* it will not be loaded */
                return;
        exposure_add(x, (struct exposure_change){.path = path,
                                                 .link_to = link ? target + 1 : NULL,
                                                 .node = node_of(e, &xattrs),
                                                 .brings_content = archive_entry_size(e) > 0,
                                                 .keeps_acl = true,
                                                 .inherits_acl = inherits_acl});
}

/* The extraction ends at the same fault as this, if there is one, and reports it. */
static void add_members(const struct cli *cli, struct exposure *x, struct tar_reader *reader) {
        CLEANUP(lock_filter_freep) struct lock_filter *locks = lock_filter_new(cli, ".");
        const bool top_stays = arg_given(&cli->args, "--into");
        const struct tar_member *m = NULL;
        bool exact_acls = false;

        while (tar_reader_next(reader, &m) > 0) {
                g_autofree char *name = tar_normalise(archive_entry_pathname(m->entry));
                const bool is_directory = tar_is_directory(m->entry);
                if (!name || m->unusable || (!name[1] && !is_directory) ||
                    (locks && lock_filter_covers(locks, name + 1, is_directory)))
                        continue;
                exact_acls |= tar_has_default_acl(m->entry);
                if (name[1])
                        add_member(x, name + 1, m->entry, !exact_acls);
                else if (top_stays)
                        add_top_as_origin(x, m->entry);
                else
                        add_member(x, "/", m->entry, false);
        }
}

static int fail_copying(const struct cli *cli, errint_t error) {
        return cli_fail(cli, CTL_FAILED,
                        "cannot keep the archive in memory to check it: %s; nothing was loaded; "
                        "save it to a file, and load that",
                        strerror(-error));
}

int load_check_archive(struct cli *cli, const char *into, int *fd) {
        cleanup_fd int top = open(".", O_PATH | O_CLOEXEC), copy = -1;
        off_t start = lseek(*fd, 0, SEEK_CUR);
        struct stat st;

        if (arg_given(&cli->args, "--expose"))
                return 0;
        if (start < 0 || fstat(*fd, &st) < 0 || !S_ISREG(st.st_mode)) {
                start = 0;
                copy = memfd_create("archive", MFD_CLOEXEC); /* keeps secrets off the disks */
                if (copy < 0)
                        return fail_copying(cli, -errno);
        }
        CLEANUP(exposure_freep) struct exposure *x = begin(cli, top, into);
        CLEANUP(tar_reader_freep)
        struct tar_reader *reader =
                tar_reader_new(*fd, copy, arg_given(&cli->args, "--numeric-owner"));
        add_members(cli, x, reader);
        progress_end();
        if (tar_reader_copy_error(reader) < 0)
                return fail_copying(cli, tar_reader_copy_error(reader));
        tar_note_pause(cli, reader);
        if (copy >= 0) {
                cleanup_fdp_(fd);
                *fd = steal_fd(&copy);
        }
        if (lseek(*fd, start, SEEK_SET) < 0)
                return cli_fail(cli, CTL_FAILED, "cannot read the archive again: %s",
                                strerror(errno));
        return exposure_ask(x);
}

int load_check_top(const struct cli *cli, struct archive_entry *top, bool begun) {
        const char *into = arg_text(&cli->args, "--into");
        cleanup_fd int fd = open(".", O_PATH | O_CLOEXEC);
        CLEANUP(exposure_freep) struct exposure *x = begin(cli, fd, into);

        add_top_as_origin(x, top);
        exposure_add_any_file(x);
        if (!begun)
                return exposure_ask(x);
        if (arg_given(&cli->args, "--expose") || !exposure_opens(x, EXPOSURE_ANY_FILE))
                return 0;
        cleanup_free char *shown = cli_shown(into);
        return cli_fail(cli, CTL_FAILED,
                        "%s is less private than the archive's top directory, which comes after "
                        "some of its files; run chmod go= on it, and repeat the load with --merge",
                        shown);
}
