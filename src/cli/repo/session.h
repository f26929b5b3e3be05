/* session.h: what the `coterie repo` commands share: the open repository, and the
 * report of bad chunks. Private to cli. Functions that return int return an exit code. */
#pragma once

#include "cli.h"
#include "common/message.h"
#include "core/txn.h"
#include "repo/prune.h"
#include "repo/ranking.h"
#include "repo/snapshot.h"
#include "repo/stream.h"
#include "repo/verify.h"

struct repo_session {
        struct cli *cli;
        const struct arguments *args; /* the first word is the repository */
        struct repo *repo;
        struct chunks *chunks;
        GArray *backups; /* NULL until session_list */
};

int session_fail(const struct repo_session *s); /* prints the repository's error */
errint_t session_list(struct repo_session *s);
/* Finds a path that the user gave. One that the backup has as it is written comes first. */
int session_find_path(const struct repo_session *s, const struct snapshot *snapshot,
                      const char *argument, size_t *ret_at);
/* The state to restore, without its content. It follows --owner-names. */
struct txn_node session_node_of(const struct repo_session *s, const struct snapshot *snapshot,
                                const struct snapshot_inode *inode);
/* Names each chunk that could not be read, with its backups and paths: on standard error, and under
 * "damaged" in the result. Returns 0 if there is none. */
int session_report_damage(struct repo_session *s, json_t *result);
/* The JSON if it was asked for, else the text and a newline. Takes the result over. */
void session_print(const struct repo_session *s, FILE *f, json_t *result, const char *format, ...)
        __attribute__((format(printf, 4, 5)));

#define TREE_TEXT 17
const char *backup_tree_text(const struct backup *b, char buf[TREE_TEXT]); /* "-" for none */
/* The `tree` of the backups of the daemon with this id and status. 0: it has told no id. */
uint64_t backup_tree_id(const char *cluster_id, const json_t *status);
json_t *backup_json(const struct backup *b);
struct counted counted_bytes(uint64_t n);

int repo_command_backup(struct repo_session *s);
int repo_command_list(struct repo_session *s);
int repo_command_diff(struct repo_session *s);
int repo_command_restore(struct repo_session *s);
int repo_command_verify(struct repo_session *s);
int repo_command_prune(struct repo_session *s);
int repo_command_ls(struct repo_session *s);
int repo_command_cat(struct repo_session *s);
int repo_command_forget(struct repo_session *s);
int repo_command_metrics(struct repo_session *s);
int repo_command_export(struct repo_session *s);
int repo_command_import(struct repo_session *s);

/* Opens the target of a stream: "-", a device, or a new file (then *ret_created). */
int stream_target_open(const struct cli *cli, const char *target, bool overwrite, int *ret,
                       bool *ret_created);

#define OPTION_COMMIT_BYTES                                                                        \
        OPTION("--commit-bytes SIZE", "flush the data and write a catalog after every SIZE",       \
               .fallback = "128G", .parse = parse_bytes, .min = STREAM_BLOCK,                      \
               .valid = "a size of 256K or more, such as 128G")
#define OPTION_OVERWRITE_DEVICE OPTION("--overwrite", "write to a block device that is not blank")
int bench_stream(struct cli *cli);
