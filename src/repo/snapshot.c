/* snapshot.c: see repo/snapshot.h. */
#include "repo/snapshot.h"

#include "base/log.h"
#include "chunk_cache.h"
#include "core/sparse.h"
#include "items.h"
#include "repo/node_config.h"

#include <inttypes.h>
#include <sys/stat.h>

struct snapshot {
        struct chunks *chunks;
        struct chunk_cache *cache; /* for slices */
        struct backup backup;
        struct index *index;
        GPtrArray *memory; /* what entries, inodes and paths point into */
        GArray *entries, *inodes, *paths;
        bool incomplete;
        uint8_t *content; /* the last chunk of content that was read; NULL: it is bad */
        size_t content_chunk;
};

void snapshot_free(struct snapshot *s) {
        if (!s)
                return;
        index_free(s->index);
        chunk_cache_free(s->cache);
        g_ptr_array_unref(s->memory);
        g_array_unref(s->entries);
        g_array_unref(s->inodes);
        g_array_unref(s->paths);
        g_free(s->content);
        free(s);
}

static errint_t malformed(struct snapshot *s, const char *why) {
        return repo_fail(chunks_repo(s->chunks), -EBADMSG, "backup %.8s is malformed: %s",
                         s->backup.name, why);
}

/* A copy of the chunk or slice. -ENODATA: it is bad. */
static errint_t read_chunk(struct snapshot *s, const struct index_chunk *c, uint8_t **ret) {
        struct chunk chunk;
        errint_t r = repo_check_interrupt(chunks_repo(s->chunks));
        if (r < 0)
                return r;
        if (c->is_slice ? !chunk_cache_get(s->cache, &c->id, &chunk)
                        : !chunks_get(s->chunks, &c->id, &chunk))
                return -ENODATA;
        if (!index_chunk_fits(c, chunk.len))
                return malformed(s, "a chunk's length does not match the index");
        *ret = g_memdup2(chunk.data + c->start, c->len);
        return 0;
}

static errint_t load_section(struct snapshot *s, enum index_section section) {
        for (size_t i = 0; i < s->index->sections[section]->len; i++) {
                const struct index_chunk *c = index_chunk(s->index, section, i);
                uint8_t *data = NULL;
                errint_t r = read_chunk(s, c, &data);
                if (r == -ENODATA) {
                        s->incomplete = true;
                        continue;
                }
                if (r < 0)
                        return r;
                g_ptr_array_add(s->memory, data);
                r = section == SECTION_NAMES
                            ? items_decode_names(data, c->len, s->entries)
                            : items_decode_inodes(data, c->len, c->offset, s->inodes);
                if (r < 0)
                        return malformed(s, "it has an invalid name or inode");
        }
        return 0;
}

/* --- paths --- */

static struct image_entry *entry_at(const struct snapshot *s, size_t i) {
        return &g_array_index(s->entries, struct image_entry, i);
}

static struct snapshot_inode *inode_at(const struct snapshot *s, size_t i) {
        return &g_array_index(s->inodes, struct snapshot_inode, i);
}

static int compare_inode(const void *key, const void *element) {
        uint64_t a = *(const uint64_t *)key;
        uint64_t b = ((const struct snapshot_inode *)element)->image.attr.ino;
        return a < b ? -1 : a > b;
}

/* The place of a directory's first entry; ret_n: how many it has. */
static size_t entries_of(const struct snapshot *s, uint64_t dir, size_t *ret_n) {
        size_t low = 0;
        for (size_t high = s->entries->len; low < high;) {
                size_t middle = low + (high - low) / 2;
                if (entry_at(s, middle)->parent < dir)
                        low = middle + 1;
                else
                        high = middle;
        }
        size_t end = low;
        while (end < s->entries->len && entry_at(s, end)->parent == dir)
                end++;
        *ret_n = end - low;
        return low;
}

static void add_path(struct snapshot *s, size_t parent, const char *name, size_t len,
                     uint64_t ino) {
        struct snapshot_path p = {.parent = parent, .name = name, .len = len, .ino = ino};
        size_t children = 0;
        if (s->inodes->len > 0)
                p.inode = bsearch(&ino, s->inodes->data, s->inodes->len, sizeof(*p.inode),
                                  compare_inode);
        if (!p.inode)
                (void)entries_of(s, ino, &children);
        p.is_directory =
                p.inode ? S_ISDIR(p.inode->image.attr.mode) : children > 0 || ino <= INO_ROOT;
        (void)g_array_append_vals(s->paths, &p, 1);
}

/* Adds all that is below the paths from `first` on. Each entry can be reached only once. */
static errint_t expand(struct snapshot *s, size_t first, size_t *budget) {
        for (size_t i = first; i < s->paths->len; i++) {
                struct snapshot_path dir = *snapshot_path(s, i);
                size_t n = 0;
                size_t at = dir.is_directory ? entries_of(s, dir.ino, &n) : 0;
                if (n > *budget)
                        return malformed(s, "a directory has several names");
                *budget -= n;
                for (size_t k = at; k < at + n; k++)
                        add_path(s, i, entry_at(s, k)->name, entry_at(s, k)->len,
                                 entry_at(s, k)->ino);
        }
        return 0;
}

static void adopt(struct snapshot *s, GHashTable *named, const uint64_t *ino, size_t lost) {
        if (*ino == INO_ROOT || !g_hash_table_add(named, (void *)(uintptr_t)ino))
                return;
        if (s->paths->len == lost)
                add_path(s, 0, SNAPSHOT_LOST, strlen(SNAPSHOT_LOST), 0);
        char *name = g_strdup_printf("#%" PRIu64, *ino);
        g_ptr_array_add(s->memory, name);
        add_path(s, lost, name, strlen(name), *ino);
}

static errint_t build_paths(struct snapshot *s) {
        size_t budget = s->entries->len;
        add_path(s, 0, "", 0, INO_ROOT);
        if (!snapshot_path(s, 0)->is_directory)
                return malformed(s, "its root is not a directory");
        errint_t r = expand(s, 0, &budget);
        if (r < 0 || !s->incomplete)
                return r;

        g_autoptr(GHashTable) named = g_hash_table_new(g_int64_hash, g_int64_equal);
        size_t lost = s->paths->len;
        for (size_t i = 0; i < s->entries->len; i++)
                (void)g_hash_table_add(named, &entry_at(s, i)->ino);
        for (size_t i = 0; i < s->inodes->len; i++)
                adopt(s, named, &inode_at(s, i)->image.attr.ino, lost);
        for (size_t i = 0; i < s->entries->len; i++)
                adopt(s, named, &entry_at(s, i)->parent, lost);
        return expand(s, lost, &budget);
}

static struct snapshot *snapshot_new(struct chunks *c) {
        struct snapshot *s = NEW(struct snapshot);
        s->chunks = c;
        s->cache = chunk_cache_new(c);
        s->memory = g_ptr_array_new_with_free_func(g_free);
        s->entries = g_array_new(FALSE, FALSE, sizeof(struct image_entry));
        s->inodes = g_array_new(FALSE, FALSE, sizeof(struct snapshot_inode));
        s->paths = g_array_new(FALSE, FALSE, sizeof(struct snapshot_path));
        s->content_chunk = SIZE_MAX;
        return s;
}

errint_t snapshot_load(struct chunks *c, const struct backup *b, struct snapshot **ret) {
        CLEANUP(snapshot_freep) struct snapshot *s = snapshot_new(c);
        s->backup = *b;

        errint_t r = backup_load(chunks_repo(c), b, &s->index);
        if (r == 0)
                r = load_section(s, SECTION_NAMES);
        if (r == 0)
                r = load_section(s, SECTION_INODES);
        if (r == 0)
                r = build_paths(s);
        if (r == 0)
                *ret = steal_pointer(&s);
        return r;
}

/* --- an image that is not saved --- */

struct snapshot *snapshot_begin_unsaved(struct chunks *c) {
        struct snapshot *s = snapshot_new(c);
        s->index = index_new();
        return s;
}

static const void *keep_copy(struct snapshot *s, const void *p, size_t n) {
        void *copy = g_memdup2(p, n);
        g_ptr_array_add(s->memory, copy);
        return copy;
}

static errint_t visit_frames(void *, bool, const void *, size_t) {
        return 0;
}

static errint_t visit_inode(void *snapshot, const struct image_inode *image) {
        struct snapshot *s = snapshot;
        struct snapshot_inode inode = {};
        const uint8_t *record = keep_copy(s, image->record, image->record_len);
        const errint_t r = image_inode_decode(record, image->record_len, &inode.image);
        if (r == 0)
                g_array_append_val(s->inodes, inode);
        return r;
}

static errint_t visit_entry(void *snapshot, const struct image_entry *entry) {
        struct snapshot *s = snapshot;
        struct image_entry copy = *entry;
        copy.name = keep_copy(s, entry->name, entry->len);
        g_array_append_val(s->entries, copy);
        return 0;
}

static errint_t visit_content(void *, uint64_t, const void *, size_t) {
        return 0;
}

const struct image_visitor snapshot_visitor = {visit_frames, visit_inode, visit_entry,
                                               visit_content};

errint_t snapshot_finish_unsaved(struct snapshot *s) {
        return build_paths(s);
}

/* --- looking at it --- */

const struct index *snapshot_index(const struct snapshot *s) {
        return s->index;
}

bool snapshot_has_all_metadata(const struct snapshot *s) {
        return !s->incomplete;
}

size_t snapshot_paths(const struct snapshot *s) {
        return s->paths->len;
}

const struct snapshot_path *snapshot_path(const struct snapshot *s, size_t i) {
        return &g_array_index(s->paths, struct snapshot_path, i);
}

char *snapshot_path_text(const struct snapshot *s, size_t i) {
        size_t len = 0;
        if (i == 0)
                return g_strdup("/");
        for (size_t k = i; k != 0; k = snapshot_path(s, k)->parent)
                len += 1 + snapshot_path(s, k)->len;
        char *text = g_malloc0(len + 1);
        for (size_t k = i; k != 0; k = snapshot_path(s, k)->parent) {
                len -= snapshot_path(s, k)->len;
                memcpy(text + len, snapshot_path(s, k)->name, snapshot_path(s, k)->len);
                text[--len] = '/';
        }
        return text;
}

static size_t find_child(const struct snapshot *s, size_t parent, const char *name) {
        size_t len = strlen(name);
        for (size_t i = parent + 1; i < s->paths->len; i++) {
                const struct snapshot_path *p = snapshot_path(s, i);
                if (p->parent == parent && p->len == len && memcmp(p->name, name, len) == 0)
                        return i;
        }
        return SIZE_MAX;
}

errint_t snapshot_find(const struct snapshot *s, const char *text, size_t *ret) {
        g_auto(GStrv) names = g_strsplit(text, "/", -1);
        char quoted[1024];
        size_t at = 0;
        for (char **name = names; *name && at != SIZE_MAX; name++)
                if (**name && strcmp(*name, ".") != 0)
                        at = find_child(s, at, *name);
        if (at != SIZE_MAX) {
                *ret = at;
                return 0;
        }
        return repo_fail(chunks_repo(s->chunks), -ENOENT, "the backup has no %s%s",
                         log_quote(text, strlen(text), quoted, sizeof(quoted)),
                         s->incomplete ? " among the names that can be read; restore everything, "
                                         "and look in " SNAPSHOT_LOST
                                       : "");
}

static int by_inode(const void *a, const void *b, void *snapshot) {
        const struct snapshot_path *x = snapshot_path(snapshot, *(const size_t *)a);
        const struct snapshot_path *y = snapshot_path(snapshot, *(const size_t *)b);

        if (x->is_directory || y->is_directory) /* the sort is stable */
                return y->is_directory - x->is_directory;
        return (x->ino > y->ino) - (x->ino < y->ino);
}

void snapshot_sort_for_reading(const struct snapshot *s, GArray *places) {
        g_array_sort_with_data(places, by_inode, (void *)(uintptr_t)s);
}

void snapshot_each_chunk(const struct snapshot *s, size_t i,
                         void (*fn)(void *ctx, const struct repo_id *id), void *ctx) {
        const struct snapshot_path *p = snapshot_path(s, i);
        const struct snapshot_inode *inode = p->inode;
        const struct {
                enum index_section section;
                bool needed;
                uint64_t from, to;
        } parts[] = {
                {SECTION_INODES, p->ino != 0, p->ino, p->ino},
                /* The entries may begin in the chunk before the first that begins with them. */
                {SECTION_NAMES, p->ino != 0 && p->is_directory, p->ino - 1, p->ino},
                {SECTION_CONTENT, inode && inode->content_len > 0, inode ? inode->content_at : 0,
                 inode ? inode->content_at + inode->content_len - 1 : 0},
        };
        for (size_t k = 0; k < ARRAY_LEN(parts); k++) {
                enum index_section section = parts[k].section;
                if (!parts[k].needed || s->index->sections[section]->len == 0)
                        continue;
                size_t last = index_find(s->index, section, parts[k].to);
                for (size_t c = index_find(s->index, section, parts[k].from); c <= last; c++)
                        fn(ctx, &index_chunk(s->index, section, c)->id);
        }
}

/* --- content --- */

static errint_t read_range(struct snapshot *s, uint64_t at, struct extent range,
                           snapshot_data_fn fn, void *ctx) {
        if (at + range.length > index_content_end(&s->index->info))
                return malformed(s, "a file lies beyond the end of the content");
        while (range.length > 0) {
                size_t i = index_find(s->index, SECTION_CONTENT, at);
                const struct index_chunk *c = index_chunk(s->index, SECTION_CONTENT, i);
                errint_t r = 0;
                if (i != s->content_chunk) {
                        g_free(steal_pointer(&s->content));
                        s->content_chunk = i;
                        r = read_chunk(s, c, &s->content);
                        repo_progress(chunks_repo(s->chunks), at);
                }
                size_t n = (size_t)MIN_OF(range.length, c->offset + c->len - at);
                if (r == 0)
                        r = s->content ? fn(ctx, range.offset, s->content + (at - c->offset), n)
                                       : -ENODATA;
                if (r < 0)
                        return r;
                at += n;
                range.offset += n;
                range.length -= n;
        }
        return 0;
}

errint_t snapshot_read(struct snapshot *s, const struct snapshot_inode *inode, snapshot_data_fn fn,
                       void *ctx) {
        struct dec d = inode->ranges;
        uint64_t at = inode->content_at;
        if (dec_left(&d) == 0)
                return read_range(s, at, (struct extent){.length = inode->content_len}, fn, ctx);
        errint_t r = 0;
        while (r == 0 && dec_left(&d) > 0) {
                struct extent range = {.offset = dec_varint(&d)};
                range.length = dec_varint(&d);
                r = read_range(s, at, range, fn, ctx);
                at += range.length;
        }
        return r;
}

static errint_t append_data(void *sparse, uint64_t offset, const void *p, size_t n) {
        return sparse_append(sparse, offset, p, n);
}

errint_t snapshot_read_blob(struct snapshot *s, const struct snapshot_inode *inode,
                            struct blob **ret) {
        CLEANUP(sparse_done) struct sparse data = {};
        errint_t r = snapshot_read(s, inode, append_data, &data);
        if (r == 0)
                r = sparse_to_blob(&data, inode->image.attr.size, ret);
        if (r == -ENOMEM || r == -EFBIG || r == -EINVAL)
                return repo_fail_at(chunks_repo(s->chunks), r, "read", "a file");
        return r;
}

errint_t snapshot_read_config(struct snapshot *s, GPtrArray **ret) {
        g_autofree uint8_t *data = nullptr;
        if (s->index->info.config_bytes == 0) {
                *ret = node_config_new();
                return 0;
        }
        const struct index_chunk *c = index_chunk(s->index, SECTION_CONTENT, 0);
        errint_t r = read_chunk(s, c, &data);
        if (r < 0)
                return r;
        r = node_config_decode(data, c->len, ret);
        if (r == -ENOTSUP)
                return repo_fail(chunks_repo(s->chunks), r,
                                 "the node's configuration in backup %.8s has a newer format; "
                                 "upgrade coterie",
                                 s->backup.name);
        return r < 0 ? malformed(s, "the node's configuration has an invalid name or size") : 0;
}

/* --- the whole state --- */

struct join {
        struct image_builder *builder;
        const struct image_inode *inode;
        uint64_t end;
};

/* The builder keeps its first error for image_builder_end. */
static errint_t join_data(void *ctx, uint64_t offset, const void *p, size_t n) {
        struct join *j = ctx;
        j->end = offset + n;
        (void)image_join_content(j->builder, j->inode, offset, p, n);
        return 0;
}

static errint_t join_frames(struct snapshot *s, struct image_builder *b,
                            enum index_section section) {
        for (size_t i = 0; i < s->index->sections[section]->len; i++) {
                const struct index_chunk *c = index_chunk(s->index, section, i);
                g_autofree uint8_t *data = NULL;
                errint_t r = read_chunk(s, c, &data);
                if (r < 0)
                        return r;
                (void)image_builder_add(b, data, c->len);
        }
        return 0;
}

static errint_t join_inode(struct snapshot *s, struct image_builder *b,
                           const struct snapshot_inode *inode) {
        struct join j = {.builder = b, .inode = &inode->image};
        size_t n = 0;
        size_t first = entries_of(s, j.inode->attr.ino, &n);
        (void)image_join_inode(b, j.inode, n > 0 ? entry_at(s, first) : NULL, n);
        errint_t r = snapshot_read(s, inode, join_data, &j);
        return r == 0 && j.end < j.inode->attr.size ? join_data(&j, j.inode->attr.size, NULL, 0)
                                                    : r;
}

errint_t snapshot_to_state(struct snapshot *s, struct state *ret, uint64_t *ret_adopted) {
        CLEANUP(image_builder_freep) struct image_builder *b = image_builder_new();
        char fault[256];
        errint_t r = s->incomplete ? -ENODATA : join_frames(s, b, SECTION_HEAD);
        for (size_t i = 0; i < s->inodes->len && r == 0; i++)
                r = join_inode(s, b, inode_at(s, i));
        if (r == 0)
                r = join_frames(s, b, SECTION_TAIL);
        if (r < 0)
                return r;
        return image_builder_end(b, ret, ret_adopted, fault, sizeof(fault)) < 0
                       ? malformed(s, fault)
                       : 0;
}
