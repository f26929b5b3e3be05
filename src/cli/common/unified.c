/* unified.c: see unified.h. */
#include "unified.h"

#include "base/child.h"
#include "repo/inode_writer.h"

#include <signal.h>
#include <string.h>
#include <sys/mman.h>

int cli_unified_diff(const struct cli *cli, const char *old_label, const struct blob *old,
                     const char *new_label, const struct blob *new) {
        cleanup_fd int before = memfd_create("diff", 0), after = memfd_create("diff", 0);
        errint_t r = before < 0 || after < 0 ? -errno
                                             : inode_fill_from_blob((void *)(uintptr_t)old, before);
        char a[32], b[32];
        int status = 0;

        if (r < 0 || (r = inode_fill_from_blob((void *)(uintptr_t)new, after)) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", old_label, strerror(-r));
        (void)fflush(stdout); /* main checks the stream */
        const struct child diff = {.argv = CHILD_ARGV("diff", "-u", "--label", old_label, "--label",
                                                      new_label, fd_path(before, a),
                                                      fd_path(after, b))};
        const bool ended = child_run(&diff, &status) == 0;
        if (ended && WIFSIGNALED(status) && WTERMSIG(status) == SIGPIPE)
                (void)raise(SIGPIPE); /* the reader has left, as head(1) or a pager does */
        if (!ended || !WIFEXITED(status) || WEXITSTATUS(status) > 2)
                return cli_fail(cli, CTL_FAILED, "diff(1) cannot be run");
        return WEXITSTATUS(status) == 2 ? CTL_FAILED : 0; /* diff has printed the reason */
}
