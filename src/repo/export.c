/* export.c: see repo/export.h. */
#include "repo/export.h"

#include "repo/chunk_set.h"

#include <unistd.h>

/* --- export --- */

struct exporter {
        struct chunks *chunks;
        struct stream_writer *writer;
        struct chunk_set *written;
        const char *name;
        struct export_counts *counts;
};

static errint_t check_write(const struct exporter *x, errint_t error) {
        struct repo *repo = chunks_repo(x->chunks);
        x->counts->stream = stream_writer_counts(x->writer);
        repo_progress(repo, x->counts->stream.bytes);
        if (error < 0 && error != -EINTR)
                return repo_fail(repo, error, "cannot write to %s: %s", x->name, strerror(-error));
        return error < 0 ? repo_fail(repo, error, "interrupted") : repo_check_interrupt(repo);
}

static errint_t export_backup(struct exporter *x, const struct backup *b) {
        struct repo *repo = chunks_repo(x->chunks);
        size_t first = chunk_set_size(x->written);
        errint_t r = chunk_set_add_backup(x->written, repo, b);
        for (size_t i = first; i < chunk_set_size(x->written) && r == 0; i++) {
                const struct repo_id *id = chunk_set_at(x->written, i);
                struct chunk chunk;
                if (!chunks_get(x->chunks, id, &chunk))
                        continue;
                x->counts->chunks++;
                r = check_write(x, stream_write(x->writer, &(struct stream_record){
                                                                   STREAM_CHUNK, *id, chunk.file,
                                                                   chunk.file_len}));
        }
        if (r < 0)
                return r;

        char path[BACKUP_PATH];
        cleanup_free uint8_t *index = NULL;
        size_t len = 0;
        r = repo_read(repo, backup_path(b, path), INDEX_MAX, &index, &len);
        if (r < 0)
                return repo_fail_at(repo, r, "read", path);
        x->counts->backups++;
        return check_write(x, stream_write(x->writer, &(struct stream_record){STREAM_INDEX, b->id,
                                                                              index, len}));
}

errint_t repo_export(struct chunks *c, GArray *backups, struct stream_writer *w, const char *name,
                     struct export_counts *counts) {
        CLEANUP(chunk_set_freep) struct chunk_set *written = chunk_set_new();
        struct exporter x = {
                .chunks = c, .writer = w, .written = written, .name = name, .counts = counts};
        errint_t r = 0;
        for (guint i = 0; i < backups->len && r == 0; i++)
                r = export_backup(&x, backup_at(backups, i));
        return r < 0 ? r : check_write(&x, stream_finish(w));
}

/* --- import --- */

struct importer {
        struct chunks *chunks;
        struct chunk_set *indexes; /* that were read */
        struct export_counts *counts;
};

static errint_t import_index(struct importer *x, const struct stream_record *record) {
        struct repo *repo = chunks_repo(x->chunks);
        CLEANUP(index_freep) struct index *index = NULL;
        errint_t r = index_decode(record->data, record->len, &index);
        if (r == -ENOTSUP)
                return repo_fail(repo, r,
                                 "the stream has a backup in a newer format; upgrade coterie");
        if (r < 0)
                return r;

        /* A chunk that the stream has lost may be in the repository. */
        bool whole = true;
        for (size_t i = 0; index_nth(index, i) && r == 0; i++)
                r = chunks_keep(x->chunks, &index_nth(index, i)->id, &whole);

        struct backup b = {.id = record->id, .confirmed = true};
        char path[BACKUP_PATH];
        (void)repo_id_text(&b.id, b.name);
        bool present = faccessat(repo_fd(repo), backup_path(&b, path), F_OK, 0) == 0;
        if (r == 0)
                r = backup_publish(x->chunks, record->data, record->len, whole, &b.id);
        if (r < 0)
                return r;
        chunk_set_add(x->indexes, &b.id);
        x->counts->backups += whole;
        x->counts->present += whole && present;
        x->counts->incomplete += !whole;
        return 0;
}

static void check_listed(void *ctx, enum stream_kind kind, const struct repo_id *id,
                         uint64_t block) {
        struct importer *x = ctx;
        (void)block;
        x->counts->incomplete += kind == STREAM_INDEX && chunk_set_find(x->indexes, id) == SIZE_MAX;
}

/* -EBADMSG: the record is damaged. */
static errint_t import_record(struct importer *x, const struct stream_record *record) {
        if (record->kind == STREAM_CHUNK) {
                errint_t r = chunks_put_file(x->chunks, &record->id, record->data, record->len);
                x->counts->chunks += r == 0;
                return r;
        }
        struct repo_id id = repo_id_of(record->data, record->len);
        if (!repo_id_equal(&id, &record->id))
                return -EBADMSG;
        if (record->kind == STREAM_INDEX)
                return import_index(x, record);
        if (record->kind == STREAM_CATALOG)
                return stream_catalog_each(record, check_listed, x);
        return record->kind == STREAM_END ? 0 : -EBADMSG;
}

static errint_t explain(struct repo *repo, errint_t error, const char *name) {
        if (error == -EINTR)
                return repo_fail(repo, error, "interrupted");
        if (error == -EMEDIUMTYPE)
                return repo_fail(repo, error, "%s is not a stream of `coterie repo export`", name);
        if (error == -ENOTSUP)
                return repo_fail(repo, error, "%s has a newer format; upgrade coterie", name);
        return repo_fail(repo, error, "cannot read %s: %s", name, strerror(-error));
}

errint_t repo_import(struct chunks *c, struct stream_reader *reader, const char *name,
                     struct export_counts *counts) {
        CLEANUP(chunk_set_freep) struct chunk_set *indexes = chunk_set_new();
        struct importer x = {.chunks = c, .indexes = indexes, .counts = counts};
        struct stream_record record = {.kind = STREAM_CHUNK};
        uint64_t damaged = 0;
        errint_t r = 0;

        while (r == 0 && !counts->cut_short &&
               (record.kind != STREAM_END || stream_read_next(reader))) {
                r = stream_read(reader, &record);
                counts->cut_short = r == -ENODATA;
                if (r < 0) {
                        r = counts->cut_short ? 0 : explain(chunks_repo(c), r, name);
                } else {
                        r = import_record(&x, &record);
                        damaged += r == -EBADMSG;
                        r = r == -EBADMSG ? 0 : r;
                }
                counts->stream = stream_reader_counts(reader);
                counts->stream.damaged += damaged;
                repo_progress(chunks_repo(c), counts->stream.bytes);
        }
        return r;
}
