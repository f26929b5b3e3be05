/* index.h: the index of one backup: when and where it was made, and its chunks. Pure.
 * docs/internals/format.md has the bytes. */
#pragma once

#include "base/codec.h"
#include "core/state.h"
#include "repo/owners.h"
#include "repo/repo.h"

#include <glib.h>

#define INDEX_MAX      ((size_t)256 << 20)
#define INDEX_HOST_MAX 255u
#define INDEX_NAME_MAX 64u

enum index_section {
        SECTION_HEAD,    /* the image's frames before the inodes: position and settings */
        SECTION_NAMES,   /* directory entries, in order of their directories' inode numbers */
        SECTION_INODES,  /* in order of their numbers */
        SECTION_CONTENT, /* the node's configuration; then all inodes in that order, no holes */
        SECTION_TAIL,    /* the frames after the inodes: cluster log, results of requests */
        SECTION_COUNT
};

struct index_chunk {
        struct repo_id id;
        uint64_t len;
        uint64_t first;  /* NAMES: the first entry's directory. INODES: the first inode */
        uint64_t offset; /* INODES: where that inode's content begins. CONTENT: its own offset */
        bool is_slice; /* `len` bytes of the chunk from `start`, instead of all. Since version 2 */
        uint64_t start;
};

/* Whether the entry can belong to a chunk of this length. */
static inline bool index_chunk_fits(const struct index_chunk *c, size_t len) {
        return c->is_slice ? c->start + c->len <= len : c->len == len;
}

struct index_info {
        struct timestamp time;
        char host[INDEX_HOST_MAX + 1];
        char name[INDEX_NAME_MAX + 1]; /* that the user gave it; "": none */
        struct position pos;
        struct hash128 digest;
        uint64_t inodes, bytes; /* of the inodes' content, without holes */
        uint64_t config_bytes; /* of the chunk before that (repo/node_config.h); 0: there is none */
        /* Since version 2. An index in which all three are zero is written as version 1, and must
         * have no slices. */
        uint64_t tree;    /* the same for all backups of one tree; 0: not known */
        uint64_t adopted; /* the last epoch in which the node was synced */
        bool stale;       /* it was not synced at the time */
};

static inline uint64_t index_content_end(const struct index_info *info) {
        return info->config_bytes + info->bytes;
}

/* Why a backup cannot have this name, with the remedy; else NULL. */
const char *index_name_mistake(const char *name);

struct index {
        struct index_info info;
        struct owners *owners;           /* left out in version 1 */
        GArray *sections[SECTION_COUNT]; /* struct index_chunk */
};

struct index *index_new(void);
void index_free(struct index *x);
DEFINE_FREEP(index_free, struct index)
static inline const struct index_chunk *index_chunk(const struct index *x, enum index_section s,
                                                    size_t i) {
        return &g_array_index(x->sections[s], struct index_chunk, i);
}
/* All sections as one list, in which a chunk may occur several times. NULL after the last chunk. */
const struct index_chunk *index_nth(const struct index *x, size_t i);
/* The last chunk that begins at or before this inode number (CONTENT: offset), or else 0. */
size_t index_find(const struct index *x, enum index_section s, uint64_t key);

errint_t index_encode(const struct index *x, struct enc *e);
/* -EBADMSG; -ENOTSUP: a newer version. */
errint_t index_decode(const void *p, size_t n, struct index **ret);
