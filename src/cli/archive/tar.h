/* tar.h (private to cli): a tree as a tar archive, and an archive into a directory; through libarchive. */
#pragma once

#include "cli.h"
#include "core/state.h"

struct tar_counts {
        uint64_t files, directories, symlinks, others, links /* further names */, bytes, left_out /* sockets: tar has none */;
};
struct lent_files;
struct losses;
/* Writes the whole tree to fd, but for the files that `damage` has; -errno with a line in fault. lent: has the content of files,
 * or is NULL. -ECANCELED: it has failed and said why, and the archive ends inside a member, so that its reader fails too. */
errint_t tar_write(const struct tree *t, struct lent_files *lent, const struct losses *damage, bool owner_names, int fd, struct tar_counts *ret, char *fault, size_t fault_size);
struct archive;
/* Why the library failed last, with the system's words if it leaves them out. */
void tar_fault(struct archive *a, const char *otherwise, char *buf, size_t size);
/* Names are bytes, but libarchive converts them by the locale: selects one in which UTF-8 is written unchanged. */
void tar_locale(void);

void tar_print_counts(const struct cli *cli, FILE *f, const struct tar_counts *c); /* dump.c */
