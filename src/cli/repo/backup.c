/* backup.c: `coterie repo backup` and `coterie repo restore`. */
#include "session.h"

#include "archive/image.h"
#include "archive/lock_filter.h"
#include "common/progress.h"
#include "exposure/exposure.h"
#include "repo/extract.h"
#include "repo/inode_writer.h"
#include "repo/writer.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <time.h>

/* --- backup --- */

struct sink {
        struct repo_session *session;
        const json_t *status;
        struct repo_writer **writer;
};

static int no_backup(const struct repo_session *s) {
        progress_end();
        return cli_fail(s->cli, CTL_FAILED, "no backup was made: %s", repo_error(s->repo));
}

static errint_t add_bytes(void *ctx, const void *p, size_t n) {
        struct sink *sink = ctx;
        if (repo_writer_add(*sink->writer, p, n) == 0)
                return 0;
        (void)no_backup(sink->session);
        return -ECANCELED;
}

/* A standalone daemon takes a new cluster id at each start, by counting up the first eight bytes
 * and drawing the rest (daemon_found_cluster). So its tree is known by the first five, and by the
 * database's path, which tells it from a copy. 0: the daemon has told no id. */
static uint64_t tree_id(const char *cluster_id, const json_t *status) {
        if (cluster_id[strspn(cluster_id, "0")] == '\0')
                return 0;
        g_autofree char *name =
                strcmp(cli_text(status, "mode"), "standalone") == 0
                        ? g_strdup_printf("%.10s %s", cluster_id, cli_text(status, "database"))
                        : g_strdup(cluster_id);
        struct repo_id hash = repo_id_of(name, strlen(name));
        struct dec d;
        dec_init(&d, hash.bytes, sizeof(hash.bytes));
        return dec_u64(&d);
}

static errint_t begin_writer(void *ctx, const struct image_told *told) {
        struct sink *sink = ctx;
        *sink->writer =
                repo_writer_new(sink->session->chunks, tree_id(told->cluster_id, sink->status));
        return 0;
}

int repo_command_backup(struct repo_session *s) {
        CLEANUP(repo_writer_freep) struct repo_writer *writer = NULL;
        struct backup b = {.confirmed = (enum repo_sync)arg_number(s->args, "--sync-level") !=
                                        REPO_SYNC_NONE};
        struct image_told told;
        json_auto_t *status = NULL;
        struct timespec now;
        size_t index_len = 0;

        (void)clock_gettime(CLOCK_REALTIME, &now);
        int exit = cli_ask_json(s->cli, 1, (const char *const[]){"status"}, &status);
        if (exit == 0)
                exit = image_fetch(s->cli, begin_writer, add_bytes,
                                   &(struct sink){s, status, &writer}, &told);
        if (exit != 0)
                return exit;
        b.info = (struct index_info){.time = {.sec = now.tv_sec, .nsec = (uint32_t)now.tv_nsec},
                                     .pos = told.pos,
                                     .digest = told.digest,
                                     .adopted = told.adopted,
                                     .stale = told.stale};
        b.marks = told.stale ? 1u << MARK_STALE : 0;
        (void)g_strlcpy(b.info.host, g_get_host_name(), sizeof(b.info.host));
        progress_step(s->cli, "syncing", 0, PROGRESS_SHARE);
        if (repo_writer_finish(writer, &b.info, &b.id, &index_len) < 0)
                return no_backup(s);

        const struct chunk_counts *c = chunks_counts(s->chunks);
        uint64_t added = c->added_bytes + index_len;
        (void)repo_id_text(&b.id, b.name);
        backup_review(s->chunks, &b);
        json_t *result = backup_json(&b);
        (void)json_object_update_new(
                result, json_pack("{s:I, s:I, s:I, s:I}", "chunks_added", (json_int_t)c->added,
                                  "chunks_reused", (json_int_t)c->reused, "chunks_repaired",
                                  (json_int_t)c->repaired, "bytes_added", (json_int_t)added));
        session_print(s, stdout, result, "saved backup %.8s: %s, %s; added %s in %s%s%s", b.name,
                      counted(b.info.inodes, "inode", "inodes").text,
                      counted_bytes(b.info.bytes).text, counted_bytes(added).text,
                      counted(c->added, "chunk", "chunks").text, c->repaired ? "; rewrote " : "",
                      c->repaired ? counted(c->repaired, "damaged chunk", "damaged chunks").text
                                  : "");
        return 0;
}

/* --- restore --- */

static void print_problem(void *ctx, const char *path, const char *what, errint_t error) {
        cleanup_free char *shown = cli_shown(path);
        (void)cli_fail(ctx, CTL_FAILED, "%s: cannot %s: %s", shown, what, inode_strerror(error));
}

static void print_file(const struct snapshot *snapshot, size_t file, bool existed) {
        g_autofree char *path = snapshot_path_text(snapshot, file);
        cleanup_free char *shown = cli_shown(path);
        progress_end();
        (void)printf("%-7s %s\n", existed ? "replace" : "create", shown);
}

static bool approves(void *ctx, int directory, const GArray *paths) {
        const struct cli *cli = ctx;
        const struct exposure_options options = {.shown_top = arg_text(&cli->args, "--to"),
                                                 .origin = "in the backup",
                                                 .remedy = "restore --to a new directory instead",
                                                 .dry_run = arg_given(&cli->args, "--dry-run")};
        CLEANUP(exposure_freep)
        struct exposure *x = exposure_new_extraction(cli, directory, options);

        for (guint i = 0; i < paths->len; i++) {
                const struct extract_path *p = &g_array_index(paths, struct extract_path, i);
                const struct txn_node node = {.mode = p->attr.mode,
                                              .uid = p->attr.uid,
                                              .gid = p->attr.gid,
                                              .xattrs = p->xattrs,
                                              .xattrs_len = p->xattrs_len};
                if (p->is_written)
                        exposure_add(x,
                                     (struct exposure_change){.path = p->path,
                                                              .node = node,
                                                              .brings_content = p->attr.size > 0});
                else
                        exposure_add_origin(x, NULL, p->path, &node);
        }
        return exposure_ask(x) == 0;
}

static int restore_files(struct repo_session *s, const struct backup *b, struct snapshot *snapshot,
                         bool dry_run) {
        g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
        for (size_t i = 2, at = 0; i < s->args->n; i++) {
                if (session_find_path(s, snapshot, s->args->words[i], &at) != 0)
                        return CTL_FAILED;
                g_ptr_array_add(paths, snapshot_path_text(snapshot, at));
        }
        if (tree_mount_holds(arg_text(s->args, "--to")))
                (void)cli_drop(submit_try_catch_up(s->cli)); /* best effort */
        CLEANUP(lock_filter_freep)
        struct lock_filter *locks = lock_filter_new(s->cli, arg_text(s->args, "--to"));
        struct extract_options options = {.directory = arg_text(s->args, "--to"),
                                          .guard = s->cli->write_guard,
                                          .paths = (const char *const *)paths->pdata,
                                          .n_paths = paths->len,
                                          .overwrite = arg_given(s->args, "--overwrite"),
                                          .owner_names = arg_given(s->args, "--owner-names"),
                                          .dry_run = dry_run,
                                          .listed = dry_run && !s->cli->json ? print_file : NULL,
                                          .skips = locks ? lock_filter_skips : NULL,
                                          .filter = locks,
                                          .approves = approves,
                                          .problem = print_problem,
                                          .ctx = s->cli};
        struct extract_counts c = {0};
        errint_t r = extract(s->repo, snapshot, &options, &c);
        if (r == -ECANCELED)
                return CTL_FAILED;
        json_t *result = json_pack("{s:s, s:o, s:I, s:I, s:I, s:I, s:I, s:I}", "id", b->name,
                                   "directory", json_escaped(arg_text(s->args, "--to")), "files",
                                   (json_int_t)c.files, "directories", (json_int_t)c.directories,
                                   "others", (json_int_t)c.others, "bytes", (json_int_t)c.bytes,
                                   "lost", (json_int_t)c.lost, "problems", (json_int_t)c.problems);
        int exit = r < 0 ? session_fail(s) : 0;
        if (r != -EINTR && session_report_damage(s, result) != 0)
                exit = CTL_FAILED;
        if (r < 0) {
                json_decref(result);
                return exit;
        }
        cleanup_free char *shown = cli_shown(arg_text(s->args, "--to"));
        session_print(s, stdout, result, "%s %s and %s (%s) of backup %.8s to %s",
                      dry_run ? "would restore" : "restored",
                      counted(c.files + c.others, "file", "files").text,
                      counted(c.directories, "directory", "directories").text,
                      counted_bytes(c.bytes).text, b->name, shown);
        if (c.lost + c.problems > 0)
                return cli_fail(s->cli, CTL_FAILED, "%s could not be restored in full; see above",
                                counted(c.lost + c.problems, "path", "paths").text);
        return exit;
}

static int restore_state(struct repo_session *s, const struct backup *b, struct snapshot *snapshot,
                         bool dry_run) {
        const char *database = arg_text(s->args, "--db");
        struct state state;
        uint64_t adopted = 0;
        errint_t r = snapshot_to_state(snapshot, &state, &adopted);
        if (r == -ENODATA) {
                const struct index *x = snapshot_index(snapshot);
                for (size_t i = 0; index_nth(x, i); i++) /* so that all bad ones are named */
                        (void)chunks_is_sound(s->chunks, &index_nth(x, i)->id);
                json_t *unused = json_object();
                (void)session_report_damage(s, unused);
                json_decref(unused);
                return cli_fail(
                        s->cli, CTL_FAILED,
                        "no database was made, since it would be incomplete; --to restores every file that is not named above");
        }
        if (r < 0)
                return session_fail(s);
        int exit = dry_run ? 0 : restore_database(s->cli, database, &state, adopted);
        state_done(&state);
        if (exit != 0)
                return exit;
        cleanup_free char *shown = cli_shown(database);
        json_t *result = backup_json(b);
        (void)json_object_set_new(result, "database", json_escaped(database));
        session_print(s, stdout, result, "%s backup %.8s to the database %s: %s",
                      dry_run ? "would restore" : "restored", b->name, shown,
                      counted(b->info.inodes, "inode", "inodes").text);
        return 0;
}

int repo_command_restore(struct repo_session *s) {
        CLEANUP(snapshot_freep) struct snapshot *snapshot = NULL;
        /* Faults found while looking for the latest backup are not this one's. */
        CLEANUP(chunks_freep) struct chunks *search = chunks_new(s->repo, REPO_SYNC_NONE);
        struct backup *b = NULL;
        const char *database = arg_text(s->args, "--db");
        int exit = database ? restore_check_absent(s->cli, database) : 0;
        if (exit != 0)
                return exit;
        progress_step(s->cli, "reading the backup", 0, PROGRESS_SHARE);
        if (session_list(s) < 0 || backups_find(search, s->backups, s->args->words[1], &b) < 0 ||
            snapshot_load(s->chunks, b, &snapshot) < 0)
                return session_fail(s);
        progress_step(s->cli, "restoring", b->info.bytes, PROGRESS_BYTES);
        const bool dry_run = arg_given(s->args, "--dry-run");
        if (database)
                return restore_state(s, b, snapshot, dry_run);
        return restore_files(s, b, snapshot, dry_run);
}
