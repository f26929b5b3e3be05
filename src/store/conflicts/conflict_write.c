/* conflict_write.c: changes the conflicts directory; see store/conflict_dir.h. */
#include "store/conflict_dir.h"

#include "base/disk_wait.h"
#include "base/env.h"
#include "base/failpoint.h"
#include "base/io.h"
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define UNLIMITED (SIZE_MAX / 4)

static errint_t write_at(int fd, const uint8_t *p, size_t n, uint64_t offset) {
        errint_t r = failpoint("conflicts.write");

        return r < 0 ? r : io_pwrite_all(fd, p, n, offset);
}

static errint_t flush(int fd) {
        errint_t r = failpoint("conflicts.flush");

        return r == 0 && fsync(fd) < 0 ? -errno : r;
}

/* --- adding */

/* The current time, or later if the clock was set back. */
static struct timestamp next_time(const struct conflict_dir *dir) {
        struct timestamp t;

        env_system()->realtime(NULL, &t.sec, &t.nsec);
        for (size_t i = 0; i < dir->records->len; i++) {
                const struct stored_conflict *s = dir->records->pdata[i];
                if (timestamp_cmp(s->record.saved, t) >= 0)
                        t = (struct timestamp){.sec = s->record.saved.sec + 1};
        }
        return t;
}

static bool shares_content(const struct conflict_record *r) {
        return r->item.attr.nlink > 1;
}

/* Writes the content at *end, once for all hard links, and notes its place in the record. */
static errint_t write_content(int fd, struct conflict_record *x, GHashTable *shared,
                              uint64_t *end) {
        const struct conflict_record *first =
                shares_content(x) ? g_hash_table_lookup(shared, x->item.content) : NULL;
        CLEANUP(enc_done) struct enc e = {0};

        x->item.attr.size = blob_size(x->item.content);
        if (first) {
                x->content_offset = first->content_offset;
                x->content_len = first->content_len;
                x->content_crc = first->content_crc;
                return 0;
        }
        enc_init(&e, CONFLICT_CONTENT_MAX);
        if (conflict_content_encode(x->item.content, &e) < 0)
                return e.err;
        x->content_offset = *end;
        x->content_len = e.len;
        x->content_crc = crc32c(0, e.data, e.len);
        *end += e.len;
        if (shares_content(x))
                g_hash_table_insert(shared, x->item.content, g_memdup2(x, sizeof(*x)));
        return write_at(fd, e.data, e.len, x->content_offset);
}

static errint_t write_file(int fd, const struct conflict_record *records, uint32_t n,
                           struct timestamp now) {
        struct conflict_header h = {.records = n,
                                    .index_offset = (uint64_t)CONFLICT_HEADER_SIZE + n};
        g_autoptr(GHashTable) shared = g_hash_table_new_full(NULL, NULL, NULL, g_free);
        CLEANUP(enc_done) struct enc head = {0}, index = {0};
        uint32_t first_tag = (uint32_t)env_random64(env_system());
        errint_t r;

        enc_init(&index, UNLIMITED);
        for (uint32_t i = 0; i < n; i++) {
                struct conflict_record x = records[i];
                if (x.saved.sec == 0 && x.saved.nsec == 0) {
                        x.saved = now;
                        x.tag = first_tag + i;
                }
                if ((r = write_content(fd, &x, shared, &h.index_offset)) < 0 ||
                    (r = conflict_record_encode(&x, &index)) < 0)
                        return r;
        }
        enc_init(&head, UNLIMITED);
        conflict_header_encode(&h, &head);
        for (uint32_t i = 0; i < n; i++)
                enc_u8(&head, conflict_status_encode(&records[i]));
        if ((r = head.err) < 0 || (r = write_at(fd, index.data, index.len, h.index_offset)) < 0 ||
            (r = write_at(fd, head.data, head.len, 0)) < 0)
                return r;
        return flush(fd);
}

errint_t conflict_dir_add(const struct conflict_dir *dir, const struct conflict_record *records,
                          size_t n) {
        /* Only the daemon writes without the lock, so each name has one writer at a time. */
        const char *temporary = dir->locked ? "adding" : "adding.unlocked";
        struct stat st;
        char base[CONFLICT_BASE_TEXT], name[64 + CONFLICT_BASE_TEXT];

        if (n == 0)
                return flush(dir->fd); /* an earlier try may have ended just before its flush */
        if (n > UINT32_MAX)
                return -EOVERFLOW;
        struct timestamp now = next_time(dir);
        (void)snprintf(name, sizeof(name), "%" PRId64 "-%016" PRIx64 "%s" CONFLICT_FILE_SUFFIX,
                       now.sec, env_random64(env_system()),
                       conflict_base_text(&records->base, base));
        if (fstat(dir->fd, &st) < 0)
                return -errno;
        /* An unprivileged daemon must be able to count what root adds. */
        struct io_options options = {.no_flush = true,
                                     .like = geteuid() == 0 && st.st_uid != 0 ? &st : NULL};
        CLEANUP(io_file_done) struct io_file f = {0};
        st.st_mode = 0600;
        errint_t r = io_file_begin_at(&f, dir->fd, temporary, dir->fd, name, options);
        if (r < 0 || (r = write_file(f.fd, records, (uint32_t)n, now)) < 0 ||
            (r = io_file_commit(&f)) < 0)
                return r;
        if ((r = flush(dir->fd)) < 0)
                (void)unlinkat(dir->fd, name, 0); /* a second flush would prove nothing */
        return r;
}

errint_t conflict_dir_save(const char *db, const struct discarded *list) {
        DISK_WAIT();
        CLEANUP(conflict_dir_freep) struct conflict_dir *dir = NULL;
        size_t n = 0;

        if (list->n == 0)
                return 0;
        errint_t r = conflict_dir_open(db, true, &dir);
        if (r < 0)
                return r;
        /* A running command may be about to drop the record that this save would rely on. */
        bool stable = conflict_dir_lock(dir) == 0;
        if ((r = conflict_dir_load(dir)) < 0)
                return r;
        cleanup_free struct conflict_record *records = try_malloc(list->n * sizeof(*records));
        if (!records)
                return -ENOMEM;
        for (size_t i = 0; i < list->n; i++) {
                const struct discarded_item *x = &list->items[i];
                if (stable && (conflict_dir_holds(dir, x, CONFLICT_OPEN) ||
                               (x->precaution && conflict_dir_holds(dir, x, CONFLICT_PRECAUTION))))
                        continue;
                records[n++] = (struct conflict_record){
                        .item = *x,
                        .base = list->base,
                        .incomplete = x->certainty == CERTAINTY_UNREADABLE,
                        .status = x->precaution ? CONFLICT_PRECAUTION : CONFLICT_OPEN};
        }
        return conflict_dir_add(dir, records, n);
}

/* --- changing statuses */

static errint_t remove_sources(const struct conflict_dir *dir, const struct conflict_record *r) {
        g_auto(GStrv) names = g_strsplit(r->sources ? r->sources : "", " ", 0);

        for (size_t i = 0; names[i]; i++)
                if (!strchr(names[i], '/') && unlinkat(dir->fd, names[i], 0) < 0 && errno != ENOENT)
                        return -errno;
        return 0;
}

/* Writes the status of the file's records that have changed to `status`. */
static errint_t commit_file(const struct conflict_dir *dir, const struct conflict_file *f,
                            enum conflict_status status) {
        g_autoptr(GPtrArray) changed = g_ptr_array_new();
        const uint8_t byte = (uint8_t)status;

        for (size_t i = 0; i < f->records->len; i++) {
                struct stored_conflict *s = f->records->pdata[i];
                if (s->record.status == status && s->status_on_disk != status)
                        g_ptr_array_add(changed, s);
        }
        if (changed->len == 0)
                return 0;
        if (status == CONFLICT_DROPPED && changed->len == f->records->len && f->error == 0)
                return unlinkat(dir->fd, f->name, 0) < 0 ? -errno : 0;
        cleanup_fd int fd = openat(dir->fd, f->name, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
        errint_t r = fd < 0 ? -errno : 0;
        for (size_t i = 0; i < changed->len && r == 0; i++) {
                const struct stored_conflict *s = changed->pdata[i];
                r = write_at(fd, &byte, 1, (uint64_t)CONFLICT_HEADER_SIZE + s->index);
        }
        if (r == 0)
                r = flush(fd);
        for (size_t i = 0; i < changed->len && r == 0 && status == CONFLICT_DROPPED; i++) {
                const struct conflict_record *x =
                        &((struct stored_conflict *)changed->pdata[i])->record;
                if (!shares_content(x)) /* where this fails, the space is freed with the file */
                        (void)fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                        (off_t)x->content_offset, (off_t)x->content_len);
        }
        return r;
}

errint_t conflict_dir_commit(struct conflict_dir *dir) {
        errint_t r = 0;

        PRE(dir->locked);
        if (dir->fd < 0)
                return 0;
        /* What a record hides goes first, or a crash would bring it back as an open conflict. */
        for (size_t i = 0; i < dir->files->len && r == 0; i++)
                r = commit_file(dir, dir->files->pdata[i], CONFLICT_SUPERSEDED);
        for (size_t i = 0; i < dir->records->len && r == 0; i++) {
                const struct stored_conflict *s = dir->records->pdata[i];
                if (s->record.status == CONFLICT_DROPPED)
                        r = remove_sources(dir, &s->record);
        }
        if (r == 0)
                r = flush(dir->fd);
        for (size_t i = 0; i < dir->files->len && r == 0; i++)
                r = commit_file(dir, dir->files->pdata[i], CONFLICT_DROPPED);
        (void)futimens(dir->fd, NULL); /* only a hint for the daemon to count again */
        return r < 0 ? r : flush(dir->fd);
}
