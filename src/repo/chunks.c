/* chunks.c: see repo/chunks.h. */
#include "repo/chunks.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <zstd.h>

#define LEVEL       3
#define DIRECTORIES 256u

struct chunks {
        struct repo *repo;
        enum repo_sync sync;
        ZSTD_CCtx *compressor;
        ZSTD_DCtx *decompressor;
        uint8_t *data, *packed;
        uint8_t *file;              /* the last one read */
        GHashTable *sound, *faults; /* id; id -> text */
        bool used[DIRECTORIES];
        struct chunk_counts counts;
};

struct chunks *chunks_new(struct repo *r, enum repo_sync sync) {
        struct chunks *c = NEW(struct chunks);
        c->repo = r;
        c->sync = sync;
        c->compressor = ZSTD_createCCtx();
        c->decompressor = ZSTD_createDCtx();
        POST(c->compressor && c->decompressor);
        c->data = xmalloc(CHUNK_MAX);
        c->packed = xmalloc(CHUNK_FILE_MAX);
        c->sound = g_hash_table_new_full(repo_id_hash, repo_id_equal, g_free, NULL);
        c->faults = g_hash_table_new_full(repo_id_hash, repo_id_equal, g_free, g_free);
        return c;
}

void chunks_free(struct chunks *c) {
        if (!c)
                return;
        (void)ZSTD_freeCCtx(c->compressor);
        (void)ZSTD_freeDCtx(c->decompressor);
        free(c->data);
        free(c->packed);
        free(c->file);
        g_hash_table_unref(c->sound);
        g_hash_table_unref(c->faults);
        free(c);
}

struct repo *chunks_repo(const struct chunks *c) {
        return c->repo;
}

enum repo_sync chunks_sync_level(const struct chunks *c) {
        return c->sync;
}

const struct chunk_counts *chunks_counts(const struct chunks *c) {
        return &c->counts;
}

const char *chunk_path(const struct repo_id *id, char buf[CHUNK_PATH]) {
        char text[REPO_ID_TEXT];
        (void)snprintf(buf, CHUNK_PATH, "chunks/%02x/%s", id->bytes[0], repo_id_text(id, text));
        return buf;
}

/* --- reading --- */

static errint_t unpack(struct chunks *c, const void *p, size_t n, size_t *ret_len) {
        size_t len = ZSTD_decompressDCtx(c->decompressor, c->data, CHUNK_MAX, p, n);
        if (ZSTD_isError(len) || len == 0)
                return -EBADMSG;
        *ret_len = len;
        return 0;
}

static errint_t load(struct chunks *c, const struct repo_id *id, struct chunk *ret) {
        char path[CHUNK_PATH];
        free(steal_pointer(&c->file));
        errint_t r =
                repo_read(c->repo, chunk_path(id, path), CHUNK_FILE_MAX, &c->file, &ret->file_len);
        if (r < 0)
                return r == -EFBIG ? -EBADMSG : r;
        c->counts.read_bytes += ret->file_len;
        ret->file = c->file;
        ret->data = c->data;
        return unpack(c, ret->file, ret->file_len, &ret->len);
}

static bool has_id(const struct repo_id *id, const void *p, size_t n) {
        struct repo_id found = repo_id_of(p, n);
        return repo_id_equal(&found, id);
}

bool chunks_get(struct chunks *c, const struct repo_id *id, struct chunk *ret) {
        errint_t r = load(c, id, ret);
        if (r == 0 && has_id(id, ret->data, ret->len))
                return true;
        const char *why = r == -ENOENT ? "missing" : r == 0 || r == -EBADMSG ? "damaged" : NULL;
        (void)g_hash_table_insert(c->faults, g_memdup2(id, sizeof(*id)),
                                  why ? g_strdup(why)
                                      : g_strdup_printf("unreadable (%s)", strerror(-r)));
        return false;
}

static void mark_sound(struct chunks *c, const struct repo_id *id) {
        (void)g_hash_table_add(c->sound, g_memdup2(id, sizeof(*id)));
        (void)g_hash_table_remove(c->faults, id);
}

bool chunks_is_sound(struct chunks *c, const struct repo_id *id) {
        struct chunk chunk;
        if (g_hash_table_contains(c->sound, id))
                return true;
        if (chunks_fault(c, id) || !chunks_get(c, id, &chunk))
                return false;
        mark_sound(c, id);
        return true;
}

bool chunks_is_present(struct chunks *c, const struct repo_id *id) {
        char path[CHUNK_PATH];

        return faccessat(repo_fd(chunks_repo(c)), chunk_path(id, path), F_OK, 0) == 0;
}

const char *chunks_fault(const struct chunks *c, const struct repo_id *id) {
        return g_hash_table_lookup(c->faults, id);
}

size_t chunks_faults(const struct chunks *c) {
        return g_hash_table_size(c->faults);
}

/* --- writing --- */

/* -ENOENT: no such file. Any other error: it does not hold these bytes. */
static errint_t compare(struct chunks *c, const struct repo_id *id, const void *p, size_t n) {
        struct chunk old;
        errint_t r = load(c, id, &old);
        return r == 0 && (old.len != n || memcmp(old.data, p, n) != 0) ? -EBADMSG : r;
}

/* file: the compressed form, or NULL if it has yet to be made. */
static errint_t store(struct chunks *c, const struct repo_id *id, const void *p, size_t n,
                      const void *file, size_t file_len) {
        char path[CHUNK_PATH];
        unsigned flags = c->sync == REPO_SYNC_FILE ? REPO_PUT_FSYNC : 0;
        errint_t r = -EEXIST;

        (void)chunk_path(id, path);
        for (unsigned tries = 0; r == -EEXIST; tries++) { /* another backup was faster */
                errint_t found = compare(c, id, p, n);
                if (found == 0) {
                        c->counts.reused++;
                        return flags ? repo_fsync(c->repo, path) : 0; /* its writer may not have */
                }
                if (!file) {
                        file = c->packed;
                        file_len = ZSTD_compressCCtx(c->compressor, c->packed, CHUNK_FILE_MAX, p, n,
                                                     LEVEL);
                        if (ZSTD_isError(file_len))
                                return repo_fail_at(c->repo, -ENOMEM, "compress", path);
                }
                bool replace = found != -ENOENT || tries > 0;
                r = repo_put(c->repo, path, file, file_len,
                             flags | (replace ? REPO_PUT_REPLACE : 0));
                c->counts.repaired += r == 0 && replace;
        }
        c->counts.added += r == 0;
        c->counts.added_bytes += r == 0 ? file_len : 0;
        return r;
}

static errint_t put(struct chunks *c, const struct repo_id *id, const void *p, size_t n,
                    const void *file, size_t file_len) {
        errint_t r = repo_check_interrupt(c->repo);
        if (r < 0 || g_hash_table_contains(c->sound, id))
                return r;
        r = store(c, id, p, n, file, file_len);
        if (r < 0)
                return r;
        c->used[id->bytes[0]] = true;
        mark_sound(c, id);
        return 0;
}

errint_t chunks_put_as(struct chunks *c, const struct repo_id *id, const void *p, size_t n) {
        PRE(n > 0 && n <= CHUNK_MAX);
        return put(c, id, p, n, NULL, 0);
}

errint_t chunks_put(struct chunks *c, const void *p, size_t n, struct repo_id *ret) {
        *ret = repo_id_of(p, n);
        return chunks_put_as(c, ret, p, n);
}

errint_t chunks_put_file(struct chunks *c, const struct repo_id *id, const void *p, size_t n) {
        size_t len = 0;
        if (n > CHUNK_FILE_MAX || unpack(c, p, n, &len) < 0 || !has_id(id, c->data, len))
                return -EBADMSG;
        memcpy(c->packed, c->data, len); /* reading the old file overwrites c->data */
        return put(c, id, c->packed, len, p, n);
}

errint_t chunks_keep(struct chunks *c, const struct repo_id *id, bool *all_sound) {
        char path[CHUNK_PATH];
        if (g_hash_table_contains(c->sound, id))
                return 0;
        if (!chunks_is_sound(c, id)) {
                *all_sound = false;
                return 0;
        }
        c->used[id->bytes[0]] = true;
        return c->sync == REPO_SYNC_FILE ? repo_fsync(c->repo, chunk_path(id, path)) : 0;
}

errint_t chunks_reuse(struct chunks *c, const struct repo_id *id) {
        char path[CHUNK_PATH];
        if (g_hash_table_contains(c->sound, id))
                return 0;
        c->counts.reused++;
        c->used[id->bytes[0]] = true;
        mark_sound(c, id);
        return c->sync == REPO_SYNC_FILE ? repo_fsync(c->repo, chunk_path(id, path)) : 0;
}

errint_t chunks_sync_directories(struct chunks *c) {
        if (c->sync != REPO_SYNC_FILE)
                return 0;
        for (unsigned i = 0; i < DIRECTORIES; i++) {
                char dir[16];
                (void)snprintf(dir, sizeof(dir), "chunks/%02x", i);
                errint_t r = c->used[i] ? repo_fsync(c->repo, dir) : 0;
                if (r < 0)
                        return r;
                c->used[i] = false;
        }
        return repo_fsync(c->repo, "chunks");
}

/* --- listing --- */

struct chunks_listing {
        chunk_fn fn;
        void *ctx;
        unsigned dir;
};

static errint_t list_entry(void *ctx, const char *dir, const char *name, uint64_t ino) {
        const struct chunks_listing *l = ctx;
        struct repo_id id;
        (void)dir;
        bool is_chunk = repo_id_parse(name, strlen(name), &id) && id.bytes[0] == l->dir;
        return is_chunk ? l->fn(l->ctx, &id, ino) : 0;
}

errint_t chunks_each(struct chunks *c, chunk_fn fn, void *ctx) {
        errint_t r = 0;
        for (struct chunks_listing l = {.fn = fn, .ctx = ctx}; l.dir < DIRECTORIES && r == 0;
             l.dir++) {
                char dir[16];
                (void)snprintf(dir, sizeof(dir), "chunks/%02x", l.dir);
                r = repo_check_interrupt(c->repo);
                if (r == 0)
                        r = repo_each_entry(c->repo, dir, list_entry, &l);
        }
        return r;
}
