/* tail_rows.c: see tail_rows.h. */
#include "tail_rows.h"

#include "store_private.h"

enum { HAS_XATTRS = 1, HAS_CONTENT = 2 };

/* --- encoding */

static void encode_attributes(struct enc *e, const struct tree_inode_state *in) {
        enc_varint(e, in->attr.uid);
        enc_varint(e, in->attr.gid);
        enc_varint(e, in->attr.nlink);
        enc_varint(e, in->attr.rdev);
        enc_varint(e, in->attr.size);
        enc_varint(e, in->parent);
        enc_varint(e, in->next_cookie);
        enc_u64(e, home_content_check(in->content));
        enc_timestamp(e, in->attr.atime);
        enc_timestamp(e, in->attr.mtime);
        enc_timestamp(e, in->attr.ctime);
}

static errint_t encode_xattrs(struct enc *e, const struct tree *tree, uint64_t ino) {
        CLEANUP(enc_done) struct enc xattrs;

        enc_init(&xattrs, OP_HEAD_MAX);
        errint_t r = tree_xattrs_encode(tree, ino, &xattrs);
        enc_bytes(e, xattrs.data, xattrs.len);
        return r;
}

static void encode_content(struct enc *e, const struct blob *content) {
        const size_t size = (size_t)blob_size(content);
        uint8_t *to = size > 0 ? enc_space(e, size) : NULL;

        if (to)
                (void)blob_read(content, 0, to, size); /* it has that many bytes */
}

static errint_t encode_inode(struct enc *e, const struct tail_changes *c,
                             const struct dirty_inode *dirty) {
        const struct tree *tree = c->state->tree;
        struct tree_inode_state in;

        if (tree_inode_state(tree, dirty->ino, &in) < 0) {
                if (dirty->ino < c->first_new_ino) {
                        enc_varint(e, dirty->ino);
                        enc_varint(e, 0);
                }
                return e->err;
        }
        const bool xattrs = dirty->recent & DIRTY_XATTRS, content = dirty->recent & DIRTY_CONTENT;
        enc_varint(e, dirty->ino);
        enc_varint(e, in.attr.mode);
        encode_attributes(e, &in);
        enc_u8(e, (uint8_t)((xattrs ? HAS_XATTRS : 0) | (content ? HAS_CONTENT : 0)));
        errint_t r = xattrs ? encode_xattrs(e, tree, dirty->ino) : 0;
        if (content)
                encode_content(e, in.content);
        return r ?: e->err;
}

static void encode_entry(struct enc *e, const struct tree *tree, const struct entry_key *key) {
        uint64_t ino = 0, cookie = 0;

        (void)tree_entry_cookie(tree, key->parent, key->name, key->len, &ino,
                                &cookie); /* or gone */
        enc_varint(e, key->parent);
        enc_bytes(e, key->name, key->len);
        enc_varint(e, ino);
        enc_varint(e, cookie);
}

static errint_t encode_meta(struct enc *e, const struct tail_changes *c) {
        const struct state *state = c->state;
        CLEANUP(enc_done) struct enc sessions;
        CLEANUP(enc_done) struct enc lineage;
        struct tree_usage usage;

        enc_init(&sessions, e->max);
        enc_init(&lineage, e->max);
        errint_t r = state_rest_encode(state, &sessions);
        lineage_encode(&state->lineage, state->history, &lineage);
        tree_usage(state->tree, &usage);
        enc_varint(e, state->pos.epoch);
        enc_varint(e, state->pos.seq);
        enc_varint(e, usage.next_ino);
        enc_varint(e, c->promised);
        enc_varint(e, c->adopted);
        enc_hash128(e, state->history);
        enc_hash128(e, tree_digest(state->tree));
        enc_bytes(e, sessions.data, sessions.len);
        enc_bytes(e, lineage.data, lineage.len);
        return r ?: lineage.err;
}

errint_t tail_rows_encode(const struct tail_changes *changes, struct enc *e) {
        const struct dirty *d = changes->dirty;
        errint_t r = encode_meta(e, changes);

        for (size_t i = 0; r == 0 && i < d->inode_slots; i++)
                if (d->inodes[i].recent != 0)
                        r = encode_inode(e, changes, &d->inodes[i]);
        enc_varint(e, 0);
        for (size_t i = 0; e->err == 0 && i < d->entry_slots; i++)
                if (d->entries[i] && d->entries[i]->recent)
                        encode_entry(e, changes->state->tree, d->entries[i]);
        return r ?: e->err;
}

/* --- storing */

static errint_t put_attributes(struct home *h, struct dec *d, struct tree_inode_state *in) {
        in->attr.uid = dec_varint32(d);
        in->attr.gid = dec_varint32(d);
        in->attr.nlink = dec_varint32(d);
        in->attr.rdev = dec_varint32(d);
        in->attr.size = dec_varint(d);
        in->parent = dec_varint(d);
        in->next_cookie = dec_varint(d);
        const uint64_t content_check = dec_u64(d);
        in->attr.atime = dec_timestamp(d);
        in->attr.mtime = dec_timestamp(d);
        in->attr.ctime = dec_timestamp(d);
        return d->err ?: home_put_inode(h, in, content_check);
}

static errint_t put_xattrs(struct home *h, struct dec *d, uint64_t ino) {
        size_t len = 0;
        const uint8_t *xattrs = dec_bytes(d, OP_HEAD_MAX, &len);

        return d->err ?: home_put_xattrs(h, ino, xattrs, len);
}

static errint_t put_content(struct home *h, struct dec *d, const struct attr *attr, uint64_t seq) {
        if (attr->size == 0)
                return home_delete_content(h, attr->ino);
        if (attr->size > dec_left(d))
                return -EBADMSG;
        const size_t size = (size_t)attr->size;
        const uint8_t *content = dec_raw(d, size);
        const struct piece piece = {.seq = seq,
                                    .base = true,
                                    .form = FORM_RAW,
                                    .raw_len = size,
                                    .inline_data = content,
                                    .stored_len = size,
                                    .crc = crc32c(0, content, size)};
        return home_put_piece(h, attr->ino, &piece);
}

static errint_t put_inode(struct home *h, struct dec *d, uint64_t ino, uint64_t seq) {
        struct tree_inode_state in = {.attr = {.ino = ino, .mode = dec_varint32(d)}};

        if (in.attr.mode == 0)
                return d->err ?: home_delete_inode(h, ino);
        errint_t r = put_attributes(h, d, &in);
        const unsigned parts = dec_u8(d);
        if (parts > (HAS_XATTRS | HAS_CONTENT))
                dec_fail(d);
        if (r == 0 && parts & HAS_XATTRS)
                r = put_xattrs(h, d, ino);
        if (r == 0 && parts & HAS_CONTENT)
                r = put_content(h, d, &in.attr, seq);
        return r ?: d->err;
}

static errint_t put_entry(struct home *h, struct dec *d) {
        size_t len = 0;
        const uint64_t parent = dec_varint(d);
        const char *name = (const char *)dec_bytes(d, LIMIT_NAME, &len);
        const uint64_t ino = dec_varint(d), cookie = dec_varint(d);

        if (d->err < 0)
                return d->err;
        if (ino == 0)
                return home_delete_entry(h, parent, name, len);
        return home_put_entry(h, parent, name, len, ino, cookie);
}

static errint_t put_meta(struct home *h, struct dec *d, struct home_meta *meta) {
        size_t sessions_len = 0, lineage_len = 0;

        meta->pos.epoch = dec_varint(d);
        meta->pos.seq = dec_varint(d);
        meta->next_ino = dec_varint(d);
        meta->promised = dec_varint(d);
        meta->adopted = dec_varint(d);
        meta->history = dec_hash128(d);
        meta->digest = dec_hash128(d);
        const uint8_t *sessions = dec_bytes(d, STATE_REST_MAX, &sessions_len);
        const uint8_t *lineage = dec_bytes(d, LINEAGE_ENCODED_MAX, &lineage_len);
        errint_t r = d->err ?: home_put_sessions(h, sessions, sessions_len);
        return r ?: home_put_lineage(h, lineage, lineage_len);
}

uint64_t tail_rows_seq(const void *p, size_t n) {
        struct dec d;

        dec_init(&d, p, n);
        (void)dec_varint(&d); /* the epoch */
        const uint64_t seq = dec_varint(&d);
        return d.err == 0 ? seq : 0;
}

errint_t tail_rows_put(struct home *h, struct home_meta *meta, const void *p, size_t n) {
        struct dec d;

        dec_init(&d, p, n);
        errint_t r = put_meta(h, &d, meta);
        for (uint64_t ino; r == 0 && (ino = dec_varint(&d)) != 0;)
                r = put_inode(h, &d, ino, meta->pos.seq);
        while (r == 0 && d.err == 0 && dec_left(&d) > 0)
                r = put_entry(h, &d);
        return r ?: d.err;
}
