/* output.h: where commands write, in a directory that other users may write too. One of each at a
 * time, on the main thread. */
#pragma once

#include "base/io.h"
#include "cli.h"
#include "repo/inode_writer.h"

enum output_kind {
        OUTPUT_FILE,       /* site:monday is a local name */
        OUTPUT_REPOSITORY, /* s3:bucket is not */
};
/* Refuses a name such as user@host:file, which would become a local file. `path` may be NULL.
 * Returns 0, or the exit code after the line was printed. */
int output_check_local(const struct cli *cli, const char *path, enum output_kind kind);

/* A file as in base/io.h that a signal also removes. These return 0, or the exit code after the
 * line was printed. `remedy` follows the news that an exclusive file exists. */
int output_begin(const struct cli *cli, struct io_file *f, const char *path,
                 struct io_options options, const char *remedy);
int output_commit(const struct cli *cli, struct io_file *f, const char *path);
void output_done(struct io_file *f);

/* A new private directory, for code that opens its files by name. It is the working directory until
 * scratch_leave, so that nobody can redirect those names. */
struct scratch {
        int parent, previous;
        char *name; /* NULL unless it was entered */
};
errint_t scratch_enter(struct scratch *s, int parent, const char *name);
void scratch_leave(struct scratch *s); /* removes it if it is empty */
