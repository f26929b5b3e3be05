/* writer.c: see repo/writer.h. */
#include "repo/writer.h"

#include "cutter.h"
#include "repl/image_parts.h"
#include "repo/ranking.h"

struct repo_writer {
        struct chunks *chunks;
        struct image_splitter *splitter;
        struct index *index;
        struct previous *previous;
        struct cutter *cutters[SECTION_COUNT];
        struct enc name;
        /* The last inode. Its item is complete when its content has passed. */
        struct enc inode;
        uint64_t ino, size, content_at;
        GArray *ranges; /* struct extent */
};

static errint_t finish_inode(struct repo_writer *w) {
        if (w->inode.len == 0)
                return 0;
        bool dense = w->index->info.bytes - w->content_at == w->size;
        enc_varint(&w->inode, dense ? 0 : w->ranges->len + 1);
        for (guint i = 0; !dense && i < w->ranges->len; i++) {
                enc_varint(&w->inode, g_array_index(w->ranges, struct extent, i).offset);
                enc_varint(&w->inode, g_array_index(w->ranges, struct extent, i).length);
        }
        struct cutter_item item = {.p = w->inode.data,
                                   .len = w->inode.len,
                                   .key = w->ino,
                                   .first = w->ino,
                                   .offset = w->index->info.config_bytes + w->content_at};
        errint_t r =
                w->inode.err < 0 ? -EBADMSG : cutter_add_item(w->cutters[SECTION_INODES], &item);
        enc_reset(&w->inode);
        (void)g_array_set_size(w->ranges, 0);
        return r;
}

static errint_t add_frames(void *ctx, bool trailing, const void *p, size_t n) {
        struct repo_writer *w = ctx;
        return cutter_add_bytes(w->cutters[trailing ? SECTION_TAIL : SECTION_HEAD], 0, 0, p, n);
}

static errint_t add_inode(void *ctx, const struct image_inode *inode) {
        struct repo_writer *w = ctx;
        errint_t r = finish_inode(w);
        enc_bytes(&w->inode, inode->record, inode->record_len);
        w->ino = inode->attr.ino;
        w->size = inode->attr.size;
        w->content_at = w->index->info.bytes;
        w->index->info.inodes++;
        (void)owners_learn(w->index->owners, false, inode->attr.uid);
        (void)owners_learn(w->index->owners, true, inode->attr.gid);
        return r < 0 ? r : w->inode.err < 0 ? -EBADMSG : 0;
}

static errint_t add_entry(void *ctx, const struct image_entry *e) {
        struct repo_writer *w = ctx;
        enc_reset(&w->name);
        enc_varint(&w->name, e->parent);
        enc_varint(&w->name, e->cookie);
        enc_bytes(&w->name, e->name, e->len);
        enc_varint(&w->name, e->ino);
        struct cutter_item item = {.p = w->name.data,
                                   .len = w->name.len,
                                   .key = (e->parent << 32) + e->cookie,
                                   .first = e->parent};
        return w->name.err < 0 ? -EBADMSG : cutter_add_item(w->cutters[SECTION_NAMES], &item);
}

static errint_t add_content(void *ctx, uint64_t offset, const void *p, size_t n) {
        struct repo_writer *w = ctx;
        guint count = w->ranges->len;
        struct extent *last =
                count > 0 ? &g_array_index(w->ranges, struct extent, count - 1) : NULL;
        if (last && last->offset + last->length == offset)
                last->length += n;
        else
                (void)g_array_append_vals(w->ranges, &(struct extent){offset, n, EXTENT_DATA}, 1);
        uint64_t at = w->index->info.bytes - w->content_at;
        w->index->info.bytes += n;
        return cutter_add_bytes(w->cutters[SECTION_CONTENT], w->ino, at, p, n);
}

struct repo_writer *repo_writer_new(struct chunks *c, uint64_t tree) {
        static const struct image_visitor visitor = {add_frames, add_inode, add_entry, add_content};
        struct repo_writer *w = NEW(struct repo_writer);
        w->chunks = c;
        w->splitter = image_splitter_new(&visitor, w);
        w->index = index_new();
        w->index->info.tree = tree;
        w->previous = tree != 0 ? previous_open(c, tree) : NULL; /* version 1 has no slices */
        for (enum index_section s = 0; s < SECTION_COUNT; s++)
                w->cutters[s] = cutter_new(c, w->previous, s, w->index->sections[s]);
        enc_init(&w->name, CHUNK_MAX / 2);
        enc_init(&w->inode, CHUNK_MAX / 2);
        w->ranges = g_array_new(FALSE, FALSE, sizeof(struct extent));
        return w;
}

void repo_writer_free(struct repo_writer *w) {
        if (!w)
                return;
        image_splitter_free(w->splitter);
        for (size_t s = 0; s < SECTION_COUNT; s++)
                cutter_free(w->cutters[s]);
        previous_free(w->previous);
        index_free(w->index);
        enc_done(&w->name);
        enc_done(&w->inode);
        g_array_unref(w->ranges);
        free(w);
}

static errint_t explain(struct repo_writer *w, errint_t r) {
        if (r == -EBADMSG || r == -ENOMEM)
                return repo_fail(
                        chunks_repo(w->chunks), r, "cannot read the daemon's image: %s",
                        r == -EBADMSG ? "it is malformed; use the coterie that came with the daemon"
                                      : strerror(-r));
        return r;
}

errint_t repo_writer_add_config(struct repo_writer *w, const GPtrArray *files) {
        CLEANUP(enc_done) struct enc e = {};
        struct index_chunk chunk = {};

        PRE(w->index->info.inodes == 0 && w->index->info.config_bytes == 0);
        if (files->len == 0)
                return 0;
        enc_init(&e, CHUNK_MAX);
        errint_t r = node_config_encode(files, &e);
        if (r < 0)
                return repo_fail_at(chunks_repo(w->chunks), r, "assemble", "a chunk");
        r = chunks_put(w->chunks, e.data, e.len, &chunk.id);
        if (r < 0)
                return r;
        chunk.len = w->index->info.config_bytes = e.len;
        g_array_append_val(w->index->sections[SECTION_CONTENT], chunk);
        return 0;
}

errint_t repo_writer_add(struct repo_writer *w, const void *p, size_t n) {
        return explain(w, image_splitter_add(w->splitter, p, n));
}

/* If the database and the clock both went back, the backup would pass for an old one. Only now is
 * it known to be newer, so it is dated after the others of its series. */
static void correct_date(struct repo *r, struct index_info *info) {
        const struct backup made = {.info = *info};
        g_autoptr(GArray) backups = NULL;
        bool forked = false;
        if (info->tree == 0 || info->stale || backups_list(r, &backups) < 0)
                return;
        for (guint i = 0; i < backups->len; i++) {
                const struct backup *b = backup_at(backups, i);
                if (!backup_same_tree(b, &made) || strcmp(b->info.host, info->host) != 0 ||
                    b->info.stale || b->info.time.sec <= g_get_real_time() / G_USEC_PER_SEC)
                        continue;
                forked = forked || !backup_may_follow(&made, b);
                if (forked && b->info.time.sec < INT64_MAX)
                        info->time.sec = b->info.time.sec + 1;
        }
        if (forked)
                repo_warn(
                        r,
                        "the database and the clock went back; dating this backup after the last one");
}

errint_t repo_writer_finish(struct repo_writer *w, struct index_info *info, struct repo_id *ret,
                            size_t *ret_index_len) {
        CLEANUP(enc_done) struct enc e;
        enc_init(&e, INDEX_MAX);
        errint_t r = image_splitter_end(w->splitter);
        if (r == 0)
                r = finish_inode(w);
        for (size_t s = 0; s < SECTION_COUNT && r == 0; s++)
                r = cutter_finish(w->cutters[s]);
        if (r < 0)
                return explain(w, r);
        info->tree = w->index->info.tree;
        info->inodes = w->index->info.inodes;
        info->bytes = w->index->info.bytes;
        info->config_bytes = w->index->info.config_bytes;
        correct_date(chunks_repo(w->chunks), info);
        w->index->info = *info;
        r = index_encode(w->index, &e);
        if (r < 0)
                return repo_fail_at(chunks_repo(w->chunks), r, "assemble", "the index");
        *ret_index_len = e.len;
        return backup_publish(w->chunks, e.data, e.len, true, ret);
}
