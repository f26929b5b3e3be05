/* capture.c: a frozen position of the state: a record per inode, their digests in a tree over ranges of inode numbers; and a state from
 * such a capture. */
#include "catchup/transfer.h"
#include "base/array.h"

#include <stdio.h>
#include <sys/stat.h>

#define RANGE 64u /* inode numbers of a leaf, children of a node */

static bool mode_has_content(uint32_t mode) {
        return S_ISREG(mode) || S_ISLNK(mode);
}

/* --- records */
void record_entry_encode(const struct record_entry *entry, uint64_t cookie_before, struct enc *e) {
        enc_varint(e, entry->cookie - cookie_before);
        enc_bytes(e, entry->name, entry->len);
        enc_varint(e, entry->ino);
}

bool record_entry_decode(struct dec *d, struct record_entry *entry) {
        if (dec_left(d) == 0)
                return false;
        uint64_t step = dec_varint(d);
        entry->name = (const char *)dec_bytes(d, LIMIT_NAME, &entry->len);
        entry->ino = dec_varint(d);
        if (step == 0 || step > UINT64_MAX - entry->cookie)
                dec_fail(d);
        entry->cookie += step;
        return !d->err;
}

errint_t record_encode_head(const struct tree *t, const struct tree_inode_state *s, enum fingerprint_kind kind, struct enc *e) {
        const struct attr *a = &s->attr;
        enc_varint(e, a->ino);
        enc_u32(e, a->mode);
        enc_u32(e, a->uid);
        enc_u32(e, a->gid);
        enc_u32(e, a->nlink);
        enc_u32(e, a->rdev);
        enc_timestamp(e, a->atime);
        enc_timestamp(e, a->mtime);
        enc_timestamp(e, a->ctime);
        CLEANUP(enc_done) struct enc x;
        enc_init(&x, 2 * LIMIT_XATTR_INODE + LIMIT_XATTR_VALUE);
        errint_t r = tree_xattrs_encode(t, a->ino, &x);
        if (r < 0)
                return r;
        enc_bytes(e, x.data, x.len);
        if (mode_has_content(a->mode)) {
                enc_varint(e, blob_size(s->content));
                fingerprint_encode(kind, (struct fingerprint){0}, e);
        } else if (S_ISDIR(a->mode)) {
                enc_varint(e, s->parent);
                enc_varint(e, s->next_cookie);
        }
        return e->err;
}

bool record_has_content(const uint8_t *p, size_t n) {
        struct dec d;
        dec_init(&d, p, n);
        (void)dec_varint(&d);
        return mode_has_content(dec_u32(&d));
}

errint_t record_decode(const uint8_t *p, size_t n, struct record *ret) {
        struct dec d;
        dec_init(&d, p, n);
        struct record rec = {0};
        struct attr *a = &rec.state.attr;
        a->ino = dec_varint(&d);
        a->mode = dec_u32(&d);
        a->uid = dec_u32(&d);
        a->gid = dec_u32(&d);
        a->nlink = dec_u32(&d);
        a->rdev = dec_u32(&d);
        a->atime = dec_timestamp(&d);
        a->mtime = dec_timestamp(&d);
        a->ctime = dec_timestamp(&d);
        rec.xattrs = dec_bytes(&d, OP_HEAD_MAX, &rec.xattrs_len);
        if (mode_has_content(a->mode)) {
                rec.has_content = true;
                a->size = dec_varint(&d);
                rec.digest = fingerprint_decode(dec_left(&d) == FINGERPRINT_SHA256 ? FINGERPRINT_SHA256 : FINGERPRINT_XXH3, &d);
                if (a->size > LIMIT_FILE_SIZE_MAX)
                        dec_fail(&d);
        } else if (S_ISDIR(a->mode)) {
                rec.state.parent = dec_varint(&d);
                rec.state.next_cookie = dec_varint(&d);
                rec.entries = d;
        }
        if (d.err || (!S_ISDIR(a->mode) && dec_finish(&d) < 0))
                return -EBADMSG;
        *ret = rec;
        return 0;
}

/* --- putting together */
size_t capture_add(struct capture *c, const struct capture_inode *inode) {
        ARRAY_GROW(c->inodes, c->n_inodes, c->cap_inodes, 64);
        c->inodes[c->n_inodes] = *inode;
        return c->n_inodes++;
}

static void level_push(struct capture *c, unsigned level, const struct capture_node *node) {
        size_t n = c->n_level[level];
        if ((n & (n - 1)) == 0) /* room for the next power of two */
                c->levels[level] = xrealloc(c->levels[level], (n ? 2 * n : 1) * sizeof(*node));
        c->levels[level][c->n_level[level]++] = *node;
}

void capture_append(struct capture *c, const struct capture_inode *inode) {
        size_t at = capture_add(c, inode);
        if (at == 0 || c->inodes[at - 1].ino / RANGE != inode->ino / RANGE)
                level_push(c, 0, &(struct capture_node){.index = inode->ino / RANGE, .first = at});
        struct capture_node *leaf = &c->levels[0][c->n_level[0] - 1];
        fingerprint_chain(c->kind, &leaf->hash, inode->ino, inode->hash);
        leaf->n++;
}

static void build_level(struct capture *c, unsigned level) {
        const struct capture_node *below = c->levels[level - 1];
        size_t n = c->n_level[level - 1];
        for (size_t i = 0, j; i < n; i = j) {
                struct capture_node node = {.index = below[i].index / RANGE, .first = i};
                for (j = i; j < n && below[j].index / RANGE == node.index; j++)
                        fingerprint_chain(c->kind, &node.hash, below[j].index, below[j].hash);
                node.n = j - i;
                level_push(c, level, &node);
        }
}

void capture_index(struct capture *c) {
        for (unsigned level = 1; level < TRANSFER_LEVELS; level++)
                build_level(c, level);
}

bool capture_shrink(struct capture *c, uint64_t bytes) {
        while (c->n_inodes > 0 && bytes > 0) {
                struct capture_inode *x = &c->inodes[--c->n_inodes];
                bytes -= MIN_OF(bytes, (uint64_t)x->len);
                free(x->record);
                blob_unref(x->content);
        }
        return c->n_inodes > 0;
}

void capture_free(struct capture *c) {
        if (!c)
                return;
        (void)capture_shrink(c, UINT64_MAX); /* leaves nothing */
        for (unsigned level = 0; level < TRANSFER_LEVELS; level++)
                free(c->levels[level]);
        free(c->inodes);
        free(c->setting_changes);
        free(c->sessions);
        free(c->clusterlog);
        free(c->lineage);
        free(c);
}

/* --- looking up */
uint8_t capture_height(const struct capture *c) {
        uint64_t leaves = c->next_ino / RANGE;
        uint8_t level = 0;
        for (; leaves > 0; leaves /= RANGE)
                level++;
        return level;
}

const struct capture_node *capture_node(const struct capture *c, unsigned level, uint64_t index) {
        if (level >= TRANSFER_LEVELS)
                return NULL;
        size_t low = 0, high = c->n_level[level];
        while (low < high) {
                size_t mid = (low + high) / 2;
                if (c->levels[level][mid].index < index)
                        low = mid + 1;
                else
                        high = mid;
        }
        return low < c->n_level[level] && c->levels[level][low].index == index ? &c->levels[level][low] : NULL;
}

const struct capture_inode *capture_inode(const struct capture *c, uint64_t ino) {
        size_t low = 0, high = c->n_inodes;
        while (low < high) {
                size_t mid = (low + high) / 2;
                if (c->inodes[mid].ino < ino)
                        low = mid + 1;
                else
                        high = mid;
        }
        return low < c->n_inodes && c->inodes[low].ino == ino ? &c->inodes[low] : NULL;
}

static bool setting_was_set(const struct capture *c, size_t i) {
        const struct setting_info *info = settings_info(i);
        return settings_get(&c->settings, info) != info->def || (c->setting_changes && c->setting_changes[i].seq > 0);
}

static void object_setting(const struct capture *c, size_t i, struct enc *e) {
        const struct setting_info *info = settings_info(i);
        char text[SETTING_TEXT_MAX];
        settings_text(&c->settings, info, text);
        enc_text(e, info->name);
        enc_text(e, text);
        CLEANUP(enc_done) struct enc who;
        enc_init(&who, SETTING_CHANGE_MAX);
        if (c->setting_changes && c->setting_changes[i].seq > 0)           /* who goes by the log gets the operations themselves */
                (void)setting_change_encode(&c->setting_changes[i], &who); /* fits */
        enc_bytes(e, who.data, who.len);
}

/* Those that somebody set: so a member of an older version does not meet names that it does not know before somebody uses them. */
static void object_settings(const struct capture *c, struct enc *e) {
        uint64_t n = 0;
        for (size_t i = 0; i < settings_count(); i++)
                n += setting_was_set(c, i);
        enc_varint(e, n);
        for (size_t i = 0; i < settings_count(); i++)
                if (setting_was_set(c, i))
                        object_setting(c, i, e);
}

static void object_begin(const struct capture *c, uint8_t mode, struct enc *e) {
        enc_u8(e, mode);
        enc_u64(e, c->pos.epoch);
        enc_u64(e, c->pos.seq);
        enc_hash128(e, c->history);
        enc_hash128(e, c->digest);
        enc_u64(e, c->adopted);
        enc_varint(e, c->next_ino);
        enc_u8(e, capture_height(c));
        object_settings(c, e);
}

errint_t capture_object(const struct capture *c, enum object_kind kind, uint64_t id, uint8_t mode, struct enc *e) {
        const struct capture_node *node;
        const struct capture_inode *inode;
        unsigned level = (unsigned)(id % 16);
        switch (kind) {
        case OBJECT_BEGIN:
                object_begin(c, mode, e);
                return e->err;
        case OBJECT_NODE:
                node = level > 0 ? capture_node(c, level, id / 16) : NULL;
                if (level == 0)
                        return -ENOENT;
                for (size_t i = 0; node && i < node->n; i++) {
                        const struct capture_node *child = &c->levels[level - 1][node->first + i];
                        enc_u8(e, (uint8_t)(child->index % RANGE));
                        fingerprint_encode(c->kind, child->hash, e);
                }
                return e->err;
        case OBJECT_LEAF:
                node = capture_node(c, 0, id);
                for (size_t i = 0; node && i < node->n; i++) {
                        enc_varint(e, c->inodes[node->first + i].ino);
                        fingerprint_encode(c->kind, c->inodes[node->first + i].hash, e);
                }
                return e->err;
        case OBJECT_INODE:
                inode = capture_inode(c, id);
                if (!inode)
                        return -ENOENT;
                enc_raw(e, inode->record, inode->len);
                return e->err;
        case OBJECT_SESSIONS:
                enc_raw(e, c->sessions, c->sessions_len);
                return e->err;
        case OBJECT_CLUSTERLOG:
                enc_raw(e, c->clusterlog, c->clusterlog_len);
                return e->err;
        default:
                return -ENOENT;
        }
}

/* --- building */
static int inode_cmp(const void *a, const void *b) {
        const struct capture_inode *x = a, *y = b;
        return x->ino < y->ino ? -1 : x->ino > y->ino;
}

static errint_t build_inode(struct tree *t, const struct capture_inode *x) {
        struct record rec;
        if (!x->record || record_decode(x->record, x->len, &rec) < 0 || rec.state.attr.ino != x->ino)
                return -EBADMSG;
        rec.state.content = rec.has_content ? x->content : NULL;
        errint_t r = tree_restore_inode(t, &rec.state, rec.xattrs, rec.xattrs_len);
        struct record_entry entry = {.cookie = RECORD_COOKIE_START};
        while (r == 0 && S_ISDIR(rec.state.attr.mode) && record_entry_decode(&rec.entries, &entry))
                r = tree_restore_entry(t, x->ino, entry.name, entry.len, entry.ino, entry.cookie);
        return r < 0 ? r : rec.entries.err;
}

static errint_t build_settings(struct tree *t, const struct transfer_begin *b, const uint8_t *begin, size_t begin_len) {
        struct dec d;
        dec_init(&d, begin + b->settings_at, begin_len - b->settings_at);
        uint64_t count = dec_varint(&d);
        for (uint64_t i = 0; i < count; i++) {
                size_t name_len, text_len, who_len;
                const char *name = (const char *)dec_bytes(&d, LIMIT_NAME, &name_len),
                           *text = (const char *)dec_bytes(&d, LIMIT_PATH, &text_len);
                const uint8_t *who = dec_bytes(&d, SETTING_CHANGE_MAX, &who_len);
                errint_t r = d.err ? d.err : tree_restore_setting(t, name, name_len, text, text_len, who, who_len);
                if (r < 0)
                        return r;
        }
        return 0;
}

errint_t capture_build(struct capture *c, const struct transfer_begin *b, const uint8_t *begin, size_t begin_len, uint64_t hash_seed,
                       struct state *ret, char *fault, size_t fault_size) {
        CLEANUP(tree_freep) struct tree *t = tree_restore_begin();
        CLEANUP(sessions_freep) struct sessions *sessions = NULL;
        CLEANUP(locks_freep) struct locks *locks = NULL;
        tree_hash_seed(t, hash_seed);
        (void)snprintf(fault, fault_size, "an inode, a setting, the cluster log or the recorded results are malformed");
        if (c->n_inodes > 0) /* else there is no array */
                qsort(c->inodes, c->n_inodes, sizeof(*c->inodes), inode_cmp);
        errint_t r = build_settings(t, b, begin, begin_len);
        for (size_t i = 0; i < c->n_inodes && r == 0; i++)
                r = build_inode(t, &c->inodes[i]);
        if (r == 0)
                r = tree_restore_log(t, c->clusterlog, c->clusterlog_len);
        if (r == 0)
                r = state_rest_decode(c->sessions, c->sessions_len, &sessions, &locks);
        if (r == 0)
                r = tree_restore_end(t, b->next_ino, fault, fault_size);
        if (r < 0)
                return r;
        struct state s = {.tree = t, .sessions = sessions, .locks = locks, .pos = b->pos, .history = b->history};
        if (!hash128_equal(state_digest(&s), b->digest)) {
                (void)snprintf(fault, fault_size, "the digest does not match the source node's");
                return -EBADMSG;
        }
        state_restore_lineage(&s, c->lineage, c->lineage_len);
        t = NULL;
        sessions = NULL;
        locks = NULL;
        *ret = s;
        return 0;
}
