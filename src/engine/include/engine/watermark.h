/* watermark.h: the file `watermark` in a member's run directory, which says how far the log was
 * written. It outlasts the daemon but not the boot, and is a witness for repl/vouch.h.
 *
 * The file is mapped, so keeping it current costs no system call. Each field is a lower bound of
 * its own, so a kill between two updates does no harm. docs/internals/format.md has the bytes.
 *
 * Any thread may call. All functions accept NULL for the file. */
#pragma once

#include "repl/vouch.h"

struct watermark_file;

/* Creates the file if it is missing, and keeps what it says. Logs a failure and returns NULL. */
struct watermark_file *watermark_open(const char *run_dir);
void watermark_close(struct watermark_file *w);
/* So many zero bytes, aligned to 8, are an empty one too. */
#define WATERMARK_SIZE 24u

/* False if the file says nothing about this cluster. */
bool watermark_get(const struct watermark_file *w, const uint8_t cluster_id[16],
                   struct watermark *ret);
void watermark_set_cluster(struct watermark_file *w, const uint8_t cluster_id[16]);
void watermark_set_promised(struct watermark_file *w, uint64_t promised);
void watermark_set_seq(struct watermark_file *w, uint64_t seq);
