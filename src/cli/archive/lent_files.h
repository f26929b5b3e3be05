/* lent_files.h (private to cli): the content of regular files, one at a time, from an image that
 * the daemon has lent (admin/image_loans.h). The state has stand-ins in their place. */
#pragma once

#include "cli.h"
#include "core/blob.h"

struct lent_files;
struct lent_files *lent_files_new(const struct cli *cli, const char *token);
void lent_files_free(struct lent_files *f); /* gives the image back */
DEFINE_FREEP(lent_files_free, struct lent_files)

/* Names the files first, in the order in which they will be read. None is empty. */
void lent_files_plan(struct lent_files *f, uint64_t ino);
/* The next one, checked against the digest of its stand-in. -ECANCELED, after printing the line. */
errint_t lent_files_read(struct lent_files *f, uint64_t ino, const struct blob *stand_in,
                         struct blob **ret);
int lent_files_exit(const struct lent_files *f); /* the exit code for that failure */
