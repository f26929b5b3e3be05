/* conflict_dir.c: reads the conflicts directory; see store/conflict_dir.h. */
#include "store/conflict_dir.h"

#include "base/io.h"
#include "base/resolve.h"
#include "store/disk.h"
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>

#define READ_FLAGS (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)

static void stored_free(void *p) {
        conflict_record_done(&((struct stored_conflict *)p)->record);
        free(p);
}

static void file_free(void *p) {
        struct conflict_file *f = p;

        g_ptr_array_unref(f->records);
        free(f->name);
        free(f);
}

errint_t conflict_dir_open(const char *db, bool create, struct conflict_dir **ret) {
        g_autofree char *path = g_strconcat(db, CONFLICTS_SUFFIX, NULL);

        if (create && mkdir(path, 0700) < 0 && errno != EEXIST)
                return -errno;
        /* Also if it exists: its creator may have crashed before the flush. */
        errint_t r = create ? disk_system()->ops->sync_dir(disk_system(), path) : 0;
        if (r < 0)
                return r;
        char why[RESOLVE_WHY];
        int fd = -1;
        r = resolve_open(path, O_RDONLY | O_DIRECTORY | (create ? O_NOFOLLOW : 0), 0, &fd, why);
        if (r < 0 && (create || r != -ENOENT))
                return r;
        *ret = NEW(struct conflict_dir);
        **ret = (struct conflict_dir){
                .path = steal_pointer(&path),
                .fd = fd,
                .files = g_ptr_array_new_with_free_func(file_free),
                .records = g_ptr_array_new(),
                .open = g_hash_table_new(g_str_hash, g_str_equal),
                .op_files = g_hash_table_new_full(g_str_hash, g_str_equal, free, NULL)};
        return 0;
}

void conflict_dir_free(struct conflict_dir *dir) {
        if (!dir)
                return;
        g_hash_table_unref(dir->op_files);
        g_hash_table_unref(dir->open);
        g_ptr_array_unref(dir->records);
        g_ptr_array_unref(dir->files);
        cleanup_fdp_(&dir->fd);
        g_free(dir->path);
        free(dir);
}

errint_t conflict_dir_lock(struct conflict_dir *dir) {
        if (dir->fd >= 0 && flock(dir->fd, LOCK_EX | LOCK_NB) < 0)
                return -errno;
        dir->locked = true;
        return 0;
}

/* Initializes e with n bytes of the file. */
static errint_t read_range(int fd, uint64_t offset, uint64_t n, struct enc *e) {
        enc_init(e, n + 1);
        uint8_t *p = enc_space(e, n);

        return e->err ? e->err : io_pread_all(fd, p, n, offset, NULL);
}

static errint_t load_file(struct conflict_dir *dir, struct conflict_file *f) {
        cleanup_fd int fd = openat(dir->fd, f->name, READ_FLAGS);
        CLEANUP(enc_done) struct enc header = {0}, status = {0}, index = {0};
        struct conflict_header h;
        struct stat st;
        struct dec d;
        errint_t r;

        if (fd < 0 || fstat(fd, &st) < 0)
                return errno == ENOENT ? 0 : -errno; /* dropped since it was listed */
        if ((r = read_range(fd, 0, CONFLICT_HEADER_SIZE, &header)) < 0 ||
            (r = conflict_header_decode(header.data, header.len, &h)) < 0)
                return r;
        if (h.index_offset >= (uint64_t)st.st_size)
                return -EBADMSG;
        if ((r = read_range(fd, CONFLICT_HEADER_SIZE, h.records, &status)) < 0 ||
            (r = read_range(fd, h.index_offset, (uint64_t)st.st_size - h.index_offset, &index)) < 0)
                return r;
        dec_init(&d, index.data, index.len);
        for (uint32_t i = 0; i < h.records && !d.err; i++) {
                struct stored_conflict s = {.file = f, .index = i};

                if (conflict_record_decode(&d, &s.record) < 0) {
                        r = -EBADMSG;
                        continue;
                }
                conflict_status_decode(status.data[i], &s.record);
                s.record.base = conflict_base_of_name(f->name);
                s.status_on_disk = s.record.status;
                if (s.record.status == CONFLICT_DROPPED)
                        conflict_record_done(&s.record);
                else
                        g_ptr_array_add(f->records, memcpy(xmalloc(sizeof(s)), &s, sizeof(s)));
        }
        g_ptr_array_extend(dir->records, f->records, NULL, NULL);
        return r < 0 ? r : dec_finish(&d);
}

static int by_path_and_age(const void *a, const void *b) {
        const struct conflict_record *x = &(*(struct stored_conflict *const *)a)->record;
        const struct conflict_record *y = &(*(struct stored_conflict *const *)b)->record;
        int c = strcmp(x->item.path, y->item.path);

        if (c == 0)
                c = timestamp_cmp(x->saved, y->saved);
        return c != 0 ? c : position_cmp(x->item.pos, y->item.pos);
}

static void index_record(struct conflict_dir *dir, struct stored_conflict *s) {
        g_auto(GStrv) sources = s->record.sources ? g_strsplit(s->record.sources, " ", 0) : NULL;

        for (size_t i = 0; sources && sources[i]; i++)
                g_hash_table_remove(dir->op_files, sources[i]);
        if (s->record.status != CONFLICT_OPEN || s->record.incomplete)
                return;
        struct stored_conflict *older = g_hash_table_lookup(dir->open, s->record.item.path);
        if (older)
                older->record.status = CONFLICT_SUPERSEDED;
        g_hash_table_insert(dir->open, s->record.item.path, s);
}

errint_t conflict_dir_load(struct conflict_dir *dir) {
        const struct dirent *e;

        if (dir->fd < 0)
                return 0;
        DIR *listing = opendir(dir->path);
        if (!listing)
                return -errno;
        g_hash_table_remove_all(dir->op_files);
        g_hash_table_remove_all(dir->open);
        g_ptr_array_set_size(dir->records, 0);
        g_ptr_array_set_size(dir->files, 0);
        for (errno = 0; (e = readdir(listing)); errno = 0) {
                if (g_str_has_suffix(e->d_name, CONFLICT_FILE_SUFFIX)) {
                        struct conflict_file *f = NEW(struct conflict_file);
                        f->name = xstrdup(e->d_name);
                        f->records = g_ptr_array_new_with_free_func(stored_free);
                        f->error = load_file(dir, f);
                        g_ptr_array_add(dir->files, f);
                } else if (strchr(e->d_name, '-')) {
                        g_hash_table_add(dir->op_files, xstrdup(e->d_name));
                }
        }
        errint_t r = -errno;
        (void)closedir(listing); /* only read */
        g_ptr_array_sort(dir->records, by_path_and_age);
        for (size_t i = 0; i < dir->records->len; i++)
                index_record(dir, dir->records->pdata[i]);
        return r;
}

struct stored_conflict *conflict_dir_latest(const struct conflict_dir *dir, const char *path,
                                            enum conflict_status status) {
        struct stored_conflict **all = (struct stored_conflict **)dir->records->pdata;
        size_t low = 0, high = dir->records->len;

        while (low < high) {
                size_t middle = low + (high - low) / 2;
                if (strcmp(all[middle]->record.item.path, path) <= 0)
                        low = middle + 1;
                else
                        high = middle;
        }
        for (; low > 0 && strcmp(all[low - 1]->record.item.path, path) == 0; low--)
                if (all[low - 1]->record.status == status)
                        return all[low - 1];
        return NULL;
}

errint_t conflict_dir_read(const struct conflict_dir *dir, const struct stored_conflict *s,
                           struct discarded_item *ret) {
        cleanup_fd int fd = openat(dir->fd, s->file->name, READ_FLAGS);
        CLEANUP(enc_done) struct enc bytes = {0};
        const struct discarded_item *x = &s->record.item;
        struct blob *content = NULL;

        if (fd < 0)
                return -errno;
        errint_t r = read_range(fd, s->record.content_offset, s->record.content_len, &bytes);
        if (r < 0)
                return r;
        if (crc32c(0, bytes.data, bytes.len) != s->record.content_crc)
                return -EBADMSG;
        if ((r = conflict_content_decode(bytes.data, bytes.len, x->attr.size, &content)) < 0)
                return r;
        *ret = conflict_item_copy(x);
        ret->content = content;
        return 0;
}

bool conflict_dir_holds(const struct conflict_dir *dir, const struct discarded_item *item,
                        enum conflict_status status) {
        const struct stored_conflict *s = conflict_dir_latest(dir, item->path, status);
        CLEANUP(conflict_item_done) struct discarded_item held = {0};

        if (!s || s->record.incomplete || conflict_dir_read(dir, s, &held) < 0 ||
            !conflict_item_same(&held, item))
                return false;
        /* Link counts fall while `apply` replaces the names of a file one by one. */
        return item->kind != DISCARDED_ENTRY || S_ISDIR(item->attr.mode) ||
               (timestamp_cmp(held.attr.mtime, item->attr.mtime) == 0 &&
                (status == CONFLICT_REPLACED || held.attr.nlink == item->attr.nlink));
}

static void record_clear(void *p) {
        conflict_record_done(p);
}

GArray *conflict_records_new(void) {
        GArray *records = g_array_new(false, false, sizeof(struct conflict_record));

        g_array_set_clear_func(records, record_clear);
        return records;
}

const char *conflict_id(const struct conflict_record *r, char buf[CONFLICT_ID_SIZE]) {
        (void)snprintf(buf, CONFLICT_ID_SIZE, "%" PRIu64 "-%" PRIu64 "-%08" PRIx32,
                       r->item.pos.epoch, r->item.pos.seq, r->tag);
        return buf;
}
