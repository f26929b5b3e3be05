/* writer.h: makes a backup from the bytes of an image (repl/image.h). It is listed only after
 * repo_writer_finish; until then the repository gains unused chunks at most. */
#pragma once

#include "repo/backups.h"
#include "repo/node_config.h"

struct repo_writer;
/* tree: as in struct index_info. */
struct repo_writer *repo_writer_new(struct chunks *c, uint64_t tree);
void repo_writer_free(struct repo_writer *w);
DEFINE_FREEP(repo_writer_free, struct repo_writer)
/* At most once, before the image. */
errint_t repo_writer_add_config(struct repo_writer *w, const GPtrArray *files);
errint_t repo_writer_add(struct repo_writer *w, const void *p, size_t n);
/* info: its tree, inodes and sizes are filled in. ret_index_len: the size of the index file. */
errint_t repo_writer_finish(struct repo_writer *w, struct index_info *info, struct repo_id *ret,
                            size_t *ret_index_len);
