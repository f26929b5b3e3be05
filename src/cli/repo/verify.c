/* verify.c: `coterie repo verify`. */
#include "session.h"

#include "common/progress.h"

#include "base/env.h"

static void print_chunk(void *ctx, const struct repo_id *id) {
        char path[CHUNK_PATH];
        (void)ctx;
        progress_pause();
        (void)fprintf(stderr, "%s\n", chunk_path(id, path));
        progress_resume();
}

int repo_command_verify(struct repo_session *s) {
        CLEANUP(chunk_set_freep) struct chunk_set *set = chunk_set_new();
        struct verify_options options = {.order = (enum verify_order)arg_number(s->args, "--order"),
                                         .now_ns = env_system()->monotonic_ns,
                                         .reading = arg_given(s->args, "--verbose") ? print_chunk
                                                                                    : NULL};
        struct verify_result v;
        uint64_t bad_indexes = 0;

        progress_step(s->cli, "reading the indexes", 0, PROGRESS_SHARE);
        if (session_list(s) < 0)
                return session_fail(s);
        for (guint i = 0; i < s->backups->len; i++) {
                errint_t r = chunk_set_add_backup(set, s->repo, backup_at(s->backups, i));
                if (r == -EINTR)
                        return session_fail(s);
                if (r < 0)
                        (void)session_fail(s);
                bad_indexes += r < 0;
        }
        progress_step(s->cli, "verifying", chunk_set_size(set), PROGRESS_SHARE);
        if (verify_chunks(s->chunks, set, &options, &v) < 0)
                return session_fail(s);

        const char *order = v.order == VERIFY_INODE ? "inode" : "index";
        uint64_t bytes = chunks_counts(s->chunks)->read_bytes;
        json_t *result = json_pack(
                "{s:I, s:I, s:I, s:s, s:I, s:I, s:I}", "backups", (json_int_t)s->backups->len,
                "chunks", (json_int_t)chunk_set_size(set), "bytes", (json_int_t)bytes, "order",
                order, "sampled", (json_int_t)v.sampled, "sort_bytes", (json_int_t)v.sort_bytes,
                "damaged_indexes", (json_int_t)bad_indexes);
        int exit = session_report_damage(s, result);
        uint64_t faults = chunks_faults(s->chunks) + bad_indexes;
        session_print(s, stdout, result, "read %s (%s) of %s in %s order: %s",
                      counted(chunk_set_size(set), "chunk", "chunks").text,
                      counted_bytes(bytes).text, counted(s->backups->len, "backup", "backups").text,
                      order, faults == 0 ? "no errors" : counted(faults, "error", "errors").text);
        return faults > 0 ? CTL_FAILED : exit;
}
