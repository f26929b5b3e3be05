/* discarded_tree.c: see engine/discarded_tree.h. */
#include "engine/discarded_tree.h"

#include "base/disk_wait.h"
#include "base/io.h"
#include "fs/fs.h"
#include "repl/backup.h"

#include <glib.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_SUFFIX ".backup"
#define WRITING     "writing"
#define BLOCK_SIZE  MIB
/* Flushing as it goes keeps each call short, so that the disk is not taken for hung. */
#define BLOCKS_PER_FLUSH 16u

static_assert(BLOCK_SIZE + IMAGE_FRAME_MAX <= BACKUP_BLOCK_MAX, "a block ends with a whole frame");

struct found {
        char *path;
        struct timespec written;
};

static void found_done(void *found) {
        g_free(((struct found *)found)->path);
}

static int newest_first(const void *x, const void *y) {
        const struct timespec *a = &((const struct found *)x)->written;
        const struct timespec *b = &((const struct found *)y)->written;

        if (a->tv_sec != b->tv_sec)
                return a->tv_sec > b->tv_sec ? -1 : 1;
        return (a->tv_nsec < b->tv_nsec) - (a->tv_nsec > b->tv_nsec);
}

/* Of struct found. A directory that cannot be read counts as empty. */
static GArray *list_backups(const char *directory) {
        DISK_WAIT();
        g_autoptr(GDir) dir = g_dir_open(directory, 0, NULL);
        GArray *list = g_array_new(FALSE, FALSE, sizeof(struct found));

        g_array_set_clear_func(list, found_done);
        for (const char *name; dir && (name = g_dir_read_name(dir));) {
                g_autofree char *path = g_build_filename(directory, name, NULL);
                struct stat st;
                if (!g_str_has_suffix(name, FILE_SUFFIX) || lstat(path, &st) < 0)
                        continue;
                const struct found found = {g_steal_pointer(&path), st.st_mtim};
                g_array_append_val(list, found);
        }
        g_array_sort(list, newest_first);
        return list;
}

char *discarded_tree_newest(const char *db) {
        g_autofree char *directory = g_strconcat(db, DISCARDED_SUFFIX, NULL);
        g_autoptr(GArray) list = list_backups(directory);

        return list->len > 0 ? xstrdup(g_array_index(list, struct found, 0).path) : NULL;
}

static char *name_prefix(struct position pos) {
        return g_strdup_printf("%" PRIu64 "-%" PRIu64 "-", pos.epoch, pos.seq);
}

bool discarded_tree_remove(const char *db, struct position pos) {
        DISK_WAIT();
        g_autofree char *directory = g_strconcat(db, DISCARDED_SUFFIX, nullptr);
        g_autofree char *prefix = name_prefix(pos);
        g_autoptr(GArray) list = list_backups(directory);

        for (guint i = 0; i < list->len; i++) {
                const char *path = g_array_index(list, struct found, i).path;
                if (!g_str_has_prefix(strrchr(path, '/') + 1, prefix) || unlink(path) < 0)
                        continue;
                (void)io_flush_parent(AT_FDCWD, path); /* it only frees the blocks sooner */
                return true;
        }
        return false;
}

/* A clock that was set back must not make the new one look old. */
static void remove_oldest(const char *directory, const char *new_name) {
        DISK_WAIT();
        g_autoptr(GArray) list = list_backups(directory);
        g_autofree char *new_path = g_build_filename(directory, new_name, NULL);
        unsigned kept = 1;

        for (guint i = 0; i < list->len; i++) {
                const char *path = g_array_index(list, struct found, i).path;
                if (!g_str_equal(path, new_path) && ++kept > DISCARDED_TREES_KEPT)
                        (void)unlink(path); /* the next save tries again */
        }
}

static errint_t write_bytes(int fd, const struct enc *e, bool flush) {
        DISK_WAIT();
        errint_t r = io_write_all(fd, e->data, e->len);

        if (r == 0 && flush && fdatasync(fd) < 0)
                return -errno;
        return r;
}

static errint_t write_blocks(int fd, struct image *image, struct backup_blocks *blocks) {
        for (unsigned n = 1;; n++) {
                CLEANUP(enc_done) struct enc raw;
                CLEANUP(enc_done) struct enc block = {0};

                enc_init(&raw, BACKUP_BLOCK_MAX);
                errint_t r = image_read(image, &raw, BLOCK_SIZE);
                if (r < 0 || raw.len == 0)
                        return r;
                r = backup_encode_block(blocks, raw.data, raw.len, &block);
                if (r == 0)
                        r = write_bytes(fd, &block, n % BLOCKS_PER_FLUSH == 0);
                if (r < 0)
                        return r;
        }
}

static errint_t write_image(int fd, struct image *image, const struct image_info *info) {
        CLEANUP(enc_done) struct enc head;
        CLEANUP(enc_done) struct enc end = {0};
        struct backup_blocks blocks = {0};

        backup_encode_head(info, &head);
        errint_t r = write_bytes(fd, &head, false);
        if (r == 0)
                r = write_blocks(fd, image, &blocks);
        if (r < 0)
                return r;
        backup_encode_end(&blocks, &end);
        return write_bytes(fd, &end, false);
}

/* Returns a descriptor of the directory. */
static int make_directory(const char *directory) {
        DISK_WAIT();

        if (mkdir(directory, 0700) < 0 && errno != EEXIST)
                return -errno;
        errint_t r = io_flush_parent(AT_FDCWD, directory);
        if (r < 0)
                return r;
        int fd = open(directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        return fd < 0 ? -errno : fd;
}

/* -EEXIST if an earlier attempt has saved it, which then counts as the newest. */
static errint_t begin_file(struct io_file *f, int dir, const char *name) {
        DISK_WAIT();

        if (utimensat(dir, name, NULL, AT_SYMLINK_NOFOLLOW) == 0)
                return fsync(dir) < 0 ? -errno : -EEXIST;
        return io_file_begin_at(f, dir, WRITING, dir, name, (struct io_options){0});
}

static errint_t commit_file(struct io_file *f) {
        DISK_WAIT();

        return io_file_commit(f);
}

static errint_t save_image(const char *directory, struct image *image) {
        cleanup_fd int dir = make_directory(directory);
        CLEANUP(io_file_done) struct io_file f = {0};
        struct image_info info;

        if (dir < 0)
                return dir;
        image_info(image, &info);
        image_skip_holes(image);
        info.bytes -= info.holes;
        g_autofree char *prefix = name_prefix(info.pos);
        g_autofree char *name =
                g_strdup_printf("%s%08" PRIx32 FILE_SUFFIX, prefix, (uint32_t)info.digest.lo);
        errint_t r = begin_file(&f, dir, name);
        if (r == -EEXIST)
                return 0;
        if (r == 0)
                r = write_image(f.fd, image, &info);
        if (r == 0)
                r = commit_file(&f);
        if (r == 0)
                remove_oldest(directory, name);
        return r;
}

/* In one go: a node that waits for a takeover applies nothing meanwhile. */
static struct image *copy_state(struct shared_state *shared, struct position pos) {
        const struct state *state = shared_state_read(shared);
        struct image *image = NULL;

        if (state->pos.epoch == pos.epoch && state->pos.seq == pos.seq)
                image = image_begin(state);
        for (bool more = image != NULL; more;)
                more = image_copy(image, state, pos.epoch, BLOCK_SIZE);
        shared_state_done_read(shared);
        return image;
}

errint_t discarded_tree_save(const char *db, struct shared_state *state, struct position pos) {
        g_autofree char *directory = g_strconcat(db, DISCARDED_SUFFIX, NULL);
        CLEANUP(image_freep) struct image *image = copy_state(state, pos);

        if (!image)
                return 0;
        for (bool more = true; more;)
                more = image_prepare(image, BLOCK_SIZE);
        errint_t r = image_finish(image);
        return r < 0 ? r : save_image(directory, image);
}
