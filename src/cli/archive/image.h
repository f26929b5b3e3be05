/* image.h (private to cli): the whole state at one position, from the running daemon or from a backup file. */
#pragma once

#include "cli.h"
#include "store/store.h"
#include "repl/backup.h"

#include <glib.h>

struct image_told { /* by whoever gives the image */
        struct position pos;
        struct hash128 digest;
        uint64_t inodes, bytes;
        /* Of the node. A backup file does not have these. */
        char cluster_id[2 * CLUSTER_ID_SIZE + 1]; /* in hexadecimal */
        uint64_t adopted;
        bool stale;
};
typedef errint_t (*image_sink_fn)(void *ctx, const void *p, size_t n); /* a negative errno ends it; -ECANCELED: the sink has said why */

/* Asks the daemon to freeze its state and gives it to the sink; 0 or the exit code after the line was printed. begin: once, before the first bytes. */
int image_fetch(const struct cli *cli, errint_t (*begin)(void *ctx, const struct image_told *told), image_sink_fn sink, void *ctx, struct image_told *ret);
/* The same, put together. salvage: also of a damaged database (losses.h). */
int image_fetch_state(const struct cli *cli, bool salvage, struct state *ret);
/* The same, but the files of a large tree stay with the daemon if it agrees. Free *ret_files, also after a failure; NULL: the state has them. */
struct lent_files;
int image_borrow_state(const struct cli *cli, struct state *ret, struct lent_files **ret_files);
void image_warn_if_stale(const struct cli *cli, const struct image_told *told); /* for callers of image_fetch */
int image_get_state(const struct cli *cli, const char *from, struct state *ret); /* from a backup file; NULL: from the daemon */

/* A new database from a state, which restore_database may leave empty. Both return 0, or the exit code after the line was printed. */
int restore_check_absent(const struct cli *cli, const char *db);
int restore_database(struct cli *cli, const char *db, struct state *state, uint64_t adopted);
/* If writing fails, this also sets *cause. */
int restore_database_with_cause(struct cli *cli, const char *db, struct state *state, uint64_t adopted, errint_t *cause);

/* --- backup files (docs/internals/format.md) */
struct backup_writer {
        int fd; /* of an empty file; the rest starts zeroed */
        struct backup_blocks blocks;
};
errint_t backup_head(void *writer, const struct image_told *told);
errint_t backup_add(void *writer, const void *p, size_t n);
errint_t backup_add_config(struct backup_writer *w, const GPtrArray *files); /* after the image; as in repo/node_config.h */
errint_t backup_finish(struct backup_writer *w); /* on the medium afterwards */

/* doing: as progress.h has it. Reads and verifies it whole: checksums, then the state's own digest. -EBADMSG, -ENOTSUP (a newer format): with a line in fault.
 * ret_config may be NULL. It gets the node's configuration, or stays as it is if that cannot be decoded. */
errint_t backup_read(const struct cli *cli, const char *doing, int fd, struct state *ret, uint64_t *ret_adopted, struct image_told *ret_told, GPtrArray **ret_config, char *fault, size_t fault_size);
/* The same by name: 0, or the exit code after the line was printed. */
int backup_load_file(const struct cli *cli, const char *path, struct state *ret, uint64_t *ret_adopted, struct image_told *ret_told, GPtrArray **ret_config);

/* check.c: the store's own check, with its steps shown. */
errint_t check_database(const struct cli *cli, const char *path, void (*fault)(void *ctx, const char *line), void *ctx,
                        struct store_check_result *ret); /* as store_check */
