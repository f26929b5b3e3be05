/* conflicts.c: see engine/conflicts.h. A failed request becomes a version 1 record (core/conflict.h). It is encoded under the state's lock
 * and written on the store's thread. Its file name follows from the operation, so saving it twice gives one file. */
#include "engine/conflicts.h"

#include "base/disk_wait.h"
#include "base/io.h"
#include "base/log.h"
#include "core/conflict.h"
#include "core/op_traits.h"
#include "core/txn.h"
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECORDS_MAX 4096u       /* failed requests that wait in memory */
#define BYTES_MAX   (256 * MIB) /* likewise */
#define NAME_SIZE   64u
#define SETTLE_S    2 /* a directory changed this recently may change again under the same timestamp */
#define WRITING     "writing"

struct record {
        struct record *next;
        char name[NAME_SIZE];
        size_t len;
        uint8_t *data;
        struct discarded *paths; /* of a transaction, instead of data: it becomes one version 2 record per path */
};
struct conflicts {
        char *db, *directory;
        pthread_mutex_t lock;
        struct record *first, **tail; /* protected by lock: not written yet */
        size_t waiting;               /* protected by lock, as what follows */
        uint64_t waiting_bytes;
        size_t given_up; /* since the last writing: for these there is no room in memory either */
        struct conflicts_count counted;
        struct timespec counted_ctime; /* of the directory */
        bool counted_settled;
};

struct conflicts *conflicts_new(const char *db) {
        struct conflicts *c = NEW(struct conflicts);

        c->db = xstrdup(db);
        c->directory = xmalloc(strlen(db) + sizeof(CONFLICTS_SUFFIX));
        (void)sprintf(c->directory, "%s" CONFLICTS_SUFFIX, db);
        c->tail = &c->first;
        (void)pthread_mutex_init(&c->lock, NULL);
        return c;
}

static void record_free(struct record *r) {
        discarded_free(r->paths);
        free(r->data);
        free(r);
}

void conflicts_free(struct conflicts *c) {
        if (!c)
                return;
        while (c->first) {
                struct record *r = c->first;
                c->first = r->next;
                record_free(r);
        }
        (void)pthread_mutex_destroy(&c->lock);
        free(c->db);
        free(c->directory);
        free(c);
}

/* --- putting together */
static void enqueue(struct conflicts *c, struct record *r) {
        (void)pthread_mutex_lock(&c->lock);
        bool room = c->waiting < RECORDS_MAX && c->waiting_bytes + r->len <= BYTES_MAX;
        if (room) {
                *c->tail = r;
                c->tail = &r->next;
                c->waiting++;
                c->waiting_bytes += r->len;
        } else {
                c->given_up++;
        }
        (void)pthread_mutex_unlock(&c->lock);
        if (!room)
                record_free(r);
}

static void add_transaction(struct conflicts *c, const struct engine_conflict *lost, const struct op *op) {
        CLEANUP(tree_freep) struct tree *empty = lost->old ? NULL : tree_new();
        struct record *r = NEW(struct record);

        r->paths = NEW(struct discarded);
        r->paths->pos = lost->pos;
        r->paths->base = (struct discarded_base){lost->pos, op->time};
        errint_t error = txn_list_wanted(lost->old ? lost->old->tree : empty, op, r->paths);
        for (size_t i = 0; i < r->paths->n; i++)
                r->len += r->paths->items[i].attr.size;
        if (error == 0) {
                enqueue(c, r);
                return;
        }
        record_free(r);
        (void)pthread_mutex_lock(&c->lock);
        c->given_up++;
        (void)pthread_mutex_unlock(&c->lock);
}

void conflicts_add(struct conflicts *c, const struct engine_conflict *lost) {
        CLEANUP(enc_done) struct enc e = {0};
        cleanup_free char *path = NULL, *new_path = NULL;
        void *scratch = NULL;
        struct op op;
        struct conflict x = {.pos = lost->pos,
                             .head = lost->head,
                             .head_len = lost->head_len,
                             .payload = lost->payload.data,
                             .payload_len = lost->payload.len};

        if (op_decode(lost->head, lost->head_len, lost->payload.data, lost->payload.len, &op, &scratch) < 0)
                return; /* it was decoded when it was applied */
        if (op.kind == OP_TXN) {
                add_transaction(c, lost, &op); /* it has no scratch */
                return;
        }
        bool wanted = op_kind_has(op.kind, OP_KEPT_IF_LOST);
        if (wanted && lost->old)
                conflict_paths(lost->old->tree, &op, &path, &new_path);
        if (lost->fs && op_kind_has(op.kind, OP_EDITS_INODE))
                fs_stale_path(lost->fs, op_target(&op, 0).ino, &path);
        free(scratch);
        if (!wanted)
                return;
        x.path = path ? path : "";
        x.path_len = strlen(x.path);
        x.new_path = new_path ? new_path : "";
        x.new_path_len = strlen(x.new_path);
        env_system()->realtime(NULL, &x.when.sec, &x.when.nsec);
        enc_init(&e, OP_HEAD_MAX + OP_PAYLOAD_MAX + 2 * CONFLICT_PATH_MAX + 256);
        if (conflict_encode(&x, &e) < 0)
                return; /* cannot be: it fitted in an operation */
        struct record *r = NEW(struct record);
        struct hash128 hash = hash128_chain(hash128_of(x.head, x.head_len), x.payload, x.payload_len);
        (void)snprintf(r->name, sizeof(r->name), "%" PRIu64 "-%" PRIu64 "-%08" PRIx32, x.pos.epoch, x.pos.seq, (uint32_t)hash.lo);
        r->data = steal_pointer(&e.data);
        r->len = e.len;
        e.len = e.cap = 0;
        enqueue(c, r);
}

/* --- on the disk */
static struct conflicts_count count_directory(const char *db) {
        CLEANUP(conflict_dir_freep) struct conflict_dir *dir = NULL;
        struct conflicts_count count = {0};
        GHashTableIter names;
        struct stat st;

        if (conflict_dir_open(db, false, &dir) < 0 || conflict_dir_load(dir) < 0)
                return (struct conflicts_count){.unknown = true};
        for (size_t i = 0; i < dir->records->len; i++) {
                const struct stored_conflict *s = dir->records->pdata[i];
                uint64_t bytes = s->record.content_len + s->record.item.xattrs_len + strlen(s->record.item.path);
                if (s->record.status == CONFLICT_OPEN) {
                        count.records++;
                        count.bytes += bytes;
                } else {
                        count.kept++;
                        count.kept_bytes += bytes;
                }
        }
        for (size_t i = 0; i < dir->files->len; i++) /* a damaged file needs an administrator too */
                count.records += ((const struct conflict_file *)dir->files->pdata[i])->error < 0;
        g_hash_table_iter_init(&names, dir->op_files);
        for (void *name; g_hash_table_iter_next(&names, &name, NULL);)
                if (fstatat(dir->fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode)) {
                        count.records++;
                        count.bytes += (uint64_t)st.st_size;
                }
        return count;
}

/* Reading the indexes is too slow for every status request, so the count is reused while the directory is unchanged. */
static struct conflicts_count count_cached(struct conflicts *c, struct timespec ctime) {
        bool settled = llabs(time(NULL) - ctime.tv_sec) >= SETTLE_S;

        (void)pthread_mutex_lock(&c->lock);
        struct conflicts_count count = c->counted;
        bool valid = c->counted_settled && c->counted_ctime.tv_sec == ctime.tv_sec && c->counted_ctime.tv_nsec == ctime.tv_nsec;
        (void)pthread_mutex_unlock(&c->lock);
        if (valid)
                return count;
        count = count_directory(c->db);
        (void)pthread_mutex_lock(&c->lock);
        c->counted = count;
        c->counted_ctime = ctime;
        c->counted_settled = settled && !count.unknown;
        (void)pthread_mutex_unlock(&c->lock);
        return count;
}

void conflicts_count(struct conflicts *c, struct conflicts_count *ret) {
        DISK_WAIT();
        struct stat st;

        if (stat(c->directory, &st) == 0)
                *ret = count_cached(c, st.st_ctim);
        else
                *ret = (struct conflicts_count){.unknown = errno != ENOENT};
        (void)pthread_mutex_lock(&c->lock);
        ret->waiting = c->waiting;
        (void)pthread_mutex_unlock(&c->lock);
}

static errint_t write_record(int dir, const struct record *r) {
        CLEANUP(io_file_done) struct io_file f = {0};
        errint_t error = io_file_begin_at(&f, dir, WRITING, dir, r->name, (struct io_options){.no_flush = true});

        if (error < 0 || (error = io_write_all(f.fd, r->data, r->len)) < 0)
                return error;
        return fsync(f.fd) < 0 ? -errno : io_file_commit(&f); /* the directory is flushed once for all */
}

static errint_t write_all(struct conflicts *c, struct record **list) {
        DISK_WAIT();
        CLEANUP(conflict_dir_freep) struct conflict_dir *dir = NULL;
        errint_t error = conflict_dir_open(c->db, true, &dir);

        if (error < 0)
                return error;
        while (*list && (error = (*list)->paths ? conflict_dir_save(c->db, (*list)->paths) : write_record(dir->fd, *list)) == 0) {
                struct record *r = *list;
                *list = r->next;
                record_free(r);
        }
        if (fsync(dir->fd) < 0 && error == 0)
                error = -errno;
        return error;
}

void conflicts_write(struct conflicts *c) {
        size_t left = 0;
        uint64_t bytes = 0;

        (void)pthread_mutex_lock(&c->lock);
        struct record *list = steal_pointer(&c->first), **end = &list;
        c->tail = &c->first;
        c->waiting = 0;
        c->waiting_bytes = 0;
        size_t given_up = c->given_up;
        c->given_up = 0;
        (void)pthread_mutex_unlock(&c->lock);
        if (given_up > 0)
                log_error("conflict records lost because too many could not be written: %zu", given_up);
        if (!list)
                return;
        errint_t error = write_all(c, &list);
        for (end = &list; *end; end = &(*end)->next) {
                left++;
                bytes += (*end)->len;
        }
        if (left == 0)
                return;
        log_error("conflict records held only in memory: %zu (%s: %s)", left, c->directory, strerror(-error));
        (void)pthread_mutex_lock(&c->lock); /* tried again with the next ones, and at the end */
        *end = c->first;
        c->tail = c->first ? c->tail : end;
        c->first = list;
        c->waiting += left;
        c->waiting_bytes += bytes;
        (void)pthread_mutex_unlock(&c->lock);
}
