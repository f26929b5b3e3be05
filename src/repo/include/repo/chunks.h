/* chunks.h: the chunk files of a repository. Each is one zstd frame, named by the SHA-256 of what
 * it holds. No chunk is trusted for having the right name: it is read before it is used again. */
#pragma once

#include "repo/repo.h"

#define CHUNK_MAX      ((size_t)4 << 20)
#define CHUNK_FILE_MAX (CHUNK_MAX + CHUNK_MAX / 64)
#define CHUNK_PATH     (sizeof("chunks/00/") + REPO_ID_TEXT)

struct chunk_counts {
        uint64_t added, added_bytes; /* bytes of the files */
        uint64_t reused;
        uint64_t repaired; /* among the added: those that replaced a damaged file */
        uint64_t read_bytes;
};

struct chunks;
struct chunks *chunks_new(struct repo *r, enum repo_sync sync);
void chunks_free(struct chunks *c);
DEFINE_FREEP(chunks_free, struct chunks)
struct repo *chunks_repo(const struct chunks *c);
enum repo_sync chunks_sync_level(const struct chunks *c);
const struct chunk_counts *chunks_counts(const struct chunks *c);
const char *chunk_path(const struct repo_id *id, char buf[CHUNK_PATH]);

/* Stores the bytes unless they are there. id: repo_id_of them. */
errint_t chunks_put_as(struct chunks *c, const struct repo_id *id, const void *p, size_t n);
errint_t chunks_put(struct chunks *c, const void *p, size_t n, struct repo_id *ret);
/* The same for the bytes of a chunk file. -EBADMSG, without a line: they are not that chunk. */
errint_t chunks_put_file(struct chunks *c, const struct repo_id *id, const void *p, size_t n);
/* As if the chunk had been put, if it is there and sound. Else *all_sound becomes false. */
errint_t chunks_keep(struct chunks *c, const struct repo_id *id, bool *all_sound);
/* As if the chunk had been put, for one that chunks_get has given. */
errint_t chunks_reuse(struct chunks *c, const struct repo_id *id);
/* At level `file`, syncs the directories of all that was put. */
errint_t chunks_sync_directories(struct chunks *c);

/* Valid until the next call. */
struct chunk {
        const uint8_t *data, *file;
        size_t len, file_len;
};
/* Reads and checks a chunk. On failure the cause is kept for chunks_fault, and no line is left. */
bool chunks_get(struct chunks *c, const struct repo_id *id, struct chunk *ret);
/* Reads the chunk only if it was neither read nor put before. */
bool chunks_is_sound(struct chunks *c, const struct repo_id *id);
/* Whether its file exists. It reads nothing. */
bool chunks_is_present(struct chunks *c, const struct repo_id *id);
/* "missing", "damaged" or a system error; NULL if no read of it has failed. */
const char *chunks_fault(const struct chunks *c, const struct repo_id *id);
size_t chunks_faults(const struct chunks *c);

/* Each file that has a chunk's name. */
typedef errint_t (*chunk_fn)(void *ctx, const struct repo_id *id, uint64_t ino);
errint_t chunks_each(struct chunks *c, chunk_fn fn, void *ctx);
