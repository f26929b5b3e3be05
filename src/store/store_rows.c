/* store_rows.c: turns a capture into contents that are written anew, and into the rows of a
 * checkpoint's transaction. All of it runs under home_lock. */
#include "store_private.h"

#include "core/sparse.h"
#include <string.h>

/* --- contents --- */

/* Takes the data of `content`. */
static errint_t store_data(struct sqlite_store *s, struct sparse *content, uint64_t seq,
                           struct file_piece *ret, uint8_t **ret_inline) {
        size_t raw_len = content->len, stored_len = raw_len;
        cleanup_free uint8_t *raw = steal_pointer(&content->data), *packed = NULL;
        struct file_piece p = {.seq = seq, .base = true, .form = FORM_RAW, .raw_len = raw_len};
        errint_t r = compress_zstd(raw, raw_len, &packed, &stored_len);
        if (r < 0 && r != -ENODATA)
                return r;
        p.form = (uint8_t)(r == 0 ? FORM_ZSTD : FORM_RAW);
        const uint8_t *stored = r == 0 ? packed : raw;
        p.stored_len = r == 0 ? stored_len : raw_len;
        p.crc = crc32c(0, stored, p.stored_len);
        enum placement place = placement_of(raw_len, raw_len, p.stored_len, s->capture.bulk);
        if (place == PLACE_EITHER && s->capture.compacts)
                place = PLACE_EXTENTS;
        const struct content_request q = {CONTENT_STREAM_CHECKPOINT, stored, p.stored_len,
                                          place == PLACE_EITHER};
        size_t n = 0;
        if (place == PLACE_EXTENTS) /* packed, it may need no more than its bytes */
                s->capture.content_bytes += p.stored_len;
        r = place == PLACE_INLINE ? 0 : store_write_content(s, &q, &p.extents, &n);
        if (r < 0)
                return r;
        p.n_extents = (uint32_t)n;
        if (n == 0)
                *ret_inline = p.form == FORM_ZSTD ? steal_pointer(&packed) : steal_pointer(&raw);
        *ret = p;
        return 0;
}

/* A content as one base piece, from memory. Holes are left out: the piece then has an edit that
 * says where its data belongs. */
static errint_t make_base(struct sqlite_store *s, const struct captured_inode *in, uint64_t seq,
                          struct captured_content *k) {
        const struct blob *blob = in->blob;
        CLEANUP(sparse_done) struct sparse content = {0};
        CLEANUP(enc_done) struct enc edit;
        struct file_piece p = {.base = true, .form = FORM_RAW};
        enc_init(&edit, OP_HEAD_MAX);
        errint_t r = sparse_from_blob(blob, &content);
        if (r == 0 && content.len < blob_size(blob))
                r = home_edit_encode(0, blob_size(blob), content.extents, content.n_extents, &edit);
        k->reused = r == 0 &&
                    reuse_match(&s->reuse, s->content, in->ino, content.data, content.len, &p);
        if (r == 0 && content.len > 0 && !k->reused)
                r = store_data(s, &content, seq, &p, &k->inlined);
        if (r < 0)
                return r;
        p.edit_len = (uint32_t)edit.len;
        p.edit = steal_pointer(&edit.data);
        p.seq = seq;
        k->made = p;
        return 0;
}

errint_t store_put_file_piece(struct sqlite_store *s, uint64_t ino, const struct file_piece *p,
                              const void *inline_data) {
        struct piece row = {
                .seq = p->seq,
                .base = p->base,
                .edit = p->edit,
                .edit_len = p->edit_len,
                .form = (enum content_form)p->form,
                .raw_len = p->raw_len,
                .inline_data = inline_data,
                .stored_len = (size_t)p->stored_len,
                .crc = p->crc,
                .extents = p->extents,
                .n_extents = p->n_extents,
        };
        return home_put_piece(s->home, ino, &row);
}

/* A record of the log that has a payload. What does not read back as it was appended is not used.
 */
static errint_t read_payload(struct sqlite_store *s, uint64_t seq, uint64_t offset, uint32_t len,
                             struct oplog_record *rec, void **ret_buffer) {
        errint_t r = len > 0 ? oplog_read(s->log, offset, len, rec, ret_buffer) : -ENOENT;
        if (r < 0)
                return r;
        return rec->pos.seq == seq && rec->payload ? 0 : -EBADMSG;
}

static errint_t read_piece(struct sqlite_store *s, const struct file_piece *p,
                           struct oplog_record *rec, void **ret_buffer) {
        errint_t r = read_payload(s, p->seq, p->log_offset, p->log_len, rec, ret_buffer);
        if (r < 0)
                return r;
        bool same = rec->payload_len == p->stored_len && rec->payload_crc == p->crc &&
                    rec->form == (enum content_form)p->form && rec->raw_len == p->raw_len;
        return same ? 0 : -EBADMSG;
}

/* A content that one record is. */
static errint_t read_whole(struct sqlite_store *s, const struct capture *c, size_t at,
                           struct oplog_record *rec, void **ret_buffer) {
        const struct dirty_inode *in = &c->dirty.inodes[at];
        errint_t r = read_payload(s, in->seq, in->log_offset, in->log_len, rec, ret_buffer);
        if (r < 0)
                return r;
        return rec->raw_len == blob_size(c->inodes[at].blob) ? 0 : -EBADMSG;
}

static bool reads_back(struct sqlite_store *s, const struct captured_content *k) {
        for (size_t i = 0; i < k->n; i++) {
                struct oplog_record rec;
                cleanup_free void *buffer = NULL;
                const struct file_piece *p = &k->pieces[i];
                if (p->n_extents == 0 && p->stored_len > 0 && read_piece(s, p, &rec, &buffer) < 0)
                        return false;
        }
        return true;
}

/* Memory has what the log has lost. */
static void rewrite_lost(struct sqlite_store *s, struct capture *c) {
        size_t at = 0;
        for (size_t i = 0; i < c->dirty.n_inodes; i++) {
                struct oplog_record rec;
                cleanup_free void *buffer = NULL;
                struct dirty_inode *in = &c->dirty.inodes[i];
                if (!(in->flags & DIRTY_CONTENT))
                        continue;
                struct captured_content *k = &c->contents[at];
                if (in->log_len == 0) {
                        k->rewrite |= !reads_back(s, k);
                        at++;
                } else if (read_whole(s, c, i, &rec, &buffer) < 0) {
                        in->log_len = 0;
                        memmove(k + 1, k,
                                (c->n_contents++ - at++) *
                                        sizeof(*k)); /* there is room for all inodes */
                        *k = (struct captured_content){.at = i, .rewrite = true};
                }
        }
}

/* What a deferred start left out: see content_write_again. */
static errint_t write_replayed_again(struct sqlite_store *s, struct captured_content *k) {
        for (size_t i = 0; i < k->n && !k->rewrite; i++) {
                const struct file_piece *p = &k->pieces[i];
                if (p->n_extents == 0)
                        continue;
                cleanup_free void *stored = try_malloc(p->stored_len);
                if (!stored)
                        return -ENOMEM;
                k->rewrite = content_read(s->content, p->extents, p->n_extents, stored,
                                          p->stored_len, p->crc) < 0;
                errint_t r = k->rewrite ? 0
                                        : content_write_again(s->content, p->extents, p->n_extents,
                                                              stored, p->stored_len);
                if (r < 0)
                        return r;
                (void)pthread_mutex_lock(&s->lock);
                s->content_new = true;
                (void)pthread_mutex_unlock(&s->lock);
        }
        return 0;
}

static uint64_t bytes_to_rewrite(const struct capture *c) {
        uint64_t bytes = 0;
        for (size_t i = 0; i < c->n_contents; i++)
                if (c->contents[i].rewrite)
                        bytes += blob_allocated(c->inodes[c->contents[i].at].blob);
        return bytes;
}

/* Room to write a content anew is found before the home is touched: its extents are flushed with
 * the others. */
errint_t store_make_rewrites(struct sqlite_store *s, struct capture *c) {
        if (s->space.rescue_bytes > 0 &&
            s->space.rescue_bytes >
                    content_room_bytes(s->content)) { /* do not fill the disk again at each retry */
                c->content_bytes = s->space.rescue_bytes;
                return -ENOSPC;
        }
        rewrite_lost(s, c);
        c->bulk = c->compacts || placement_is_bulk(bytes_to_rewrite(c), s->record_max);
        for (size_t i = 0; s->deferred && i < c->n_contents; i++) {
                errint_t r = write_replayed_again(s, &c->contents[i]);
                if (r < 0)
                        return r;
        }
        for (size_t i = 0; i < c->n_contents; i++) {
                struct captured_content *k = &c->contents[i];
                struct blob *blob = c->inodes[k->at].blob;
                errint_t r = k->rewrite && blob_size(blob) > 0
                                     ? make_base(s, &c->inodes[k->at], c->meta.pos.seq, k)
                                     : 0;
                if (r < 0)
                        return r;
        }
        return 0;
}

static errint_t put_whole(struct sqlite_store *s, const struct capture *c, size_t at) {
        struct oplog_record rec = {.kind = OPLOG_OP};
        cleanup_free void *buffer = NULL;
        errint_t r = read_whole(s, c, at, &rec, &buffer);
        if (r < 0)
                return r;
        const struct file_piece p = {.seq = rec.pos.seq,
                                     .base = true,
                                     .form = (uint8_t)rec.form,
                                     .raw_len = rec.raw_len,
                                     .stored_len = rec.payload_len,
                                     .crc = rec.payload_crc};
        return store_put_file_piece(s, c->inodes[at].ino, &p, rec.payload);
}

static errint_t put_content(struct sqlite_store *s, const struct capture *c,
                            const struct captured_content *k) {
        uint64_t ino = c->inodes[k->at].ino;
        if (k->rewrite)
                return blob_size(c->inodes[k->at].blob) == 0
                               ? home_delete_content(s->home, ino)
                               : store_put_file_piece(s, ino, &k->made, k->inlined);
        for (size_t i = 0; i < k->n; i++) {
                const struct file_piece *p = &k->pieces[i];
                struct oplog_record rec = {.kind = OPLOG_OP};
                cleanup_free void *buffer = NULL;
                errint_t r = 0;
                if (p->n_extents == 0 && p->stored_len > 0)
                        r = read_piece(s, p, &rec, &buffer);
                if (r == 0)
                        r = store_put_file_piece(s, ino, p, rec.payload);
                if (r < 0)
                        return r;
        }
        return 0;
}

static errint_t put_contents(struct sqlite_store *s, const struct capture *c) {
        errint_t r = 0;
        size_t at = 0;
        for (size_t i = 0; r == 0 && i < c->dirty.n_inodes; i++) {
                const struct dirty_inode *in = &c->dirty.inodes[i];
                if (in->flags & DIRTY_CONTENT)
                        r = in->log_len > 0 ? put_whole(s, c, i)
                                            : put_content(s, c, &c->contents[at++]);
        }
        return r;
}

/* --- rows --- */

static errint_t put_inode(struct sqlite_store *s, const struct captured_inode *in, unsigned flags) {
        const struct tree_inode_state row = {
                .attr = {.ino = in->ino,
                         .size = in->size,
                         .atime = {in->atime, in->atime_ns},
                         .mtime = {in->mtime, in->mtime_ns},
                         .ctime = {in->ctime, in->ctime_ns},
                         .mode = in->mode,
                         .uid = in->uid,
                         .gid = in->gid,
                         .nlink = in->nlink,
                         .rdev = in->rdev},
                .parent = in->parent,
                .next_cookie = in->next_cookie,
        };
        if (in->mode == 0) /* one that came and went since the last checkpoint has no rows */
                return in->ino >= s->meta.next_ino ? 0 : home_delete_inode(s->home, in->ino);
        errint_t r = home_put_inode(s->home, &row, in->content_check);
        return r == 0 && flags & DIRTY_XATTRS
                       ? home_put_xattrs(s->home, in->ino, in->xattrs, in->xattrs_len)
                       : r;
}

errint_t store_put_capture(struct sqlite_store *s, const struct capture *c) {
        errint_t r = 0;
        for (size_t i = 0; r == 0 && i < c->dirty.n_inodes; i++)
                r = put_inode(s, &c->inodes[i], c->dirty.inodes[i].flags);
        for (size_t i = 0; r == 0 && i < c->dirty.n_entries; i++) {
                const struct entry_key *k = c->dirty.entries[i];
                const struct captured_entry *e = &c->entries[i];
                r = e->ino != 0
                            ? home_put_entry(s->home, k->parent, k->name, k->len, e->ino, e->cookie)
                            : home_delete_entry(s->home, k->parent, k->name, k->len);
        }
        if (r == 0)
                r = put_contents(s, c);
        for (size_t i = 0; r == 0 && i < c->n_settings; i++)
                r = home_put_setting(s->home, c->settings[i].name, c->settings[i].text,
                                     c->settings[i].change, c->settings[i].change_len);
        if (r == 0 && c->dirty.log)
                r = home_put_log(s->home, c->log.data, c->log.len,
                                 c->everything ? 0 : s->meta.pos.seq);
        if (r == 0)
                r = home_put_lineage(s->home, c->lineage.data, c->lineage.len);
        if (r == 0)
                r = home_put_level(s->home, c->feature_level, c->everything);
        return r < 0 ? r : home_put_sessions(s->home, c->sessions.data, c->sessions.len);
}
