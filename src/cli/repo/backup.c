/* backup.c: `coterie repo backup`. */
#include "session.h"

#include "archive/config_save.h"
#include "archive/image.h"
#include "common/progress.h"
#include "repo/writer.h"

#include <time.h>

struct sink {
        struct repo_session *session;
        const json_t *status;
        const GPtrArray *config;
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
 * database's path, which tells it from a copy. */
uint64_t backup_tree_id(const char *cluster_id, const json_t *status) {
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
        *sink->writer = repo_writer_new(sink->session->chunks,
                                        backup_tree_id(told->cluster_id, sink->status));
        if (repo_writer_add_config(*sink->writer, sink->config) == 0)
                return 0;
        (void)no_backup(sink->session);
        return -ECANCELED;
}

static int check_name(struct repo_session *s, const char *name) {
        if (name && (session_list(s) < 0 || backups_check_name_free(s->repo, s->backups, name) < 0))
                return no_backup(s);
        return 0;
}

static void print_result(const struct repo_session *s, const struct backup *b, size_t index_len) {
        const struct chunk_counts *c = chunks_counts(s->chunks);
        uint64_t added = c->added_bytes + index_len;
        json_t *result = backup_json(b);
        (void)json_object_update_new(
                result, json_pack("{s:I, s:I, s:I, s:I}", "chunks_added", (json_int_t)c->added,
                                  "chunks_reused", (json_int_t)c->reused, "chunks_repaired",
                                  (json_int_t)c->repaired, "bytes_added", (json_int_t)added));
        session_print(s, stdout, result, "saved backup %.8s%s%s: %s, %s; added %s in %s%s%s",
                      b->name, b->info.name[0] ? " as " : "", b->info.name,
                      counted(b->info.inodes, "inode", "inodes").text,
                      counted_bytes(b->info.bytes).text, counted_bytes(added).text,
                      counted(c->added, "chunk", "chunks").text, c->repaired ? "; rewrote " : "",
                      c->repaired ? counted(c->repaired, "damaged chunk", "damaged chunks").text
                                  : "");
}

int repo_command_backup(struct repo_session *s) {
        CLEANUP(repo_writer_freep) struct repo_writer *writer = NULL;
        struct backup b = {.confirmed = (enum repo_sync)arg_number(s->args, "--sync-level") !=
                                        REPO_SYNC_NONE};
        const char *name = arg_text(s->args, "--name");
        struct image_told told;
        json_auto_t *status = NULL;
        struct timespec now;
        size_t index_len = 0;

        (void)clock_gettime(CLOCK_REALTIME, &now);
        int exit = check_name(s, name);
        if (exit == 0)
                exit = cli_ask_json(s->cli, 1, (const char *const[]){"status"}, &status);
        if (exit != 0)
                return exit;
        g_autoptr(GPtrArray) config = config_save_collect(s->cli, status);
        exit = image_fetch(s->cli, begin_writer, add_bytes,
                           &(struct sink){s, status, config, &writer}, &told);
        if (exit != 0)
                return exit;
        b.info = (struct index_info){.time = {.sec = now.tv_sec, .nsec = (uint32_t)now.tv_nsec},
                                     .pos = told.pos,
                                     .digest = told.digest,
                                     .adopted = told.adopted,
                                     .stale = told.stale};
        b.marks = told.stale ? 1u << MARK_STALE : 0;
        (void)g_strlcpy(b.info.host, g_get_host_name(), sizeof(b.info.host));
        (void)g_strlcpy(b.info.name, name ?: "", sizeof(b.info.name));
        progress_step(s->cli, "syncing", 0, PROGRESS_SHARE);
        if (repo_writer_finish(writer, &b.info, &b.id, &index_len) < 0)
                return no_backup(s);

        (void)repo_id_text(&b.id, b.name);
        backup_review(s->chunks, &b);
        print_result(s, &b, index_len);
        return 0;
}
