/* target_contents.h: the directory in which a service keeps each content once, under its digest.
 * A content is verified whenever it is read. Problems are as in target.h. Main thread only. */
#pragma once

#include "rollout/target_files.h"

char *contents_directory(const char *service); /* g_free it */
bool contents_have(const char *directory, const struct target_digest *digest);
/* -EBADMSG: it is missing or damaged. */
errint_t contents_read(const char *directory, const struct target_digest *digest,
                       struct blob **ret);
char *contents_of(const char *directory, const struct target_file *f, struct blob **ret);
/* Stores it unless it is there, and then adds the new file's path to `unflushed`. */
char *contents_add(const char *directory, const struct target_digest *digest, struct blob *content,
                   GPtrArray *unflushed);
/* Removes all but the contents of `files`, and `also`. An error does not stop it. */
errint_t contents_keep(const char *directory, GTree *files, const struct target_digest *also);
