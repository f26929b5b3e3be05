/* crash.c: see fs/crash.h and handle_record.h. */
#include "fs/crash.h"

#include "internal.h"

#include <fcntl.h>

/* The words of CRASH_HANDLE. */
enum { WORD_INO, WORD_FH, WORD_KIND, WORD_FLAGS, WORD_UID, WORD_GID, WORD_PID, WORD_LOCKED, WORDS };

/* --- records */

void handle_record_add(struct handle *h) {
        const struct crash_item item = {.words = {[WORD_INO] = h->node->ino,
                                                  [WORD_FH] = h->fh,
                                                  [WORD_KIND] = h->kind,
                                                  [WORD_FLAGS] = (uint32_t)h->flags,
                                                  [WORD_UID] = h->opener.uid,
                                                  [WORD_GID] = h->opener.gid,
                                                  [WORD_PID] = (uint32_t)h->opener.pid}};

        h->crash.record = crash_add(h->node->fs->config.crash_table, CRASH_HANDLE, WORDS, &item);
}

void handle_record_remove(struct handle *h) {
        struct fs *fs = h->node->fs;

        crash_remove(fs->config.crash_table, h->crash.record);
        if (h->crash.error < 0)
                (void)atomic_fetch_sub(&fs->n_lost_handles, 1);
}

void handle_record_locked(struct handle *h) {
        struct fs *fs = h->node->fs;

        (void)pthread_mutex_lock(&fs->handles_lock);
        crash_set(h->crash.record, WORD_LOCKED, true);
        (void)pthread_mutex_unlock(&fs->handles_lock);
}

void handle_record_unlocked(struct handle *h, struct lock_id id) {
        struct fs *fs = h->node->fs;

        if (!h->crash.record || grants_state(fs, id) != GRANT_NONE)
                return;
        (void)pthread_mutex_lock(&fs->handles_lock);
        bool others = false;
        for (size_t i = 0; i < h->n_owners; i++)
                others |= h->owners[i].owner != id.owner || h->owners[i].flock != id.flock;
        if (!others)
                crash_set(h->crash.record, WORD_LOCKED, false);
        (void)pthread_mutex_unlock(&fs->handles_lock);
}

/* --- lost handles */

static void lose(struct handle *h, errint_t error) {
        h->crash.error = error;
        h->crash.may_be_opening = handle_writes(h);
        handle_record_locked(h); /* it stays lost after another crash */
        (void)atomic_fetch_add(&h->node->fs->n_lost_handles, 1);
}

errint_t fs_handle_error(struct fs *fs, uint64_t fh) {
        if (atomic_load_explicit(&fs->n_lost_handles, memory_order_relaxed) == 0)
                return 0;
        const struct handle *h = handle_table_find(fh);
        return h ? h->crash.error : 0;
}

bool handle_record_take_opening(struct fs *fs, uint64_t ino, int32_t pid) {
        if (atomic_load_explicit(&fs->n_lost_handles, memory_order_relaxed) == 0)
                return false;
        (void)pthread_mutex_lock(&fs->handles_lock);
        struct handle *h = fs->handles;
        while (h && !(h->crash.may_be_opening && h->node->ino == ino && h->opener.pid == pid))
                h = h->next;
        if (h)
                h->crash.may_be_opening = false;
        (void)pthread_mutex_unlock(&fs->handles_lock);
        return h != NULL;
}

bool handle_record_has_lost_mapper(struct fs *fs, uint64_t ino) {
        if (atomic_load_explicit(&fs->n_lost_handles, memory_order_relaxed) == 0)
                return false;
        (void)pthread_mutex_lock(&fs->handles_lock);
        const struct handle *h = fs->handles;
        while (h &&
               !(h->crash.error == -EIO && h->node->ino == ino && (h->flags & O_ACCMODE) == O_RDWR))
                h = h->next;
        (void)pthread_mutex_unlock(&fs->handles_lock);
        return h != NULL;
}

void fs_save_lost(struct fs *fs, struct enc *e) {
        for (const struct handle *h = fs->handles; h; h = h->next) {
                if (h->crash.error == 0)
                        continue;
                enc_varint(e, h->fh);
                enc_u8(e, h->crash.error == -ESTALE);
        }
        enc_varint(e, 0);
}

void fs_load_lost(struct fs *fs, struct dec *d) {
        for (uint64_t fh = dec_varint(d); fh != 0; fh = dec_varint(d)) {
                struct handle *h = handle_table_find(fh);
                errint_t error = dec_u8(d) != 0 ? -ESTALE : -EIO;
                if (h && h->node->fs == fs && h->crash.error == 0)
                        lose(h, error);
                else
                        dec_fail(d);
        }
}

/* --- recovery */

static bool is_lost(const uint64_t *words) {
        if (words[WORD_KIND] == HANDLE_VIRTUAL)
                return !virtual_is_dir(words[WORD_INO]);
        return words[WORD_LOCKED] || (words[WORD_FLAGS] & O_ACCMODE) != O_RDONLY;
}

bool fs_next_crashed_handle(const struct crash_view *v, size_t *cursor,
                            struct fs_crashed_handle *ret) {
        struct crash_item item;

        if (!crash_next(v, CRASH_HANDLE, cursor, &item))
                return false;
        *ret = (struct fs_crashed_handle){item.words[WORD_FH], item.words[WORD_INO],
                                          is_lost(item.words)};
        return true;
}

/* Its writes depend on no earlier ones, and it cannot be mapped. */
static bool is_log(const uint64_t *words) {
        return words[WORD_KIND] == HANDLE_FILE && !words[WORD_LOCKED] &&
               (words[WORD_FLAGS] & (O_ACCMODE | O_APPEND)) == (O_WRONLY | O_APPEND);
}

static errint_t recover_handle(struct fs *fs, const uint64_t *words) {
        const uint64_t ino = words[WORD_INO];
        const int flags = (int)words[WORD_FLAGS];
        const struct fs_caller opener = {.uid = (uint32_t)words[WORD_UID],
                                         .gid = (uint32_t)words[WORD_GID],
                                         .pid = (int32_t)words[WORD_PID]};

        if (!handle_is_valid(words[WORD_FH], ino, words[WORD_KIND]))
                return -EBADMSG;
        const enum handle_kind kind = (enum handle_kind)words[WORD_KIND];
        bool gone = kind != HANDLE_VIRTUAL && (fs_is_gone(fs, ino) || !fs_is_linked(fs, ino));
        bool lost = is_lost(words) && (gone || !is_log(words));
        /* A lost handle is no writer of its file, and does not keep it. */
        struct node *n = node_reopen(fs, ino, kind, gone || lost);
        struct handle *h = handle_new_numbered(n, kind, flags, &opener, words[WORD_FH]);
        if (lost)
                lose(h, gone ? -ESTALE : -EIO);
        else if (h->sequence)
                sequence_lose(n, h->sequence, false, 0, "the daemon crashed");
        return 0;
}

errint_t fs_recover(struct fs *fs, const struct crash_view *v, uint64_t lost_ino) {
        struct crash_item item;
        errint_t error = 0;

        history_recover(fs, v, lost_ino);
        fs_inherit_incomplete(fs, v, false, false);
        for (size_t at = 0; error == 0 && crash_next(v, CRASH_HANDLE, &at, &item);)
                error = recover_handle(fs, item.words);
        return error;
}
