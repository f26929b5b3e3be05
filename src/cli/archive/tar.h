/* tar.h (private to cli): a tree as a tar archive, and an archive into a directory; through libarchive. */
#pragma once

#include "cli.h"
#include "core/state.h"

struct tar_counts {
        uint64_t files, directories, symlinks, others, links /* further names */, bytes, left_out /* sockets: tar has none */;
};
/* Writes the whole tree to fd; -errno with a line in fault. */
errint_t tar_write(const struct tree *t, int fd, struct tar_counts *ret, char *fault, size_t fault_size);
/* Lays the archive over the current directory. */
typedef void (*tar_problem_fn)(void *ctx, const char *path, const char *why); /* an entry could not be made as it is in the archive */
errint_t tar_extract(int fd, tar_problem_fn problem, void *ctx, struct tar_counts *ret, uint64_t *ret_problems, char *fault, size_t fault_size);
struct archive;
/* Why the library failed last, with the system's words if it leaves them out. */
void tar_fault(struct archive *a, const char *otherwise, char *buf, size_t size);
/* Names are bytes, but libarchive converts them by the locale: one in which every byte sequence survives. */
void tar_locale(void);
